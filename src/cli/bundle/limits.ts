export const limits = {
  /** How long a package waits for a peer to return and get all sessions. Its scripts allow 20 s. */
  successorWaitMs: 8_000,
} as const;

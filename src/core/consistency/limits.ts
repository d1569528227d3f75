export const limits = {
  /** How many writes may wait for peers at once. */
  confirmationsMax: 8_192,
  confirmRetryMs: 10,
  confirmRetryMsMax: 160,
  /** For how long after a large block a peer that is short of CPU may still be reading it. */
  largeBlockLagMs: 5_000,
  /** A write that waits longer than this around a large block counts as held up by that block. */
  heldUpMs: 1_000,
  /** The most datagrams that a slow node resends at once to a long overdue peer. */
  probedFramesMax: 8,
} as const;

export const limits = {
  /** A session with less time left than this, or than half of its new TTL, is renewed at once. */
  renewalLeftMsMin: 60_000,
  /** How far the stamp of a renewal lies in the past: more than the clocks of nodes may differ. */
  renewalBackdatedMs: 700,
  /** So many renewals are sent without waiting for the next heartbeat. */
  renewalBatchMax: 1_024,
  /** The part of a renewal's tag that tells apart the nodes that renew in the same millisecond. */
  renewalWritersMax: 4_096,
  /** The changes within this time become stable together. */
  stabilityStepMs: 100,
  stabilityStepsMax: 128,
} as const;

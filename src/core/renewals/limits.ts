export const limits = {
  /** A session with less time left than this, or than half of its new TTL, is renewed at once. */
  renewalLeftMsMin: 60_000,
  /** A batch of this size is sent without waiting for its heartbeat. */
  renewalBatchMax: 1_024,
  /** With more than these, about a datagram, a node sends its heartbeats out of step with others. */
  renewalsInStepMax: 8,
  /** The changes within this time count as replicated together. */
  replicationStepMs: 100,
  replicationStepsMax: 128,
} as const;

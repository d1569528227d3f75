export const limits = {
  /** A session with less time left than this, or than half of its new TTL, is renewed at once. */
  renewalLeftMsMin: 60_000,
  /** With so many deferred renewals, the oldest are sent without waiting for their heartbeat. */
  renewalBatchMax: 8_192,
  /** One tick merges and sends at most so many renewals, so that a large batch holds up no request. */
  renewalSliceMax: 512,
  /** With more than these, about a datagram, a node sends its heartbeats out of step with others. */
  renewalsInStepMax: 8,
  /** The changes within this time count as replicated together. */
  replicationStepMs: 100,
  replicationStepsMax: 128,
} as const;

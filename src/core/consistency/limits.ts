export const limits = {
  /** How many may wait at once. */
  confirmationsMax: 8_192,
  confirmRetryMs: 10,
  confirmRetryMsMax: 160,

  // Writes that wait for all peers; see `WriteBarrier` and `Freshness`.
  /** The bounds of the time after which it is asked again. */
  barrierRetryMsMin: 2,
  barrierRetryMsMax: 16,
  /** The upper bound for a peer whose confirmations take longer than that. */
  barrierRetrySlowMs: 75,
  /** How often a peer is told that it is left out. */
  leftOutRemindMs: 100,

  // Leases for conditional commands; see `Leases`.
  /** For how long after its grant further commands may use a lease. */
  leaseSharedMs: 2,
  leaseRetryMs: 5,
  leaseRetryMsMax: 80,
  /** The leases that one node may wait for, and that a coordinator holds or queues. */
  leasesWantedMax: 16_384,
  leaseTableMax: 4_096,
} as const;

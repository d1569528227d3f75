export const limits = {
  /** See `TimeAgreement` and `PeerClock`. */
  timeStrayMs: 1_500,
  timeSlackMs: 20,
  timeToldMs: 100,
  timeDelayedMs: 10_000,
} as const;

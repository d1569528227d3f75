export const limits = {
  /** See `TimeAgreement`. */
  timeStrayMs: 1_500,
  timeSlackMs: 20,
  timeToldMs: 100,
} as const;

export const limits = {
  /** An import from Redis moves so many batches at a time, and tries a key that changes so often. */
  migrationWorkers: 4,
  migrationBatchKeys: 64,
  migrationTriesMax: 5,
  migrationItemsPerCommandMax: 1_000,
  migrationReplyMsMax: 60_000,
  /** How long the cluster remembers what a key was like at the last run: seven days. */
  migrationNoteMs: 604_800_000,
} as const;

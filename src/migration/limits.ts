export const limits = {
  /** An import from Redis moves so many batches at a time, and tries a key that changes so often. */
  migrationWorkers: 4,
  migrationBatchKeys: 64,
  migrationTriesMax: 5,
  migrationItemsPerCommandMax: 1_000,
  migrationReplyMsMax: 60_000,
  /** Without INFO, it looks into so many databases at most. */
  migrationDatabasesMax: 1_024,
  /** How long the cluster remembers what a key was like at the last run: seven days. */
  migrationNoteMs: 604_800_000,
  /** A check looks at so many keys of each database, so many at a time, and so many items of each. */
  checkSampleKeys: 20_000,
  checkBatchKeys: 256,
  checkSampleItems: 32,
  /** About the length of a page's id and of its link. */
  checkPageIdBytes: 100,
} as const;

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
  /** An import fills no more of a node's limit, since peers may not keep records beyond that. */
  migrationFullShare: 0.97,
  /** A check looks at so many keys at a time, and at so many items of each. */
  checkBatchKeys: 256,
  checkBatchItems: 64,
  /** Keys with further prefixes count as having none. */
  checkGroupsMax: 20_000,
  /** About the length of a page's id, of its link, and of the name under which it has its key. */
  pageTextBytes: 95,
  /** Items spread unevenly, so pages begin to have children when they are this full on average. */
  pageFullShare: 0.85,
  /** The framing and the short words of a command that an import sends, at most. */
  commandFrameBytes: 48,
} as const;

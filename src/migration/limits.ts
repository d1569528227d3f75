export const limits = {
  /** The number of batches that are moved in parallel. */
  migrationWorkers: 4,
  /** The keys of a batch. It grows up to the maximum while its values have fewer bytes than this. */
  migrationBatchKeys: 64,
  migrationBatchKeysMax: 512,
  migrationBatchBytes: 1_048_576,
  /** A run remembers each key that it has seen, and a longer one only by its hash. */
  migrationSeenBytesMax: 80,
  /** A key that changes while it is copied is tried this many times. */
  migrationTriesMax: 5,
  migrationItemsPerCommandMax: 1_000,
  /** A transaction in a sidecar changes at most so many items, or one list. */
  migrationItemsPerTransactionMax: 4_000,
  /** The items of a list that the first read asks for. */
  migrationListItemsFirst: 1_024,
  /** A sidecar accepts every key whose names and values have at most so many bytes in all. */
  migrationAcceptedBytesMax: 1_000_000,
  migrationReplyMsMax: 60_000,
  /** An export begins after this time: twice the second for which a node may defer a renewal. */
  migrationRenewalWaitMs: 2_000,
  /** Without INFO, at most this many databases are searched for keys. */
  migrationDatabasesMax: 1_024,
  /** The cluster remembers each key's version from the last run for seven days. */
  migrationNoteMs: 604_800_000,
  /** The note of an unchanged key is written again only at this age, so it lasts that much longer. */
  migrationNoteRenewalMs: 86_400_000,
  /** An import fills at most this share of a node's limit, as peers may not keep more. */
  migrationFullShare: 0.97,
  /** A check scans this many keys, and this many items of each key, at a time. */
  checkBatchKeys: 256,
  checkBatchItems: 64,
  /** Once there are this many groups, keys with a new prefix count as having none. */
  checkGroupsMax: 20_000,
  /** The most bytes that the framing and the short arguments of an import's command take. */
  commandFrameBytes: 48,
} as const;

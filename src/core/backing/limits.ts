export const limits = {
  /** Changes are saved in rounds that begin this far apart. */
  backingRoundMs: 100,
  /** Each record lengthens the pause after a round, unless the backlog exceeds the urgent share. */
  backingRoundMsPerRecord: 0.5,
  backingRoundMsMax: 1_000,
  backlogUrgentShare: 0.25,
  /** The records and bytes per request, and the number of saves in flight. */
  backingBatchMax: 128,
  backingBatchBytes: 262_144,
  backingBatchesMax: 2,
  /** A read ends within a client's default timeout. Saves and scans may take longer. */
  backingReadMsMax: 700,
  backingSaveMsMax: 5_000,
  /** What a large session adds to both, while it is on its way to or from the backing store. */
  backingLargeExtraMs: 3_500,
  /** The pause after a failed save of a large session. It doubles with each failure, up to the most. */
  backingLargeRetryMs: 500,
  backingLargeRetryMsMax: 8_000,
  /** The tries of a read whose record is evicted while the request is in flight. */
  backingReadTriesMax: 4,
  /** The most commands waiting for reads. */
  backingWaitersMax: 16_384,
  /** The validated misses and tombstones that a node keeps, however little memory it has. */
  backingMissesMin: 16_384,
  /** How long a validation lasts: normally, and while writes may have been missed. */
  backingValidMs: 300_000,
  backingUnsureMs: 9_000,
  /** After a pause of this length all records are stale. */
  backingAwayMs: 10_000,
  /** The longest interval between notices, and the shortest interval per peer in the cluster. */
  backingNoticeMs: 1_000,
  backingNoticePerPeerMs: 10,
  /** The least interval between batches of copies, and the queue size at which they are dropped. */
  backingCopiesMs: 10,
  backingCopiesBytesMax: 1_048_576,
  /** The records and bytes that an audit adds to a round. */
  backingAuditPerRound: 1_024,
  backingAuditBytesPerRound: 1_048_576,
  /** The backlog's share of the memory limit for sessions, and the overhead of each entry. */
  backlogShare: 0.5,
  backlogEntryBytes: 200,
  /** At this fullness, logins are refused for a shard that is down while others are up. */
  backlogFullForBlindWrites: 0.75,
  /** The fullness at which removals are refused too, and at which deltas of peers are. */
  backlogFullForRemovals: 1.5,
  backlogFullForPeers: 2,
  /** The bytes that one step of a background scan reads. The search for garbage takes one a second. */
  backingBackgroundBytesMax: 393_216,
  /** The keys examined by one scan step, by a whole count, and by a whole KEYS command. */
  backingScanCount: 256,
  backingCountedMax: 10_000,
  backingKeysScannedMax: 1_000_000,
  /** The most owners waiting for their sessions to be loaded after a partition. */
  backingOwnersMax: 32_768,
  /** The pause after a failed load of an owner's sessions. */
  backingOwnerRetryMs: 1_000,
  /** The most listings for which the rest of a page is cached. */
  backingListsMax: 64,
} as const;

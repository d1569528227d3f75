export const limits = {
  /** Changes are saved in rounds that begin this far apart. */
  backingRoundMs: 100,
  /** A round with many records is followed later, but at once if the backlog is this full. */
  backingRoundMsPerRecord: 0.5,
  backingRoundMsMax: 1_000,
  backlogUrgentShare: 0.25,
  /** A request has so many records or bytes, and so many saves are under way. */
  backingBatchMax: 128,
  backingBatchBytes: 262_144,
  backingBatchesMax: 2,
  /** A read ends within a client's default timeout. Saves and scans may take longer. */
  backingReadMsMax: 700,
  backingSaveMsMax: 5_000,
  /** How often a read is tried whose record has left meanwhile. */
  backingReadTriesMax: 4,
  /** How many commands may wait for reads, and how many misses and tombstones count as validated. */
  backingWaitersMax: 16_384,
  backingMissesMax: 16_384,
  /** A record is validated again after this time; after the second while something is amiss. */
  backingValidMs: 300_000,
  backingUnsureMs: 9_000,
  /** After a pause of this length all records are stale. */
  backingAwayMs: 10_000,
  /** A node tells its peers what is stored at least this often, and pauses this long for each peer. */
  backingNoticeMs: 1_000,
  backingNoticePerPeerMs: 10,
  /** Records that were read go to the peers at most this often, unless so many bytes of messages wait. */
  backingCopiesMs: 10,
  backingCopiesBytesMax: 1_048_576,
  /** An audit adds so many records or bytes to a round. */
  backingAuditPerRound: 1_024,
  backingAuditBytesPerRound: 1_048_576,
  /**
   * The backlog may use this share of the memory limit for sessions; each entry costs this many
   * bytes.
   */
  backlogShare: 0.5,
  backlogEntryBytes: 200,
  /** From this share of its bound it takes no logins for a shard that is down while others are up. */
  backlogFullForBlindWrites: 0.75,
  /** At these multiples of its bound it refuses removals, too, and then the deltas of peers. */
  backlogFullForRemovals: 1.5,
  backlogFullForPeers: 2,
  /** A step of a scan looks at so many keys, and a count or KEYS at so many in all. */
  backingScanCount: 256,
  backingCountedMax: 10_000,
  backingKeysScannedMax: 1_000_000,
  /** So many owners may wait for their sessions to be loaded after a partition... */
  backingOwnersMax: 32_768,
  /** ...and after a failure all of them wait this long. */
  backingOwnerRetryMs: 1_000,
  /** For so many lists the rest of a page is kept. */
  backingListsMax: 64,
} as const;

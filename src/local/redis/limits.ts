export const limits = {
  /** The longest command of the Redis protocol, with all its arguments. */
  redisCommandBytesMax: 12_582_912,
  /** So many arguments of a large command are searched for a session's key, which a script has late. */
  redisLargeKeyArgumentsMax: 8,
  redisArgumentsMax: 262_144,
  /** The longest reply that is not sent in slices. It fits the buffer that all clients share. */
  redisReplyBytesMax: 15_728_640,
  /**
   * The buffer of an incomplete command has at most this much spare room, to fit a client's quota.
   */
  redisInputSpareBytesMax: 2_097_152,
  /** A command with more keys or items than the first number runs in pieces of the second. */
  redisAtOnceMax: 256,
  redisPieceItems: 128,
  /**
   * What runs in one go may have one key or written item for so many bytes of the memory for indexes.
   * Each may change a record, which takes twice that of the heap until the end of the turn.
   */
  redisAtOnceItemBytes: 576,
  /** So many keys or items are allowed with any memory. */
  redisAtOnceFreeMax: 16_384,
  /** While more records than that are unsent, a write waits for them, at most this often. */
  redisSendWaitsMax: 16,
  /** One slice of a long command writes at most this many items or bytes, or reads this many pages or ids. */
  redisSliceItems: 2_048,
  redisSliceBytes: 1_048_576,
  redisSlicePages: 64,
  redisSliceIds: 512,
  /** The memory for the indexes of large collections, unless the daemon gives another bound. */
  redisIndexBytesDefault: 33_554_432,
  /** The overhead of an item and of a page in an index. */
  redisIndexItemBytes: 200,
  redisIndexPageBytes: 400,
  /** The overhead of a part in a packed index, and of an item in a page that parts share. */
  redisIndexPartBytes: 320,
  redisIndexMarkBytes: 48,
  /** Packed items lie outside the heap, and so many of their bytes are charged as one. */
  redisPackedFactor: 3,
  /** The overhead of a member in the result of SINTER, SUNION or SDIFF. */
  redisResultItemBytes: 32,
  /** Up to so many members are looked up in another set one by one. More need its index. */
  redisLookUpsMax: 8_192,
  /** A command unpacks at most so many pages at a time. Of further ones it keeps the changes. */
  redisPagesKeptMax: 512,
  /** A command reads a longer value of a page from the store each time, instead of caching it. */
  redisCachedValueBytesMax: 128,
  /** A range is removed in rounds of so many members or bytes. */
  redisRemovalItems: 65_536,
  redisRemovalBytes: 8_388_608,
  /** A write drops an index that no command has used for this long. */
  redisIndexIdleMs: 600_000,
  /** At most this often, using an index marks its pages as used for eviction. */
  redisIndexMarkEveryMs: 2_000,
  /** So many sets and sorted sets without pages stay unpacked after a read. */
  redisUnpackedKeysMax: 16,
  /** A block of the order of a sorted set is split above so many members. */
  redisSortedBlockMax: 512,
  /** After so many empty pages, the index is asked whether a collection has items. */
  redisEmptyPagesMax: 16,
  /** The longest inline command. */
  redisInlineBytesMax: 65_536,
  /** These bound the unauthenticated connections to the TCP port, and what each may use. */
  redisUnauthenticatedMax: 1_024,
  redisUnauthenticatedMsMax: 5_000,
  redisUnauthenticatedBytesMax: 4_096,
  redisUnauthenticatedCommandsMax: 16,
  /**
   * With more clients, all input is read before any is served, so replies and writes leave
   * together.
   */
  redisDirectClientsMax: 8,
  /** The longest PUBSUB NUMSUB, whose channels go to all peers. */
  redisCountedChannelsBytesMax: 262_144,
  /** How often WAIT counts again while it has too few peers. */
  redisWaitRetryMs: 50,
  /** WAIT counts the peers that hold the writes of a connection within this time. */
  redisWaitSpanMs: 5_000,
  /**
   * The calls and loop iterations of Lua's VM that one script may use. The node does nothing else
   * meanwhile, so they take about as long as its peers wait for it.
   */
  scriptStepsMax: 50_000_000,
  /** A script begins no command after this much processor time, which is half of a lease. */
  scriptMsMax: 1_000,
  /** Scripts that start within this time share one reading of the processor time. */
  scriptTimerSharedMs: 5,
  /** All memory of Lua, in whole pages of 64 KiB; its module needs 16 MiB at least. */
  scriptMemoryBytesMax: 33_554_432,
  scriptReplyBytesMax: 8_388_608,
  /** Lua's memory cannot hold a reply with more elements. */
  scriptElementsMax: 1_048_576,
  scriptReplyDepthMax: 128,
  /** The text of one script, and how many scripts and bytes of them a node keeps. */
  scriptBytesMax: 262_144,
  scriptsMax: 4_096,
  scriptCacheBytesMax: 8_388_608,
  /** How often a script may restart for a key in doubt, and for a key without a lease. */
  scriptFetchesMax: 32,
  scriptLeasesMax: 3,
  /** The bytes of the commands between MULTI and EXEC, and the overhead of each. A session fits. */
  redisQueueBytesMax: 9_437_184,
  redisQueuedCommandBytes: 256,
  /** The longest pattern. It has room for the longest key with every byte escaped. */
  redisPatternBytesMax: 32_768,
  /** The overhead of a subscription or a watched key. */
  redisNameBytes: 256,
  /** How many keys KEYS shows before it refers to SCAN. */
  redisKeysMax: 250_000,
  /** The bytes of the keys that KEYS collects from a backing store. */
  redisKeysBytesMax: 33_554_432,
  /** How many scans may be unfinished, and how many used cursors stay valid. */
  redisCursorsMax: 8_192,
  redisUsedCursorsMax: 1_024,
  /** INFO times one call in this many, and averages rates over at least this long. */
  redisTimedEvery: 64,
  redisRateMsMin: 1_000,
  /** A page of a large collection takes no new item once it has so many, or so many bytes. */
  redisPageItemsMax: 32,
  redisPageBytesMax: 32_768,
  /** The approximate length of a page's id, its link, and the name of the attribute that holds its key. */
  redisPageTextBytes: 95,
  /** Items spread unevenly, so pages begin to have children when they are this full on average. */
  redisPageFullShare: 0.85,
  /** A list is one value, so its items and their headers have to fit one record. Two bytes count them. */
  redisListItemsMax: 65_535,
  redisListBytesMax: 786_432,
  /** How often one command waits for evicted pages, and for indexes. */
  redisPageFetchesMax: 32,
  redisIndexWaitsMax: 8,
  /** SCAN examines up to this many records, or COUNT if that is more, to fill one reply. */
  redisScanMin: 1_000,
  /** Garbage is collected in steps of so many records, after a flush at the shorter interval. */
  redisCollectedPerStepMax: 512,
  redisCollectEveryMs: 1_000,
  redisFlushEveryMs: 20,
  /** An emptied collection and the pages of a deleted one are kept this long for late writes. */
  redisGarbageAgeMs: 20_000,
  /** At most this many of each await collection. Further ones end by their TTL or by eviction. */
  redisGarbageMax: 65_536,
  /** Dropped writes are counted for this many prefixes, each truncated to this length. */
  redisDroppedPrefixesMax: 32,
  redisDroppedPrefixBytesMax: 96,
  /** The keys of so many dropped writes are remembered, to see whether their app tries again. */
  redisDroppedKeysMax: 256,
  /** A write this long after a logout is hardly a slow request's: nginx gives up after this time. */
  redisSlowRequestMsMax: 60_000,
  /** A connection remembers its reads of this many sessions. */
  redisReadSetMax: 64,
  /** All connections together remember this many missing sessions. */
  redisMissesMax: 16_384,
  /** A longer key is not taken for that of a known session library. */
  redisLibraryKeyCharsMax: 1_024,
  /** A random id has at least this many characters, and changes of character class. */
  redisRandomIdCharsMin: 20,
  redisRandomIdMixesMin: 3,
  /** An id that ends its key and has only letters and digits may be this short, as Gitea's is. */
  redisPlainIdCharsMin: 16,
  /** A shorter id is not taken for a session's, but from this length on reports hide it too. */
  redisShortIdCharsMin: 8,
  /** The longest key without a prefix that a report names by one `?` for each character. */
  redisBareIdCharsMax: 64,
  /** A value of up to this size that is created with NX is no session: tower-sessions needs more for its id and expiry. */
  redisMarkerBytesMax: 24,
  /** A session without values is no larger than this, even with the settings of its cookie. */
  redisEmptySessionBytesMax: 1_024,
  /** A key with a shorter TTL is not taken for a session by its behaviour. */
  redisSessionTtlMsMin: 240_000,
  /** A longer value is not taken for the number of a rate limiter. */
  redisCounterBytesMax: 32,
  /** A connection's new session takes the place of one that it has deleted at most so long ago. */
  redisSuccessionMs: 2_000,

  // PHP's session lock; see held-locks.ts and lock-waits.ts.
  /** A lock that is taken for less is never extended. PHP's default time limit is 30 s. */
  redisLockTtlMsMin: 25_000,
  redisLockTtlMsMax: 600_000,
  /** A lock without a TTL lasts so long if its holder's own process waits for it. */
  redisLockTtlMsDefault: 30_000,
  /** A lock without a keep-alive for so long has lapsed, and goes to the next request. */
  redisLockKeepAliveTimeoutMs: 6_000,
  /** The time between two rounds of keep-alives. */
  redisLockRenewMs: 1_500,
  /** A younger keep-alive is not repeated, so that short requests cost no further write. */
  redisLockYoungMs: 500,
  /** A locked session up to this size is hashed, to tell a later save from a renewal. */
  redisLockHashedBytesMax: 65_536,
  /** The `lock_retries` of php-sessions.ini must outlast this. */
  redisLockRenewedMsMax: 3_600_000,
  /** A request fails after this wait for a lock that nobody renews. One of 30 s expires first. */
  redisLockOrphanWaitMs: 31_000,
  /** After so many tries of one request, each reply is delayed. A shutdown waits for longer. */
  redisLockQuickTriesMax: 1_000,
  redisLockSlowTryMs: 400,
} as const;

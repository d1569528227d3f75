export const limits = {
  /** The longest command of the Redis protocol, with all its arguments. */
  redisCommandBytesMax: 12_582_912,
  redisArgumentsMax: 262_144,
  /** The memory for an incomplete command has no more to spare, so that a client may hold it. */
  redisInputSpareBytesMax: 2_097_152,
  /** A command with more keys or items than the first number runs in parts of the second. */
  redisAtOnceMax: 256,
  redisPieceItems: 128,
  /** One slice of a long command writes so many items or bytes, or reads so many pages or ids. */
  redisSliceItems: 2_048,
  redisSliceBytes: 1_048_576,
  redisSlicePages: 64,
  redisSliceIds: 512,
  /** The memory for the indexes of large collections, unless the daemon gives another bound. */
  redisIndexBytesDefault: 33_554_432,
  /** What an item takes there beside its bytes, and a page. */
  redisIndexItemBytes: 200,
  redisIndexPageBytes: 400,
  /** A write ends an index that no command has used for this long. */
  redisIndexIdleMs: 600_000,
  /** At most this often, the use of an index counts as one of its pages in the order of eviction. */
  redisIndexMarkEveryMs: 2_000,
  /** A block of the order of a sorted set is split above so many members. */
  redisSortedBlockMax: 512,
  /** After so many empty pages, the index is asked whether a collection has items. */
  redisEmptyPagesMax: 16,
  /** The longest command that is typed by hand. */
  redisInlineBytesMax: 65_536,
  /** How many connections to the TCP port may not have given the password yet, and what each may use. */
  redisUnauthenticatedMax: 1_024,
  redisUnauthenticatedMsMax: 5_000,
  redisUnauthenticatedBytesMax: 4_096,
  redisUnauthenticatedCommandsMax: 16,
  /**
   * With more clients of Redis than this, all that has arrived is read before any is served: then
   * their replies leave together, and so do their writes to peers.
   */
  redisDirectClientsMax: 8,
  /** The longest PUBSUB NUMSUB, whose channels go to all peers. */
  redisCountedChannelsBytesMax: 262_144,
  /** How often WAIT counts again while it has too few peers. */
  redisWaitRetryMs: 50,
  /** WAIT counts the peers that hold the writes of a connection within this time. */
  redisWaitSpanMs: 5_000,
  /**
   * Calls and passes of loops in the code of Lua's virtual machine, for one script. The node does
   * nothing else meanwhile, so these take about as long as its peers wait for it.
   */
  scriptStepsMax: 50_000_000,
  /** A script begins no command after this much processor time, which is half of a lease. */
  scriptMsMax: 1_000,
  /** All memory of Lua, in whole pages of 64 KiB; its module needs 16 MiB at least. */
  scriptMemoryBytesMax: 33_554_432,
  scriptReplyBytesMax: 8_388_608,
  scriptReplyDepthMax: 128,
  /** The text of one script, and how many scripts and bytes of them a node keeps. */
  scriptBytesMax: 262_144,
  scriptsMax: 4_096,
  scriptCacheBytesMax: 8_388_608,
  /** How often a script begins again because it has found a key in doubt, or one without a lease. */
  scriptFetchesMax: 32,
  scriptLeasesMax: 3,
  /** The bytes of the commands between MULTI and EXEC, and what each takes beside its own. */
  redisQueueBytesMax: 7_340_032,
  redisQueuedCommandBytes: 256,
  /** How many keys KEYS shows before it refers to SCAN. */
  redisKeysMax: 250_000,
  /** How many scans may go on, and how many cursors that were used may be used again. */
  redisCursorsMax: 8_192,
  redisUsedCursorsMax: 1_024,
  /** INFO shows the time of one call in so many, and rates over this time at least. */
  redisTimedEvery: 64,
  redisRateMsMin: 1_000,
  /** A page of a large collection takes no new item once it has so many, or so many bytes. */
  redisPageItemsMax: 32,
  redisPageBytesMax: 32_768,
  /** How often one command waits for evicted pages. */
  redisPageFetchesMax: 32,
  /** How many records SCAN looks at, at least, for the keys that it is to return. */
  redisScanMin: 1_000,
  /** Garbage is collected in steps of so many records, after a flush at the shorter interval. */
  redisCollectedPerStepMax: 512,
  redisCollectEveryMs: 1_000,
  redisFlushEveryMs: 20,
  /** An emptied collection and the pages of a deleted one are kept this long for late writes. */
  redisGarbageAgeMs: 20_000,
  /** So many of each wait for that. Further ones end by their TTL or by eviction. */
  redisGarbageMax: 65_536,
  /** Dropped writes are counted for so many prefixes, of which so much is shown. */
  redisDroppedPrefixesMax: 32,
  redisDroppedPrefixBytesMax: 96,
  /** Of so many sessions it is remembered what a client was told. */
  redisReadSetMax: 64,
  /** The same for all clients together, of sessions that were missing. */
  redisMissesMax: 16_384,
  /** A random id has so many characters at least, and changes between their kinds so often. */
  redisRandomIdCharsMin: 20,
  redisRandomIdMixesMin: 3,
  /** The longest key without a prefix that a report names by one `?` for each character. */
  redisBareIdCharsMax: 64,
  /** A key with a shorter TTL is not taken for a session by its behaviour. */
  redisSessionTtlMsMin: 240_000,
  /** A longer value is not taken for the number of a rate limiter. */
  redisCounterBytesMax: 32,
  /** A connection's new session takes the place of one that it has deleted at most so long ago. */
  redisSuccessionMs: 2_000,
} as const;

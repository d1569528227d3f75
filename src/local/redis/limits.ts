export const limits = {
  /** The longest command of the Redis protocol, with all its arguments. */
  redisCommandBytesMax: 4_194_304,
  redisArgumentsMax: 65_536,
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
  /** Commands between MULTI and EXEC. */
  redisQueueMax: 4_096,
  /** How many keys KEYS shows before it refers to SCAN, and how many scans may go on. */
  redisKeysMax: 100_000,
  redisCursorsMax: 1_024,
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
  /** Of so many sessions it is remembered what a client was told. */
  redisReadSetMax: 64,
  /** The same for all clients together, of sessions that were missing. */
  redisMissesMax: 16_384,
} as const;

/** The limits of the local socket and of the client library; part of `limits`. */
export const localLimits = {
  localFrameBytesMax: 2_097_152,
  localClientsMax: 4_096,
  /** Open files that the process keeps for other purposes than clients of apps. */
  filesReserved: 64,
  /** Clients of the stats socket. They must not use up what apps need. */
  localStatsClientsMax: 16,
  /** Above this many bytes of unread replies, a client's requests are no longer read either. */
  localBacklogBytesMax: 16_777_216,
  /** A client that has something to read and takes nothing of it for this long is dropped. */
  localBacklogMsMax: 10_000,
  /**
   * Requests, replies and events that wait, of all clients of a socket together. Above this the
   * client that holds most is dropped. Together with those of the stats socket, this is the
   * clients' part of the buffers in `memoryOutsideHeapBytes`.
   */
  localHeldBytesMax: 33_554_432,
  localStatsHeldBytesMax: 4_194_304,
  /** The bytes that a waiting event is charged, its id included. */
  localEventBytes: 128,
  /** How soon a new client must say hello. */
  localHelloMsMax: 5_000,
  /** The last places are kept for an operator's commands, which may have one for this long only. */
  localPlacesReserved: 16,
  localShortStayMsMax: 5_000,
  /**
   * Connections that may wait to be accepted, if the system (net.core.somaxconn) allows as many.
   */
  localBacklogMax: 4_096,
  /** How long a refused connection stays open, so that its client can read why. */
  localRefusalLingerMs: 1_000,
  /** The length of `sun_path` in Linux without its closing zero. */
  localSocketPathBytesMax: 107,
  /** Symbolic links on the way to a socket, as in Linux. */
  localSocketLinksMax: 40,
  /** A socket file's owner that has not said hello by then is frozen, but still its owner. */
  localProbeMsMax: 500,
  /** How long `health` waits. A failed liveness probe kills a sidecar that may only be busy. */
  healthProbeMsMax: 4_000,
  /** How often the server checks that its socket file is still there; if not, it is made again. */
  localSocketLookMs: 1_000,
  /** How deep reports may nest, which stops one that refers to itself. */
  reportDepthMax: 16,
  localCursorBytesMax: 512,
  /** Sessions of one owner that are ended in one turn. */
  destroyAllPerTurnMax: 2_000,
  /**
   * After this many small requests of one client, or fewer large ones, the others have their turn.
   */
  localRequestsPerTurnMax: 72,
  /** This many bytes, or this many attributes, take as long as one small request. */
  localBytesPerRequest: 2_048,
  localAttributesPerRequest: 8,
  /** After this time the event loop goes round, however many clients wait for a turn. */
  localTurnsMs: 1,
  /** After this many replies the first leave, so that the client need not wait for all. */
  localRepliesPerWrite: 24,
  /** Requests per turn on the stats socket, where one may cost a hundred times as much. */
  localStatsPerTurnMax: 1,
  /** With more unread bytes than this, nothing more is read from a client before its next turn. */
  localUnreadBytesMax: 16_384,
  /** After this many requests in quick succession, the sidecar stays awake for the next one... */
  busyPollAfter: 16,
  /** ...unless more than this many come at once. */
  busyPollRequestsMax: 8,
  /** How many requests are decoded ahead, so that their sessions are looked up together. */
  localRequestsAheadMax: 24,
  watchesPerClientMax: 16,
  /** Sessions whose changes one client is told, because it keeps copies. */
  trackedPerClientMax: 1_000_000,
  /** The same of all clients together; each takes about a hundred bytes. */
  trackedMax: 4_000_000,
  /** Events that may wait for a client's next turn. Beyond that it is told that it missed some. */
  eventsPerTurnMax: 65_536,
  eventsPerFrameMax: 4_096,
  /** How long a request of the client library may take, unless the app says otherwise. */
  clientTimeoutMsDefault: 1_000,
  /** The longest time that Node's timers support. */
  timerMsMax: 2_147_483_647,
  /** Requests that the client library holds while the sidecar does not take them. */
  clientBacklogBytesMax: 67_108_864,
  /**
   * After this many requests the client library writes, without waiting for the end of the turn.
   */
  clientRequestsPerWrite: 16,
  /** The size of the client library's reads. */
  clientReadBytes: 65_536,
  /** How many meaningless options an app is warned of, once each. */
  optionWarningsMax: 100,
  /** A token that is not found may still be arriving, so it is looked up again after this time. */
  tokenArrivalMs: 100,
  tokenGraceMsDefault: 30_000,
  /** How deep lists and objects may nest in a value, so that the stack is never exceeded. */
  valueDepthMax: 256,
  clientReconnectMsMin: 25,
  clientReconnectMsMax: 1_000,
  /** After this silence of the sidecar, a client no longer trusts its copies. */
  nearCacheSilenceMsMax: 1_000,
  /** How often a log that could not be written is tried again. */
  logRetryMs: 1_000,
  /** The exporter: for how long an answer of the sidecar serves all who ask for it... */
  exporterFreshMs: 200,
  /** ...how often it notes the numbers of its charts, and how many of these make an hour. */
  historyEveryMs: 5_000,
  historyMomentsMax: 720,
  exporterConnectionsMax: 64,
  /** The longest command of the Redis protocol, with all its arguments. */
  redisCommandBytesMax: 4_194_304,
  redisArgumentsMax: 65_536,
  /** The longest command that is typed by hand. */
  redisInlineBytesMax: 65_536,
  /**
   * With more clients of Redis than this, all that has arrived is read before any is served: then
   * their replies leave together, and so do their writes to peers.
   */
  redisDirectClientsMax: 8,
  /** With more replies than this, they leave before others are made, so that their memory does. */
  redisBurstBytesMax: 49_152,
  /** Commands between MULTI and EXEC. */
  redisQueueMax: 4_096,
  /** How many keys KEYS shows before it refers to SCAN, and how many scans may go on. */
  redisKeysMax: 100_000,
  redisCursorsMax: 1_024,
  /** How many sessions a set may take, each with as many members as attributes. */
  redisPagesMax: 256,
  /** Hashes and sets that are begun on several nodes within this time are one. */
  redisTogetherMs: 10_000,
  /** Of so many sessions it is remembered what a client was told. */
  redisReadSetMax: 64,
  /** The same for all clients together, of sessions that were missing. */
  redisMissesMax: 16_384,
  listPageMax: 1_000,
  listScanMax: 20_000,
} as const;

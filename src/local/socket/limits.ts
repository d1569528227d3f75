export const limits = {
  /** An app that connects for each request counts as gone after this long without connecting. */
  lingerQuietMs: 1_000,
  localClientsMax: 4_096,
  /** Above this many bytes of unread replies, a client's requests are no longer read either. */
  localUnsentBytesMax: 16_777_216,
  /** A client that reads none of its pending replies for this long is dropped. */
  localStalledMsMax: 10_000,
  /**
   * The buffered requests, replies and events of all clients of a socket. Above this the worst
   * client is dropped. These two limits are the clients' share of `memoryOutsideHeapBytes`.
   */
  localHeldBytesMax: 33_554_432,
  localStatsHeldBytesMax: 4_194_304,
  /** A client may buffer this much more while it has the turn for a large request, or for a reply. */
  localLargeTransferBytes: 12_582_912,
  /** The memory charged for a pending event, including its id. */
  localEventBytes: 128,
  /** The connections reserved for an operator's commands, and how long each may be used. */
  localClientsReserved: 16,
  localShortStayMsMax: 5_000,
  /** Connections that may wait to be accepted, if net.core.somaxconn allows as many. */
  localAcceptQueueMax: 4_096,
  /** How many sockets are taken from a supervisor. The configuration can name five. */
  inheritedSocketsMax: 64,
  /** How long a sidecar that cannot start keeps rejecting clients of its inherited sockets. */
  inheritedRefusalMs: 2_000,
  /** How long a refused connection stays open, so that its client can read why. */
  localRefusalLingerMs: 1_000,
  /** A request that has waited through a pause of this length is overdue; see overtaken-writes.ts. */
  localStallMsMin: 2_000,
  /**
   * Any request is overdue after this time, the shortest timeout in the guides. A request that only
   * waits for a new coordinator, or for the end of a start, stays below it.
   */
  localOverdueMs: 4_000,
  /** The same once its client has closed the connection, as the Node client does at its default timeout. */
  localGivenUpMs: 1_000,
  /** Even the smallest requests of a session library fill a socket only with more than this. */
  localBacklogBytesMin: 4_096,
  /**
   * A socket surely has room while its bytes, plus this charge for each request, stay below one read of
   * the sidecar. Linux charges up to twice as much, and gives a socket 208 KiB.
   */
  localSocketRoomBytes: 65_536,
  localWriteChargeBytes: 1_024,
  /** How long a client may take to send what its full socket had held back; see `Arrivals`. */
  localBacklogMs: 1_000,
  /** The reads that a connection remembers meanwhile. */
  localBacklogReadsMax: 16_384,
  /** The resolution of the times at which requests have arrived, and how many a connection keeps. */
  localArrivalStepMs: 10,
  localArrivalsMax: 1_024,
  /** How long a sidecar that stops lets requests finish, and how often it checks on them. */
  drainMsMax: 3_000,
  drainCheckMs: 5,
  /** A drain closes a connection after this idle time, when a command is unlikely in flight. */
  drainQuietMs: 50,
  /** How long a drain waits for a pooled connection's save, for idleness, or for a disconnect. */
  drainGraceMs: 500,
  /** A client that reads a session this soon after connecting has connected for one request. */
  drainFirstUseMs: 1_000,
  /** The number and length of a client's recent keys that `RecentKeys` keeps. */
  drainKeysMax: 16,
  drainKeyCharsMax: 256,
  /** How long a closing server waits for replies that still need confirmation from peers. */
  localShutdownMs: 500,
  /** The length of `sun_path` in Linux without its terminating NUL. */
  localSocketPathBytesMax: 107,
  /** The limit on symbolic links in a socket's path, as in Linux. */
  localSocketLinksMax: 40,
  /** How long a probe waits for hello. A silent process is frozen, but still owns the socket. */
  localProbeMsMax: 500,
  /** How long `health` waits. A failed liveness probe kills a sidecar that may only be busy. */
  healthProbeMsMax: 4_000,
  /** How often the server checks its socket file, and recreates it if it is missing. */
  localSocketCheckMs: 1_000,
  /** After this many small requests of one client, or fewer large ones, others get a turn. */
  localRequestsPerTurnMax: 72,
  /** This many bytes, or this many attributes, count as one request in a client's quota. */
  localBytesPerRequest: 2_048,
  localAttributesPerRequest: 8,
  /** The turn queue yields to the event loop after this time, however many clients wait. */
  localTurnsMs: 1,
  /** Replies are flushed in batches of this size, so that the client need not wait for all. */
  localRepliesPerWrite: 24,
  /** With more unread bytes than this, nothing more is read from a client before its next turn. */
  localUnreadBytesMax: 16_384,
  /** Busy polling starts after this many requests in quick succession... */
  busyPollAfter: 16,
  /** ...unless more than this many come at once. */
  busyPollRequestsMax: 8,
  /** How many requests are decoded ahead, so that they share one reading of the clock. */
  localRequestsAheadMax: 24,
  /** A burst is sent early once it exceeds this size, so that its buffer can be reused. */
  redisBurstBytesMax: 49_152,
} as const;

export const limits = {
  /** An app that connects for each request has left when it has not done so for this long. */
  lingerQuietMs: 1_000,
  localClientsMax: 4_096,
  /** Above this many bytes of unread replies, a client's requests are no longer read either. */
  localUnsentBytesMax: 16_777_216,
  /** A client that has something to read and takes nothing of it for this long is dropped. */
  localStalledMsMax: 10_000,
  /**
   * Requests, replies and events that wait, of all clients of a socket together. Above this the
   * client that holds most is dropped. Together with those of the stats socket, this is the
   * clients' part of the buffers in `memoryOutsideHeapBytes`.
   */
  localHeldBytesMax: 33_554_432,
  localStatsHeldBytesMax: 4_194_304,
  /** The bytes that a waiting event is charged, its id included. */
  localEventBytes: 128,
  /** The last places are kept for an operator's commands, which may have one for this long only. */
  localPlacesReserved: 16,
  localShortStayMsMax: 5_000,
  /** Connections that may wait to be accepted, if net.core.somaxconn allows as many. */
  localAcceptQueueMax: 4_096,
  /** How many sockets are taken from a supervisor. The configuration can name five. */
  inheritedSocketsMax: 64,
  /** How long a sidecar that cannot start closes the connections to its inherited sockets. */
  inheritedRefusalMs: 2_000,
  /** How long a refused connection stays open, so that its client can read why. */
  localRefusalLingerMs: 1_000,
  /** How long a sidecar that stops lets requests finish, and how often it checks on them. */
  drainMsMax: 3_000,
  drainLookMs: 5,
  /** A connection is closed after this silence, since a command is then unlikely to be on its way. */
  drainQuietMs: 50,
  /** How long it waits for a pooled connection's save, for silence, or for a client to leave. */
  drainGraceMs: 500,
  /** A client that reads a session this soon after connecting has connected for one request. */
  drainFirstUseMs: 1_000,
  /** How many of a client's last keys are kept to find its session and lock, and how long ones. */
  drainKeysMax: 16,
  drainKeyCharsMax: 256,
  /** How long a server that closes waits for replies that wait for peers. */
  localShutdownMs: 500,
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
  /** After this many small requests of one client, or fewer large ones, others get a turn. */
  localRequestsPerTurnMax: 72,
  /** This many bytes, or this many attributes, take as long as one small request. */
  localBytesPerRequest: 2_048,
  localAttributesPerRequest: 8,
  /** After this time the event loop goes round, however many clients wait for a turn. */
  localTurnsMs: 1,
  /** After this many replies the first leave, so that the client need not wait for all. */
  localRepliesPerWrite: 24,
  /** With more unread bytes than this, nothing more is read from a client before its next turn. */
  localUnreadBytesMax: 16_384,
  /** After this many requests in quick succession, the sidecar stays awake for the next one... */
  busyPollAfter: 16,
  /** ...unless more than this many come at once. */
  busyPollRequestsMax: 8,
  /** How many requests are decoded ahead, so that their sessions are looked up together. */
  localRequestsAheadMax: 24,
  /** How many connections the kernel holds until the sidecar accepts them. */
  localPortAcceptQueueMax: 4_096,
  /** With more replies than this, they leave before others are made, so that their memory does. */
  redisBurstBytesMax: 49_152,
} as const;

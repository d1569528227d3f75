export const limits = {
  /** The sidecar's limits for an id or an attribute's name, and for a session. A test compares them. */
  idBytesMax: 255,
  attributesPerSessionMax: 256,
  /** A session with more keys leaves room for its shared attribute, a fixed end and an owner mark. */
  spareAttributes: 3,
  /** The default of a store's `timeoutMs`. */
  storeTimeoutMsDefault: 5_000,
  /** After this time a held stream sends when a save is confirmed, even if a later one is not. */
  streamHoldMs: 1_000,
  /** How many writes of a stream per second check the session for changes. Each check serializes it. */
  streamChecksPerSecondMax: 16,
  /** The default of `loginGraceMs`. After a lost response, the next login has to wait this long. */
  loginGraceMsDefault: 4_000,
  /** For this long, a logout with a replaced id also destroys its successors. */
  replacedIdMs: 30_000,
  /** The longest backoff while a double click's second login waits for the first one's user. */
  secondClickWaitMsMax: 128,
  /** The longest backoff while a read waits for a login to overwrite a save that has crossed it. */
  mixedWaitMsMax: 512,
  /** How often a change of the user is saved again while saves of the previous user cross it. */
  userChangeRepeatsMax: 3,
  /** The most ids that one request follows from a replaced id. */
  relatedIdsMax: 32,
  /**
   * A request skips a renewal that gains at most 1/20 of the idle timeout, and no more than a sidecar
   * adds to that timeout.
   */
  touchNeedlessShare: 20,
  touchNeedlessMsMax: 750,
  /** The longest delay of a timer. An earlier renewal would keep Koa from renewing its cookie. */
  keepAliveMsMax: 2 ** 31 - 1,
  /** A first delay of more than ten of these is rounded up to them. */
  keepAliveStepMs: 1_000,
  /** A session with a deadline in place of an idle timeout is suspended this long before the deadline. */
  suspendBeforeDeadlineMs: 500,
  /** How many sessions a store remembers its last load, outage or predecessor for. */
  sessionsRemembered: 20_000,
  /** How long a request may last that was running during `logout --all`. nginx gives up after this time. */
  slowRequestMsMax: 60_000,
  /** A browser has several cookies of one name after their domain or path has changed. */
  cookiesMax: 4,
} as const;

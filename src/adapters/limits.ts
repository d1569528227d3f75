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
  /** The highest value of `loginGraceMs`. */
  loginGraceMsMax: 30_000,
  /** The longest backoff while a read waits for a login to overwrite a save that has crossed it. */
  mixedWaitMsMax: 512,
  /** How often a change of the user is saved again while saves of the previous user cross it. */
  userChangeRepeatsMax: 3,
  /** How often a login with `merge` takes in what parallel requests have saved, before it overwrites that. */
  loginMergesMax: 3,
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
  /** React Router shows a store no response, so a request may resume its session for this long after its end. */
  keptPastEndMs: 600_000,
  /** The note of a Fastify session's first id is renewed once in this time, and outlasts the session by twice as much. */
  aliasRenewalMs: 3_600_000,
  /** How many sessions a store remembers its last load, outage or predecessor for. */
  sessionsRemembered: 20_000,
  /** How long a request may last that was running during `logout --all`. nginx gives up after this time. */
  slowRequestMsMax: 60_000,
  /** A browser has several cookies of one name after their domain or path has changed. */
  cookiesMax: 4,
} as const;

export const limits = {
  /** The retry budget: its fixed rate, what each useful datagram adds, and its size. */
  retriesPerSecond: 50,
  retriesPerDatagram: 0.5,
  retryBurst: 150,
  /** No retry waits longer for the budget. */
  retryWaitMsMax: 1_000,
  /** A node that is late itself gets this many times fewer retries. */
  lateSlowdown: 4,
  /** The lag of a timer counts as lost time from the first value on, and up to the second. */
  lagMsMin: 10,
  lagMsMax: 200,
  /** A node is late with so much lost time, which it has when it loses a sixth of its time. */
  lostMsMax: 500,
  lostHalfLifeMs: 2_000,

  /**
   * How often a peer under watch gets an echo request, and a slow or long silent one. Neither is near
   * a multiple of the 100 ms of a CPU limit, or requests could always miss the throttled part.
   */
  echoEveryMs: 137,
  echoEveryMsMax: 263,
  /** When an unanswered request is repeated, and how many in a row make a stall. */
  echoRetryMs: 43,
  stallEchoesMin: 4,
  /** How many peers under watch are asked in one round, and for how long after a late reply. */
  watchedMax: 4,
  watchMs: 2_000,
  /** A watch ends so long after the last sign of trouble, unless the peer is slow. */
  watchMsMax: 3_000,
  /** A reply is late from this time on, and from this multiple of the typical round trip. */
  lateMsMin: 20,
  lateFactor: 4,
  /** How many replies give a peer's round-trip time. */
  roundTripSamples: 3,
  /** The time of late replies is a peer's penalty. One reply counts up to this, and it fades. */
  penaltyMsMax: 1_000,
  penaltyHalfLifeMs: 5_000,
  /** A peer is slow with this penalty beyond a multiple of the others', if that lasts so long. */
  slowPenaltyMs: 300,
  referenceFactor: 2,
  steadyMs: 2_000,
  /** A peer is also slow with the lower penalty, if it is slow already, stalls twice within this time or is reported. */
  stallPenaltyMs: 100,
  stallMemoryMs: 30_000,
  /** How long a peer stays slow after its last late reply. Each relapse doubles it. */
  holdMs: 10_000,
  holdMsMax: 80_000,
  relapseMs: 60_000,
  /** So many boots in each list of a report fit the smallest datagram beside a heartbeat. */
  reportedWithHeartbeatMax: 12,

  /** How often a node asks a peer whether it is awaited, and how soon one in reach answers. */
  questionRetryMs: 20,
  reachMs: 250,
  /** A peer whose answer took the first time counts as slow for the second; see `Inquiry`. */
  slowAnswerMs: 60,
  slowForMs: 2_000,
  patienceMsMax: 500,
  /** How long the answer may take while other datagrams of the peer arrive. */
  reachHeardMs: 2_000,
} as const;

export const limits = {
  /** The retry budget: its fixed rate, what each useful datagram adds, and its size. */
  retriesPerSecond: 50,
  retriesPerDatagram: 0.5,
  retryBurst: 150,
  /** No retry waits longer for the budget. */
  retryWaitMsMax: 1_000,
  /** The factor by which an overloaded node reduces its retries. */
  lateSlowdown: 4,
  /** Timer lag below the minimum is ignored, and lag above the maximum is capped. */
  lagMsMin: 10,
  lagMsMax: 200,
  /** The accumulated lag at which a node is overloaded: when it loses a sixth of its time. */
  lostMsMax: 500,
  lostHalfLifeMs: 2_000,

  /**
   * The echo interval for a watched peer, and for a slow or long silent one. Neither is near a
   * multiple of a CPU quota's 100 ms period, or requests could always miss the throttled part.
   */
  echoEveryMs: 137,
  echoEveryMsMax: 263,
  /**
   * How long a node tries to confirm a report at the full rate, and the echo interval after that. It
   * must still find loss and short pauses within the 5 s that the manual promises.
   */
  confirmReportMs: 10_000,
  echoUnconfirmedEveryMs: 409,
  /** The retry delay of an echo request, and how many unanswered ones make a stall. */
  echoRetryMs: 43,
  stallEchoesMin: 4,
  /** The most peers watched at once, and how long a late reply keeps a peer watched. */
  watchedMax: 4,
  watchMs: 2_000,
  /** A watch ends this long after the last sign of trouble, unless the peer is slow. */
  watchMsMax: 3_000,
  /** A reply is late if it reaches both this time and this multiple of the typical round trip. */
  lateMsMin: 20,
  lateFactor: 4,
  /** How many replies give a peer's round-trip time. */
  roundTripSamples: 3,
  /** The most that one late reply adds to a peer's penalty, and how fast the penalty decays. */
  penaltyMsMax: 1_000,
  penaltyHalfLifeMs: 5_000,
  /** A peer is slow if its penalty exceeds a multiple of the others' by this much for `steadyMs`. */
  slowPenaltyMs: 300,
  referenceFactor: 2,
  steadyMs: 2_000,
  /** A lower threshold, for a peer that is slow, reported, or stalls twice in `stallMemoryMs`. */
  stallPenaltyMs: 100,
  stallMemoryMs: 30_000,
  /** How long a peer stays slow after its last late reply. Each relapse doubles it. */
  holdMs: 10_000,
  holdMsMax: 80_000,
  relapseMs: 60_000,
  /** A peer whose link is full of its own transfers may seem cut off for this long. */
  congestedMsMax: 10_000,
  /** With this many boot ids per list, a report and a heartbeat fit the smallest datagram. */
  reportedWithHeartbeatMax: 12,

  /** The retry delay of an `Inquiry`, and the timeout after which the peer is unreachable. */
  questionRetryMs: 20,
  reachMs: 250,
  /** An answer slower than `slowAnswerMs` lengthens retry delays for `slowForMs`; see `Inquiry`. */
  slowAnswerMs: 60,
  slowForMs: 2_000,
  patienceMsMax: 500,
  /** How long the answer may take while other datagrams of the peer arrive. */
  reachHeardMs: 2_000,
} as const;

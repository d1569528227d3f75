export const limits = {
  /**
   * How often a peer under watch gets an echo request, and one that has long been silent. The first
   * does not divide the 100 ms of a CPU limit, or requests could always miss the throttled part.
   */
  echoEveryMs: 43,
  echoEveryMsMax: 250,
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
  /** A peer is also slow with the lower penalty, if it stalls twice within this time or is reported. */
  stallPenaltyMs: 100,
  stallMemoryMs: 30_000,
  /** How long a peer stays slow after its last late reply. Each relapse doubles it. */
  holdMs: 10_000,
  holdMsMax: 80_000,
  relapseMs: 60_000,
  /** The pauses between the repeats of a report, and how often an empty one is sent. */
  reportRetryMs: 10,
  reportRetryMsMax: 500,
  emptyReports: 4,
} as const;

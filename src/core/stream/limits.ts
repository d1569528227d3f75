export const limits = {
  /** Deltas and repairs pause while the send queue is larger than this. */
  sendQueuePauseBytes: 262_144,
  /** How often a full send queue is polled. */
  sendQueueLookMs: 2,

  // Stream: what a sender keeps for repair, and what a receiver asks for.
  repairRingBytesMax: 33_554_432,
  /** The unit in which memory of the ring is taken and reused. */
  repairRingPageBytes: 65_536,
  repairRingDatagramsMax: 32_768,
  /** While no peer is in trouble, a frame is kept for this long, or for up to twice as long. */
  repairKeptMs: 10_000,
  gapAheadMax: 32_768,
  /** A larger gap is left to anti-entropy while the peer's replies are queued for this long. */
  floodedGapMax: 1_024,
  floodedQueueMs: 200,
  /** The most ranges in a NAK, chosen to fit the smallest datagram. */
  nakRangesSent: 60,
  /** The pause between two NAKs to one peer, if one could not name all that is missing. */
  nakPauseMs: 5,
  nakTriesMax: 8,
  nakDelayMs: 5,
  nakJitterMs: 2,
  /** This must exceed `repairLingerMs`, or the second NAK would be ignored as a duplicate. */
  nakRetryMs: 12,
  nakRetryMsMax: 320,
  repairLingerMs: 10,
  repairSharedMs: 50,
  /** A shared loss is repaired for the whole group if that takes no more datagrams than this. */
  repairFanOutMax: 2,
  /** A large block is confirmed in parts of this size. The sender waits for the oldest of so many. */
  largePartBytes: 262_144,
  largePartsInFlightMax: 2,
  largePartWaitMsMax: 2_000,
  reassemblyBytesMax: 16_777_216,
  reassemblyMessagesMax: 64,
  reassemblyMs: 3_000,
  /** Smaller writes are sent whole: they share datagrams anyway, and that takes less CPU. */
  differenceBytesMin: 400,
  /** The memory limit for the bases of unsent writes, and the overhead per attribute. */
  differenceBasesBytesMax: 8_388_608,
  differenceAttributeBytes: 200,
  /** How many differences of one peer may wait for their whole records, and for how long. */
  baseMissesMax: 4_096,
  baseMissMsMax: 1_300,

  // Pacing: the send rate of the stream, and how it reacts to loss.
  /** The initial and highest rate, unless the configuration says otherwise. */
  rateBytesPerSecondDefault: 67_108_864,
  /** Every node may send this fast, however much is lost. */
  rateBytesPerSecondMin: 131_072,
  /** The burst size of the token bucket, as a time at the current rate and as a minimum. */
  rateBurstMs: 10,
  rateBurstBytesMin: 32_768,
  /** Datagrams sent in one turn of the event loop, before received ones are handled. */
  sendSliceDatagramsMax: 64,
  /** Loss is measured over this interval, extended up to the maximum to get enough datagrams. */
  rateJudgeMs: 250,
  rateJudgeMsMax: 2_000,
  rateJudgeDatagrams: 200,
  /** An interval with fewer datagrams is ignored. */
  rateJudgeDatagramsMin: 50,
  /** The speed of sending is measured over windows of this length. */
  rateWindowMs: 50,
  /** How long the rate is not raised after a cut. */
  rateRaiseAfterMs: 1_000,
  /** How long a baseline loss rate stays valid. */
  lossBaseMs: 30_000,
  /** How long one peer alone must have heavy loss before it is reported. */
  laggardMs: 5_000,
  /** The dirty queue drops evicted records at this length, and then each time it doubles. */
  dirtyRecordsMin: 65_536,
  /** How long root digests must differ before a round starts, so that repair comes first. */
  mismatchMs: 1_500,
  /** The bounds of the time after which a peer that has not confirmed is asked again. */
  barrierRetryMsMin: 2,
  barrierRetryMsMax: 16,
  /** The upper bound for a peer whose confirmations take longer than that. */
  barrierRetrySlowMs: 75,
  /** The longer first retry delay that applies after a run of confirmations without loss. */
  barrierRetryLosslessMs: 50,
  losslessConfirmationsMin: 1_000,
  /** How often a peer is warned before it is left out, whatever the retry budget says. */
  warningsMin: 4,
  /** How often a peer is told that it is left out. */
  leftOutRemindMs: 100,
} as const;

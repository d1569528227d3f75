export const limits = {
  /** A node does not start alone within this time of throttling datagrams of unknown boots... */
  throttledMs: 500,
  /** ...but only this long after its start, so that a flood cannot keep it from being ready. */
  throttledMsMax: 30_000,
  /** A node that has heard of no sessions by then starts alone. */
  joinAloneMs: 500,
  /** How long a node with a state from disk compares digests before it pulls everything. */
  joinCompareMsMax: 10_000,
  /** The sweeps that end a restore. A record that the last block shows expired is due only at the second. */
  restoreSweeps: 2,
  /** A journal's block is taken to be dated at most this much later than its changes. */
  replayLagMs: 60_000,
  /** While a disk is restored, the store may hold so many times its limits. */
  replayOverloadMax: 2,
  /** A restore evicts that excess in batches of this size, so that the node keeps answering. */
  replayEvictionsMax: 2_000,
  /** How often the log reports a join that makes no progress though peers have sessions. */
  joinStalledMs: 10_000,
  /** The approximate records per transfer, which are requested again if the donor dies. */
  joinTransferRecords: 4_096,
  /** How often a leaving node asks its peers for their digests, and for how long at most. */
  leaveHelloMs: 100,
  leaveMsMax: 1_000,
  /** If a digest still differs after this, a leaving node does not rely on repair alone. */
  leaveMismatchMs: 250,
  /** The longest time that a leaving node spends on flushing unsent writes. */
  leaveFlushMsMax: 5_000,
  /** How often a node that is told to stop checks whether another node has everything... */
  handoverLookMs: 100,
  /** ...and when and how often the log says that it still waits. */
  handoverQuietMs: 1_000,
  handoverTellMs: 10_000,
  /** A peer that left no longer ago than this may be starting again. */
  successorMs: 5_000,
  /** A ready peer whose record count has not grown for this long will not get more. */
  successorStallsMs: 10_000,
  /** A peer that has been silent for longer than a heartbeat interval may be gone. */
  successorSilentMs: 600,
  /** How long a node waits for a successor, unless the configuration says otherwise. */
  handoverMsDefault: 120_000,
  /** The first and the longest retry delay for a donor that refused or failed. */
  transferPauseMs: 200,
  transferPauseMsMax: 3_200,
} as const;

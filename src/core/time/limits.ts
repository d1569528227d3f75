export const limits = {
  /** How long a node that has joined waits before it adopts the time of the leading group of nodes. */
  timeOutvotedMs: 1_500,
  /** Smaller offsets are not corrected. */
  timeSlackMs: 20,
  /** After a time step, a join waits this long for peers to learn the new time. */
  timeAnnounceMs: 100,
  /** A running node sends a datagram at least this often; see `vmPauseMs`. */
  runMsPerDatagramMax: 550,
  /** The share of a jump for which a peer must have run. It may have stalled for the rest. */
  runShareMin: 0.75,
  /** A woken node steps when its peers' time has not jumped further for this long. */
  vmPauseSettleMs: 50,
  /** How many boots a history remembers, and how many of the latest ones each frame has. */
  contactsMax: 1_024,
  latestContactsTold: 8,
  /** The first and the longest interval at which a peer is asked for its history. */
  historyRetryMs: 25,
  historyRetryMsMax: 500,
  /** How often a node that has dropped aged tombstones tells its peers again. */
  historyRepeatMs: 60_000,
} as const;

export const limits = {
  /** A peer with less than this share of what the fullest peer has is no donor. */
  donorSharePercent: 90,
  digestNodesPerRoundMax: 4_096,
  /** How many leaves are listed to one peer record by record in `roundEveryMs`. */
  leavesToldPerRoundMax: 4_096,
  /** The same of a node that comes back with a state from its disk. */
  leavesToldRejoiningMax: 16_384,
  /** How many leaves with stubs are pulled at once when there is room for their records again. */
  refillRangesMax: 4_096,
  /** How many rows of the table of stubs are searched for those at once. */
  refillRowsMax: 65_536,
  transferOutgoingMax: 8,
  /** The same with the short ones, which were sent at once. */
  transfersKeptMax: 128,
  transferIncomingMax: 3,
  transferSilenceMs: 2_000,
  /** A chunk that was sent more recently than this is not sent again. */
  transferLingerMs: 15,
  /** How many ranges of the trie may wait for the transfer under way to end. */
  rangesWaitingMax: 8_192,
  transferCreditMs: 30,
  transferCreditEveryChunks: 16,
  /** `mismatchMs` for a peer that this node, having joined, met after the peer's first writes. */
  lateMismatchMs: 250,
  roundEveryMs: 1_000,
  /** What a round takes from the retry budget: about the digests that find one difference. */
  roundDatagrams: 8,
  /** The longest interval between rounds with a peer that change nothing. */
  roundEveryMsMax: 60_000,
  /** There is a warning if a part is asked for so often, over this time, and does not change... */
  vainPullTimes: 4,
  vainPullMs: 120_000,
  /** ...and was last asked for within this time. */
  vainPullGapMs: 150_000,
  /** How many parts are remembered for each peer, and how many are taken of one frame. */
  vainPullsMax: 256,
  vainPullsPerFrame: 16,
  /**
   * How often a node that is behind with sending compares a sixteenth of the trie with each peer.
   */
  sliceEveryMs: 2_000,
  /** How many single records are pulled in one transfer. */
  readRepairBatchMax: 96,
} as const;

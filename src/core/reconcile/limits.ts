export const limits = {
  /** A peer with less than this share of what the fullest peer has is no donor. */
  donorSharePercent: 90,
  digestNodesPerRoundMax: 4_096,
  /** How many leaves are listed to one peer record by record in `roundEveryMs`. */
  leavesToldPerRoundMax: 4_096,
  /** The same limit for a node that has restored its state from disk. */
  leavesToldRejoiningMax: 16_384,
  /** The most leaves that one refill step pulls. */
  refillRangesMax: 4_096,
  /** The most rows of the stub table that one refill step scans. */
  refillRowsMax: 65_536,
  /** The most stubs that wait for their records because of pending destroys. */
  stubChecksMax: 32_768,
  transferOutgoingMax: 8,
  /** Transfers of single records have slots of their own, since clients wait for them. */
  transferReadsMax: 16,
  /** The most outgoing transfers, including short ones that are kept only for resending. */
  transfersKeptMax: 128,
  /** How long a transfer of one chunk is kept without a credit once that many are open. */
  oneChunkKeptMs: 250,
  transferIncomingMax: 3,
  transferSilenceMs: 2_000,
  /** A chunk that was sent more recently than this is not sent again. */
  transferLingerMs: 15,
  /** The most ranges queued behind a peer's running transfer. */
  rangesWaitingMax: 8_192,
  transferCreditMs: 30,
  transferCreditEveryChunks: 16,
  /** A bulk transfer on a narrow link: the queue it may cause, its least window, the gaps it times. */
  transferQueueMs: 30,
  transferWindowChunksMin: 4,
  transferGapSamples: 16,
  /** Replaces `transferCreditMs` there, since each early credit puts a duplicate in the queue. */
  transferCreditNarrowMs: 200,
  /** Replaces `mismatchMs` for a peer that was already writing when this ready node met it. */
  lateMismatchMs: 250,
  roundEveryMs: 1_000,
  /** A round's charge to the retry budget: about the datagrams needed to find one difference. */
  roundDatagrams: 8,
  /** The longest interval between rounds with a peer that change nothing. */
  roundEveryMsMax: 60_000,
  /** A warning is raised if a range is pulled this often, over this time, without changing... */
  stalledPullTimes: 4,
  stalledPullMs: 120_000,
  /** ...and was last pulled within this time. */
  stalledPullGapMs: 150_000,
  /** A range that differs in this many rounds without changing is no write in flight. */
  differsAgainTimes: 3,
  /** For how long a peer counts as having the same sessions after the digests were equal. */
  sameForMs: 3_000,
  /** The ranges tracked per peer, and the ranges sampled per frame. */
  stalledPullsMax: 256,
  stalledPullsPerFrame: 16,
  /** How often a node with a send backlog compares a sixteenth of the trie with each peer. */
  sliceEveryMs: 2_000,
  /** How many single records are pulled in one transfer. */
  readRepairBatchMax: 96,
} as const;

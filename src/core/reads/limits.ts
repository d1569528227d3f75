export const limits = {
  /** How long the clients of a joining node wait for a member that it has just heard of. */
  meetingMs: 500,
  /** The number of peers that a read asks while this node is behind. */
  readSourcesMax: 3,
  /** A read fails if the node pauses this often before its peers have answered. */
  readPausesMax: 8,
  /** How long a read waits at most while a large session keeps arriving from a peer. */
  largeReadMsMax: 30_000,
  /** How many sessions may be fetched at once. */
  fetchesMax: 1_024,
  /** The fetch requests per second, each to two peers. Beyond that, clients are refused. */
  fetchAsksPerSecondMax: 4_096,
  /** The TTL and size of the negative cache. */
  absenceMs: 1_000,
  absencesMax: 4_096,
  /** Requests that may wait for the same session. */
  fetchWaitersMax: 256,
  fetchRetryMs: 25,
  /** A peer that is first asked late in a fetch still gets several tries. */
  fetchRetryMsMax: 150,
  /** At its deadline, a fetch skips a peer that it has asked and then not heard for this long. */
  fetchSilenceMs: 500,
  /** How many expiries a turn confirms, and how many of them may ask others within a pause. */
  expiriesPerTurnMax: 256,
  expiriesAskedMax: 32,
  expiriesAskPauseMs: 100,
  /** A disk's expiries wait so long after the start for subscribers. ioredis backs off for 5.2 s. */
  expiriesAfterStartMs: 6_000,
  /**
   * They wait so long for missing members, which may be booting too. A longer wait would make the
   * events useless to Spring Session, which keeps an expired session's data for five minutes.
   */
  expiriesAwaitMembersMs: 120_000,
  /** How many calls by owner may wait for peers at once, and how many ids each fetches at a time. */
  ownerSearchesMax: 16_384,
  ownerPageIds: 64,
  /**
   * The fetches of all those calls, at once and per second. The rest is left to other commands. With
   * more at once, a node that is short of CPU gets its answers after `fetchRetryMs`, and asks again.
   */
  ownerFetchesMax: 16,
  ownerFetchesPerSecondMax: 2_048,
  /** For how long a page that has failed is asked for again. */
  ownerRepeatMs: 500,
  /** How many operators may ask all peers for a session at once. */
  censusesMax: 16,
  /** For this long after a long pause, reads fail rather than do without peers that are heard. */
  wakingMs: 15_000,
} as const;

export const limits = {
  /** How often a node asks a peer whether it is awaited, and how soon one in reach answers. */
  questionRetryMs: 20,
  reachMs: 250,
  /** A peer whose answer took the first time counts as slow for the second; see `Inquiry`. */
  slowAnswerMs: 60,
  slowForMs: 2_000,
  patienceMsMax: 500,
  /** How long the answer may take while other datagrams of the peer arrive. */
  reachHeardMs: 2_000,
  /** How long the clients of a joining node wait for a member that it has just heard of. */
  meetingMs: 500,
  /** A node that is behind asks so many peers, for so many sessions at a time. */
  readSourcesMax: 3,
  readRepairBatchMax: 96,
  /** A read fails if the node pauses so often before its peers have answered. */
  readPausesMax: 8,
  /** How many sessions may be fetched at once. */
  fetchesMax: 1_024,
  /** How often a second peers are asked, two at a time. Beyond that clients are refused. */
  fetchAsksPerSecondMax: 4_096,
  /** How long an id is remembered for which a complete node had no session. */
  absenceMs: 1_000,
  absencesMax: 4_096,
  /** Requests that may wait for the same session. */
  fetchWaitersMax: 256,
  fetchRetryMs: 25,
  /** How many operators may ask all peers for a session at once. */
  censusesMax: 16,
} as const;

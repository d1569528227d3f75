export const limits = {
  /** How long the clients of a joining node wait for a member that it has just heard of. */
  meetingMs: 500,
  /** A node that is behind asks so many peers. */
  readSourcesMax: 3,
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

export const limits = {
  /** The exporter: for how long an answer of the sidecar serves all who ask for it... */
  exporterFreshMs: 200,
  /** ...how often it notes the numbers of its charts, and how many of these make an hour. */
  historyEveryMs: 5_000,
  historyMomentsMax: 720,
  exporterConnectionsMax: 64,
} as const;

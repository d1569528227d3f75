export const limits = {
  /** How far ahead the cutoff is announced, at each try. All nodes have to hear of it before its time. */
  logoutAllLeadsMs: [250, 1_000, 4_000] as readonly number[],
  /** How long the stores for Node can read the last cutoff. A slow request may last so long. */
  logoutAllNoteMs: 60_000,
  /** How many records `logout --all` examines in one turn. Requests wait for that long. */
  logoutAllBatchMin: 50,
  logoutAllBatchMax: 500,
  /** If the peers have not confirmed a batch within this time, a pause and a smaller batch follow. */
  logoutAllBatchMs: 50,
  logoutAllPauseMs: 10,
  /** Above this share of the backlog, `logout --all` waits for the backing store, so that logins fit. */
  logoutAllBacklogShare: 0.25,
  /** How many failed reads of the backing store `logout --all` accepts, and the pause after each. */
  logoutAllScanTriesMax: 5,
  logoutAllScanRetryMs: 1_000,
  /** The pause between two orders to the nodes, and between two reports to the command. */
  logoutAllOrderMs: 50,
  logoutAllReportMs: 250,
  /** A node that makes no progress for this long is reported as unfinished. */
  logoutAllStallMs: 15_000,
  /** How long `logout --all` waits for a node to write its disk. */
  logoutAllDiskMsMax: 30_000,
  /** A node that gets no order for this long finishes its part, and forgets the cutoff. */
  logoutAllSilenceMs: 5_000,
  /** How many calls of `logout --all` a node keeps the reports of. */
  logoutAllJobsMax: 4,
} as const;

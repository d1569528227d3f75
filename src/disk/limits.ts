export const limits = {
  /** Records are packed into blocks of about this size, like `transferBlockBytes` between nodes. */
  diskBlockBytes: 65_536,
  /** A turn of the event loop seals no further block after so many bytes, so that requests wait little. */
  diskWriteBytes: 1_048_576,
  diskReadBytes: 1_048_576,
  /** How long restoring may run before it yields to the event loop. */
  diskReadTurnMs: 4,
  /** The most changes that may wait for a slow disk. Beyond it, new snapshots replace them. */
  diskPendingBytesMax: 67_108_864,
  /** The number of ranges of sessions, each with its own snapshot; see FORMAT.md. */
  diskRanges: 8,
  /** A new snapshot starts when the journals reach this fraction of the snapshots' size. */
  diskJournalShare: 0.9,
  /** Smaller journals never start a snapshot. */
  diskJournalBytesMin: 1_048_576,
  /** A new snapshot also starts when restarts have left more files than this. */
  diskFilesMax: 64,
  /** A new snapshot also starts when the snapshots are this many times the size of the store. */
  diskSnapshotShareMax: 1.5,
  /** The fraction of the process's time that writing a snapshot may take. */
  diskWalkShare: 0.1,
  /** Snapshots are not throttled while the journals exceed this multiple of the snapshots' size. */
  diskJournalShareMax: 1.1,
  /** A snapshot is synced each time it has grown by this many bytes. */
  diskSyncBytes: 4_194_304,
  /** The first and the longest delay before a failed disk is retried. */
  diskRetryMs: 1_000,
  diskRetryMsMax: 30_000,
  /** How often an idle node appends an empty block, which records that it was still running. */
  diskKeepAliveMs: 600_000,
  /** Pending destroys are rewritten once the appended ones take this share of their size. */
  diskDestroysShare: 0.5,
  diskDestroysBytesMin: 65_536,
} as const;

export const limits = {
  /** Records are packed into blocks of about this size, as `transferBlockBytes` is on the wire. */
  diskBlockBytes: 65_536,
  /** How many blocks are sealed in one turn, so that no request waits for long. */
  diskBlocksPerWrite: 16,
  /** How much is read from a file at a time. */
  diskReadBytes: 1_048_576,
  /** How long sessions are taken back in one turn. */
  diskReadTurnMs: 4,
  /** Changes that wait for a slow disk. With more, a new snapshot takes their place. */
  diskPendingBytesMax: 67_108_864,
  /** So many ranges of sessions have a snapshot each; see FORMAT.md. */
  diskRanges: 8,
  /** A range is written anew when the journals take this share of all snapshots... */
  diskJournalShare: 0.9,
  /** ...and more than this, or when there are too many files because of restarts... */
  diskJournalBytesMin: 1_048_576,
  diskFilesMax: 64,
  /** ...or when the snapshots take this share of the memory that sessions take now. */
  diskSnapshotShareMax: 1.5,
  /** The share of the time that a snapshot takes... */
  diskWalkShare: 0.1,
  /** ...unless the journals have outgrown this share of all snapshots. */
  diskJournalShareMax: 1.1,
  /** After so many bytes a snapshot waits until the device has them. */
  diskSyncBytes: 4_194_304,
  /** When a disk that failed is tried again, and the longest interval after that. */
  diskRetryMs: 1_000,
  diskRetryMsMax: 30_000,
  /** How often a quiet node writes that it is still there; see `DiskLog`. */
  diskSignMs: 600_000,
} as const;

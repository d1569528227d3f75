export const limits = {
  /** One session may take this share of the store. */
  sessionShareMax: 1 / 12,
  /** With a backing store, it is the same share of the backlog, which is half as large. */
  backedSessionShareMax: 1 / 24,
  /** Above this many removal markers, the next write drops the old ones. */
  removalsPerSessionMax: 64,
  /** Above this many removal markers, the next write drops all of them. */
  recentRemovalsMax: 1_024,
  /** The most recent fields that a conditional deletion names. More would fill the record. */
  deletionRemovalsMax: 192,
  /** From this session age on, a read tells peers that the user has returned. */
  returnToldAfterMs: 1_000,
  /**
   * The most pending destroys of sessions, of other keys, and of owners. Raising it costs 150 bytes
   * of memory for each destroy, and lengthens the file that holds those of sessions.
   */
  pendingDestroysMax: 32_768,
  /** Sessions of one owner that are ended in one turn. */
  destroyAllPerTurnMax: 2_000,
  /** The successors that one tombstone names. Each click on a login adds one. */
  successorMarksMax: 8,
  /** The most ids that one command follows from a replaced id. */
  successorsFollowedMax: 32,
  /** A logout needs to be remembered only while a login on another node may cross it. */
  logoutsRememberedMax: 4_096,
  listScanMax: 20_000,
  /** How many ranges of stamps a node remembers the cause of. "Log out everywhere" takes one. */
  causeRangesMax: 16_384,
  /** How many stamps a node can still issue while its clock waits before the cutoff of `logout --all`. */
  stampsBeforeCutoff: 65_536,
} as const;

export const limits = {
  /** With more removal markers than this, the next write sheds those that are old enough... */
  removalsPerSessionMax: 64,
  /** ...and with more than this, all. */
  recentRemovalsMax: 1_024,
  /** A deletion under a lease removes up to so many recent fields by name. More would fill the record. */
  deletionRemovalsMax: 192,
  /** A read tells peers that somebody has come back once the session is this old. */
  returnToldAfterMs: 1_000,
  /** How many destroys of sessions, and of owners, wait for an arrival; 100 bytes each. */
  earlyEndsMax: 32_768,
  /** Sessions of one owner that are ended in one turn. */
  destroyAllPerTurnMax: 2_000,
  listScanMax: 20_000,
} as const;

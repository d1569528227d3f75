export const limits = {
  /** How many leases a command takes if each ends before its records are loaded. */
  leaseTriesMax: 4,
  /**
   * The upper bounds of the buckets in which waits are counted. The first holds what memory answers,
   * and one more bucket follows the last.
   */
  waitBoundsMs: [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000],
  /** For how long after its start a node holds commands instead of refusing them; see `StartHold`. */
  startHoldMs: 3_000,
  startRetryMs: 10,
  /**
   * A Node app's write or lock is not repeated after this time, so that it ends within its client's
   * timeout. Otherwise a write that was reported as failed could run after a later logout.
   */
  startHoldWriteMs: 250,
  /** A key that is charged more is no lock, however it was written. */
  lockBytesMax: 512,
  /** Requests over a limit are counted for so many patterns, found in so much of each key. */
  limitRefusalPatternsMax: 64,
  limitRefusalKeyCharsMax: 256,
  /** Evicted keys are counted for so many patterns. */
  evictedPatternsMax: 64,
  /** How many changed ids a survey examines each time it looks; see `KeySurvey`. */
  surveySampleMax: 256,
  /** The size of each of its tables. */
  surveyPrefixesMax: 64,
  /** How many keys of one pattern must behave like sessions before the survey reports it. */
  surveyKeysMin: 3,
  /** It reports a kind of session for this long after it has last seen one. */
  surveyMemoryMs: 86_400_000,
} as const;

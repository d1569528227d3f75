export const limits = {
  /** The default of `loginGraceMs`. After a lost response, the next login has to wait this long. */
  loginGraceMsDefault: 4_000,
  /** For so long a logout with a replaced id ends the sessions that stem from it. */
  replacedIdMs: 30_000,
  /** The longest of the doubling waits in which a second click lets the first name its user. */
  secondClickWaitMsMax: 128,
  /** The most ids that one request follows from a replaced id. */
  relatedIdsMax: 32,
  /** A touch is skipped if it gains less than this share of the idle time, or than this time. */
  touchWindowShare: 20,
  touchWindowMsMax: 10_000,
  /** How many sessions a store remembers its last touch, outage or predecessor for. */
  sessionsRemembered: 10_000,
  /** A browser has several cookies of one name after their domain or path has changed. */
  cookiesMax: 4,
} as const;

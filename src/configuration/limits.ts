export const limits = {
  configurationFileBytesMax: 262_144,
  /** No known section has a name that is nearly this long. */
  sectionNameCharsMax: 100,
  /** How long a node serves its apps after SIGTERM. With the leaving that follows, this fits 30 s. */
  lingerMsDefault: 20_000,
  redisLogoutRulesMax: 64,
  /** Each write is compared with all of these patterns. */
  evictLastMax: 64,
} as const;

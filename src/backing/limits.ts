export const limits = {
  /** The backing store keeps a record this long beyond its end, for touches that are saved late. */
  backingGraceMs: 600_000,
  /** The engine is asked this often whether it is there, and each command may take this long. */
  bridgeLookMs: 500,
  bridgeCommandMsMax: 2_000,
  /** The slots of a cluster are read this often, and after a redirection. */
  bridgeLayoutMs: 2_000,
  /** A bridge marks each shard at least this often, and removes the marks of others after this time. */
  bridgeMarkMs: 1_000,
  bridgeMarkKeptMs: 60_000,
  /** The time of the last use in `meta` is renewed when it is this old... */
  bridgeUsedMs: 60_000,
  /** ...or has this share of the age at which content is old, if that is less. */
  bridgeUsedShare: 0.25,
  /** The slots behind an endpoint that hides its shards are marked in so many equal ranges. */
  bridgeHiddenParts: 16,
  /** A read gives up the keys of a cluster's silent node after this time, and returns the others. */
  bridgeReadMsMax: 500,
  /** A bridge that is silent for this long is killed, and one that has ended restarted after this. */
  bridgeSilentMsMax: 10_000,
  bridgeRestartMs: 500,
  /** How often a save is tried whose record others change meanwhile. */
  bridgeSwapTriesMax: 8,
  /** The bridge keeps the keys of so many salts. */
  bridgeSaltsMax: 4_096,
} as const;

export const limits = {
  /** How long the backing store keeps an expired record, for touches that are saved late. */
  backingGraceMs: 600_000,
  /** How often the engine is checked, and how long each command may take. */
  bridgeLookMs: 500,
  bridgeCommandMsMax: 2_000,
  /** The slots of a cluster are read this often, and after a redirection. */
  bridgeLayoutMs: 2_000,
  /** A bridge marks each shard at least this often, and removes others' marks at the second age. */
  bridgeMarkMs: 1_000,
  bridgeMarkKeptMs: 60_000,
  /** The time of last use in `meta` is updated when it is this old. */
  bridgeUsedMs: 60_000,
  /** It is updated sooner if it reaches this fraction of the age at which content counts as old. */
  bridgeUsedShare: 0.25,
  /** Behind an endpoint that hides its shards, this many equal slot ranges each get a mark. */
  bridgeHiddenParts: 16,
  /** After this time a read returns without the keys of a cluster node that does not answer. */
  bridgeReadMsMax: 500,
  /** A bridge is killed after this much silence, and restarted this long after it exits. */
  bridgeSilentMsMax: 10_000,
  bridgeRestartMs: 500,
  /** A batch first reads this much of each value. A longer value takes two more round trips. */
  bridgeHeadBytes: 32_768,
  /** A batch leaves out a value of this size or more. It is a large session, and is read alone. */
  bridgeValueBytesMax: 1_114_112,
  /** A scan with a bound in bytes first reads this much of each value, in so many round trips a step. */
  bridgeSliceBytesMin: 2_048,
  bridgeSliceRoundsMax: 4,
  /** How often a save is tried while other nodes keep changing the record. */
  bridgeSwapTriesMax: 8,
  /** How many derived keys the bridge caches, one per salt. */
  bridgeSaltsMax: 4_096,
} as const;

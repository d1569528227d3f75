import { limits as sessionLimits } from "../../session/limits.ts";
export const limits = {
  /** A session outlives its idle timeout by at most this, so that most touches need not be replicated. */
  touchMarginMsMax: 750,
  /**
   * The share of the capacity that is reserved for new sessions and other keys against returning
   * users, and the share of a database that is reserved for its new keys. Locks are evicted last as
   * long as they take no more than this share either.
   */
  reservedShare: 0.1,
  /** The small sessions of a class outlast its large ones while they take under this share. */
  smallSessionsShare: 1 / 2,
  /** How long a lost peer's tombstone retention still applies: it may just be restarting. */
  retentionFallsAfterMs: 20_000,
  /** How many expired records are swept at a time, since a million sessions may end together. */
  sweptPerTurnMax: 256,
  /** The writes of a turn are cached for sending until their records add up to this size. */
  cachedWriteBytesMax: 4_194_304,
  /** A record with more attributes is wide. What scans find is cached for so many wide records. */
  wideRecordAttributes: 32,
  wideRecordsMax: 256,
  /** After so many searches for a name in one version of a wide record, it gets a directory. */
  searchesBeforeDirectory: 6,
  /** `Store.expiredTime` tracks this many records that expired this soon after a write. */
  shortLivesMax: 16_384,
  shortLifeMs: sessionLimits.redisTogetherMs,
  /** How many evicted records that no peer had can still get a tombstone. */
  lostEndsMax: 4_096,
  /** Each new keep mark is longer by this factor, so a record collects at most a few dozen. */
  keepGrowthFactor: 1.25,
  /** How many keys that got their TTL in a second command are tracked, and for how long. */
  lateTtlsMax: 8_192,
  lateTtlNotedMs: 20_000,
  /** A lost peer may lack such a TTL if it was set within this time of the peer's last datagram. */
  lateTtlLostMs: 5_000,
  /** How many pinned sessions an eviction skips before trying another segment, and in total. */
  pinnedSkipsInRow: 16,
  pinnedSkipsMax: 1_024,
  /** Sessions displace tombstones, except from this share of the store's memory. */
  tombstoneReserveShare: 1 / 16,
  /** Tombstones of logouts displace caches and one-time visitors up to this share of it. */
  logoutShareMax: 1 / 2,
} as const;

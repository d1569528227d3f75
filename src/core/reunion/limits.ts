export const limits = {
  /** How many boots a history remembers. */
  contactsMax: 1_024,
  /**
   * How many of the latest contacts, and of the lost ones, a history frame has. Its other contacts
   * are spread over the past.
   */
  latestContactsTold: 8,
  lostContactsTold: 16,
  /** The most changes that a history counts in one period. */
  changesMax: 0xffff_ffff,
  /** A peer that has been up for this long counts as merged, even if the digests never match. */
  mergedAfterMs: 60_000,
  /** The last changes of two sides that are at most this far apart are the same change. */
  sameChangeMs: 200,
  /** How long a cache that has slept too long waits for all peers to show that they have slept too. */
  wokenCacheMs: 200,
  /** The first and the longest interval at which a peer is asked for its history. */
  historyRetryMs: 25,
  historyRetryMsMax: 500,
  /** A write may have reached the other side this long after the last heartbeat from there. */
  partingSlackMs: 1_000,
  /** A side that was in use this many times as long or as much as the other prevails. */
  useFactor: 4,
  /**
   * Nodes act on a verdict once it has held for this long. It can change while either of them is
   * still meeting its own side.
   */
  verdictFirmMs: 500,
  /** One transfer of a revalidation covers about this many of this node's records. */
  revalidatedRecordsMax: 2_048,
  /** The pause after such a transfer has failed. */
  revalidationRetryMs: 50,
} as const;

export const limits = {
  /** How many boots a history remembers. */
  contactsMax: 1_024,
  /** A frame has this many of the latest contacts. The rest are spread over the past. */
  latestContactsTold: 18,
  /** The first and the longest interval at which a peer is asked for its history. */
  historyRetryMs: 25,
  historyRetryMsMax: 500,
  /** A write may have reached the other side this long after the last heartbeat from there. */
  partingSlackMs: 1_000,
  /** A side that was in use this many times as long as the other prevails, whatever its size. */
  useFactor: 4,
  /** Nodes act on a verdict once it has held for this long. Either may not have met its own side yet. */
  verdictFirmMs: 500,
  /** One transfer of a revalidation covers about this many of this node's records. */
  revalidatedRecordsMax: 2_048,
  /** The pause after such a transfer has failed. */
  revalidationRetryMs: 50,
} as const;

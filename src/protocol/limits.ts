/**
 * The limits that nodes must agree on, with each other and with their clients. All others are in
 * the `limits.ts` of their folder. Each name includes its unit.
 */
export const limits = {
  // Datagrams. 1372 + 8 (UDP) + 40 (IPv6) = 1420 bytes pass WireGuard, VXLAN and every cloud
  // network unfragmented; with IP fragmentation one lost piece would lose the whole.
  datagramBytesUsual: 1372,
  /** This size fits the loopback interface, and jumbo frames even with tunnel headers. */
  datagramBytesMax: 8192,
  datagramOverheadBytes: 48,
  /** Sizes for an MTU of 1280 (the IPv6 minimum) and of 576 (which all of IPv4 accepts). */
  datagramBytesNarrow: 1232,
  datagramBytesMin: 548,
  headerBytes: 28,
  preambleBytes: 8,
  /** The AEAD tag. It is reserved even without a key, so that sizes do not depend on keys. */
  sealBytes: 16,
  /** The anti-replay window of each boot. Older counters count as replayed (RFC 6479). */
  replayWindow: 16_384,
  /** How much older than the newest datagram of its boot an accepted datagram may be. */
  freshMs: 10_000,
  /** Keys that one node holds at one time. */
  keysMax: 8,
  /** Datagrams of an unverified boot are processed for this long, then ignored for... */
  unprovenHeardMs: 3_000,
  /** ...0.5 to 1.5 times this long, alternately. */
  unprovenRestMs: 3_000,
  frameHeaderBytes: 3,

  // Sessions.
  sessionIdBytesMax: 255,
  attributeNameBytesMax: 255,
  attributesPerSessionMax: 256,
  /** The owner of a session, as UTF-8. */
  ownerBytesMax: 255,
  /**
   * The encoded session, with all its attributes; see `sessionBytesMaxOf`. It is just under 8 MiB,
   * so that it fits the largest block that nodes of any release can send and receive.
   */
  sessionBytesMax: 8_300_000,
  /** The limit of a record that is not known as a session. A session above it is called large. */
  smallRecordBytesMax: 1_048_576,
  /** The longest idle or absolute time of a session: ten years. */
  durationMsMax: 315_360_000_000,
  /** The shortest configurable time for which a destroyed session is remembered. */
  tombstoneRetentionMsMin: 1_000,
  /** How long the end of a record without an expiry is remembered: 30 days. */
  endlessKeptMs: 2_592_000_000,
  /** The tombstone of a key with a short time to live lasts for this, or 8 or 64 times as long. */
  briefTombstoneMs: 120_000,
  briefTombstoneFactor: 8,
  /** A tombstone outlasts the deleted value by this, for late renewals and different clocks. */
  briefTombstoneMarginMs: 60_000,
  /** How far apart the times of two nodes may be before they refuse each other's writes. */
  clockDriftMsMax: 500,
  /** See `TimeAgreement` and `PeerClock`. */
  timeApartMs: 250,
  timeStubbornMs: 5_000,
  /** An update whose create never came is forgotten after this. */
  unbornRetentionMs: 60_000,
  /** Expired records leave the digest on all nodes together, at multiples of this interval. */
  expirySlotMs: 2_000,
  /** A session ends max(this, idle/20) after its replicated idle deadline... */
  touchWindowMsMin: 5_000,
  touchWindowIdleDivisor: 20,
  /** ...or a quarter of the idle time, if that is less. */
  touchWindowIdleShare: 4,

  // The stream of deltas.
  nakRangesMax: 100,
  nakSequencesMax: 128,
  fragmentsPerMessageMax: 8_192,
  /** A block is at most this many fragments of the largest size, and is large above this many of the usual size. */
  blockSizeFragments: 1_024,
  /** A write is sent in full if its edit script would exceed this share of its size. */
  differenceShareMax: 0.5,

  // Membership.
  heartbeatMs: 500,
  helloMs: [0, 60, 160, 320] as readonly number[],
  /** Writes in flight cannot explain a mismatch between two nodes that is older than this. */
  underWayMs: 3_000,
  pingAfterMs: 900,
  /** This tolerates a pause of 2 s before a heartbeat, and detects a dead node within 3 s. */
  downAfterMs: 2_800,
  /** A process that did not run for this long was suspended, and could not hear its peers. */
  ownPauseMsMin: 1_000,
  peersMax: 256,
  nodeNameBytesMax: 64,

  // Discovery: how nodes find the members of their cluster.
  membersPerFrameMax: 128,
  /** The longest address: IPv6 with a zone and a port. */
  addressBytesMax: 69,

  // Reconciliation.
  digestNodesPerFrame: 9,
  /** A leaf with more records than this is not listed, but pulled as a whole. */
  leafRecordsMax: 32,
  /** This many of the smallest leaves, with one record each, fit a datagram. */
  leavesPerFrameMax: 101,
  rangesPerFrameMax: 256,
  transferWindowChunks: 64,
  /** Records are packed into blocks of about this size... */
  transferBlockBytes: 8_192,
  /** ...but a single record may be larger, if the writes of two partitions were merged. */
  transferBlockBytesMax: 33_554_432,
  creditMissingMax: 256,

  // Histories; see `Histories`. These fit the smallest datagram.
  historyContactsMax: 32,
  historyRunsMax: 8,

  // Writes that wait for confirmations of peers.
  /** The longest time that a client may wait for them, and the default. */
  confirmMsMax: 10_000,
  confirmMsDefault: 500,

  // Writes that wait for all peers; see `WriteBarrier` and `Freshness`.
  /** A peer that has not confirmed is warned after the first time, and left out after the second. */
  barrierWarnMs: 150,
  barrierMsMax: 200,
  /** A node that is itself the slow one waits this long for a silent peer. */
  slowBarrierMsMax: 1_500,
  /** A node that was paused for this long may have been left out. */
  pauseMsMin: 150,
  /** How long a node that is behind waits for its peers. */
  readRepairMsMax: 3_000,
  /** The time that anti-entropy gets to spread a write that has reached only some nodes. */
  cautionMs: 5_000,

  // Leases for conditional commands; see `Leases`.
  leaseMs: 2_000,
  /** With `gossip.nodesMin`, a coordinator relies on a consent for this long after its claim. */
  consentMs: 500,
  /** After this silence a member's leases have run out, and a coordinator is replaced. */
  failoverMs: 2_500,
  /** How long a command waits for its lease. */
  leaseWaitMsMax: 5_000,
  /** These fit the smallest datagram. A command with more slots takes a lease on all keys. */
  leasesPerFrameMax: 32,
  leaseSlotsMax: 96,
  missedMax: 3,

  // Slow nodes; see `SlowPeers` and `Reports`.
  /** The length of each list in a report, and how long a report stays valid. */
  reportedMax: 16,
  reportMs: 2_500,

  /** How long a fetch of one session may take. */
  fetchMsMax: 700,
  /** A published message with its channel. */
  messageBytesMax: 4_194_304,
  redisKeyBytesMax: 16_384,
  /** If a peer saves nothing to the backing store for this long, others save its writes. */
  backingTakeoverMs: 3_000,
} as const;

/** The bytes left for frames beside header, preamble and seal in a datagram of the usual size. */
export const framesBytesMax = framesBytesOf(limits.datagramBytesUsual);

/** The largest payload of a fragment in a datagram of the usual size. */
export const fragmentBytesMax = framesBytesMax - limits.frameHeaderBytes - 12;

/** The bytes left for frames in a datagram of this size. */
export function framesBytesOf(datagramBytes: number): number {
  return datagramBytes - limits.headerBytes - limits.preambleBytes - limits.sealBytes;
}

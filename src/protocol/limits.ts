/**
 * The limits that nodes must agree on, with each other and with their clients. All others stand in
 * the `limits.ts` of their folder. The last word of a name is its unit.
 */
export const limits = {
  // Datagrams. 1372 + 8 (UDP) + 40 (IPv6) = 1420 bytes pass WireGuard, VXLAN and every cloud
  // network unfragmented; with IP fragmentation one lost piece would lose the whole.
  datagramBytesUsual: 1372,
  /** This size passes jumbo frames, with room for tunnels, and the loopback interface. */
  datagramBytesMax: 8192,
  datagramOverheadBytes: 48,
  /** Sizes that pass an MTU of 1280 (the least of IPv6) and of 576 (which all of IPv4 passes). */
  datagramBytesNarrow: 1232,
  datagramBytesMin: 548,
  headerBytes: 28,
  preambleBytes: 8,
  /** Room for the AEAD tag. It stays free without a key, so that sizes do not depend on keys. */
  sealBytes: 16,
  /** How many counters of a boot are told apart as new or seen; older ones are seen (RFC 6479). */
  replayWindow: 16_384,
  /** How much older than the newest datagram of its boot an accepted datagram may be. */
  freshMs: 10_000,
  /** Keys that one node holds at one time. */
  keysMax: 8,
  /** A boot that has not proved that it lives is heard for this time, then ignored for... */
  unprovenHeardMs: 3_000,
  /** ...half to one and a half times this, and so on. */
  unprovenRestMs: 3_000,
  frameHeaderBytes: 3,

  // Sessions.
  sessionIdBytesMax: 255,
  attributeNameBytesMax: 255,
  attributesPerSessionMax: 256,
  /** The owner of a session, as UTF-8. */
  ownerBytesMax: 255,
  /** The encoded session, with all its attributes. */
  sessionBytesMax: 1_048_576,
  /** The longest idle or absolute time of a session: ten years. */
  durationMsMax: 315_360_000_000,
  /** The shortest configurable time for which a destroyed session is remembered. */
  tombstoneRetentionMsMin: 1_000,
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
  /** Expired records leave the digest at common times, this far apart. */
  expirySlotMs: 2_000,
  /** A touch is replicated when it moves the deadline by more than max(this, idle/20)... */
  touchWindowMsMin: 5_000,
  touchWindowIdleDivisor: 20,
  /** ...or by more than a quarter of the idle time, if that is less. */
  touchWindowIdleShare: 4,

  // The stream of deltas.
  nakRangesMax: 100,
  nakSequencesMax: 128,
  fragmentsPerMessageMax: 1_024,
  /** A write goes whole if its edit script would exceed this share of it. */
  differenceShareMax: 0.5,

  // Membership.
  heartbeatMs: 500,
  helloMs: [0, 60, 160, 320] as readonly number[],
  /** A difference between two nodes that is older than this is not due to writes on their way. */
  underWayMs: 3_000,
  pingAfterMs: 900,
  /** A process may be suspended for 2 s before its heartbeat; a dead one must show within 3. */
  downAfterMs: 2_800,
  /** A process that did nothing for this long was suspended, and could not hear anybody. */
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
  /** Leaves with one record each, which are the smallest, that fit a datagram. */
  leavesPerFrameMax: 101,
  rangesPerFrameMax: 256,
  transferWindowChunks: 64,
  /** Records are packed into blocks of about this size... */
  transferBlockBytes: 8_192,
  /** ...but a single record may be larger, if the writes of two partitions were merged. */
  transferBlockBytesMax: 33_554_432,
  creditMissingMax: 256,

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
  /** With a minimum of nodes, a coordinator counts on a consent for this long after its claim. */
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
  /** The boots in each list of a report, and for how long a report counts. */
  reportedMax: 16,
  reportMs: 2_500,

  /** How long a fetch of one session may take. */
  fetchMsMax: 700,
  /** A published message with its channel. */
  messageBytesMax: 4_194_304,
  redisKeyBytesMax: 16_384,
  /** The writes of a peer that has saved nothing to the backing store for this long are taken over. */
  backingTakeoverMs: 3_000,
} as const;

/** The bytes left for frames beside header, preamble and seal in a datagram of the usual size. */
export const framesBytesMax = framesBytesOf(limits.datagramBytesUsual);

/** The largest piece of a fragment or chunk there, after their fixed fields; see PROTOCOL.md. */
export const fragmentBytesMax = framesBytesMax - limits.frameHeaderBytes - 12;

/** The bytes left for frames in a datagram of this size. */
export function framesBytesOf(datagramBytes: number): number {
  return datagramBytes - limits.headerBytes - limits.preambleBytes - limits.sealBytes;
}

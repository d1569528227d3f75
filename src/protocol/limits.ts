/**
 * All limits of the sidecar, of the protocols and of the client library. The last word of a name is
 * its unit. What an operator may change is in the configuration instead, which says there which of
 * these limits bounds it. The stores of frameworks import only the client, and keep their limits
 * themselves.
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
  /** How many datagrams' last bytes are kept per boot, to tell a replay from a second sender. */
  tailsKept: 1_024,
  /** How much older than the newest datagram of its boot an accepted datagram may be. */
  freshMs: 10_000,
  /** Keys that one node holds at one time. */
  keysMax: 8,
  keyFileBytesMax: 16_384,
  configurationFileBytesMax: 262_144,
  /** How many sub-keys of boots are kept; how many unknown ones are tried at once, and per ms. */
  subKeysMax: 8_704,
  /** The precision of the order in which sub-keys were used. */
  subKeyMoveMs: 50,
  bootTrialsBurst: 64,
  bootTrialsPerMs: 3,
  /** Trials left to a host after a failed one; how many such hosts are remembered, and how long. */
  failedHostTrialsPerMs: 0.02,
  failedHostsMax: 128,
  failedHostMs: 60_000,
  /**
   * A node does not start alone if datagrams of unknown boots were left unopened this recently...
   */
  throttledMs: 500,
  /** ...but only this long after its start, so that a flood cannot keep it from being ready. */
  throttledMsMax: 30_000,
  /** A boot that has not proved that it lives is heard for this time, then ignored for... */
  probationMs: 3_000,
  /** ...half to one and a half times this, and so on. */
  probationRestMs: 3_000,
  /** Meanwhile one datagram is opened in this time, and so many a second of all such boots. */
  probationGlimpseMs: 100,
  probationGlimpsesPerSecond: 100,
  probationsMax: 4_096,
  /** How many datagrams a second are opened only to see whether two processes share a boot id. */
  twinOpensPerSecond: 100,
  frameHeaderBytes: 3,
  /** Above this many bytes waiting for the kernel no delta or repair is added... */
  sendQueuePauseBytes: 262_144,
  /** ...until a check, made this often, shows that it has taken some... */
  sendQueueLookMs: 2,
  /** ...and above this any datagram is dropped unsent. */
  sendQueueBytesMax: 8_388_608,

  // Sessions.
  sessionIdBytesMax: 255,
  attributeNameBytesMax: 255,
  attributesPerSessionMax: 256,
  /** The owner of a session, as UTF-8. */
  ownerBytesMax: 255,
  /** With more removal markers than this, the next write sheds those that are old enough... */
  removalsPerSessionMax: 64,
  /** ...and with more than this, all. */
  recentRemovalsMax: 1_024,
  /** The encoded session, with all its attributes. */
  sessionBytesMax: 1_048_576,
  /** Writes on one node within this time of a create are of the same request. */
  oneVisitMs: 250,
  /** A read tells peers that somebody has come back once the session is this old. */
  returnToldAfterMs: 1_000,
  /** The share of the room that new sessions keep against those of returning users. */
  probationShare: 0.1,
  /** The longest idle or absolute time of a session: ten years. */
  durationMsMax: 315_360_000_000,
  /** The shortest configurable time for which a destroyed session is remembered. */
  tombstoneRetentionMsMin: 1_000,
  /** How long the retention of a peer that has gone still counts: it may just be restarting. */
  retentionFallsAfterMs: 20_000,
  /** How far apart the times of two nodes may be before they refuse each other's writes. */
  clockDriftMsMax: 500,
  /** How many destroys of sessions, and of owners, wait for an arrival; 100 bytes each. */
  earlyEndsMax: 32_768,
  /** See `TimeAgreement` and `PeerClock`. */
  timeApartMs: 250,
  timeStrayMs: 1_500,
  timeStubbornMs: 5_000,
  timeSlackMs: 20,
  timeToldMs: 100,
  timeDelayedMs: 10_000,
  /** An update whose create never came is forgotten after this. */
  unbornRetentionMs: 60_000,
  /** Expired records leave the digest at common times, this far apart. */
  expirySlotMs: 2_000,
  /** How many leave it at a time, since a million sessions may end together. */
  sweptPerTurnMax: 256,
  /** A touch is replicated when it moves the deadline by more than max(this, idle/20)... */
  touchWindowMsMin: 5_000,
  touchWindowIdleDivisor: 20,
  /** ...or by more than a quarter of the idle time, if that is less. */
  touchWindowIdleShare: 4,

  // Stream: what a sender keeps for repair, and what a receiver asks for.
  repairRingBytesMax: 33_554_432,
  /** The unit in which memory of the ring is taken and reused. */
  repairRingPageBytes: 65_536,
  repairRingDatagramsMax: 32_768,
  gapAheadMax: 32_768,
  nakRangesMax: 100,
  /** How many ranges a node sends, so that they fit the smallest datagram. */
  nakRangesSent: 60,
  nakSequencesMax: 128,
  /** The pause between two NAKs to one peer, if one could not name all that is missing. */
  nakPauseMs: 5,
  nakTriesMax: 8,
  nakDelayMs: 5,
  nakJitterMs: 2,
  /** This is longer than a repair lingers, or the second request would get no answer. */
  nakRetryMs: 12,
  nakRetryMsMax: 320,
  repairLingerMs: 10,
  repairSharedMs: 50,
  /** A shared loss is repaired for the whole group if that takes no more datagrams than this. */
  repairFanOutMax: 2,
  fragmentsPerMessageMax: 1_024,
  reassemblyBytesMax: 16_777_216,
  reassemblyMessagesMax: 64,
  reassemblyMs: 3_000,
  /** Smaller writes share datagrams, and take less processor time whole. */
  differenceBytesMin: 400,
  /** A write also goes whole if its script would exceed this share of it. */
  differenceShareMax: 0.5,
  /** The memory for replaced values whose writes are unsent, and what each takes beside its bytes. */
  differenceBasesBytesMax: 8_388_608,
  differenceAttributeBytes: 200,
  /** How many differences of one peer may wait for their whole records, and for how long. */
  baseMissesMax: 4_096,
  baseMissMsMax: 1_300,

  // Pace: how fast numbered frames leave, and how their loss changes that.
  /** The initial and highest rate, unless the configuration says otherwise. */
  rateBytesPerSecondDefault: 67_108_864,
  /** Every node may send this fast, however much is lost. */
  rateBytesPerSecondMin: 131_072,
  /** The token bucket holds what the rate gives in this time, and no less than the bytes below. */
  rateBurstMs: 10,
  rateBurstBytesMin: 32_768,
  /** Datagrams sent in one turn of the event loop, before received ones are handled. */
  sendSliceDatagramsMax: 64,
  /** If one turn handles more commands and datagrams than this, it sends in between. */
  inputsPerTickMax: 512,
  /** Loss is judged after this time, or up to the second one until so many numbers were sent... */
  rateJudgeMs: 250,
  rateJudgeMsMax: 2_000,
  rateJudgeDatagrams: 200,
  /** ...and not at all if there were fewer than this. */
  rateJudgeDatagramsMin: 50,
  /** How long the rate is not raised after a cut. */
  rateRaiseAfterMs: 1_000,
  /** How long loss that no cut has lowered counts as normal. */
  lossBaseMs: 30_000,
  /** How long a receiver must alone lose much to get no repairs, and must not to get them again. */
  laggardMs: 5_000,
  /** Evicted records leave the queue of dirty ones at this length, then each time it doubles. */
  dirtyRecordsMin: 65_536,

  // Membership.
  heartbeatMs: 500,
  heartbeatLadderMs: [4, 6, 20, 80, 240, 640] as readonly number[],
  helloMs: [0, 60, 160, 320] as readonly number[],
  /** A node that has heard of no sessions by then starts alone. */
  joinAloneMs: 500,
  /** How long a node with a state from disk compares digests before it pulls everything. */
  joinCompareMsMax: 10_000,
  /** How often the log reports a join that makes no progress though peers have sessions. */
  joinStalledMs: 10_000,
  /** About how many records a donor gives at a time, and are asked for again if it dies. */
  joinTransferRecords: 4_096,
  /** A peer with less than this share of what the fullest peer has is no donor. */
  donorSharePercent: 90,
  /** How often a leaving node asks its peers for their digests, and for how long at most. */
  leaveHelloMs: 100,
  leaveMsMax: 1_000,
  /** If a digest still differs after this, a leaving node does not rely on repair alone. */
  leaveMismatchMs: 250,
  /** How long a leaving node first sends unsent writes, at most. */
  leaveFlushMsMax: 5_000,
  /** How often a node that is told to stop checks whether another node has everything... */
  handoverLookMs: 100,
  /** ...and when and how often the log says that it still waits. */
  handoverQuietMs: 1_000,
  handoverTellMs: 10_000,
  /** A peer that left no longer ago than this may be starting again. */
  successorMs: 5_000,
  /** A ready peer whose record count has stood still for this long will not get more. */
  successorStallsMs: 10_000,
  /** Who was not heard for longer than heartbeats take may be gone. */
  successorSilentMs: 600,
  /** How long such a node waits at most, unless the configuration says otherwise. */
  handoverMsDefault: 120_000,
  /** How long it serves its apps after SIGTERM. With the leaving that follows, this fits 30 s. */
  lingerMsDefault: 20_000,
  /** An app that connects for each request has left when it has not done so for this long. */
  lingerQuietMs: 1_000,
  /** A difference between two nodes that is older than this is not due to writes on their way. */
  underWayMs: 3_000,
  pingAfterMs: 900,
  pingEveryMs: 300,
  /** After this silence a peer is suspected, and others are asked about it this often... */
  suspectAfterMs: 1_500,
  suspectEveryMs: 400,
  /** ...so many at a time. One that vouches keeps the peer up for this long. */
  vouchersMax: 3,
  vouchForMs: 2_000,
  /** How many nodes may wait for one node's word on a peer. */
  vouchAskersMax: 16,
  /** How often a suspected node refutes that at most. */
  refuteEveryMs: 100,
  /** The least time between pings for proof to a peer that is not up... */
  proveEveryMs: 50,
  /** ...and how many of them, at doubling intervals, one heartbeat of the peer allows. */
  proofsPerHeartbeat: 3,
  /** A process may be suspended for 2 s before its heartbeat; a dead one must show within 3. */
  downAfterMs: 2_800,
  /** If several peers are all silent, this node may be cut off, and waits longer. */
  isolatedDownAfterMs: 10_000,
  /** A process that did nothing for this long was suspended, and could not hear anybody. */
  ownPauseMsMin: 1_000,
  peersMax: 256,
  /** How long a peer stays in the table after it went down, and after it left. */
  peerForgetMs: 3_600_000,
  peerForgetLeftMs: 60_000,
  /** The same for one that never proved that it lives, or was replaced by a newer boot. */
  peerForgetUnprovenMs: 10_000,
  nodeNameBytesMax: 64,

  // Reachability. Multicast is an optimisation: paths without it get copies by unicast.
  /** A live peer whose multicast has been missing for this long is asked for copies... */
  deafAfterMs: 4_000,
  /** ...this often, each time for this long... */
  copiesEveryMs: 3_000,
  copiesLeaseMs: 10_000,
  /** ...(no sender grants more at a time)... */
  copiesLeaseMsMax: 60_000,
  /** ...until its multicast has come without a gap for this long. */
  copiesEndAfterMs: 10_000,
  /** How often a node that gets no multicast at all joins the group anew. */
  rejoinEveryMs: 30_000,
  /** When peers that may not know this node are greeted, and the longest interval after that. */
  greetMs: 250,
  greetMsMax: 20_000,
  /** The same for configured peers that are not up. These are greeted for ever. */
  seedGreetMs: 60,
  seedGreetMsMax: 1_000,
  seedsMax: 1_024,
  /** How many ports a sidecar tries if others of its host have the first ones. */
  neighbourPortsMax: 16,
  /** How often a node checks whether its interface has changed. */
  interfaceLookMs: 1_000,
  /** For how many hosts a node remembers whether they are on its network. */
  originsKeptMax: 1_024,

  // Discovery: how nodes find the members of their cluster.
  /** How often names are resolved: by a node that is alone, joins or stops... */
  seedSearchMs: 1_000,
  /** ...and otherwise. A newcomer whose own lookups fail must be found before its wait ends. */
  seedResolveEveryMs: 5_000,
  /** How often the shell asks which names are due. */
  seedLookMs: 100,
  /** A node with configured peers starts alone no sooner, so that others can greet it twice. */
  seedAloneMs: 2_500,
  /** How long a node waits for members that may exist. DNS caches keep an answer for 30 s. */
  discoveryMsDefault: 45_000,
  /** How long a joining node waits for a member that it has just heard of. */
  introductionMs: 2_000,
  /** When an unanswered question for members is first repeated; the time doubles... */
  membersRetryMs: 25,
  /** ...up to this one, after which a peer that lists unmet members is also asked again. */
  membersAgainMs: 1_000,
  /** When a peer is asked again about an unmet member that it does not reach either. */
  membersWatchMs: 15_000,
  /** How often a node asks some peer for its members while nothing changes. */
  membersEveryMs: 30_000,
  membersPerFrameMax: 128,
  /** An unmet member is forgotten when no list has named it this long after one was due. */
  rumourGraceMs: 3_000,
  /** The longest address: IPv6 with a zone and a port. */
  addressBytesMax: 69,

  // Paths: how large a datagram reaches each peer.
  /** How long the first probe waits for an answer; each further try waits twice as long... */
  pathTryMs: 50,
  /** ...up to this many tries. */
  pathTriesMax: 4,
  /** How long after a check signs of loss lead to no new one. */
  pathRestMs: 1_000,
  /** The longest interval between probes of whether a narrow path has widened. */
  pathRaiseMs: 60_000,

  // Reconciliation.
  digestNodesPerFrame: 9,
  digestNodesPerRoundMax: 4_096,
  /** How many leaves are listed to one peer record by record in `roundEveryMs`. */
  leavesToldPerRoundMax: 4_096,
  /** The same of a node that comes back with a state from its disk. */
  leavesToldRejoiningMax: 16_384,
  /** A leaf with more records than this is not listed, but pulled as a whole. */
  leafRecordsMax: 32,
  /** Leaves with one record each, which are the smallest, that fit a datagram. */
  leavesPerFrameMax: 101,
  rangesPerFrameMax: 256,
  /** How many leaves with stubs are pulled at once when there is room for their records again. */
  refillRangesMax: 4_096,
  transferWindowChunks: 64,
  transferOutgoingMax: 8,
  /** The same with the short ones, which were sent at once. */
  transfersKeptMax: 128,
  transferIncomingMax: 3,
  transferSilenceMs: 2_000,
  /** Records are packed into blocks of about this size... */
  transferBlockBytes: 8_192,
  /** ...but a single record may be larger, if the writes of two partitions were merged. */
  transferBlockBytesMax: 33_554_432,
  /** A chunk that was sent more recently than this is not sent again. */
  transferLingerMs: 15,
  /** How many ranges of the trie may wait for the transfer under way to end. */
  rangesWaitingMax: 8_192,
  /** When a donor that refused or failed is asked again, and the longest interval after that. */
  transferPauseMs: 200,
  transferPauseMsMax: 3_200,
  transferCreditMs: 30,
  transferCreditEveryChunks: 16,
  creditMissingMax: 256,
  /** How long root digests must differ before a round starts, so that repair comes first. */
  mismatchMs: 1_500,
  /** The same for a peer that this node, having joined, met after the peer's first writes. */
  lateMismatchMs: 250,
  roundEveryMs: 1_000,
  /** The longest interval between rounds with a peer that change nothing. */
  roundEveryMsMax: 60_000,
  /** There is a warning if a part is asked for so often, over this time, and does not change... */
  vainPullTimes: 4,
  vainPullMs: 120_000,
  /** ...and was last asked for within this time. */
  vainPullGapMs: 150_000,
  /** How many parts are remembered for each peer, and how many are taken of one frame. */
  vainPullsMax: 256,
  vainPullsPerFrame: 16,
  /** How often a node with a backlog compares a sixteenth of the trie with each peer. */
  sliceEveryMs: 2_000,

  // Floods: a flooded group is heard from members only; see `FloodShield`.
  /** More refused multicast datagrams than this within the window are a flood. */
  floodRefusalsMax: 1_000,
  floodWindowMs: 500,
  /** How long only members are heard, before a test whether the flood goes on. */
  floodNarrowMs: 10_000,
  /** How often the list of members is updated. */
  floodLookMs: 100,
  /** When to try again after the system has refused the list. */
  floodRetryMs: 60_000,
  /** A flood is over if the group was not narrowed again for this long. */
  floodOverMs: 5_000,

  // Warnings about lasting conditions; see `daemon/health/warnings.ts`.
  /** How often conditions are checked. */
  warningsEveryMs: 2_000,
  /** After this absence the log calls a warning over; the time doubles whenever it comes back... */
  warningOverMs: 4_000,
  /** ...up to this one, after which the warning is forgotten. */
  warningOverMsMax: 3_600_000,
  /** A counter that grows over this time, without a longer pause than the second one, shows it. */
  growthMs: 10_000,
  growthPauseMs: 6_000,
  /** How long a refused command of Redis is warned of, and how many names a warning has. */
  refusalWarningMs: 3_600_000,
  refusedShownMax: 16,
  /** A peer that sends heartbeats but has not answered for this long counts as unreachable... */
  unansweredMs: 15_000,
  /** ...and so does one that has greeted this often without hearing an answer... */
  greetingsMax: 7,
  /** ...if it is still heard within this time, which is longer than `greetMsMax`... */
  unreachedGapMs: 25_000,
  /** ...and if its clock is no further from ours than this, or it may be a recording. */
  recordingMs: 60_000,
  /** Fewer nodes than there should be are no restart any more after this time. */
  nodeMissingMs: 60_000,
  /** Above this share of what there is room for, sessions are about to leave the node. */
  nearlyFullShare: 0.9,
  /** A node that starts more often than this within the given time is failing. */
  startsMax: 4,
  startsWithinMs: 600_000,

  // Writes that wait for confirmations of peers.
  /** How many may wait at once. */
  confirmationsMax: 8_192,
  confirmRetryMs: 10,
  confirmRetryMsMax: 160,
  /** The longest time that a client may wait for them, and the default. */
  confirmMsMax: 10_000,
  confirmMsDefault: 500,

  // Writes that wait for all peers; see `WriteBarrier` and `Freshness`.
  /** A peer that has not confirmed is warned after the first time, and left out after the second. */
  barrierWarnMs: 150,
  barrierMsMax: 200,
  /** The bounds of the time after which it is asked again. */
  barrierRetryMsMin: 2,
  barrierRetryMsMax: 16,
  /** The upper bound for a peer whose confirmations take longer than that. */
  barrierRetrySlowMs: 75,
  /** How often a peer is told that it is left out. */
  leftOutRemindMs: 100,
  /** A node that stood still for this long may have been left out. It looks that often. */
  pauseMsMin: 150,
  pauseLookMs: 50,
  /** How often a node asks a peer whether it is awaited, and how soon one in reach answers. */
  questionRetryMs: 20,
  reachMs: 250,
  /** A peer whose answer took the first time counts as slow for the second; see `Inquiry`. */
  slowAnswerMs: 60,
  slowForMs: 2_000,
  patienceMsMax: 500,
  /** How long the answer may take while other datagrams of the peer arrive. */
  reachHeardMs: 2_000,
  /** How long the clients of a joining node wait for a member that it has just heard of. */
  meetingMs: 500,
  /** A node that is behind asks so many peers, for so many sessions at a time, for so long. */
  readSourcesMax: 3,
  readRepairBatchMax: 96,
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
  /** For how long after its grant further commands may use a lease. */
  leaseSharedMs: 2,
  leaseRetryMs: 5,
  leaseRetryMsMax: 80,
  /** The leases that one node may wait for, and that a coordinator holds or queues. */
  leasesWantedMax: 16_384,
  leaseTableMax: 4_096,
  /** These fit the smallest datagram. A command with more slots takes a lease on all keys. */
  leasesPerFrameMax: 32,
  leaseSlotsMax: 96,

  // Fetches of single sessions: while joining, and for reads that ask for a certain write.
  fetchesMax: 1_024,
  /** How often a second peers are asked, two at a time. Beyond that clients are refused. */
  fetchAsksPerSecondMax: 4_096,
  /** How long an id is remembered for which a complete node had no session. */
  absenceMs: 1_000,
  absencesMax: 4_096,
  /** Requests that may wait for the same session. */
  fetchWaitersMax: 256,
  fetchRetryMs: 25,
  fetchMsMax: 700,
  /** How many operators may ask all peers for a session at once. */
  censusesMax: 16,
  /** Expired sessions that a node remembers, to tell an operator; 40 bytes each. */
  expiredSessionsMax: 131_072,
  /** How many starts of nodes it knows by name, to tell who wrote something... */
  writersKnownMax: 1_024,
  /** ...and how many sessions it looks through at a time for the one that another became. */
  movedScanMax: 2_000,

  // The local sockets and the client library.
  localFrameBytesMax: 2_097_152,
  localClientsMax: 4_096,
  /** Open files that the process keeps for other purposes than clients of apps. */
  filesReserved: 64,
  /** Clients of the stats socket. They must not use up what apps need. */
  localStatsClientsMax: 16,
  /** Above this many bytes of unread replies, a client's requests are no longer read either. */
  localBacklogBytesMax: 16_777_216,
  /** A client that has something to read and takes nothing of it for this long is dropped. */
  localBacklogMsMax: 10_000,
  /**
   * Requests, replies and events that wait, of all clients of a socket together. Above this the
   * client that holds most is dropped. Together with those of the stats socket, this is the
   * clients' part of the buffers in `memoryOutsideHeapBytes`.
   */
  localHeldBytesMax: 33_554_432,
  localStatsHeldBytesMax: 4_194_304,
  /** The bytes that a waiting event is charged, its id included. */
  localEventBytes: 128,
  /** A request that waits for peers is charged this, and its values. Above the sum a client pauses. */
  localWaitingBytes: 256,
  localWaitingBytesMax: 4_194_304,
  /** How soon a new client must say hello. */
  localHelloMsMax: 5_000,
  /** The last places are kept for an operator's commands, which may have one for this long only. */
  localPlacesReserved: 16,
  localShortStayMsMax: 5_000,
  /**
   * Connections that may wait to be accepted, if the system (net.core.somaxconn) allows as many.
   */
  localBacklogMax: 4_096,
  /** How long a refused connection stays open, so that its client can read why. */
  localRefusalLingerMs: 1_000,
  /** How long a server that closes waits for replies that wait for peers. */
  localShutdownMs: 500,
  /** The length of `sun_path` in Linux without its closing zero. */
  localSocketPathBytesMax: 107,
  /** Symbolic links on the way to a socket, as in Linux. */
  localSocketLinksMax: 40,
  /** A socket file's owner that has not said hello by then is frozen, but still its owner. */
  localProbeMsMax: 500,
  /** How long `health` waits. A failed liveness probe kills a sidecar that may only be busy. */
  healthProbeMsMax: 4_000,
  /** How often the server checks that its socket file is still there; if not, it is made again. */
  localSocketLookMs: 1_000,
  /** How deep reports may nest, which stops one that refers to itself. */
  reportDepthMax: 16,
  localCursorBytesMax: 512,
  /** Sessions of one owner that are ended in one turn. */
  destroyAllPerTurnMax: 2_000,
  /**
   * After this many small requests of one client, or fewer large ones, the others have their turn.
   */
  localRequestsPerTurnMax: 72,
  /** This many bytes, or this many attributes, take as long as one small request. */
  localBytesPerRequest: 2_048,
  localAttributesPerRequest: 8,
  /** After this time the event loop goes round, however many clients wait for a turn. */
  localTurnsMs: 1,
  /** Output of this size is worth a buffer of the pool, which keeps none larger, and so much in all. */
  pooledBufferBytesMin: 4_096,
  pooledBufferBytesMax: 1_048_576,
  pooledBytesMax: 4_194_304,
  /** After this many replies the first leave, so that the client need not wait for all. */
  localRepliesPerWrite: 24,
  /** Requests per turn on the stats socket, where one may cost a hundred times as much. */
  localStatsPerTurnMax: 1,
  /** With more unread bytes than this, nothing more is read from a client before its next turn. */
  localUnreadBytesMax: 16_384,
  /** After this many requests in quick succession, the sidecar stays awake for the next one... */
  busyPollAfter: 16,
  /** ...unless more than this many come at once. */
  busyPollRequestsMax: 8,
  /** How many requests are decoded ahead, so that their sessions are looked up together. */
  localRequestsAheadMax: 24,
  watchesPerClientMax: 16,
  /** Sessions whose changes one client is told, because it keeps copies. */
  trackedPerClientMax: 1_000_000,
  /** The same of all clients together; each takes about a hundred bytes. */
  trackedMax: 4_000_000,
  /** Events that may wait for a client's next turn. Beyond that it is told that it missed some. */
  eventsPerTurnMax: 65_536,
  eventsPerFrameMax: 4_096,
  /** How long a request of the client library may take, unless the app says otherwise. */
  clientTimeoutMsDefault: 1_000,
  /** The longest time that Node's timers support. */
  timerMsMax: 2_147_483_647,
  /** Requests that the client library holds while the sidecar does not take them. */
  clientBacklogBytesMax: 67_108_864,
  /**
   * After this many requests the client library writes, without waiting for the end of the turn.
   */
  clientRequestsPerWrite: 16,
  /** The size of the client library's reads. */
  clientReadBytes: 65_536,
  /** How many meaningless options an app is warned of, once each. */
  optionWarningsMax: 100,
  /** A token that is not found may still be arriving, so it is looked up again after this time. */
  tokenArrivalMs: 100,
  tokenGraceMsDefault: 30_000,
  /** How long a lock of the client lasts, and how long `withLock` waits for it, by default. */
  lockTtlMsDefault: 10_000,
  lockWaitMsDefault: 10_000,
  /** The bounds of the pause between two tries to get a lock. */
  lockRetryMsMin: 2,
  lockRetryMsMax: 50,
  /** How deep lists and objects may nest in a value, so that the stack is never exceeded. */
  valueDepthMax: 256,
  clientReconnectMsMin: 25,
  clientReconnectMsMax: 1_000,
  /** After this silence of the sidecar, a client no longer trusts its copies. */
  nearCacheSilenceMsMax: 1_000,
  /** How often a log that could not be written is tried again. */
  logRetryMs: 1_000,
  /** The exporter: for how long an answer of the sidecar serves all who ask for it... */
  exporterFreshMs: 200,
  /** ...how often it notes the numbers of its charts, and how many of these make an hour. */
  historyEveryMs: 5_000,
  historyMomentsMax: 720,
  exporterConnectionsMax: 64,
  /** A published message with its channel. */
  messageBytesMax: 4_194_304,
  /** How much may wait for a peer, and for how long. Beyond that the oldest messages are given up. */
  messageBacklogBytesMax: 16_777_216,
  messageBacklogMax: 65_536,
  messageMsMax: 5_000,
  /** How much is sent to a peer before it answers, and how many pieces it keeps behind a gap. */
  messageWindowBytes: 32_768,
  messagePiecesAheadMax: 64,
  /** The pause before all that is not acknowledged is sent again. It doubles. */
  messageRetryMs: 10,
  messageRetryMsMax: 160,
  /** The longest command of the Redis protocol, with all its arguments. */
  redisCommandBytesMax: 4_194_304,
  redisArgumentsMax: 65_536,
  /** The longest command that is typed by hand. */
  redisInlineBytesMax: 65_536,
  /** The password of the TCP port. Any local user can try thousands of them a second. */
  redisPasswordLengthMin: 16,
  redisPasswordFileBytesMax: 1_024,
  /** How many connections to that port may not have given the password yet, and what each may use. */
  redisUnauthenticatedMax: 1_024,
  redisUnauthenticatedMsMax: 5_000,
  redisUnauthenticatedBytesMax: 4_096,
  redisUnauthenticatedCommandsMax: 16,
  /** How many connections the kernel holds until the sidecar accepts them. */
  localPortBacklog: 4_096,
  /**
   * With more clients of Redis than this, all that has arrived is read before any is served: then
   * their replies leave together, and so do their writes to peers.
   */
  redisDirectClientsMax: 8,
  /** With more replies than this, they leave before others are made, so that their memory does. */
  redisBurstBytesMax: 49_152,
  /** How often WAIT counts again while it has too few peers. */
  redisWaitRetryMs: 50,
  /** WAIT counts the peers that hold the writes of a connection within this time. */
  redisWaitSpanMs: 5_000,
  /**
   * Calls and passes of loops in the code of Lua's virtual machine, for one script. The node does
   * nothing else meanwhile, so these take about as long as its peers wait for it.
   */
  scriptStepsMax: 50_000_000,
  /** A script begins no command after this much processor time, which is half of a lease. */
  scriptMsMax: 1_000,
  /** All memory of Lua, in whole pages of 64 KiB; its module needs 16 MiB at least. */
  scriptMemoryBytesMax: 33_554_432,
  scriptReplyBytesMax: 8_388_608,
  scriptReplyDepthMax: 128,
  /** The text of one script, and how many scripts and bytes of them a node keeps. */
  scriptBytesMax: 262_144,
  scriptsMax: 4_096,
  scriptCacheBytesMax: 8_388_608,
  /** Commands between MULTI and EXEC. */
  redisQueueMax: 4_096,
  /** How many keys KEYS shows before it refers to SCAN, and how many scans may go on. */
  redisKeysMax: 100_000,
  redisCursorsMax: 1_024,
  redisKeyBytesMax: 16_384,
  /** A page of a large collection takes no new item once it has so many, or so many bytes. */
  redisPageItemsMax: 32,
  redisPageBytesMax: 32_768,
  /** How often one command waits for evicted pages. */
  redisPageFetchesMax: 32,
  /** How many records SCAN looks at, at least, for the keys that it is to return. */
  redisScanMin: 1_000,
  /** Garbage is collected in steps of so many records, after a flush at the shorter interval. */
  redisCollectedPerStepMax: 512,
  redisCollectEveryMs: 1_000,
  redisFlushEveryMs: 20,
  /** An emptied collection and the pages of a deleted one are kept this long for late writes. */
  redisGarbageAgeMs: 20_000,
  /** So many of each wait for that. Further ones end by their TTL or by eviction. */
  redisGarbageMax: 65_536,
  redisLogoutRulesMax: 64,
  /** Hashes and sets that are begun on several nodes within this time are one. */
  redisTogetherMs: 10_000,
  /** Of so many sessions it is remembered what a client was told. */
  redisReadSetMax: 64,
  /** The same for all clients together, of sessions that were missing. */
  redisMissesMax: 16_384,
  /** An import from Redis moves so many batches at a time, and tries a key that changes so often. */
  migrationWorkers: 4,
  migrationBatchKeys: 64,
  migrationTriesMax: 5,
  migrationItemsPerCommandMax: 1_000,
  migrationReplyMsMax: 60_000,
  /** How long the cluster remembers what a key was like at the last run: seven days. */
  migrationNoteMs: 604_800_000,
  listPageMax: 1_000,
  listScanMax: 20_000,

  // How the memory of the process is divided.
  /** Memory for code, stacks, and the buffers that have their own bounds. */
  memoryOutsideHeapBytes: 117_440_512,
  /** The heap that a sidecar needs at most, whatever the number of its sessions is. */
  heapBytesMax: 536_870_912,
  /** What it needs beside the lists of copies that clients keep... */
  heapBytesMin: 134_217_728,
  /** ...and an entry of those lists. */
  trackedBytes: 120,
  /** Garbage that may wait for a full collection, if the heap has `heapBytesMin`. */
  heapHeadroomBytes: 33_554_432,
  /** How often the size of the heap is looked at for that. */
  heapLookMs: 2_000,
  /** In a container of up to this size, V8 keeps its young generation small... */
  smallContainerBytes: 268_435_456,
  /** ...and the heap of a busy sidecar stays below this, garbage included. */
  smallHeapBytes: 58_720_256,
  /** The store gets this much memory before stubs get a share. */
  storeBytesBeforeStubs: 58_720_256,
  /** The memory of a stub, with the larger table to which a growing one is copied. */
  stubBytes: 48,
  /** Lower bounds, however little memory there is. */
  stubsMaxMin: 65_536,
  trackedMaxMin: 16_384,
  storeBytesMin: 4_194_304,
  /** Packed records have references of 32 bits, and not more room. */
  storeBytesMax: 30_000_000_000,

  // Sessions on disk.
  /** Records are packed into blocks of about this size, as `transferBlockBytes` is on the wire. */
  diskBlockBytes: 65_536,
  /** How many blocks are sealed in one turn, so that no request waits for long. */
  diskBlocksPerWrite: 16,
  /** How much is read from a file at a time. */
  diskReadBytes: 1_048_576,
  /** How long sessions are taken back in one turn. */
  diskReadTurnMs: 4,
  /** Changes that wait for a slow disk. With more, a new snapshot takes their place. */
  diskPendingBytesMax: 67_108_864,
  /** So many ranges of sessions have a snapshot each; see FORMAT.md. */
  diskRanges: 8,
  /** A range is written anew when the journals take this share of all snapshots... */
  diskJournalShare: 0.9,
  /** ...and more than this, or when there are too many files because of restarts... */
  diskJournalBytesMin: 1_048_576,
  diskFilesMax: 64,
  /** ...or when the snapshots take this share of the memory that sessions take now. */
  diskSnapshotShareMax: 1.5,
  /** The share of the time that a snapshot takes... */
  diskWalkShare: 0.1,
  /** ...unless the journals have outgrown this share of all snapshots. */
  diskJournalShareMax: 1.1,
  /** After so many bytes a snapshot waits until the device has them. */
  diskSyncBytes: 4_194_304,
  /** When a disk that failed is tried again, and the longest interval after that. */
  diskRetryMs: 1_000,
  diskRetryMsMax: 30_000,
  /** How many exports and imports may be under way at once; the oldest ends. */
  stateJobsMax: 4,
  /** How much of a file an import sends at a time, so that other clients do not wait for long. */
  statePieceBytes: 65_536,
  /** How long one piece may take. */
  stateTimeoutMs: 60_000,
  /** How often a quiet node writes that it is still there; see `DiskLog`. */
  diskSignMs: 600_000,

  // The backing store; see core/backing/ and backing/.
  /** Changes are saved in rounds that begin this far apart. */
  backingRoundMs: 100,
  /** A round with many records is followed later, but at once if the backlog is this full. */
  backingRoundMsPerRecord: 0.5,
  backingRoundMsMax: 1_000,
  backlogUrgentShare: 0.25,
  /** A request has so many records or bytes, and so many saves are under way. */
  backingBatchMax: 128,
  backingBatchBytes: 262_144,
  backingBatchesMax: 2,
  /** A read ends within a client's default timeout. Saves and scans may take longer. */
  backingReadMsMax: 700,
  backingSaveMsMax: 5_000,
  /** How often a read is tried whose record has left meanwhile. */
  backingReadTriesMax: 4,
  /** How many commands may wait for reads, and how many misses and tombstones count as validated. */
  backingWaitersMax: 16_384,
  backingMissesMax: 16_384,
  /** A record is validated again after this time; after the second while something is amiss. */
  backingValidMs: 300_000,
  backingUnsureMs: 9_000,
  /** After a pause of this length all records are stale. */
  backingAwayMs: 10_000,
  /** A node tells its peers what is stored at least this often, and pauses this long for each peer. */
  backingNoticeMs: 1_000,
  backingNoticePerPeerMs: 10,
  /** The writes of a peer that has saved nothing for this long are taken over. */
  backingTakeoverMs: 3_000,
  /** Records that were read go to the peers at most this often, unless so many bytes of messages wait. */
  backingCopiesMs: 10,
  backingCopiesBytesMax: 1_048_576,
  /** An audit adds so many records or bytes to a round. */
  backingAuditPerRound: 1_024,
  backingAuditBytesPerRound: 1_048_576,
  /** The backlog may take this share of the room for sessions, with so many bytes for each entry. */
  backlogShare: 0.5,
  backlogEntryBytes: 200,
  /** At these multiples of its bound it refuses removals, too, and then the deltas of peers. */
  backlogFullForRemovals: 1.5,
  backlogFullForPeers: 2,
  /** An eviction passes over so many pinned sessions of each segment in turn, and so many in all. */
  pinnedSkipsInRow: 16,
  pinnedSkipsMax: 1_024,
  /** The backing store keeps a record this long beyond its end, for touches that are saved late. */
  backingGraceMs: 600_000,
  /** A step of a scan looks at so many keys, and a count or KEYS at so many in all. */
  backingScanCount: 256,
  backingCountedMax: 10_000,
  backingKeysScannedMax: 1_000_000,
  /** For so many lists the rest of a page is kept. */
  backingListsMax: 64,
  /** The engine is asked this often whether it is there, and each command may take this long. */
  bridgeLookMs: 500,
  bridgeCommandMsMax: 2_000,
  bridgeConnectMsMax: 10_000,
  /** A read gives up the keys of a cluster's silent node after this time, and returns the others. */
  bridgeReadMsMax: 500,
  /** The size of the bridge's young generation, which takes three times as much memory. */
  bridgeSemiSpaceMiB: 8,
  /** A bridge that is silent for this long is killed, and one that has ended restarted after this. */
  bridgeSilentMsMax: 10_000,
  bridgeRestartMs: 500,
  /** How often a save is tried whose record others change meanwhile. */
  bridgeSwapTriesMax: 8,
  /** The bridge keeps the keys of so many salts. */
  bridgeSaltsMax: 4_096,
  /** `doctor` warns of a change that has waited for this long. */
  backingLagWarnMs: 5_000,
  /** It warns for this long after the backing store has lost or damaged something. */
  backingHarmWarnMs: 600_000,
  /** A sidecar waits this long at most for the first word of its bridge before it joins. */
  bridgeStartMsMax: 5_000,
  /** The memory that is set aside for the bridge. */
  bridgeBytes: 134_217_728,
} as const;

/** The bytes left for frames beside header, preamble and seal in a datagram of the usual size. */
export const framesBytesMax = framesBytesOf(limits.datagramBytesUsual);

/** The largest piece of a fragment or chunk there, after their fixed fields; see PROTOCOL.md. */
export const fragmentBytesMax = framesBytesMax - limits.frameHeaderBytes - 12;

/** The bytes left for frames in a datagram of this size. */
export function framesBytesOf(datagramBytes: number): number {
  return datagramBytes - limits.headerBytes - limits.preambleBytes - limits.sealBytes;
}

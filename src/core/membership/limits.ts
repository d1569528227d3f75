export const limits = {
  /** How many datagram tails are kept per boot, to tell a replay from a cloned sender. */
  tailsKept: 1_024,
  heartbeatLadderMs: [4, 6, 20, 80, 240, 640] as readonly number[],
  /** The interval of regular heartbeats. Two of them are less than the second that a renewal may wait. */
  heartbeatStepMs: 490,
  /** A heartbeat that is sent this shortly before a regular one replaces it. */
  heartbeatEarlyMs: 10,
  pingEveryMs: 300,
  /** After this silence a peer is suspected, and others are asked about it this often... */
  suspectAfterMs: 1_500,
  suspectEveryMs: 400,
  /** ...this many at a time. A node that vouches keeps the peer up for this long. */
  vouchersMax: 3,
  vouchForMs: 2_000,
  /** The most nodes that may wait for this node's indirect ping of one peer. */
  vouchAskersMax: 16,
  /** The least interval at which a node refutes suspicions of itself. */
  refuteEveryMs: 100,
  /** The least time between verification pings to a peer that is not up... */
  proveEveryMs: 50,
  /** ...and how many of them, at doubling intervals, one heartbeat of the peer allows. */
  proofsPerHeartbeat: 3,
  /** If several peers are all silent, this node may be cut off, and waits longer. */
  isolatedDownAfterMs: 10_000,
  /** How long a peer stays in the table after it went down (or a former member is missed), and after it left. */
  peerForgetMs: 3_600_000,
  peerForgetLeftMs: 60_000,
  /** How long an unverified peer stays, or one that a newer boot has replaced. */
  peerForgetUnprovenMs: 10_000,
  /** A partition ends this long after the peer is reachable again, even if it is not in sync. */
  partitionGraceMs: 30_000,
  /** The partitions of this many boots are remembered. */
  partitionsMax: 1_024,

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
  /** How often a node that gets no multicast at all rejoins the group. */
  rejoinEveryMs: 30_000,
  /** The first and the longest interval for greeting peers that may not know this node. */
  greetMs: 250,
  greetMsMax: 20_000,
  /** The same intervals for configured peers that are not up, which are greeted forever. */
  seedGreetMs: 60,
  seedGreetMsMax: 1_000,
  seedsMax: 1_024,
  /** Linux keeps a datagram for an absent host for three seconds; see `GreetingBudget`. */
  greetingHeldMs: 3_100,
  /** How many greetings of that time may be unanswered, and how many more to members. */
  greetingsHeldMax: 112,
  greetingsReservedMax: 48,
  /** The first of these limits while a node without a peer greets each address for the first time. */
  greetingsAtStartMax: 256,
  /** How long the address of a member that is away is remembered and greeted. */
  rosterKeptMs: 86_400_000,
  /** How many such addresses are remembered. */
  rosterAwayMax: 64,
  /** The first interval, after a start, for greeting members that were away already. */
  rosterAwayGreetMs: 4_000,
  /** How often the remembered addresses are compared with the peers that are up. */
  rosterReviewMs: 1_000,

  // Discovery: how nodes find the members of their cluster.
  /** How often names are resolved: by a node that is alone, joins or stops... */
  seedSearchMs: 1_000,
  /** ...and otherwise. A newcomer whose own lookups fail must be found before its wait ends. */
  seedResolveEveryMs: 5_000,
  /** A node that may have members starts alone no sooner. They can greet it twice, or stall for 2 s. */
  searchMsMin: 2_500,
  /** A node that served alone waits for no member if it is back within this time. */
  aloneResumeMsMax: 60_000,
  /** The greatest age of the note on its disk which says that it serves alone. */
  aloneNoteMsMax: 6_000,
  /** How much earlier than this node a member that saw it leave may have last recorded its run. */
  runEndSlackMs: 3_000,
  /** How often a node records its run while no member comes or goes. */
  runNotedEveryMs: 600_000,
  /** How long a node waits for members that may exist. DNS caches keep an answer for 30 s. */
  discoveryMsDefault: 45_000,
  /** How long a node still waits after ready nodes were listed, since single lookups may fail. */
  readySeedsGraceMs: 15_000,
  /** How long a joining node waits for a member that it has just heard of. */
  introductionMs: 2_000,
  /** How long a node that has become ready waits for its peers to account for a former member. */
  accountMsMax: 2_000,
  /** The first retry delay of a request for a member list. It doubles with each try. */
  membersRetryMs: 25,
  /** The longest such delay. Also how often a peer that lists unmet members is asked. */
  membersAgainMs: 1_000,
  /** When a peer is asked again about an unmet member that it does not reach either. */
  membersWatchMs: 15_000,
  /** How often a node asks some peer for its members while nothing changes. */
  membersEveryMs: 30_000,
  /** An unmet member is forgotten if no list names it within this time after a refresh is due. */
  rumourGraceMs: 3_000,

  // Paths: how large a datagram reaches each peer.
  /** How long the first probe waits for an answer; each further try waits twice as long... */
  pathTryMs: 50,
  /** ...up to this many tries. */
  pathTriesMax: 4,
  /** If small probes are lost too, further tries may follow until the check is this old. */
  pathLossyCheckMs: 1_200,
  /** The least interval between two checks of a path. */
  pathRestMs: 1_000,
  /** The longest interval between probes of whether a narrow path has widened. */
  pathRaiseMs: 60_000,
  /** A warning names at most this many silent addresses. */
  addressesShownMax: 20,
  /** A node that is missing for this long is no longer assumed to be restarting. */
  nodeMissingMs: 60_000,
  /** How long a lower estimate of a peer's time must last to count; see `PeerClock`. */
  timeDelayedMs: 10_000,
} as const;

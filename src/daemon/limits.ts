export const limits = {
  /** The `gossip.discoveryMs` of a node with the default disk. Its first requests wait longer than that. */
  defaultDiskDiscoveryMs: 2_000,

  // Warnings about lasting conditions; see `daemon/health/warnings.ts`.
  warningsEveryMs: 2_000,
  /** The first look after this time dates the note that the node serves alone; see `aloneNoteMsMax`. */
  aloneNoteEveryMs: 3_900,
  /** A warning is logged as over after being clear this long. The time doubles when it returns. */
  warningOverMs: 4_000,
  /** The upper bound of that time. A warning that stays clear this long is forgotten. */
  warningOverMsMax: 3_600_000,
  /** A counter grows steadily if it grows for `growthMs` without a pause of `growthPauseMs`. */
  growthMs: 10_000,
  growthPauseMs: 6_000,
  /**
   * Harm goes on if it has had `harmIncidentsMin` incidents within `harmWindowMs`. An incident covers
   * `harmIncidentMs`, so steady harm shows after 20 s, and the shipped alert fires within a minute.
   */
  harmIncidentMs: 10_000,
  harmIncidentsMin: 3,
  harmWindowMs: 60_000,
  /** An eviction is judged after this time, in which each peer sends two heartbeats. */
  evictionJudgedMs: 1_500,
  /** A request that waits longer than this on a slow node is harm. It is one of `waitBoundsMs`. */
  harmWaitMs: 1_000,
  /** For how long a shortage of CPU hides a warning that it may have caused. */
  symptomMsMax: 30_000,
  /** How long an overflow of the receive buffer is a warning. One alone fires no shipped alert. */
  overflowWarningMs: 600_000,
  /** Large sessions are reported once they have held up other writes this often within this time. */
  holdUpsMin: 2,
  holdUpsWindowMs: 600_000,
  /** The large sessions that were saved within this time before a hold-up count as its cause. */
  holdUpCauseMs: 30_000,
  /** If large sessions take this share of a node that has evicted, the warning names them. */
  filledByLargeShare: 1 / 3,
  /** The most key patterns of large sessions that a warning lists. */
  largePatternsShownMax: 3,
  /** The largest cluster that is tested. `doctor` warns of a larger one. */
  clusterNodesMax: 64,
  /** How long the warning of a refused Redis command lasts, and how many commands it lists. */
  refusalWarningMs: 3_600_000,
  refusedShownMax: 16,
  /** A peer that sends heartbeats but has not answered for this long counts as unreachable. */
  unansweredMs: 15_000,
  /** A peer is also unreachable after sending this many greetings without hearing a reply. */
  greetingsMax: 7,
  /** Both rules apply only to a peer heard within this time, which must exceed `greetMsMax`. */
  unreachedGapMs: 25_000,
  /** Neither applies if the peer's clock is off by this much: its datagrams may be replays. */
  recordingMs: 60_000,
  /** Above this share of the store's limit, sessions are about to be evicted. */
  nearlyFullShare: 0.9,
  /** A node that starts more often than this within the given time is failing. */
  startsMax: 4,
  startsWithinMs: 600_000,
  /** How many expired sessions a node remembers for `sessioncast why`, at 48 bytes each. */
  expiredSessionsMax: 131_072,
  /** The stamp of a flush may be this far ahead of the clock by which its keys are then freed. */
  flushLeadMsMax: 1_000,
  /** `doctor` remarks on a flush that has ended sessions for this long. */
  flushRemarkMs: 86_400_000,
  /** How many boots a node remembers by name, to report which node wrote a session. */
  writersKnownMax: 1_024,
  /** How often in a row a node that has started asks its eldest peer for those names. */
  writersAskedTriesMax: 3,
  /** How many endings of sessions with an owner a node remembers, at 40 bytes each. */
  endedLoginsMax: 262_144,
  /** A small process remembers one of those for this many bytes that its store may take. */
  storeBytesPerLogin: 512,
  /** How many of a user's endings `sessioncast why --owner` shows, the latest first. */
  endingsToldMax: 50,
  /** How many of a user's live sessions a node names to the peer that asks for those endings. */
  liveLoginsToldMax: 256,
  /** How many sessions are scanned per turn to find the new id of a moved session. */
  movedScanMax: 2_000,

  /** File descriptors that are reserved for uses other than app connections. */
  filesReserved: 64,
  /** The most clients of the stats socket, so that they cannot use up the descriptors of apps. */
  localStatsClientsMax: 16,
  /** Requests per turn on the stats socket, where one can cost 100 times as much as a read. */
  localStatsPerTurnMax: 1,
  /** How often a log that could not be written is tried again. */
  logRetryMs: 1_000,

  /** In how many steps the watchdog counts its time. */
  watchdogLooks: 6,
  /** Some turns visit every record. So a turn gets one more timeout for each of these many pages of memory. */
  watchdogTurnPages: 262_144,

  // How the memory of the process is divided.
  /** Memory for code, stacks, and the buffers that have their own bounds. */
  memoryOutsideHeapBytes: 117_440_512,
  /**
   * The size of the pools from which Node cuts small buffers. One that is kept, as by an idle
   * connection, keeps its whole pool, so Node's 64 KiB would outgrow `memoryOutsideHeapBytes`.
   */
  bufferPoolBytes: 8_192,
  /** The most heap that a sidecar needs, regardless of the number of sessions. */
  heapBytesMax: 536_870_912,
  /** The heap that a sidecar needs apart from tracking the near caches of clients. */
  heapBytesMin: 134_217_728,
  /** The heap that tracking one cached session takes. */
  trackedBytes: 120,
  /** The heap that one id takes which is missing from a backing store, if it has up to 100 bytes. */
  missBytes: 256,
  /** Such ids get this share of `sessions.bytesMax`, but at most that of the heap for tracking. */
  missesShare: 0.125,
  missesSpareShareMax: 0.5,
  /** The share of the heap for the indexes of large Redis collections. */
  indexHeapShare: 0.25,
  /** How much garbage may build up between full collections, if the heap has `heapBytesMin`. */
  heapHeadroomBytes: 33_554_432,
  /** How often the heap's size is checked to maintain that headroom. */
  heapLookMs: 2_000,
  /** In a container of up to this size, V8 keeps its young generation small. */
  smallContainerBytes: 268_435_456,
  /** In such a container, the heap of a busy sidecar stays below this, including garbage. */
  smallHeapBytes: 58_720_256,
  /** The store gets this much memory before stubs get a share. */
  storeBytesBeforeStubs: 58_720_256,
  /** The memory per stub, including the larger table that is allocated while the table grows. */
  stubBytes: 48,
  /** Lower bounds, however little memory there is. */
  stubsMaxMin: 65_536,
  trackedMaxMin: 16_384,
  storeBytesMin: 4_194_304,
  /** Packed records have 32-bit references, which cannot address more than this. */
  storeBytesMax: 30_000_000_000,

  // These drive the advice of sizing.ts, which the manual's sizing.md repeats.
  /** Sessions should fill this share of `sessions.bytesMax`, which is below `nearlyFullShare`. */
  advisedShare: 0.88,
  /**
   * The advised memory limit is a factor times `sessions.bytesMax`, plus a constant. In a small
   * container, the heap and the stubs take two thirds of any further memory. With a lower constant,
   * the largest commands of `test/load/every-command.test.ts` exceed the heap's share.
   */
  smallLimitFactor: 3,
  smallLimitBytes: 234_881_024,
  /** In a large container, the heap and the stubs have reached their upper bounds. */
  largeLimitFactor: 1.1,
  largeLimitBytes: 1_073_741_824,

  /** How many exports and imports may run at once. A further one cancels the oldest. */
  stateJobsMax: 4,
  /** How long the last reply of an import waits for the peers, and how often it checks them. */
  importWaitMsMax: 30_000,
  importCheckMs: 100,
  exportPieceBytesMax: 1_048_576,
  /** How many sessions an import remembers, so that it counts one with several deltas only once. */
  importCountedMax: 100_000,

  /** The size of the bridge's semi-space. Its young generation takes three times as much. */
  bridgeSemiSpaceMiB: 8,
  /** `doctor` warns when a change has waited this long for the backing store. */
  backingLagWarnMs: 5_000,
  /** How long a warning lasts after the backing store has lost or damaged data. */
  backingHarmWarnMs: 600_000,
  /** `backing_too_old` is a lesser warning, whose shipped alert waits for 15 minutes. */
  backingTooOldWarnMs: 3_600_000,
  /** A peer that has sent no backing notice for this long is taken to have no backing store. */
  unbackedMs: 3_000,
  /** Readiness is delayed in steps of this length while old backing store content is checked. */
  oldContentHoldMs: 1_200,
  /** Another node that uses the same engine causes a warning if it is not met within this time. */
  backingStrangerMs: 10_000,
  /** The most scans of the backing store that a preload makes to get everything into memory. */
  preloadPassesMax: 4,
  /** A change that waits for the disk this much longer than `sessions.flushMs` causes a warning. */
  diskLateMs: 5_000,
  /** A node whose disk hangs starts after this time, without remembering its network. */
  networkReadMsMax: 5_000,
  /** The longest that a sidecar waits for its bridge's first status before it joins. */
  bridgeStartMsMax: 5_000,
  bridgeBytes: 134_217_728,
  /** The most key patterns that the warning `sessions_evicted` lists. */
  evictedPatternsShownMax: 5,
} as const;

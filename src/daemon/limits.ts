export const limits = {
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
  /** For how long a shortage of CPU hides a warning that it may have caused. */
  symptomMsMax: 30_000,
  /** The largest cluster that is tested. `doctor` warns of a larger one. */
  clusterNodesMax: 64,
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
  /** Above this share of the store's limit, sessions are about to be evicted. */
  nearlyFullShare: 0.9,
  /** A node that starts more often than this within the given time is failing. */
  startsMax: 4,
  startsWithinMs: 600_000,
  /** Expired sessions that a node remembers, to tell an operator; 40 bytes each. */
  expiredSessionsMax: 131_072,
  /** How many starts of nodes it knows by name, to tell who wrote something... */
  writersKnownMax: 1_024,
  /** ...and how many sessions it looks through at a time for the one that another became. */
  movedScanMax: 2_000,

  /** Open files that the process keeps for other purposes than clients of apps. */
  filesReserved: 64,
  /** Clients of the stats socket. They must not use up what apps need. */
  localStatsClientsMax: 16,
  /** Requests per turn on the stats socket, where one may cost a hundred times as much. */
  localStatsPerTurnMax: 1,
  /** How often a log that could not be written is tried again. */
  logRetryMs: 1_000,

  // How the memory of the process is divided.
  /** Memory for code, stacks, and the buffers that have their own bounds. */
  memoryOutsideHeapBytes: 117_440_512,
  /** The heap that a sidecar needs at most, whatever the number of its sessions is. */
  heapBytesMax: 536_870_912,
  /** What it needs beside the lists of copies that clients keep... */
  heapBytesMin: 134_217_728,
  /** ...and an entry of those lists. */
  trackedBytes: 120,
  /** The share of the heap for the indexes of large collections of Redis. */
  indexHeapShare: 0.25,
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
  /** Packed records have 32-bit references, which cannot address more than this. */
  storeBytesMax: 30_000_000_000,

  // The advice of sizing.ts, which the manual's sizing.md repeats.
  /** Sessions should fill this share of `sessions.bytesMax`, which is below `nearlyFullShare`. */
  advisedShare: 0.88,
  /** In a small container, the heap and the stubs take two thirds of any further memory... */
  smallLimitFactor: 3,
  smallLimitBytes: 268_435_456,
  /** ...and in a large one both have reached their bounds. */
  largeLimitFactor: 1.1,
  largeLimitBytes: 1_073_741_824,

  /** How many exports and imports may be under way at once; the oldest ends. */
  stateJobsMax: 4,

  /** The size of the bridge's young generation, which takes three times as much memory. */
  bridgeSemiSpaceMiB: 8,
  /** `doctor` warns of a change that has waited for this long. */
  backingLagWarnMs: 5_000,
  /** It warns for this long after the backing store has lost or damaged something. */
  backingHarmWarnMs: 600_000,
  /** A peer that has sent no notice for this long has no backing store. */
  unbackedMs: 3_000,
  /** Readiness waits this long at a time, while old content of the backing store is being judged. */
  oldContentHoldMs: 1_200,
  /** A node that uses the same engine is warned of, if it has not been met within this time. */
  backingStrangerMs: 10_000,
  /** A preload scans the backing store so often at most, until it finds all in memory. */
  preloadPassesMax: 4,
  /** A change that waits for the disk so much longer than `sessions.flushMs` is warned of. */
  diskLateMs: 5_000,
  /** A sidecar waits this long at most for the first word of its bridge before it joins. */
  bridgeStartMsMax: 5_000,
  /** The memory that is set aside for the bridge. */
  bridgeBytes: 134_217_728,
  /** `sessions_evicted` names so many patterns of keys. */
  evictedPatternsShownMax: 5,
} as const;

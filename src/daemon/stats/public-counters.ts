import type { Counters } from "../../core/counters.ts";
import { limits as localLimits } from "../../local/limits.ts";
import type { WaitHistogram, Waits } from "../../local/waits.ts";

/**
 * The core's counters that `stats` and the metrics expose. These names are a public interface. If
 * the core renames a counter, this fails to compile, and `stats.ts` must map the new name to the
 * old one.
 */
// biome-ignore format: a line for each name would hide the groups
const publicNames = {
  stream: ["deltasSent", "deltasReceived", "deltasApplied", "datagramsSent", "fragmentsSent",
    "duplicates", "badBlocks", "skewedDeltas", "lateDeltas", "ancientDeltas", "stubDeltas",
    "reassembliesDropped", "evictedUnsent", "differencesSent", "differenceBytesSaved",
    "differencesReceived", "baseMisses", "baseMissesLost", "renewalsDeferred", "renewalsSent"],
  naks: ["sent", "sequencesAsked", "received", "repairsUnicast", "repairsMulticast", "lingered",
    "missesSent", "missesReceived", "sequencesLost", "sequencesAbandoned", "foreignBoot",
    "repairsDeferred"],
  pacing: ["backlogPauses", "cuts", "cutsUndone", "raises", "laggards"],
  reconcile: ["rounds", "slices", "roundsPutOff", "refills", "digestsSent", "digestsReceived",
    "transfersIn", "transfersOut", "transfersFailed", "transfersRefused", "rangesDropped",
    "chunksSent", "chunksReceived", "recordsSent", "recordsReceived", "stubsSent", "stubsReceived",
    "fetches", "fetchesRefused", "fetchesThrottled", "fetchesFailed", "fetchesServed",
    "endedAsTooOld"],
  confirmations: ["asked", "refused", "tooFew", "given"],
  consistency: ["writes", "unconfirmed", "probes", "peersLeftOut", "pauses", "remoteReads",
    "remoteReadsFailed", "peersSlow", "echoes", "retries", "retriesDelayed"],
  leases: ["acquired", "refused", "timedOut", "uncertain", "terms", "granted", "expired",
    "tableFull"],
  messages: ["published", "received", "givenUp", "datagramsSent", "retries", "malformed"],
  membership: ["heartbeatsSent", "heartbeatsReceived", "pingsSent", "ownPauses", "proofsAsked",
    "suspicions", "refutations", "vouchesGiven", "requestsRefused", "isolations", "namesTaken",
    "tableFull", "listsSent", "listsReceived", "rumoursDropped", "belowMinimum"],
  guard: ["replayed", "copy", "stale", "twins", "badProofs", "unasked", "oldHeartbeats",
    "unprovenFrames", "replacedFrames"],
  paths: ["greetings", "copiesAsked", "copiesGranted", "copiesSent", "rejoins", "probesSent"],
  clock: ["recoveries", "restamped", "stepsRefused"],
  backing: ["hits", "misses", "reads", "readsFailed", "readsRefused", "copiesTaken", "writes",
    "writesNeedless", "writesFailed", "takenOver", "deltasRefused", "evicted", "invalidations",
    "storeLosses", "foreignNotices"],
  store: ["evicted", "evictedOneVisit", "evictedUsers", "evictedLocks", "evictedKeys",
    "returnsTold", "expired", "tombstonesDropped", "minorTombstonesDropped", "stubsDropped",
    "endedOnArrival", "earlyEndsDropped"],
} as const satisfies { [Group in keyof Counters]: readonly (keyof Counters[Group])[] };

export function publicCounters(counters: Counters, group: keyof Counters): Record<string, unknown> {
  const values: Record<string, number> = counters[group];
  return Object.fromEntries(publicNames[group].map((name) => [name, values[name]]));
}

export function publicWaits({ reads, saves, leases }: Waits): Record<string, unknown> {
  const describe = ({ count, sumMs, buckets }: WaitHistogram) => ({ count, sumMs, buckets });
  return {
    boundsMs: localLimits.waitBoundsMs,
    reads: describe(reads),
    saves: describe(saves),
    leases: describe(leases),
  };
}

import type { Family, Sample } from "./open-metrics.ts";
import { isUp, memberKey, presentPeers, unreachableMembers } from "./present-peers.ts";
import type { Report } from "./problems.ts";
import { type Fields, numberOf, recordOf } from "./report-fields.ts";

/** A number of `stats`: its path there, the name and the help text of the metric. */
type Row = readonly [path: string, name: string, help: string];

const counters: readonly Row[] = [
  ["stream.deltasSent", "updates_sent", "Session updates sent to peers."],
  ["stream.deltasReceived", "updates_received", "Session updates received from peers."],
  ["stream.deltasApplied", "updates_applied", "Received updates that were news to this node."],
  ["stream.renewalsDeferred", "renewals_deferred", "Renewals that were left to the next batch."],
  ["stream.differenceBytesSaved", "difference_saved_bytes", "Bytes that differences have saved."],
  ["stream.baseMisses", "difference_misses", "Received differences whose base was not here."],
  ["datagrams.sent", "datagrams_sent", "Datagrams sent."],
  ["datagrams.received", "datagrams_received", "Datagrams received."],
  ["datagrams.bytesSent", "datagram_sent_bytes", "Bytes of datagrams sent."],
  ["datagrams.bytesReceived", "datagram_received_bytes", "Bytes of datagrams received."],
  ["datagrams.queueDropped", "datagrams_unsent", "Datagrams that the network did not take."],
  ["datagrams.sendErrors", "send_errors", "Datagrams that the system refused to send."],
  ["naks.sequencesAsked", "repairs_asked", "Lost datagrams that were asked for again."],
  ["naks.sequencesLost", "repairs_failed", "Lost datagrams left to the comparison of digests."],
  ["naks.repairsUnicast", "repairs_sent_unicast", "Datagrams sent again to one peer."],
  ["naks.repairsMulticast", "repairs_sent_multicast", "Datagrams sent again to all peers."],
  ["pacing.cuts", "rate_cuts", "How often the node slowed down for receivers."],
  ["reconcile.rounds", "comparisons", "Comparisons of digests with a peer."],
  ["reconcile.recordsReceived", "records_repaired", "Records received through comparisons."],
  ["reconcile.transfersFailed", "transfers_failed", "Transfers of records that failed."],
  ["reconcile.fetches", "fetches", "Single sessions asked of peers for a client."],
  ["reconcile.fetchesFailed", "fetches_failed", "Such questions that nobody could answer."],
  ["consistency.writes", "writes_awaited", "Writes that waited for all peers."],
  ["consistency.unconfirmed", "writes_unconfirmed", "Such writes answered without some peer."],
  ["consistency.remoteReads", "remote_reads", "Sessions asked of peers while behind them."],
  ["leases.acquired", "leases_acquired", "Leases taken for conditional commands."],
  ["leases.timedOut", "leases_timed_out", "Conditional commands that got no lease in time."],
  ["leases.uncertain", "leases_uncertain", "Conditional commands with an uncertain outcome."],
  ["messages.published", "messages_published", "Messages that clients of this node published."],
  ["messages.givenUp", "messages_given_up", "Such messages that a peer may have missed, per peer."],
  ["store.expired", "sessions_expired", "Sessions that reached their end."],
  ["store.evicted", "sessions_evicted", "Sessions that left this node for lack of room."],
  ["store.evictedOneVisit", "sessions_evicted_one_visit", "Those that nobody had come back for."],
  ["store.evictedUsers", "sessions_evicted_users", "Those that were of returning users."],
  ["store.evictedLocks", "sessions_evicted_locks", "Those that were locks, or looked like them."],
  ["store.evictedKeys", "sessions_evicted_keys", "Those that were other keys, as of a cache."],
  ["store.tombstonesDropped", "tombstones_dropped", "Destroyed sessions forgotten too early."],
  ["backing.hits", "backing_hits", "Commands that did not wait for the backing store."],
  ["backing.misses", "backing_misses", "Commands that did."],
  ["backing.reads", "backing_reads", "Sessions asked of the backing store."],
  ["backing.readsFailed", "backing_reads_failed", "Those that it did not give."],
  ["backing.writes", "backing_writes", "Sessions written to the backing store."],
  ["backing.writesFailed", "backing_writes_failed", "Writes that have to be repeated."],
  ["backing.invalidations", "backing_invalidations", "How often the node had missed writes."],
  ["backing.rollbacks", "backing_rollbacks", "How often the backing store has gone back in time."],
  ["membership.suspicions", "peer_suspicions", "How often a peer was silent for a moment."],
  ["local.requests", "requests", "Requests of local clients."],
  ["local.clientsDropped", "clients_dropped", "Local clients dropped, as they did not read."],
];

const gauges: readonly Row[] = [
  ["sessions.count", "sessions", "Sessions that this node holds."],
  ["sessions.bytes", "session_bytes", "Memory of these sessions, as they are charged."],
  ["sessions.bytesMax", "session_bytes_limit", "Room for sessions."],
  ["sessions.stubs", "session_stubs", "Sessions for which there is no room here."],
  ["sessions.tombstones", "tombstones", "Destroyed sessions that the node remembers."],
  ["backing.isReachable", "backing_up", "Whether the backing store answers."],
  [
    "backing.shardsDown",
    "backing_shards_down",
    "Primaries of the backing store that do not answer.",
  ],
  ["backing.backlog", "backing_backlog", "Sessions with changes that wait to be stored."],
  ["backing.backlogBytes", "backing_backlog_bytes", "Memory of these sessions."],
  ["backing.backlogBytesMax", "backing_backlog_bytes_limit", "Beyond this, writes are refused."],
  ["disk.bytes", "disk_bytes", "Size of the files in sessions.directory."],
  ["pacing.dirtyRecords", "updates_waiting", "Sessions with changes that wait to be sent."],
  ["pacing.rateBytesPerSecond", "send_rate_bytes", "Bytes that may be sent in a second."],
  ["local.clients", "clients", "Local clients that are connected."],
  ["memory.residentBytes", "resident_memory_bytes", "Memory of the sidecar."],
  ["memory.heapUsedBytes", "heap_used_bytes", "Used part of the heap of the sidecar."],
];

/** Prometheus has times in seconds. */
const secondCounters: readonly Row[] = [
  ["pacing.limitedMs", "send_limited_seconds", "Time in which the rate kept changes waiting."],
];
const secondGauges: readonly Row[] = [
  ["uptimeMs", "uptime_seconds", "Time since the start of the sidecar."],
  ["pacing.lagMs", "replication_lag_seconds", "How long the oldest unsent change has waited."],
  ["backing.lagMs", "backing_lag_seconds", "How long the oldest unstored change has waited."],
  ["disk.pendingMs", "disk_lag_seconds", "How long the oldest change has waited for the disk."],
  ["clock.machineAheadMs", "clock_offset_seconds", "How far this machine's clock is ahead."],
];

/** The paths begin in `waits`. */
const histograms: readonly Row[] = [
  ["reads", "read_wait_seconds", "How long reads waited for peers or the backing store."],
  ["saves", "save_wait_seconds", "How long saves waited for peers or the backing store."],
  ["leases", "lease_wait_seconds", "How long conditional commands waited, their lease included."],
];

/** What is worth an alarm or a line on a dashboard; `stats --json` has all that is counted. */
export function metricsOf({ stats, problems }: Report): Family[] {
  const codes = new Map(problems.map(({ code, severity }) => [code, severity]));
  const up = gauge("up", "Whether the sidecar answers.", [{ value: stats === undefined ? 0 : 1 }]);
  const warnings = gauge(
    "warning",
    "1 for each kind of problem that there is now, as sessioncast doctor tells it.",
    [...codes].map(([code, severity]) => ({ labels: { code, severity }, value: 1 })),
  );
  if (stats === undefined) return [up, warnings];
  const from = (rows: readonly Row[], type: Family["type"], factor = 1) => {
    return rows.flatMap(([path, name, help]) => {
      const value = path.split(".").reduce<unknown>((at, key) => recordOf(at)[key], stats);
      if (typeof value !== "number" && typeof value !== "boolean") return [];
      const samples = [{ value: Number(value) * factor }];
      return [{ name: `sessioncast_${name}`, type, help, samples }];
    });
  };
  const { version, node, cluster, state } = stats;
  const labels = { version: String(version), node: String(node), cluster: String(cluster) };
  return [
    up,
    warnings,
    gauge("build_info", "Which sidecar this is.", [{ labels, value: 1 }]),
    gauge("ready", "Whether the node has all sessions.", [{ value: state === "ready" ? 1 : 0 }]),
    ...from(gauges, "gauge"),
    ...from(secondGauges, "gauge", 1e-3),
    ...from(counters, "counter"),
    ...from(secondCounters, "counter", 1e-3),
    ...ofWaits(recordOf(stats.waits)),
    ...ofProcess(stats),
    ...ofPeers(stats),
  ];
}

function gauge(name: string, help: string, samples: readonly Sample[]): Family {
  return { name: `sessioncast_${name}`, type: "gauge", help, samples };
}

/** A sidecar of an earlier release has none. */
function ofWaits(waits: Fields): Family[] {
  const { boundsMs } = waits;
  return histograms.flatMap(([path, name, help]): Family[] => {
    const { buckets, count, sumMs } = recordOf(waits[path]);
    if (!Array.isArray(boundsMs) || !Array.isArray(buckets)) return [];
    const bucket = (le: string, value: unknown): Sample => {
      return { suffix: "_bucket", labels: { le }, value: numberOf(value) };
    };
    const samples: Sample[] = [
      ...boundsMs.map((ms, at) => bucket(String(numberOf(ms) / 1e3), buckets[at])),
      bucket("+Inf", count),
      { suffix: "_count", value: numberOf(count) },
      { suffix: "_sum", value: numberOf(sumMs) / 1e3 },
    ];
    return [{ name: `sessioncast_${name}`, type: "histogram", help, samples }];
  });
}

const quantiles = { p50: "0.5", p99: "0.99", p999: "0.999", max: "1" } as const;

function ofProcess({ cpuMicros, eventLoopDelayMs, datagrams }: Fields): Family[] {
  const delays = recordOf(eventLoopDelayMs);
  const rejected = Object.entries(recordOf(recordOf(datagrams).rejected));
  return [
    {
      name: "sessioncast_cpu_seconds",
      type: "counter",
      help: "Processor time of the sidecar.",
      samples: [{ value: numberOf(cpuMicros) / 1e6 }],
    },
    {
      name: "sessioncast_event_loop_delay_seconds",
      type: "summary",
      help: "How late work was done since the start.",
      samples: Object.entries(quantiles).map(([name, quantile]) => {
        return { labels: { quantile }, value: numberOf(delays[name]) / 1e3 };
      }),
    },
    {
      name: "sessioncast_datagrams_rejected",
      type: "counter",
      help: "Datagrams that the node refused.",
      samples: rejected.map(([reason, count]) => ({ labels: { reason }, value: numberOf(count) })),
    },
  ];
}

function ofPeers(stats: Fields): Family[] {
  // A series may appear only once, and a node that starts again and again has several entries.
  const peers = new Map(presentPeers(stats).map((peer) => [memberKey(peer), peer]));
  const unreachable = [...(unreachableMembers(stats)?.values() ?? [])];
  const labelsOf = ({ node, address }: Fields) => ({
    peer: String(node),
    address: String(address),
  });
  const each = (name: string, help: string, measure: (peer: Fields) => number) => {
    const samples = [...peers.values()].map((peer) => {
      return { labels: labelsOf(peer), value: measure(peer) };
    });
    return gauge(`peer_${name}`, help, samples);
  };
  return [
    each("up", "Whether this node hears the peer.", ({ state }) => (state === "up" ? 1 : 0)),
    each("multicast", "Whether the peer's multicast arrives here.", (peer) => {
      return isUp(peer) && peer.multicast === true ? 1 : 0;
    }),
    each("missed_ratio", "Share of what this node sent lately that the peer missed.", (peer) => {
      return numberOf(peer.missedShare);
    }),
    each("slow", "Whether writes go on without the peer because it is slow.", (peer) => {
      return peer.isSlow === true ? 1 : 0;
    }),
    gauge(
      "peer_confirmation_seconds",
      "Smoothed time that the peer takes to confirm a write of this node.",
      [...peers.values()].flatMap((peer) =>
        typeof peer.confirmMs === "number"
          ? { labels: labelsOf(peer), value: peer.confirmMs / 1e3 }
          : [],
      ),
    ),
    each("sessions_equal", "Whether the peer has the same sessions at this moment.", (peer) => {
      return peer.digest === stats.digest || peer.isBacked === true ? 1 : 0;
    }),
    gauge(
      "member_unreachable",
      "1 for each member of the cluster that this node cannot reach.",
      unreachable.map((member) => ({ labels: labelsOf(member), value: 1 })),
    ),
  ];
}

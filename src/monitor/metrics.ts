import type { Family, Sample } from "./open-metrics.ts";
import { isUp, memberKey, presentPeers, unreachableMembers } from "./present-peers.ts";
import { type Report, remarksIn } from "./problems.ts";
import { type Fields, numberOf, recordOf } from "./report-fields.ts";

/** Maps a number in `stats`, given by its path, to a metric's name and help text. */
type Row = readonly [path: string, name: string, help: string];

const counters: readonly Row[] = [
  ["stream.deltasSent", "updates_sent", "Session updates sent to peers."],
  ["stream.deltasReceived", "updates_received", "Session updates received from peers."],
  ["stream.deltasApplied", "updates_applied", "Received updates that changed this node's data."],
  ["stream.renewalsDeferred", "renewals_deferred", "TTL renewals deferred to the next batch."],
  [
    "stream.differenceBytesSaved",
    "difference_saved_bytes",
    "Bytes saved by sending differences instead of whole values.",
  ],
  ["stream.baseMisses", "difference_misses", "Received differences whose base value was missing."],
  ["datagrams.sent", "datagrams_sent", "Datagrams sent."],
  ["datagrams.received", "datagrams_received", "Datagrams received."],
  ["datagrams.bytesSent", "datagram_sent_bytes", "Bytes of datagrams sent."],
  ["datagrams.bytesReceived", "datagram_received_bytes", "Bytes of datagrams received."],
  ["datagrams.queueDropped", "datagrams_unsent", "Datagrams dropped from the send queue."],
  ["datagrams.sendErrors", "send_errors", "Datagrams that the operating system refused to send."],
  ["naks.sequencesAsked", "repairs_asked", "Lost datagrams that this node requested again."],
  ["naks.sequencesLost", "repairs_failed", "Lost datagrams that were left to anti-entropy repair."],
  ["naks.repairsUnicast", "repairs_sent_unicast", "Datagrams retransmitted to one peer."],
  ["naks.repairsMulticast", "repairs_sent_multicast", "Datagrams retransmitted to all peers."],
  ["pacing.cuts", "rate_cuts", "Times the send rate was lowered for slow receivers."],
  ["reconcile.rounds", "comparisons", "Anti-entropy rounds (digest comparisons with a peer)."],
  [
    "reconcile.recordsReceived",
    "records_repaired",
    "Records received through anti-entropy repair.",
  ],
  ["reconcile.transfersFailed", "transfers_failed", "Failed bulk transfers of records."],
  ["reconcile.fetches", "fetches", "Sessions fetched from peers for a client."],
  ["reconcile.fetchesFailed", "fetches_failed", "Fetches that no peer could answer."],
  ["consistency.writes", "writes_awaited", "Writes that waited for all peers."],
  [
    "consistency.unconfirmed",
    "writes_unconfirmed",
    "Writes that returned before every peer had confirmed.",
  ],
  [
    "consistency.remoteReads",
    "remote_reads",
    "Sessions read from peers because this node may be behind.",
  ],
  ["leases.acquired", "leases_acquired", "Leases acquired for conditional commands."],
  [
    "leases.timedOut",
    "leases_timed_out",
    "Conditional commands that timed out waiting for a lease.",
  ],
  ["leases.uncertain", "leases_uncertain", "Conditional commands with an uncertain outcome."],
  [
    "messages.published",
    "messages_published",
    "Pub/sub messages published by this node's clients.",
  ],
  [
    "messages.givenUp",
    "messages_given_up",
    "Pub/sub messages that a peer may have missed, per peer.",
  ],
  ["store.expired", "sessions_expired", "Sessions that expired."],
  ["store.evicted", "sessions_evicted", "Sessions and keys evicted from this node."],
  ["store.evictedOneVisit", "sessions_evicted_one_visit", "Evictions after a single visit."],
  ["store.evictedUsers", "sessions_evicted_users", "Evicted sessions of returning users."],
  ["store.evictedLocks", "sessions_evicted_locks", "Evicted locks and keys that look like locks."],
  [
    "store.evictedKeys",
    "sessions_evicted_keys",
    "Evicted Redis keys of other kinds, such as cache entries.",
  ],
  [
    "store.tombstonesDropped",
    "tombstones_dropped",
    "Tombstones dropped before their retention ended.",
  ],
  ["backing.hits", "backing_hits", "Commands that did not wait for the backing store."],
  ["backing.misses", "backing_misses", "Commands that waited for the backing store."],
  ["backing.reads", "backing_reads", "Sessions requested from the backing store."],
  ["backing.readsFailed", "backing_reads_failed", "Failed reads from the backing store."],
  ["backing.writes", "backing_writes", "Sessions written to the backing store."],
  [
    "backing.writesFailed",
    "backing_writes_failed",
    "Failed writes to the backing store, which are retried.",
  ],
  [
    "backing.invalidations",
    "backing_invalidations",
    "Times the cache was invalidated after missed writes.",
  ],
  ["backing.rollbacks", "backing_rollbacks", "Times the backing store lost recent writes."],
  ["membership.suspicions", "peer_suspicions", "Times a peer briefly stopped responding."],
  ["local.requests", "requests", "Requests from local clients."],
  [
    "local.clientsDropped",
    "clients_dropped",
    "Local clients disconnected for not reading replies.",
  ],
  [
    "pacing.limitedMs",
    "send_limited_seconds",
    "Time during which the send rate limit delayed changes.",
  ],
];

const gauges: readonly Row[] = [
  ["sessions.count", "sessions", "Sessions in this node's memory."],
  ["sessions.bytes", "session_bytes", "Memory used by sessions, as counted against the limit."],
  ["sessions.bytesMax", "session_bytes_limit", "Memory limit for sessions."],
  ["sessions.stubs", "session_stubs", "Sessions that this node knows of but has evicted."],
  ["sessions.tombstones", "tombstones", "Deleted sessions that this node remembers."],
  ["sessions.tombstoneBytes", "tombstone_bytes", "Memory used by tombstones and expired records."],
  ["sessions.keptExpired", "expired_records", "Expired records that are kept as tombstones."],
  [
    "sessions.keptExpiredBytes",
    "expired_record_bytes",
    "Memory used by expired records, as counted against the limit.",
  ],
  ["backing.isReachable", "backing_up", "1 if the backing store responds."],
  [
    "backing.shardsDown",
    "backing_shards_down",
    "Primaries of the backing store that do not respond.",
  ],
  ["backing.backlog", "backing_backlog", "Changed sessions not yet written to the backing store."],
  [
    "backing.backlogBytes",
    "backing_backlog_bytes",
    "Memory used by the backing store's write backlog.",
  ],
  [
    "backing.backlogBytesMax",
    "backing_backlog_bytes_limit",
    "Backlog size at which writes are refused.",
  ],
  ["disk.bytes", "disk_bytes", "Size of the files in sessions.directory."],
  ["pacing.dirtyRecords", "updates_waiting", "Changed sessions not yet sent to peers."],
  ["pacing.rateBytesPerSecond", "send_rate_bytes", "Current send rate limit, in bytes per second."],
  ["local.clients", "clients", "Connected local clients."],
  ["memory.residentBytes", "resident_memory_bytes", "Resident memory of the sidecar."],
  ["memory.heapUsedBytes", "heap_used_bytes", "JavaScript heap used by the sidecar."],
  ["uptimeMs", "uptime_seconds", "Time since the sidecar started."],
  ["pacing.lagMs", "replication_lag_seconds", "Age of the oldest change not yet sent to peers."],
  [
    "backing.lagMs",
    "backing_lag_seconds",
    "Age of the oldest change not yet in the backing store.",
  ],
  ["disk.pendingMs", "disk_lag_seconds", "Age of the oldest change not yet written to disk."],
  [
    "clock.machineAheadMs",
    "clock_offset_seconds",
    "How far the host's clock is ahead of cluster time.",
  ],
];

/** These paths are relative to `stats.waits`. */
const histograms: readonly Row[] = [
  ["reads", "read_wait_seconds", "How long reads waited for peers or the backing store."],
  ["saves", "save_wait_seconds", "How long saves waited for peers or the backing store."],
  ["leases", "lease_wait_seconds", "How long conditional commands waited, their lease included."],
];

/** Returns the metrics for alerts and dashboards; `stats --json` has all counters. */
export function metricsOf({ stats, problems }: Report): Family[] {
  const codes = new Map(
    [...remarksIn(stats), ...problems].map(({ code, severity }) => [code, severity]),
  );
  const up = gauge("up", "1 if the sidecar responds.", [{ value: stats === undefined ? 0 : 1 }]);
  const warnings = gauge(
    "warning",
    "1 for each active remark, warning or error that sessioncast doctor reports.",
    [...codes].map(([code, severity]) => ({ labels: { code, severity }, value: 1 })),
  );
  if (stats === undefined) return [up, warnings];
  const from = (rows: readonly Row[], type: Family["type"]) => {
    return rows.flatMap(([path, name, help]) => {
      const value = path.split(".").reduce<unknown>((at, key) => recordOf(at)[key], stats);
      if (typeof value !== "number" && typeof value !== "boolean") return [];
      // Prometheus expects times in seconds.
      const samples = [{ value: Number(value) * (path.endsWith("Ms") ? 1e-3 : 1) }];
      return [{ name: `sessioncast_${name}`, type, help, samples }];
    });
  };
  const { version, node, cluster, state } = stats;
  const labels = { version: String(version), node: String(node), cluster: String(cluster) };
  return [
    up,
    warnings,
    gauge("build_info", "Always 1; the labels identify the sidecar.", [{ labels, value: 1 }]),
    gauge("ready", "1 if the node is ready.", [{ value: state === "ready" ? 1 : 0 }]),
    ...from(gauges, "gauge"),
    ...from(counters, "counter"),
    ...waitMetrics(recordOf(stats.waits)),
    ...processMetrics(stats),
    ...peerMetrics(stats),
  ];
}

function gauge(name: string, help: string, samples: readonly Sample[]): Family {
  return { name: `sessioncast_${name}`, type: "gauge", help, samples };
}

/** Returns the histograms of wait times, or none if the sidecar does not report them. */
function waitMetrics(waits: Fields): Family[] {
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

function processMetrics({ cpuMicros, eventLoopDelayMs, datagrams }: Fields): Family[] {
  const delays = recordOf(eventLoopDelayMs);
  const rejected = Object.entries(recordOf(recordOf(datagrams).rejected));
  return [
    {
      name: "sessioncast_cpu_seconds",
      type: "counter",
      help: "CPU time used by the sidecar.",
      samples: [{ value: numberOf(cpuMicros) / 1e6 }],
    },
    {
      name: "sessioncast_event_loop_delay_seconds",
      type: "summary",
      help: "Event loop delay since startup.",
      samples: Object.entries(quantiles).map(([name, quantile]) => {
        return { labels: { quantile }, value: numberOf(delays[name]) / 1e3 };
      }),
    },
    {
      name: "sessioncast_datagrams_rejected",
      type: "counter",
      help: "Datagrams that this node rejected, by reason.",
      samples: rejected.map(([reason, count]) => ({ labels: { reason }, value: numberOf(count) })),
    },
  ];
}

function peerMetrics(stats: Fields): Family[] {
  // A series may appear only once, but a node that keeps restarting has several entries.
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
    each("up", "1 if the peer is up.", ({ state }) => (state === "up" ? 1 : 0)),
    each("multicast", "1 if the peer's multicast arrives here.", (peer) => {
      return isUp(peer) && peer.multicast === true ? 1 : 0;
    }),
    each("missed_ratio", "Fraction of recent datagrams that the peer missed.", (peer) => {
      return numberOf(peer.missedShare);
    }),
    each("slow", "1 if writes do not wait for the peer because it is slow.", (peer) => {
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
    each("sessions_equal", "1 if the peer has the same digest or uses a backing store.", (peer) => {
      return peer.digest === stats.digest || peer.isBacked === true ? 1 : 0;
    }),
    gauge(
      "member_unreachable",
      "1 for each member of the cluster that this node cannot reach.",
      unreachable.map((member) => ({ labels: labelsOf(member), value: 1 })),
    ),
  ];
}

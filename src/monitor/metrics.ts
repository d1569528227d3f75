/**
 * Declares each metric. `npm run generate` makes the tables of the metrics reference from this.
 * These are the figures for alerts and dashboards; `stats --json` has all counters.
 */
import type { Stats } from "../daemon/stats/stats.ts";
import type { Family, Sample } from "./open-metrics.ts";
import { isUp, memberKey, presentPeers, unreachableMembers } from "./present-peers.ts";
import { type Report, remarksIn } from "./problems.ts";
import { numberOf, recordOf } from "./report-fields.ts";
import type { ReportedPeer, ReportedStats } from "./reported-stats.ts";

/** The section of the reference that lists a metric. */
export type Topic = "health" | "requests" | "sessions" | "peers" | "replication" | "storage";

export interface Metric<Label extends string = string> extends Omit<Family, "samples"> {
  readonly topic: Topic;
  readonly labels?: readonly Label[];
  /** A link in Markdown, which the reference adds to the help text. */
  readonly see?: string;
  /** Returns undefined if the metric is to be left out. */
  samples(report: Report): readonly Sample<NoInfer<Label>>[] | undefined;
}

/** The path of each number and boolean in `T`, such as `naks.sent`. */
type PathOfNumber<T> = {
  [Name in keyof T & string]: NonNullable<T[Name]> extends number | boolean
    ? Name
    : NonNullable<T[Name]> extends string | readonly unknown[]
      ? never
      : `${Name}.${PathOfNumber<NonNullable<T[Name]>>}`;
}[keyof T & string];

/** A metric that shows one field of `stats`. It is left out if the sidecar lacks that field. */
type Row = readonly [name: string, path: PathOfNumber<Stats>, topic: Topic, help: string];

// biome-ignore format: a table has one line for each row
const counters: readonly Row[] = [
  ["updates_sent", "stream.deltasSent", "replication", "Session updates sent to peers."],
  ["updates_received", "stream.deltasReceived", "replication", "Session updates received from peers."],
  ["updates_applied", "stream.deltasApplied", "replication", "Received updates that changed this node's data."],
  ["renewals_deferred", "stream.renewalsDeferred", "replication", "TTL renewals deferred to the next batch."],
  ["difference_saved_bytes", "stream.differenceBytesSaved", "replication", "Bytes saved by sending differences instead of whole values."],
  ["difference_misses", "stream.baseMisses", "replication", "Received differences whose base value was missing."],
  ["datagrams_sent", "datagrams.sent", "replication", "Datagrams sent."],
  ["datagrams_received", "datagrams.received", "replication", "Datagrams received."],
  ["datagram_sent_bytes", "datagrams.bytesSent", "replication", "Bytes of datagrams sent."],
  ["datagram_received_bytes", "datagrams.bytesReceived", "replication", "Bytes of datagrams received."],
  ["datagrams_unsent", "datagrams.queueDropped", "replication", "Datagrams dropped from the send queue."],
  ["send_errors", "datagrams.sendErrors", "replication", "Datagrams that the operating system refused to send."],
  ["repairs_asked", "naks.sequencesAsked", "replication", "Lost datagrams that this node requested again."],
  ["repairs_failed", "naks.sequencesLost", "replication", "Lost datagrams that were left to anti-entropy repair."],
  ["repairs_sent_unicast", "naks.repairsUnicast", "replication", "Datagrams retransmitted to one peer."],
  ["repairs_sent_multicast", "naks.repairsMulticast", "replication", "Datagrams retransmitted to all peers."],
  ["rate_cuts", "pacing.cuts", "replication", "Times the send rate was lowered for slow receivers."],
  ["comparisons", "reconcile.rounds", "replication", "Anti-entropy rounds (digest comparisons with a peer)."],
  ["records_repaired", "reconcile.recordsReceived", "replication", "Records received through anti-entropy repair."],
  ["transfers_failed", "reconcile.transfersFailed", "replication", "Failed bulk transfers of records."],
  ["fetches", "reconcile.fetches", "requests", "Sessions fetched from peers for a client."],
  ["fetches_failed", "reconcile.fetchesFailed", "requests", "Fetches that no peer could answer."],
  ["writes_awaited", "consistency.writes", "requests", "Writes that waited for all peers."],
  ["writes_unconfirmed", "consistency.unconfirmed", "requests", "Writes that returned before every peer had confirmed."],
  ["remote_reads", "consistency.remoteReads", "requests", "Sessions read from peers because this node may be behind."],
  ["leases_acquired", "leases.acquired", "requests", "Leases acquired for conditional commands."],
  ["leases_timed_out", "leases.timedOut", "requests", "Conditional commands that timed out waiting for a lease."],
  ["leases_uncertain", "leases.uncertain", "requests", "Conditional commands with an uncertain outcome."],
  ["messages_published", "messages.published", "requests", "Pub/sub messages published by this node's clients."],
  ["messages_given_up", "messages.givenUp", "requests", "Pub/sub messages that a peer may have missed, per peer."],
  ["sessions_expired", "store.expired", "sessions", "Sessions that expired."],
  ["sessions_evicted", "store.evicted", "sessions", "Sessions and keys evicted from this node."],
  ["sessions_evicted_one_visit", "store.evictedOneVisit", "sessions", "Evictions after a single visit."],
  ["sessions_evicted_users", "store.evictedUsers", "sessions", "Evicted sessions of returning users."],
  ["sessions_evicted_locks", "store.evictedLocks", "sessions", "Evicted locks and keys that look like locks."],
  ["sessions_evicted_keys", "store.evictedKeys", "sessions", "Evicted Redis keys of other kinds, such as cache entries."],
  ["tombstones_dropped", "store.tombstonesDropped", "sessions", "Tombstones of logouts dropped for lack of room."],
  ["backing_hits", "backing.hits", "storage", "Commands that did not wait for the backing store."],
  ["backing_misses", "backing.misses", "storage", "Commands that waited for the backing store."],
  ["backing_reads", "backing.reads", "storage", "Sessions requested from the backing store."],
  ["backing_reads_failed", "backing.readsFailed", "storage", "Failed reads from the backing store."],
  ["backing_writes", "backing.writes", "storage", "Sessions written to the backing store."],
  ["backing_writes_failed", "backing.writesFailed", "storage", "Failed writes to the backing store, which are retried."],
  ["backing_invalidations", "backing.invalidations", "storage", "Times the cache was invalidated after missed writes."],
  ["backing_rollbacks", "backing.rollbacks", "storage", "Times the backing store lost recent writes."],
  ["peer_suspicions", "membership.suspicions", "peers", "Times a peer briefly stopped responding."],
  ["requests", "local.requests", "requests", "Requests from local clients."],
  ["clients_dropped", "local.clientsDropped", "requests", "Local clients disconnected for not reading replies."],
  ["send_limited_seconds", "pacing.limitedMs", "replication", "Time during which the send rate limit delayed changes."],
];

// biome-ignore format: a table has one line for each row
const gauges: readonly Row[] = [
  ["sessions", "sessions.count", "sessions", "Sessions in this node's memory."],
  ["session_bytes", "sessions.bytes", "sessions", "Memory used by sessions, as counted against the limit."],
  ["session_bytes_limit", "sessions.bytesMax", "sessions", "Memory limit for sessions."],
  ["session_stubs", "sessions.stubs", "sessions", "Sessions that this node knows of but has evicted."],
  ["tombstones", "sessions.tombstones", "sessions", "Deleted sessions that this node remembers."],
  ["tombstone_bytes", "sessions.tombstoneBytes", "sessions", "Memory used by tombstones and expired records."],
  ["expired_records", "sessions.keptExpired", "sessions", "Expired records that are kept as tombstones."],
  ["expired_record_bytes", "sessions.keptExpiredBytes", "sessions", "Memory used by expired records, as counted against the limit."],
  ["backing_up", "backing.isReachable", "storage", "1 if the backing store responds."],
  ["backing_shards_down", "backing.shardsDown", "storage", "Primaries of the backing store that do not respond."],
  ["backing_backlog", "backing.backlog", "storage", "Changed sessions not yet written to the backing store."],
  ["backing_backlog_bytes", "backing.backlogBytes", "storage", "Memory used by the backing store's write backlog."],
  ["backing_backlog_bytes_limit", "backing.backlogBytesMax", "storage", "Backlog size at which writes are refused."],
  ["disk_bytes", "disk.bytes", "storage", "Size of the files in sessions.directory."],
  ["updates_waiting", "pacing.dirtyRecords", "replication", "Changed sessions not yet sent to peers."],
  ["send_rate_bytes", "pacing.rateBytesPerSecond", "replication", "Current send rate limit, in bytes per second."],
  ["clients", "local.clients", "requests", "Connected local clients."],
  ["resident_memory_bytes", "memory.residentBytes", "health", "Resident memory of the sidecar."],
  ["heap_used_bytes", "memory.heapUsedBytes", "health", "JavaScript heap used by the sidecar."],
  ["uptime_seconds", "uptimeMs", "health", "Time since the sidecar started."],
  ["replication_lag_seconds", "pacing.lagMs", "replication", "Age of the oldest change not yet sent to peers."],
  ["backing_lag_seconds", "backing.lagMs", "storage", "Age of the oldest change not yet in the backing store."],
  ["disk_lag_seconds", "disk.pendingMs", "storage", "Age of the oldest change not yet written to disk."],
  ["clock_offset_seconds", "clock.machineAheadMs", "health", "How far the host's clock is ahead of cluster time."],
];

const quantiles = [
  ["p50", "0.5"],
  ["p99", "0.99"],
  ["p999", "0.999"],
  ["max", "1"],
] as const;

/** All metrics, in the order in which they are served. */
export const metrics: readonly Metric[] = [
  metric({
    name: "up",
    type: "gauge",
    topic: "health",
    help: "1 if the sidecar responds.",
    samples: ({ stats }) => [{ value: stats === undefined ? 0 : 1 }],
  }),
  metric({
    name: "warning",
    type: "gauge",
    topic: "health",
    labels: ["code", "severity"],
    help: "1 for each active remark, warning or error that sessioncast doctor reports.",
    see: "the [codes](warnings.md)",
    samples: ({ stats, problems }) => {
      const all = [...remarksIn(stats), ...problems];
      const codes = new Map(all.map(({ code, severity }) => [code, severity]));
      return [...codes].map(([code, severity]) => ({ labels: { code, severity }, value: 1 }));
    },
  }),
  metric({
    name: "build_info",
    type: "gauge",
    topic: "health",
    labels: ["version", "node", "cluster"],
    help: "Always 1; the labels identify the sidecar.",
    samples: ({ stats }) => {
      if (stats === undefined) return undefined;
      const { version, node, cluster } = stats;
      const labels = { version: String(version), node: String(node), cluster: String(cluster) };
      return [{ labels, value: 1 }];
    },
  }),
  metric({
    name: "ready",
    type: "gauge",
    topic: "health",
    help: "1 if the node is ready.",
    samples: ({ stats }) => stats && [{ value: stats.state === "ready" ? 1 : 0 }],
  }),
  ...gauges.map((row) => ofField("gauge", row)),
  ...counters.map((row) => ofField("counter", row)),
  ofWaits("read_wait_seconds", "reads", "How long reads waited for peers or the backing store."),
  ofWaits("save_wait_seconds", "saves", "How long saves waited for peers or the backing store."),
  ofWaits(
    "lease_wait_seconds",
    "leases",
    "How long conditional commands waited, their lease included.",
  ),
  metric({
    name: "cpu_seconds",
    type: "counter",
    topic: "health",
    help: "CPU time used by the sidecar.",
    samples: ({ stats }) => stats && [{ value: numberOf(stats.cpuMicros) / 1e6 }],
  }),
  metric({
    name: "event_loop_delay_seconds",
    type: "summary",
    topic: "health",
    labels: ["quantile"],
    help: "Event loop delay since startup.",
    samples: ({ stats }) =>
      stats &&
      quantiles.map(([name, quantile]) => ({
        labels: { quantile },
        value: numberOf(stats.eventLoopDelayMs?.[name]) / 1e3,
      })),
  }),
  metric({
    name: "datagrams_rejected",
    type: "counter",
    topic: "replication",
    labels: ["reason"],
    help: "Datagrams that this node rejected, by reason.",
    see: "[below](#rejected-datagrams)",
    samples: ({ stats }) =>
      stats &&
      Object.entries(recordOf(stats.datagrams?.rejected)).map(([reason, count]) => ({
        labels: { reason },
        value: numberOf(count),
      })),
  }),
  ofPeers("peer_up", "1 if the peer is up.", isUp),
  ofPeers("peer_multicast", "1 if the peer's multicast arrives here.", (peer) => {
    return isUp(peer) && peer.multicast === true;
  }),
  ofPeers("peer_missed_ratio", "Fraction of recent datagrams that the peer missed.", (peer) => {
    return numberOf(peer.missedShare);
  }),
  ofPeers("peer_slow", "1 if writes do not wait for the peer because it is slow.", (peer) => {
    return peer.isSlow === true;
  }),
  ofPeers(
    "peer_confirmation_seconds",
    "Smoothed time that the peer takes to confirm a write of this node.",
    ({ confirmMs }) => (typeof confirmMs === "number" ? confirmMs / 1e3 : undefined),
  ),
  ofPeers(
    "peer_sessions_equal",
    "1 if the peer has the same digest or uses a backing store.",
    (peer, { digest }) => peer.digest === digest || peer.isBacked === true,
  ),
  metric({
    name: "member_unreachable",
    type: "gauge",
    topic: "peers",
    labels: ["peer", "address"],
    help: "1 for each member of the cluster that this node cannot reach.",
    samples: ({ stats }) =>
      stats &&
      [...(unreachableMembers(stats)?.values() ?? [])].map((member) => ({
        labels: labelsOf(member),
        value: 1,
      })),
  }),
];

export function metricsOf(report: Report): Family[] {
  return metrics.flatMap(({ name, type, help, samples }) => {
    const found = samples(report);
    return found === undefined ? [] : { name, type, help, samples: found };
  });
}

/** Adds the prefix to the name. The compiler checks that the samples have the declared labels. */
function metric<Label extends string = never>(declared: Metric<Label>): Metric {
  return { ...declared, name: `sessioncast_${declared.name}` };
}

function ofField(type: Family["type"], [name, path, topic, help]: Row): Metric {
  return metric({
    name,
    type,
    topic,
    help,
    samples: ({ stats }) => {
      const value = path.split(".").reduce<unknown>((at, key) => recordOf(at)[key], stats);
      if (typeof value !== "number" && typeof value !== "boolean") return undefined;
      // Prometheus expects times in seconds.
      return [{ value: Number(value) * (path.endsWith("Ms") ? 1e-3 : 1) }];
    },
  });
}

/** A histogram of wait times. It is left out if the sidecar does not report them. */
function ofWaits(name: string, kind: "reads" | "saves" | "leases", help: string): Metric {
  const bucket = (le: string, value: unknown): Sample<"le"> => {
    return { suffix: "_bucket", labels: { le }, value: numberOf(value) };
  };
  return metric({
    name,
    type: "histogram",
    topic: "requests",
    labels: ["le"],
    help,
    samples: ({ stats }) => {
      const boundsMs = stats?.waits?.boundsMs;
      const { buckets, count, sumMs } = stats?.waits?.[kind] ?? {};
      if (!Array.isArray(boundsMs) || !Array.isArray(buckets)) return undefined;
      return [
        ...boundsMs.map((ms, at) => bucket(String(numberOf(ms) / 1e3), buckets[at])),
        bucket("+Inf", count),
        { suffix: "_count", value: numberOf(count) },
        { suffix: "_sum", value: numberOf(sumMs) / 1e3 },
      ];
    },
  });
}

/** A gauge with a sample for each peer for which `measure` returns a value. */
function ofPeers(
  name: string,
  help: string,
  measure: (peer: ReportedPeer, stats: ReportedStats) => number | boolean | undefined,
): Metric {
  return metric({
    name,
    type: "gauge",
    topic: "peers",
    labels: ["peer", "address"],
    help,
    samples: ({ stats }) => {
      if (stats === undefined) return undefined;
      // A series may appear only once, but a node that keeps restarting has several entries.
      const peers = new Map(presentPeers(stats).map((peer) => [memberKey(peer), peer]));
      return [...peers.values()].flatMap((peer) => {
        const value = measure(peer, stats);
        return value === undefined ? [] : { labels: labelsOf(peer), value: Number(value) };
      });
    },
  });
}

function labelsOf({ node, address }: ReportedPeer): Record<"peer" | "address", string> {
  return { peer: String(node), address: String(address) };
}

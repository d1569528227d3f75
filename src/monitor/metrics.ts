/**
 * Declares each metric. `npm run generate` makes the tables of the metrics reference from this.
 * These are the figures for alerts and dashboards; `stats --json` has all counters.
 */
import type { PeerStats, Stats } from "../daemon/stats/stats.ts";
import type { Family, Sample } from "./open-metrics.ts";
import { hasSameSessions, isUp, memberKey, presentPeers } from "./present-peers.ts";
import { type Report, remarksIn } from "./problems.ts";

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
  ["updates_sent", "stream.deltasSent", "replication", "Changes to sessions that this node has sent to its peers."],
  ["updates_received", "stream.deltasReceived", "replication", "Changes to sessions that this node has received from its peers."],
  ["updates_applied", "stream.deltasApplied", "replication", "Changes received from peers that were new to this node, and so changed its data."],
  ["renewals_deferred", "stream.renewalsDeferred", "replication", "Extensions of a session's TTL that this node acknowledged at once, to send them to its peers later in a batch."],
  ["difference_saved_bytes", "stream.differenceBytesSaved", "replication", "Bytes of traffic that this node saved by sending only the changed parts of values (gossip.differences)."],
  ["difference_misses", "stream.baseMisses", "replication", "Times a peer sent only the changed parts of a session, and this node lacked the earlier version. The node then fetches the whole session."],
  ["datagrams_sent", "datagrams.sent", "replication", "UDP datagrams that this node has sent."],
  ["datagrams_received", "datagrams.received", "replication", "UDP datagrams that this node has received."],
  ["datagram_sent_bytes", "datagrams.bytesSent", "replication", "Bytes in the UDP datagrams that this node has sent."],
  ["datagram_received_bytes", "datagrams.bytesReceived", "replication", "Bytes in the UDP datagrams that this node has received."],
  ["datagrams_unsent", "datagrams.queueDropped", "replication", "Datagrams that this node did not send because its send queue was full. The peers get their changes later."],
  ["send_errors", "datagrams.sendErrors", "replication", "Datagrams that the operating system refused to send."],
  ["repairs_asked", "naks.sequencesAsked", "replication", "Lost datagrams that this node has asked a peer to send again."],
  ["repairs_failed", "naks.sequencesLost", "replication", "Lost datagrams that this node gave up asking for. Their changes arrive later, when the nodes compare their sessions."],
  ["repairs_sent_unicast", "naks.repairsUnicast", "replication", "Lost datagrams that this node has sent again to a single peer."],
  ["repairs_sent_multicast", "naks.repairsMulticast", "replication", "Lost datagrams that this node has sent again to all peers."],
  ["rate_cuts", "pacing.cuts", "replication", "Times this node lowered its send rate because its peers were losing datagrams."],
  ["comparisons", "reconcile.rounds", "replication", "Times this node compared its sessions with a peer's, to find changes that it has missed (anti-entropy)."],
  ["records_repaired", "reconcile.recordsReceived", "replication", "Sessions and other records that this node has fetched from peers, as after a start, an eviction or missed changes."],
  ["transfers_failed", "reconcile.transfersFailed", "replication", "Failed bulk transfers of sessions between this node and a peer. Nodes use such transfers to catch up after a start or after missed changes."],
  ["fetches", "reconcile.fetches", "requests", "Sessions that a client asked for and that this node had to fetch from its peers, as after an eviction."],
  ["fetches_failed", "reconcile.fetchesFailed", "requests", "Times this node asked its peers for a session that a client wanted, and no peer could answer."],
  ["writes_awaited", "consistency.writes", "requests", "Writes on this node that waited for all peers to confirm them."],
  ["writes_unconfirmed", "consistency.unconfirmed", "requests", "Writes that this node acknowledged although a slow or dead peer had not confirmed them."],
  ["remote_reads", "consistency.remoteReads", "requests", "Times this node may have missed a write, and so checked a session with its peers before it answered a client."],
  ["leases_acquired", "leases.acquired", "requests", "Leases that this node has obtained for conditional commands, such as SET NX or INCR."],
  ["leases_timed_out", "leases.timedOut", "requests", "Conditional commands, such as SET NX or INCR, that failed because the coordinating node did not grant their lease in time."],
  ["leases_uncertain", "leases.uncertain", "requests", "Conditional commands, such as SET NX or INCR, that may or may not have taken effect. Either the command's lease on the key ran out, or fewer than gossip.nodesMin nodes confirmed it."],
  ["messages_published", "messages.published", "requests", "Pub/sub messages published by this node's clients."],
  ["messages_given_up", "messages.givenUp", "requests", "Pub/sub messages that a peer never acknowledged, and so may have missed. A message counts once for each such peer."],
  ["sessions_expired", "store.expired", "sessions", "Sessions that have expired on this node."],
  ["sessions_evicted", "store.evicted", "sessions", "Sessions and keys of all kinds that this node has evicted from its memory for lack of room."],
  ["sessions_evicted_one_visit", "store.evictedOneVisit", "sessions", "Evicted sessions that no second request had used, such as those of a crawler."],
  ["sessions_evicted_users", "store.evictedUsers", "sessions", "Evicted sessions of returning users. Without a backing store, such a user is logged out once every node has evicted the session."],
  ["sessions_evicted_locks", "store.evictedLocks", "sessions", "Evicted locks. A small key that was set with NX or by a script counts as a lock, unless it looks like a session."],
  ["sessions_evicted_keys", "store.evictedKeys", "sessions", "Evicted Redis keys that are not known as sessions or locks, such as cache entries."],
  ["tombstones_dropped", "store.tombstonesDropped", "sessions", "Logouts that this node has forgotten early for lack of room. An old copy of the session could undo such a logout."],
  ["backing_hits", "backing.hits", "storage", "Commands that this node answered from memory, without waiting for the backing store."],
  ["backing_misses", "backing.misses", "storage", "Commands that had to wait for a read from the backing store."],
  ["backing_reads", "backing.reads", "storage", "Sessions requested from the backing store."],
  ["backing_reads_failed", "backing.readsFailed", "storage", "Failed reads from the backing store."],
  ["backing_writes", "backing.writes", "storage", "Sessions written to the backing store."],
  ["backing_writes_failed", "backing.writesFailed", "storage", "Failed writes to the backing store. The node retries them."],
  ["backing_invalidations", "backing.invalidations", "storage", "Times this node missed writes of its peers, and so marked all sessions in its memory as possibly stale."],
  ["backing_rollbacks", "backing.rollbacks", "storage", "Times this node found that the backing store had lost recent writes, as after a failover."],
  ["peer_suspicions", "membership.suspicions", "peers", "Times a peer was silent for long enough that this node suspected it had failed."],
  ["requests", "local.requests", "requests", "Requests from Node apps and sessioncast commands. The commands of Redis clients are not counted."],
  ["redis_commands", "local.redis.requests", "requests", "Commands from Redis clients. It is absent if the sidecar serves no Redis clients."],
  ["clients_dropped", "local.clientsDropped", "requests", "Node apps and sessioncast commands that the sidecar has disconnected, as for not reading their replies."],
  ["send_limited_seconds", "pacing.limitedMs", "replication", "Time during which changes had to wait because this node was at its send rate limit."],
  ["cpu_seconds", "cpuMicros", "health", "CPU time used by the sidecar."],
];

// biome-ignore format: a table has one line for each row
const gauges: readonly Row[] = [
  ["sessions", "sessions.count", "sessions", "Sessions and other keys in this node's memory."],
  ["session_bytes", "sessions.bytes", "sessions", "Memory that sessions and other keys use on this node. The node evicts when this reaches sessioncast_session_bytes_limit."],
  ["session_bytes_limit", "sessions.bytesMax", "sessions", "Memory that sessions may use on this node: sessions.bytesMax, or less if the process has too little memory."],
  ["session_stubs", "sessions.stubs", "sessions", "Sessions that exist in the cluster, but that this node has evicted from its memory."],
  ["tombstones", "sessions.tombstones", "sessions", "Deleted sessions and keys that this node remembers, so that old copies cannot bring them back."],
  ["tombstone_bytes", "sessions.tombstoneBytes", "sessions", "Memory that this node uses to remember deleted sessions and keys. It includes sessioncast_expired_record_bytes."],
  ["expired_records", "sessions.keptExpired", "sessions", "Sessions and keys that expired after a write shortened their TTL. The node keeps them so that an old copy with the longer TTL cannot bring them back."],
  ["expired_record_bytes", "sessions.keptExpiredBytes", "sessions", "Memory that the sessions and keys in sessioncast_expired_records use. It counts against sessions.bytesMax."],
  ["backing_up", "backing.isReachable", "storage", "1 if the backing store responds to this node, otherwise 0."],
  ["backing_shards_down", "backing.shardsDown", "storage", "Primaries (shards) of the backing store that do not respond to this node."],
  ["backing_backlog", "backing.backlog", "storage", "Changed sessions that wait to be written to the backing store."],
  ["backing_backlog_bytes", "backing.backlogBytes", "storage", "Memory used by the changed sessions that wait to be written to the backing store."],
  ["backing_backlog_bytes_limit", "backing.backlogBytesMax", "storage", "The value of sessioncast_backing_backlog_bytes at which this node starts to refuse writes."],
  ["disk_bytes", "disk.bytes", "storage", "Size of the files in sessions.directory."],
  ["updates_waiting", "pacing.dirtyRecords", "replication", "Changed sessions that this node has not yet sent to its peers."],
  ["send_rate_bytes", "pacing.rateBytesPerSecond", "replication", "Bytes per second that this node may currently send. The node lowers this limit while its peers lose datagrams."],
  ["clients", "local.clients", "requests", "Open connections from Node apps and sessioncast commands. Redis clients are not counted."],
  ["resident_memory_bytes", "memory.residentBytes", "health", "Resident memory of the sidecar."],
  ["heap_used_bytes", "memory.heapUsedBytes", "health", "JavaScript heap used by the sidecar."],
  ["uptime_seconds", "uptimeMs", "health", "Time since the sidecar started."],
  ["replication_lag_seconds", "pacing.lagMs", "replication", "Age of the oldest change that this node has not yet sent to its peers."],
  ["backing_lag_seconds", "backing.lagMs", "storage", "Age of the oldest change that waits to be written to the backing store."],
  ["disk_lag_seconds", "disk.pendingMs", "storage", "Age of the oldest change that waits to be written to this node's disk."],
  ["clock_offset_seconds", "clock.machineAheadMs", "health", "How far this host's clock is ahead of the time that the nodes have agreed on. Negative if the clock is behind."],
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
    help: "1 if the sidecar responds, otherwise 0.",
    samples: ({ stats }) => [{ value: stats === undefined ? 0 : 1 }],
  }),
  metric({
    name: "warning",
    type: "gauge",
    topic: "health",
    labels: ["code", "severity"],
    help: "1 for each active remark, warning or error that sessioncast doctor reports. A warning that harms users now has a second, critical series.",
    see: "the [codes](warnings.md)",
    samples: ({ stats, problems }) => {
      const all = [...(stats ? remarksIn(stats) : []), ...problems];
      const codes = new Map(all.map(({ code, severity }) => [code, severity]));
      // A warning keeps its own series while it is critical, or an alert on that would start anew.
      const lasting = (stats?.harmCodes ?? []).map((code) => [code, "warning"] as const);
      return [...codes, ...lasting].map(([code, severity]) => ({
        labels: { code, severity },
        value: 1,
      }));
    },
  }),
  metric({
    name: "build_info",
    type: "gauge",
    topic: "health",
    labels: ["version", "node", "cluster"],
    help: "Always 1. The labels give the sidecar's release, node name and cluster name.",
    samples: ({ stats }) => {
      if (stats === undefined) return undefined;
      const { version, node, cluster } = stats;
      const labels = { version, node, cluster };
      return [{ labels, value: 1 }];
    },
  }),
  metric({
    name: "ready",
    type: "gauge",
    topic: "health",
    help: "1 if the node has loaded the cluster's sessions and can serve them, otherwise 0.",
    samples: ({ stats }) => stats && [{ value: stats.state === "ready" ? 1 : 0 }],
  }),
  ...gauges.map((row) => ofField("gauge", row)),
  ...counters.map((row) => ofField("counter", row)),
  ofWaits("read_wait_seconds", "reads", "How long reads waited for peers or the backing store."),
  ofWaits(
    "save_wait_seconds",
    "saves",
    "How long saves and deletions waited for peers or the backing store.",
  ),
  ofWaits(
    "lease_wait_seconds",
    "leases",
    "How long conditional commands, such as SET NX or INCR, took, with the wait for their lease.",
  ),
  metric({
    name: "event_loop_delay_seconds",
    type: "summary",
    topic: "health",
    labels: ["quantile"],
    help: "How late the sidecar's event loop has run, over the whole time since its start. High values mean that the sidecar was busy or short of CPU.",
    samples: ({ stats }) =>
      stats &&
      quantiles.map(([name, quantile]) => ({
        labels: { quantile },
        value: stats.eventLoopDelayMs[name] / 1e3,
      })),
  }),
  metric({
    name: "datagrams_rejected",
    type: "counter",
    topic: "replication",
    labels: ["reason"],
    help: "Incoming datagrams that this node has rejected.",
    see: "the [reasons](#rejected-datagrams)",
    samples: ({ stats }) =>
      stats &&
      Object.entries(stats.datagrams.rejected).map(([reason, count]) => ({
        labels: { reason },
        value: count,
      })),
  }),
  ofPeers("peer_up", "1 if the peer responds to this node, otherwise 0.", isUp),
  ofPeers(
    "peer_multicast",
    "1 if the peer is up and its multicast datagrams reach this node, otherwise 0.",
    (peer) => isUp(peer) && peer.multicast === true,
  ),
  ofPeers(
    "peer_missed_ratio",
    "Fraction of this node's recent datagrams that the peer has missed.",
    (peer) => peer.missedShare,
  ),
  ofPeers(
    "peer_slow",
    "1 if the peer is so much slower than the others that this node's writes no longer wait for it.",
    (peer) => peer.isSlow === true,
  ),
  ofPeers(
    "peer_confirmation_seconds",
    "Moving average of the time that the peer takes to confirm a write of this node.",
    ({ confirmMs }) => (typeof confirmMs === "number" ? confirmMs / 1e3 : undefined),
  ),
  ofPeers(
    "peer_sessions_equal",
    "1 if the peer has the same sessions as this node, apart from changes on their way. Always 1 if the peer uses a backing store.",
    (peer, { digest }) => hasSameSessions(peer, digest) || peer.isBacked === true,
  ),
  metric({
    name: "member_unreachable",
    type: "gauge",
    topic: "peers",
    labels: ["peer", "address"],
    help: "1 for each node that belongs to the cluster but is dead or cut off from this node. A node that left by a planned stop is not listed.",
    samples: ({ stats }) =>
      stats &&
      distinct(stats.unreachable).map((member) => ({ labels: labelsOf(member), value: 1 })),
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
      const value = path.split(".").reduce<unknown>((at, key) => Object(at)[key], stats);
      if (typeof value !== "number" && typeof value !== "boolean") return undefined;
      // Prometheus expects times in seconds.
      if (path.endsWith("Micros")) return [{ value: Number(value) / 1e6 }];
      return [{ value: Number(value) * (path.endsWith("Ms") ? 1e-3 : 1) }];
    },
  });
}

/** A histogram of wait times. It is left out if the sidecar does not report them. */
function ofWaits(name: string, kind: "reads" | "saves" | "leases", help: string): Metric {
  const bucket = (le: string, value = 0): Sample<"le"> => {
    return { suffix: "_bucket", labels: { le }, value };
  };
  return metric({
    name,
    type: "histogram",
    topic: "requests",
    labels: ["le"],
    help,
    samples: ({ stats }) => {
      if (!stats?.waits) return undefined;
      const { boundsMs } = stats.waits;
      const { buckets, count, sumMs } = stats.waits[kind];
      return [
        ...boundsMs.map((ms, at) => bucket(String(ms / 1e3), buckets[at])),
        bucket("+Inf", count),
        { suffix: "_count", value: count },
        { suffix: "_sum", value: sumMs / 1e3 },
      ];
    },
  });
}

/** A gauge with a sample for each peer for which `measure` returns a value. */
function ofPeers(
  name: string,
  help: string,
  measure: (peer: PeerStats, stats: Stats) => number | boolean | undefined,
): Metric {
  return metric({
    name,
    type: "gauge",
    topic: "peers",
    labels: ["peer", "address"],
    help,
    samples: ({ stats }) =>
      stats &&
      distinct(presentPeers(stats)).flatMap((peer) => {
        const value = measure(peer, stats);
        return value === undefined ? [] : { labels: labelsOf(peer), value: Number(value) };
      }),
  });
}

type Member = Pick<PeerStats, "node" | "address">;

/** A series may appear only once, but a node that keeps restarting has several entries. */
function distinct<T extends Member>(members: readonly T[]): T[] {
  return [...new Map(members.map((member) => [memberKey(member), member])).values()];
}

function labelsOf({ node, address }: Member): Record<"peer" | "address", string> {
  return { peer: node, address };
}

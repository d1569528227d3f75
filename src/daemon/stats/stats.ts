import { hexWord } from "../../base/hex-word.ts";
import type { Now } from "../../base/now.ts";
import type { Peer } from "../../core/membership/peer.ts";
import { isAwaited, isSlow, linkTo, mayKnowLess } from "../../core/peer-view.ts";
import type { Store } from "../../core/store/store.ts";
import { limits as localLimits } from "../../local/limits.ts";
import type { WaitHistogram, Waits } from "../../local/waits.ts";
import type { Driver } from "../../net/driver.ts";
import { describeSearch } from "../health/discovery-warnings.ts";
import { livenessOf } from "../health/peer-liveness.ts";
import { describeReachability } from "../health/peer-reachability.ts";
import type { Warning, Warnings } from "../health/warnings.ts";
import type { LocalSockets } from "../local-sockets.ts";
import type { NodeKeys } from "../node-keys.ts";
import type { BackingLink } from "../storage/backing-link.ts";
import type { SessionDisk } from "../storage/session-disk.ts";
import type { EventLoopDelayMs } from "./event-loop-delay.ts";

export interface StatsSources {
  readonly version: string;
  readonly node: string;
  readonly cluster: string;
  readonly startedMs: number;
  readonly driver: Driver;
  /** The sockets, whose fields are set once they are open. */
  readonly sockets: LocalSockets;
  readonly eventLoopDelayMs: () => EventLoopDelayMs;
  readonly warnings: Warnings;
  /** Undefined if datagrams are not sealed. */
  readonly keys: NodeKeys | undefined;
  /** Undefined if sessions are not kept on disk. */
  readonly disk: SessionDisk | undefined;
  /** Undefined if there is no backing store. */
  readonly link?: BackingLink | undefined;
}

/**
 * What this release reports. The functions below declare no return types, so that each field is
 * written once. Commands also read the stats of the last release, so they must not rely on a new field.
 */
export type Stats = ReturnType<typeof collectStats>;
export type PeerStats = Stats["peers"][number];

/**
 * Returns the plain data that `sessioncast stats` shows. Its counters never decrease. Programs may
 * rely on the fields that config/manual/reference/metrics.md lists, and on those of `peers`.
 */
export function collectStats(sources: StatsSources) {
  const { driver } = sources;
  const { replica, transport } = driver;
  const { store, counters } = replica;
  const now = driver.now();
  const memory = process.memoryUsage();
  const present = sources.warnings.look(now.monotonicMs);
  return {
    version: sources.version,
    pid: process.pid,
    node: sources.node,
    cluster: sources.cluster,
    ...(sources.keys && { keys: { ...describeKeys(replica), older: sources.keys.older } }),
    state: replica.state,
    waitsFor: describeSearch(replica),
    uptimeMs: Math.round(now.monotonicMs - sources.startedMs),
    sessions: describeSessions(store),
    peers: [...replica.peers.all()].map((peer) => ({
      ...describePeer(peer, now),
      hasSameSessions: replica.hasSameSessions(peer, now.monotonicMs),
      ...(replica.mode === "multicast" && describeReachability(peer, now.monotonicMs)),
    })),
    unreachable: replica.discovery
      .unreachable()
      .map(({ name, address }) => ({ node: name, address })),
    digest: hexWord(store.trie.root.high) + hexWord(store.trie.root.low),
    ...describeWarnings(present),
    datagrams: {
      ...transport?.counters,
      rejected: driver.rejects,
      address: transport?.address,
      receiveBufferBytes: transport?.receiveBufferBytes,
      groupNarrowed: driver.shield.narrowed,
    },
    pacing: {
      ...replica.pacing(now.wallMs),
      ...counters.pacing,
      backlogBytes: driver.sendQueueBytes,
    },
    naks: { ...counters.naks },
    confirmations: { ...counters.confirmations },
    consistency: { ...counters.consistency, isBehind: !replica.reads.isFresh },
    leases: { ...counters.leases, coordinator: coordinatorOf(sources) },
    messages: { ...counters.messages },
    stream: { ...counters.stream },
    reconcile: { ...counters.reconcile },
    membership: { ...counters.membership },
    guard: { ...counters.guard },
    paths: {
      mode: replica.mode,
      ...counters.paths,
      seedFailures: driver.seeds.counters.failures,
    },
    clock: { ...counters.clock, machineAheadMs: Math.round(replica.time.machineAheadMs) },
    store: { ...counters.store },
    ...(sources.disk && { disk: sources.disk.stats }),
    ...describeBacking(sources, now),
    buffers: driver.buffers,
    local: describeSockets(sources.sockets),
    /** These cover both the native and the Redis socket. */
    waits: sources.sockets.apps && describeWaits(sources.sockets.apps.waits),
    cpuMicros: Math.round(process.cpuUsage().user + process.cpuUsage().system),
    eventLoopDelayMs: sources.eventLoopDelayMs(),
    memory: {
      residentBytes: memory.rss,
      heapUsedBytes: memory.heapUsed,
      /** Memory outside the heap, which includes buffers. */
      externalBytes: memory.external,
    },
  };
}

/** `warningCodes` and `remarkCodes` are in the order of their texts. */
function describeWarnings(present: readonly Warning[]) {
  const warnings = present.filter(({ isRemark }) => !isRemark);
  const harmful = warnings.filter(({ isHarmful }) => isHarmful);
  const remarks = present.filter(({ isRemark }) => isRemark);
  return {
    warnings: warnings.map(({ text }) => text),
    warningCodes: warnings.map(({ code }) => code),
    /** The codes of the lesser warnings that affect users now. */
    harmCodes: [...new Set(harmful.map(({ code }) => code))],
    remarks: remarks.map(({ text }) => text),
    remarkCodes: remarks.map(({ code }) => code),
  };
}

function describeBacking({ driver: { replica }, link }: StatsSources, now: Now) {
  const { backing, counters } = replica;
  if (backing === undefined) return undefined;
  return {
    backing: {
      isReachable: backing.isReachable,
      lagMs: Math.round(backing.lagMs(now.monotonicMs)),
      backlog: backing.backlog.size,
      backlogBytes: backing.backlog.bytes,
      backlogBytesMax: backing.backlogBytesMax,
      /** The backlog, and the records that an audit has yet to compare. */
      unstored: backing.unsavedCount(),
      ...counters.backing,
      ...backing.buffers,
      rollbacks: link?.rollbacks,
      shardsDown: link?.status?.shardsDown.length,
      bridgeResidentBytes: link?.status?.residentBytes,
    },
  };
}

/** Returns the name of the node that grants leases, or undefined if no node is ready. */
function coordinatorOf({ driver: { replica }, node }: StatsSources): string | undefined {
  const boot = replica.leases.coordinator;
  return boot && (replica.peers.get(boot)?.name ?? node);
}

function describeSessions(store: Store) {
  return {
    count: store.live.size,
    bytes: store.bytes,
    /** The configured limit, or less if memory is short. */
    bytesMax: Math.floor(store.memory.bytesMax),
    tombstones: store.tombstoneCount,
    tombstoneBytes: store.records.tombstones.bytes,
    /** The part of the tombstones that are expired records, which still have their values. */
    keptExpired: store.records.tombstones.expiredSize,
    keptExpiredBytes: store.records.tombstones.expiredBytes,
    /** The longest retention configured on this node or a peer. */
    tombstoneRetentionMs: store.tombstoneRetentionMs,
    stubs: store.stubs.size,
    stubBytes: store.stubs.bytes,
  };
}

function describeSockets({ apps, stats, redis }: LocalSockets) {
  return {
    clients: apps?.clients ?? 0,
    statsClients: stats?.clients ?? 0,
    watching: apps?.watching ?? 0,
    tracked: apps?.tracked ?? 0,
    backlogBytes: apps?.heldBytes ?? 0,
    /** These cover both the app socket and the stats socket. */
    ...apps?.counters,
    ...(redis && {
      redis: {
        clients: redis.clients,
        unauthenticated: redis.unauthenticated,
        backlogBytes: redis.heldBytes,
        indexBytes: redis.parts.indexes.bytes,
        ...redis.counters,
        refusedCommands: redis.refused.counts,
      },
    }),
  };
}

export function describeWaits({ reads, saves, leases }: Waits) {
  const describe = ({ count, sumMs, buckets }: WaitHistogram) => ({ count, sumMs, buckets });
  return {
    boundsMs: localLimits.waitBoundsMs,
    reads: describe(reads),
    saves: describe(saves),
    leases: describe(leases),
  };
}

function describePeer(peer: Peer, now: Now) {
  const clockOffsetMs = peer.clock.aheadMs(now);
  const { confirmMs, missingSequences, skewMs, missedShare, lags } = linkTo(peer);
  return {
    node: peer.name,
    address: peer.address,
    state: livenessOf(peer),
    phase: peer.phase,
    ...describeKeys(peer),
    boot: peer.boot,
    lastHeardMs: Math.round(now.monotonicMs - peer.lastHeardMs),
    records: peer.count,
    stubs: peer.stubs,
    /** Whether the peer holds everything, so that stopping this node cleanly loses nothing. */
    hasAll: hasAll(peer),
    ...(peer.isBacked && { isBacked: true }),
    digest: hexWord(peer.digest.high) + hexWord(peer.digest.low),
    /** The largest datagram that reaches the peer. */
    datagramBytes: peer.path.datagramBytes,
    missingSequences,
    skewMs,
    clockOffsetMs: clockOffsetMs === undefined ? undefined : Math.round(clockOffsetMs),
    tombstoneRetentionMs: peer.tombstoneRetentionMs,
    /** The fraction of this node's recent datagrams that the peer missed. */
    missedShare: Math.round(missedShare * 1_000) / 1_000,
    /** Whether the peer misses so much that it gets few repairs. */
    lags,
    /** Whether the writes of this node wait for it. */
    isAwaited: isAwaited(peer),
    /** Whether it is left out for being far slower than the others. */
    isSlow: isSlow(peer),
    /** The peer's smoothed time to confirm a write, or null until a write has waited for it. */
    confirmMs: confirmMs === undefined ? null : Math.round(confirmMs * 100) / 100,
  };
}

/** Whether the peer holds all of this node's data, apart from writes in flight. */
function hasAll(peer: Peer): boolean {
  const { phase, stubs, isBacked } = peer;
  return (
    livenessOf(peer) === "up" &&
    phase === "ready" &&
    stubs === 0 &&
    (isBacked ? isAwaited(peer) : !mayKnowLess(peer))
  );
}

/** Returns undefined if no keys are known. */
function describeKeys({ keys: [use, ...open] }: Pick<Peer, "keys">) {
  if (use === undefined) return undefined;
  return { uses: hexWord(use), opens: open.map(hexWord) };
}

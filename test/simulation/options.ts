/**
 * What one run is made of, drawn from its seed. Each run gets a random subset of the faults
 * (Groce et al. 2012, "Swarm Testing"): with all of them at once, most would hide each other.
 */

import type { Prng } from "../../src/base/prng.ts";
import { limits } from "../../src/protocol/limits.ts";
import { type Naming, namings } from "../support/replica/naming.ts";
import { drawReachedLimits } from "./reached-limits.ts";
import { between, integer, oneOf, prngFor, scaled } from "./world/chance.ts";
import { settlesMsOf } from "./world/impair.ts";

/**
 * `swarm` makes all demands. `gentle` has light loss only, and demands that repair alone delivers
 * every write in time. `unsealed` hands corrupt bytes to the replica, as only a broken seal would,
 * and demands no more than that nothing throws, hangs or grows.
 */
export type Profile = "swarm" | "gentle" | "unsealed";

/** A fault that comes again and again, and how long it stays at most. */
export interface Recurring {
  readonly everyMs: number;
  readonly forMs: number;
}

/** Links that stop to pass multicast. */
export interface DeafOptions extends Recurring {
  /** Only these nodes' links; null: any. */
  readonly node: number | null;
  /** What went deaf never hears multicast again, not even when all else is healed. */
  readonly stays: boolean;
}

/** Links of one node that lose what is larger, in both directions. */
export interface NarrowOptions extends Recurring {
  readonly node: number;
  readonly datagramBytes: number;
  /** From the start and for good, also when all else is healed. */
  readonly stays: boolean;
}

/** Hosts with jumbo frames. */
export interface WideOptions {
  /** Whether these pass between the hosts as well. */
  readonly passes: boolean;
}

/** How nodes find and reach each other. */
export interface PathOptions {
  /** Without multicast altogether. */
  readonly unicast: boolean;
  /** All nodes' addresses are configured on all. */
  readonly seeds: boolean;
}

export interface NetworkOptions {
  readonly delayMs: number;
  readonly jitterMs: number;
  readonly loss: number;
  /** The switch loses a multicast for all receivers. */
  readonly sharedLoss: number;
  /** Gilbert-Elliott: chances per datagram to enter and to leave the bad state, and its loss. */
  readonly burst: { readonly enter: number; readonly leave: number; readonly loss: number } | null;
  readonly duplicate: number;
  readonly reorder: { readonly chance: number; readonly ms: number } | null;
  readonly corrupt: number;
  readonly clog: Recurring | null;
  readonly oneWay: Recurring | null;
  readonly partition: (Recurring & { readonly symmetric: boolean }) | null;
  readonly deaf: DeafOptions | null;
  readonly narrow: NarrowOptions | null;
  /** Nodes get other addresses while they run, one or all `together`; `forMs` means nothing. */
  readonly move: (Recurring & { readonly together: boolean }) | null;
  readonly replay: { readonly everyMs: number } | null;
  /** Datagrams made from recorded ones by somebody without a key. */
  readonly forge: { readonly everyMs: number } | null;
}

export interface BufferOptions {
  readonly datagrams: number;
  readonly msPerDatagram: number;
  /** Pauses of the receiving process, during which the buffer fills. */
  readonly stallEveryMs: number;
  readonly stallMs: number;
}

export interface ClockOptions {
  readonly offsetMs: number;
  readonly driftPpm: number;
  /** By how much the clock of each node's machine is wrong, from the start on and to the end. */
  readonly wrongMs: readonly number[];
  readonly step: (Recurring & { readonly stepMs: number }) | null;
}

/** Nodes that are too small for the workload. */
export interface TinyOptions {
  /** null: all are. */
  readonly node: number | null;
  readonly count: number;
  readonly bytes: number;
  /** Whether `bytes` is the memory of the container, which tombstones share, or `bytesMax`. */
  readonly isMemory?: boolean;
  /** Too few to know of all that it does not hold; null: enough. */
  readonly stubs: number | null;
}

/** A node that no other one sees, for what is wrong in its configuration. */
export interface ForeignOptions {
  readonly node: number;
  /** Another cluster's name or key, or no multicast and no peer to send to instead. */
  readonly by: "cluster" | "key" | "unicast";
}

/** Disks on which nodes keep their sessions, and the share of crashes that harm them. */
export interface DiskOptions {
  readonly flushMs: number;
  /** The device did not have what it said to have. */
  readonly lies: number;
  /** The disk is lost. */
  readonly loses: number;
  /** It is as it was after an earlier crash, or one of another node. */
  readonly ages: number;
  readonly strays: number;
}

export interface NodeOptions {
  readonly buffers: BufferOptions | null;
  readonly crash: (Recurring & { readonly leave: number }) | null;
  readonly pause: Recurring | null;
  readonly tiny: TinyOptions | null;
  /** Does everything ten times slower. */
  readonly laggard: number | null;
  readonly foreign: ForeignOptions | null;
  /** So low that deltas and repairs have to wait for it; null: the one by default. */
  readonly rateBytesPerSecondMax: number | null;
  readonly startSpreadMs: number;
}

export interface WorkloadOptions {
  readonly operations: number;
  readonly sessions: number;
  readonly hotShare: number;
  readonly hop: number;
  readonly concurrent: number;
  readonly slowRequest: number;
  readonly large: number;
  readonly largeBytes: number;
  /** Share of values that differ little from others of their attribute, and the size of those. */
  readonly edits: number;
  readonly editedBytes: number;
  readonly burst: number;
  readonly shortLives: number;
  /** Share of requests that move the session to another id. */
  readonly moves: number;
  /** Share of writes that wait for peers, and that are read elsewhere at once. */
  readonly waits: number;
  /** Share of requests beside which ids are read that nobody ever wrote. */
  readonly misses: number;
  readonly weights: Readonly<Record<WorkloadAction, number>>;
}

export type WorkloadAction = "create" | "set" | "patch" | "unset" | "touch" | "destroy" | "get";

/** Apps that take the cluster for one store, and the faults that only their runs have. */
export interface AppOptions {
  readonly visitors: number;
  /** How many compete for counters, locks and codes. */
  readonly competitors: number;
  /** How many let plain writes race with conditional commands. */
  readonly racers: number;
  /** Races may wait until the nodes have met, since none is judged before. */
  readonly racesFromMs?: number;
  readonly thinkMs: number;
  readonly valueBytes: number;
  /** The share of visitors' saves that are large sessions. */
  readonly largeShare?: number;
  readonly nodesMin: number;
  readonly slow: Recurring | null;
  readonly rollEveryMs: number | null;
  readonly impairment: Impairment | null;
  /** So few that released locks and used codes pass these bounds, as they do in an old cluster. */
  readonly aged?: { readonly tombstones: number; readonly stubs: number } | null;
}

export const impairments = [
  "throttled",
  "pausing",
  "distant",
  "lossy",
  "crashing",
  "deaf",
  "mute",
] as const;

/** The one fault of a run in which the other nodes must not get slower; see slow-node.ts. */
export interface Impairment {
  readonly kind: (typeof impairments)[number];
  readonly isCoordinator: boolean;
  /** From 0 for the mildest form of its kind to 1 for the worst. */
  readonly severity: number;
  /** The measured requests on all other nodes. */
  readonly requestsPerSecond: number;
}

/** A backing store and its faults. */
export interface BackingOptions {
  readonly delayMs: number;
  /** It is out of reach for one node or for all, is slow, or fails for some ids. */
  readonly cut: Recurring | null;
  readonly slow: Recurring | null;
  readonly fails: Recurring | null;
  /** It goes back by so long, or one of its records can no longer be opened. */
  readonly rollsBack: Recurring | null;
  readonly spoils: Recurring | null;
  /** Shares of the requests: without a reply, carried out seconds later, or then once more. */
  readonly lostReplies: number;
  readonly late: number;
  readonly repeats: number;
}

export interface SimulationOptions {
  readonly seed: number;
  readonly profile: Profile;
  readonly nodes: number;
  readonly chaosMs: number;
  readonly network: NetworkOptions;
  /** null: all hosts send datagrams of the usual size. */
  readonly wide: WideOptions | null;
  readonly paths: PathOptions;
  readonly clocks: ClockOptions;
  readonly node: NodeOptions;
  /** The cores that all nodes share. Without it, work takes no time but that of `node.buffers`. */
  readonly cores?: number;
  readonly workload: WorkloadOptions;
  /** They take the place of the workload. */
  readonly apps: AppOptions | null;
  /** Longer than any node is cut off, as an operator has to see to. */
  readonly tombstoneRetentionMs: number;
  readonly names: Naming;
  readonly splitsInThree?: boolean;
  /** Power cuts of all hosts. */
  readonly outage?: Recurring | null;
  /** Real seals; `rotates`: one node after the other changes keys. null: the simulation seals. */
  readonly seal: { readonly rotates: boolean } | null;
  /** null: sessions are in memory only. */
  readonly disks: DiskOptions | null;
  /** With it, nodes are its caches. */
  readonly backing: BackingOptions | null;
  /** Limits of the product made small, so that a short run reaches them. */
  readonly limits: Readonly<Record<string, number>>;
}

export interface Wishes {
  readonly nodes?: number | undefined;
  /** Nodes keep their sessions on disk. */
  readonly disks?: boolean | undefined;
  /** Hosts have jumbo frames. */
  readonly wide?: boolean | undefined;
  /** Apps take the cluster for one store. */
  readonly consistency?: boolean | undefined;
  /** Nodes are small, and have a backing store. */
  readonly backing?: boolean | undefined;
  /** More writes race, and no fault excuses a race. It goes with `backing`, or alone. */
  readonly races?: boolean | undefined;
  /** Some of the apps' sessions are large, while datagrams are lost and nodes restart. */
  readonly large?: boolean | undefined;
  /** One node is impaired in this way, or in any. */
  readonly slow?: Impairment["kind"] | "any" | undefined;
}

/** When an impairment begins, and for how long the other nodes are judged once they have settled. */
export const impairedFromMs = 10_000;
const judgedMs = 5_000;

const yearMs = 31_557_600_000;
/** As the configuration has it. */
export const retentionMsDefault = 86_400_000;

export function drawOptions(seed: number, wishes: Wishes = {}): SimulationOptions {
  if (wishes.races === true) {
    return withRaces(drawOptions(seed, { ...wishes, races: false, consistency: true }));
  }
  if (wishes.large === true) {
    return withLargeSessions(drawOptions(seed, { ...wishes, large: false, consistency: true }));
  }
  const options = drawCluster(seed, wishes);
  if (wishes.backing === true) return withBacking(withApps(options, wishes));
  if (wishes.slow !== undefined) return withImpairment(withApps(options, wishes), wishes);
  return wishes.consistency === true ? withApps(options, wishes) : options;
}

/**
 * Keeps the faults under which the manual promises an order: lost, repeated and reordered datagrams,
 * clocks that differ a little, eviction, and a backing store that is slow or fails.
 */
function withRaces(options: SimulationOptions): SimulationOptions {
  const { network, clocks, backing } = options;
  return {
    ...options,
    chaosMs: 9_000,
    network: { ...network, clog: null, oneWay: null, partition: null },
    clocks: { ...clocks, offsetMs: Math.min(clocks.offsetMs, 50) },
    node: { ...options.node, crash: null, pause: null, startSpreadMs: 0 },
    apps: {
      ...(options.apps as AppOptions),
      competitors: 0,
      racers: 4,
      racesFromMs: 3_000,
      slow: null,
      rollEveryMs: null,
    },
    backing: backing && { ...backing, rollsBack: null },
  };
}

function withLargeSessions(options: SimulationOptions): SimulationOptions {
  const { seed, network, node, apps } = options;
  const prng = prngFor(seed, "large sessions");
  const restarts = { everyMs: scaled(prng, 3_000, 8_000), forMs: 3_000, leave: 0.5 };
  return {
    ...options,
    network: { ...network, loss: network.loss || 0.01 },
    node: { ...node, crash: node.crash ?? restarts },
    apps: { ...(apps as AppOptions), largeShare: scaled(prng, 0.02, 0.1) },
  };
}

/** A sound LAN on which only one node has a fault. */
function withImpairment(options: SimulationOptions, wishes: Wishes): SimulationOptions {
  const { seed, network } = options;
  const prng = prngFor(seed, "impairment");
  const nodes = wishes.nodes ?? oneOf(prng, [3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 8]);
  const drawn = impairments[seed % impairments.length] as Impairment["kind"];
  const impairment = {
    kind: impairments.find((kind) => kind === wishes.slow) ?? drawn,
    isCoordinator: prng.chance(0.5),
    severity: prng.fraction(),
    requestsPerSecond: scaled(prng, 50, 100),
  };
  const nodesMin = prng.chance(0.4) ? Math.floor(nodes / 2) + 1 : 1;
  const delays = { delayMs: network.delayMs, jitterMs: network.delayMs / 4 };
  const apps = { ...(options.apps as AppOptions), visitors: 1, competitors: 1, thinkMs: 250 };
  return {
    ...options,
    nodes,
    chaosMs: impairedFromMs + settlesMsOf(impairment) + judgedMs,
    network: { ...gentleNetwork(seed), ...delays, loss: 0, sharedLoss: 0, reorder: null },
    node: { ...undisturbed, startSpreadMs: 100 },
    apps: { ...apps, racers: 0, nodesMin, slow: null, rollEveryMs: null, impairment },
  };
}

/** Users make many times more sessions than a node has room for. */
function withBacking(options: SimulationOptions): SimulationOptions {
  const { seed } = options;
  const apps = options.apps as AppOptions;
  const prng = prngFor(seed, "shape of backing");
  const often = (name: string, share: number) =>
    maybe(seed, `backing ${name}`, share, (each) => ({
      everyMs: scaled(each, 2_000, 15_000),
      forMs: scaled(each, 300, 15_000),
    }));
  const share = (name: string) =>
    maybe(seed, `backing ${name}`, 0.3, (each) => scaled(each, 0.002, 0.1)) ?? 0;
  const count = integer(prng, 10, 40);
  const bytes = prng.chance(0.5) ? count * (apps.valueBytes + 500) : 1 << 24;
  const small = (name: string, low: number, high: number) =>
    maybe(seed, `limit ${name}`, 0.4, (each) => ({ [name]: integer(each, low, high) }));
  return {
    ...options,
    chaosMs: integer(prng, 8_000, 25_000),
    node: {
      ...options.node,
      tiny: { node: null, count, bytes, isMemory: isMemoryBound(seed), stubs: null },
    },
    apps: { ...apps, visitors: 0, competitors: 1, thinkMs: scaled(prng, 20, 80) },
    backing: {
      delayMs: scaled(prng, 0.1, 10),
      cut: often("cut", 0.5),
      slow: often("slow", 0.3),
      fails: often("fails", 0.3),
      rollsBack: maybe(seed, "backing rolls back", 0.3, (each) => ({
        everyMs: scaled(each, 5_000, 15_000),
        forMs: scaled(each, 100, 3_000),
      })),
      spoils: often("spoils", 0.3),
      lostReplies: share("lost replies"),
      late: share("late"),
      repeats: share("repeats"),
    },
    limits: {
      ...options.limits,
      backingAuditPerRound: integer(prng, 1, 4),
      ...small("backingBatchMax", 1, 4),
      ...small("backingMissesMin", 4, 40),
      ...small("repairRingDatagramsMax", 4, 100),
    },
  };
}

/** A LAN with room for all keys and fairly right clocks, on which anything else may happen. */
function withApps(options: SimulationOptions, wishes: Wishes): SimulationOptions {
  const { seed } = options;
  const prng = prngFor(seed, "shape of apps");
  const nodes = wishes.nodes ?? oneOf(prng, [2, 3, 3, 3, 4, 5, 8]);
  const isMajority = nodes > 2 && prng.chance(0.4);
  const often = (name: string, share: number, forMs: number) =>
    maybe(seed, name, share, (each) => ({
      everyMs: scaled(each, 1_500, 10_000),
      forMs: scaled(each, 200, forMs),
    }));
  const cuts = isMajority ? 0.5 : 0.12;
  const [partition, crash] = [often("partition", cuts, 12_000), often("crash", 0.45, 6_000)];
  const network: NetworkOptions = {
    ...gentleNetwork(seed),
    delayMs: scaled(prng, 0.05, 2),
    jitterMs: scaled(prng, 0.05, 2),
    loss: maybe(seed, "loss", 0.6, (each) => scaled(each, 0.005, 0.1)) ?? 0,
    reorder: maybe(seed, "reorder", 0.4, (each) => ({ chance: 0.1, ms: scaled(each, 2, 40) })),
    clog: often("clog", cuts / 2, 5_000),
    oneWay: often("oneWay", cuts / 2, 8_000),
    partition: partition && { ...partition, symmetric: prng.chance(0.7) },
    replay: maybe(seed, "replay", 0.15, (each) => ({ everyMs: scaled(each, 5, 500) })),
  };
  return {
    ...options,
    profile: "swarm",
    nodes,
    chaosMs: integer(prng, 8_000, 20_000),
    network,
    paths: prng.chance(0.3) ? { unicast: true, seeds: true } : { unicast: false, seeds: false },
    clocks: { ...drawClocks(seed, nodes, true), offsetMs: oneOf(prng, [0, 5, 100]) },
    node: {
      ...undisturbed,
      crash: crash && { ...crash, leave: oneOf(prng, [0, 0.5, 1]) },
      pause: often("pause", 0.45, 8_000),
      startSpreadMs: oneOf(prng, [0, 1_000, 6_000]),
    },
    apps: {
      visitors: integer(prng, 1, 4),
      competitors: integer(prng, 2, 5),
      racers: 1,
      thinkMs: scaled(prng, 60, 400),
      valueBytes: oneOf(prng, [10, 200, 200, 4_000]),
      nodesMin: isMajority ? Math.floor(nodes / 2) + 1 : 1,
      slow: often("slow", 0.1, 6_000),
      rollEveryMs: maybe(seed, "roll", 0.3, (each) => scaled(each, 100, 3_000)),
      // These bounds drop a tombstone within seconds, while a recording of the write before it is
      // still accepted. That is the "old copy" of storage.md, which does bring a session back.
      aged: maybe(seed, "aged", network.replay ? 0 : 0.3, (each) => ({
        tombstones: integer(each, 20, 60),
        stubs: integer(each, 5, 100),
      })),
      impairment: null,
    },
    tombstoneRetentionMs: retentionMsDefault,
    limits: { ...drawSlices(seed), ...drawReachedLimits(seed) },
  };
}

/** For scripts, which make their own faults and requests. */
export function calmOptions(
  nodes: number,
  network: Partial<NetworkOptions>,
  nodesMin: number,
): SimulationOptions {
  const reliable = { loss: 0, sharedLoss: 0, duplicate: 0, reorder: null, jitterMs: 0.02 };
  const idle = { visitors: 0, competitors: 0, racers: 0, thinkMs: 0, valueBytes: 0 };
  return {
    ...drawCluster(1, { nodes }),
    profile: "swarm",
    network: { ...gentleNetwork(1), ...reliable, ...network },
    paths: { unicast: false, seeds: false },
    clocks: drawClocks(1, nodes, true),
    node: undisturbed,
    apps: { ...idle, nodesMin, slow: null, rollEveryMs: null, impairment: null },
    seal: null,
    limits: {},
    names: "distinct",
  };
}

function drawCluster(seed: number, wishes: Wishes): SimulationOptions {
  const prng = prngFor(seed, "shape");
  const profile: Profile = prng.chance(0.2) ? "gentle" : prng.chance(0.08) ? "unsealed" : "swarm";
  const drawn = prng.chance(0.001) ? 64 : integer(prng, 1, oneOf(prng, [3, 5, 8, 12]));
  const nodes = wishes.nodes ?? (profile === "gentle" ? Math.max(2, drawn) : drawn);
  const many = nodes > 16;
  const calm = profile === "gentle";
  const network = calm ? gentleNetwork(seed) : drawNetwork(seed, profile, nodes);
  const chaosMs = Math.round(many ? between(prng, 3_000, 8_000) : scaled(prng, 4_000, 40_000));
  const clocks = drawClocks(seed, nodes, calm);
  const node = calm ? gentleNodes(seed) : drawNodes(seed, nodes);
  return {
    seed,
    profile,
    nodes,
    chaosMs,
    network,
    wide: wishes.wide === true ? { passes: prngFor(seed, "wide").chance(0.7) } : null,
    paths: drawPaths(seed, network),
    clocks,
    node,
    workload: drawWorkload(seed, many, calm),
    apps: null,
    tombstoneRetentionMs: many ? retentionMsDefault : drawRetention(seed, chaosMs),
    names: oneOf(prngFor(seed, "names"), namings),
    splitsInThree: prngFor(seed, "three sides").chance(0.3),
    outage: maybe(seed, "outage", wishes.disks && !calm ? 0.3 : 0, (own) => ({
      everyMs: chaosMs / 2,
      forMs: scaled(own, 1_000, 20_000),
    })),
    seal: profile === "unsealed" ? null : drawSeal(seed, node.foreign?.by === "key"),
    disks: wishes.disks === true ? drawDisks(seed) : null,
    backing: null,
    limits: calm
      ? drawSlices(seed)
      : {
          ...drawLimits(seed, wishes.wide === true),
          ...drawSlices(seed),
          ...drawReachedLimits(seed),
        },
  };
}

/**
 * Some retentions are shorter than the absences and lifetimes of the run. Others end after the chaos
 * and the time that nodes then have to converge.
 */
function drawRetention(seed: number, chaosMs: number): number {
  const beyondMs = maybe(seed, "retention", 0.25, (prng) => scaled(prng, 60_000, 120_000));
  const shortMs = maybe(seed, "short retention", 0.33, (prng) => scaled(prng, 4_000, 15_000));
  if (beyondMs === null) return Math.round(shortMs ?? retentionMsDefault);
  return Math.round(chaosMs + beyondMs);
}

/** Real seals cost time, and the simulation does without as well but for what is tried here. */
function drawSeal(seed: number, isNeeded: boolean): SimulationOptions["seal"] {
  const share = isNeeded ? 1 : 0.15;
  return maybe(seed, "seal", share, (prng) => ({ rotates: prng.chance(0.5) }));
}

function drawDisks(seed: number): DiskOptions {
  const harm = (name: string) => maybe(seed, `disk ${name}`, 0.25, (prng) => prng.fraction()) ?? 0;
  return {
    flushMs: scaled(prngFor(seed, "flush"), 10, 2_000),
    lies: harm("lies"),
    loses: harm("loses"),
    ages: harm("ages"),
    strays: harm("strays"),
  };
}

/** Whether a fault is in, and its own generator, so that faults do not shift each other. */
function maybe<T>(seed: number, name: string, share: number, draw: (prng: Prng) => T): T | null {
  const prng = prngFor(seed, name);
  return prng.chance(share) ? draw(prng) : null;
}

function recurring(prng: Prng, forMs: number): Recurring {
  return { everyMs: scaled(prng, 500, 15_000), forMs: scaled(prng, 50, forMs) };
}

function gentleNetwork(seed: number): NetworkOptions {
  return {
    delayMs: 0.1,
    jitterMs: 0.3,
    loss: maybe(seed, "loss", 0.9, (prng) => scaled(prng, 0.002, 0.03)) ?? 0,
    sharedLoss: maybe(seed, "sharedLoss", 0.4, (prng) => scaled(prng, 0.002, 0.02)) ?? 0,
    burst: null,
    duplicate: maybe(seed, "duplicate", 0.3, (prng) => between(prng, 0, 0.1)) ?? 0,
    reorder: maybe(seed, "reorder", 0.3, () => ({ chance: 0.02, ms: 3 })),
    corrupt: 0,
    clog: null,
    oneWay: null,
    partition: null,
    deaf: null,
    narrow: null,
    move: null,
    replay: null,
    forge: null,
  };
}

/** Where several nodes may stay deaf to each other, nothing but configured addresses helps. */
function drawPaths(seed: number, { deaf }: NetworkOptions): PathOptions {
  const unicast = prngFor(seed, "unicast").chance(0.1);
  const needed = unicast || (deaf?.stays && deaf.node === null) === true;
  return { unicast, seeds: needed || prngFor(seed, "seeds").chance(0.05) };
}

function drawNetwork(seed: number, profile: Profile, nodes: number): NetworkOptions {
  const sure = profile === "unsealed" ? 1 : 0.15;
  return {
    delayMs: scaled(prngFor(seed, "delay"), 0.05, 5),
    jitterMs: scaled(prngFor(seed, "jitter"), 0.05, 10),
    loss: maybe(seed, "loss", 0.4, (prng) => scaled(prng, 0.005, 0.3)) ?? 0,
    sharedLoss: maybe(seed, "sharedLoss", 0.2, (prng) => scaled(prng, 0.005, 0.1)) ?? 0,
    burst: maybe(seed, "burst", 0.25, (prng) => ({
      enter: scaled(prng, 0.001, 0.02),
      leave: scaled(prng, 0.02, 0.5),
      loss: between(prng, 0.3, 1),
    })),
    duplicate: maybe(seed, "duplicate", 0.3, (prng) => scaled(prng, 0.01, 0.5)) ?? 0,
    reorder: maybe(seed, "reorder", 0.3, (prng) => ({
      chance: scaled(prng, 0.01, 0.3),
      ms: scaled(prng, 2, 500),
    })),
    corrupt: maybe(seed, "corrupt", sure, (prng) => scaled(prng, 0.001, 0.1)) ?? 0,
    clog: maybe(seed, "clog", 0.2, (prng) => recurring(prng, 5_000)),
    oneWay: maybe(seed, "oneWay", 0.2, (prng) => recurring(prng, 8_000)),
    partition: maybe(seed, "partition", 0.3, (prng) => ({
      ...recurring(prng, 20_000),
      symmetric: prng.chance(0.6),
    })),
    deaf: maybe(seed, "deaf", 0.2, (prng) => ({
      ...recurring(prng, 30_000),
      node: prng.chance(0.5) ? prng.below(nodes) : null,
      stays: prng.chance(0.6),
    })),
    narrow: maybe(seed, "narrow", 0.2, (prng) => ({
      ...recurring(prng, 30_000),
      node: prng.below(nodes),
      datagramBytes: oneOf(prng, [548, 600, 1_232]),
      stays: prng.chance(0.5),
    })),
    move: maybe(seed, "move", 0.2, (prng) => ({
      ...recurring(prng, 1_000),
      together: prng.chance(0.5),
    })),
    replay: maybe(seed, "replay", 0.25, (prng) => ({ everyMs: scaled(prng, 5, 500) })),
    forge: maybe(seed, "forge", 0.15, (prng) => ({ everyMs: scaled(prng, 5, 500) })),
  };
}

function drawClocks(seed: number, nodes: number, calm: boolean): ClockOptions {
  const off = calm ? 0 : 1;
  return {
    offsetMs: maybe(seed, "offset", off * 0.4, (prng) => scaled(prng, 1, 200)) ?? 0,
    driftPpm: maybe(seed, "drift", off * 0.3, (prng) => scaled(prng, 1, 200)) ?? 0,
    wrongMs: maybe(seed, "skew", off * 0.25, (prng) => drawWrong(prng, nodes)) ?? [],
    step: maybe(seed, "step", off * 0.08, (prng) => ({
      ...recurring(prng, 10_000),
      stepMs: scaled(prng, 1_500, 3_600_000) * (prng.chance(0.5) ? -1 : 1),
    })),
  };
}

/** One wrong clock, or several, each another way or some alike, as in another time zone. */
function drawWrong(prng: Prng, nodes: number): number[] {
  const share = prng.chance(0.5) ? 0 : prng.fraction();
  const one = prng.below(nodes);
  const alike = prng.chance(0.3) ? drawOffset(prng) : undefined;
  return Array.from({ length: nodes }, (_, index) =>
    index === one || prng.chance(share) ? (alike ?? drawOffset(prng)) : 0,
  );
}

/** By about what peers accept, by far more, or by decades, as without any clock. */
function drawOffset(prng: Prng): number {
  if (prng.chance(0.15)) return oneOf(prng, [-yearMs * 57, -yearMs * 3, yearMs * 40, yearMs * 80]);
  const sizeMs = prng.chance(0.3) ? between(prng, 200, 1_000) : scaled(prng, 1_000, 36_000_000);
  return sizeMs * (prng.chance(0.5) ? -1 : 1);
}

/** Nodes leave there, and nothing that clients wrote on them may go with them. */
function gentleNodes(seed: number): NodeOptions {
  const crash = maybe(seed, "leave", 0.5, (prng) => ({ ...recurring(prng, 10_000), leave: 1 }));
  return { ...undisturbed, crash };
}

const undisturbed: NodeOptions = {
  buffers: null,
  crash: null,
  pause: null,
  tiny: null,
  laggard: null,
  foreign: null,
  rateBytesPerSecondMax: null,
  startSpreadMs: 0,
};

function drawNodes(seed: number, nodes: number): NodeOptions {
  const several = nodes > 1 ? 1 : 0;
  return {
    buffers: maybe(seed, "buffers", 0.25, (prng) => ({
      datagrams: Math.round(scaled(prng, 8, 512)),
      msPerDatagram: scaled(prng, 0.01, 0.5),
      stallEveryMs: scaled(prng, 200, 5_000),
      stallMs: scaled(prng, 5, 200),
    })),
    crash: maybe(seed, "crash", 0.35, (prng) => ({
      ...recurring(prng, 10_000),
      leave: prng.chance(0.5) ? prng.fraction() : 0,
    })),
    pause: maybe(seed, "pause", 0.25, (prng) => recurring(prng, 30_000)),
    tiny: maybe(seed, "tiny", several * 0.25, (prng) => ({
      ...drawTiny(prng, nodes),
      isMemory: isMemoryBound(seed),
    })),
    laggard: maybe(seed, "laggard", several * 0.1, (prng) => prng.below(nodes)),
    foreign: maybe(seed, "foreign", several * 0.1, (prng) => drawForeign(prng, nodes)),
    rateBytesPerSecondMax: maybe(seed, "rate", 0.25, (prng) =>
      Math.round(scaled(prng, 50_000, 2_000_000) * Math.max(1, nodes / 4)),
    ),
    startSpreadMs: maybe(seed, "spread", 0.6, (prng) => scaled(prng, 10, 5_000)) ?? 0,
  };
}

function isMemoryBound(seed: number): boolean {
  return prngFor(seed, "memory bound").chance(0.25);
}

function drawForeign(prng: Prng, nodes: number): ForeignOptions {
  const node = prng.below(nodes);
  return { node, by: oneOf(prng, ["cluster", "key", "unicast"] as const) };
}

function drawTiny(prng: Prng, nodes: number): TinyOptions {
  const node = prng.below(nodes);
  const count = integer(prng, 2, 40);
  const bytes = Math.round(scaled(prng, 4_000, 200_000));
  const all = prng.chance(0.25);
  const stubs = prng.chance(0.1) ? integer(prng, 1, 30) : null;
  return { node: all ? null : node, count, bytes, stubs };
}

function drawWorkload(seed: number, many: boolean, calm: boolean): WorkloadOptions {
  const prng = prngFor(seed, "workload");
  const weight = (share: number) => (prng.chance(0.85) ? share * (0.5 + prng.fraction()) : 0);
  return {
    operations: many ? integer(prng, 20, 60) : Math.round(scaled(prng, 40, 500)),
    sessions: Math.round(scaled(prng, 2, 200)),
    hotShare: prng.chance(0.4) ? prng.fraction() : 0,
    hop: prng.chance(0.5) ? prng.fraction() : 0.05,
    concurrent: prng.chance(0.5) ? prng.fraction() * 0.4 : 0,
    slowRequest: prng.chance(0.5) ? prng.fraction() * 0.6 : 0,
    large: prng.chance(0.4) ? prng.fraction() * 0.1 : 0,
    largeBytes: many ? 4_000 : Math.round(scaled(prng, 2_000, 60_000)),
    edits: maybe(seed, "edits", 0.6, (each) => 0.6 + 0.4 * each.fraction()) ?? 0,
    editedBytes: Math.round(scaled(prngFor(seed, "edited bytes"), 150, 3_000)),
    burst: prng.chance(0.4) ? Math.round(scaled(prng, 2, 60)) : 1,
    // Lives of seconds end while the run lasts; a gentle run wants to find all that was written.
    shortLives: !calm && prng.chance(0.4) ? prng.fraction() * 0.6 : 0,
    moves: maybe(seed, "moves", 0.5, (each) => scaled(each, 0.01, 0.2)) ?? 0,
    waits: maybe(seed, "waits", 0.6, (each) => scaled(each, 0.05, 0.8)) ?? 0,
    misses: maybe(seed, "misses", 0.5, (each) => scaled(each, 0.05, 1)) ?? 0,
    weights: {
      create: 0.2,
      set: weight(0.2),
      patch: 0.1 + weight(0.4),
      unset: weight(0.1),
      touch: weight(0.15),
      destroy: weight(0.12),
      get: 0.1 + weight(0.3),
    },
  };
}

/** Sending in small turns takes no time, so that no demand depends on it. */
function drawSlices(seed: number): Record<string, number> {
  const slice = maybe(seed, "limit sendSliceDatagramsMax", 0.4, (prng) => integer(prng, 1, 8));
  return slice === null ? {} : { sendSliceDatagramsMax: slice };
}

/** `wide`: whether datagrams are larger, and with them what has to hold some of them. */
function drawLimits(seed: number, wide: boolean): Record<string, number> {
  const more = wide ? Math.ceil(limits.datagramBytesMax / limits.datagramBytesUsual) : 1;
  const drawn: Record<string, number> = {};
  const small = (name: string, share: number, low: number, high: number) => {
    const value = maybe(seed, `limit ${name}`, share, (prng) =>
      Math.round(scaled(prng, low, high)),
    );
    if (value !== null) drawn[name] = value;
  };
  small("repairRingDatagramsMax", 0.3, 4, 400);
  small("repairRingBytesMax", 0.1, more * 4_000, more * 200_000);
  small("gapAheadMax", 0.2, 4, 400);
  small("reassemblyBytesMax", 0.25, more * 2_000, more * 100_000);
  small("reassemblyMessagesMax", 0.1, 1, 8);
  small("transferWindowChunks", 0.2, 2, 32);
  small("transferOutgoingMax", 0.2, 1, 4);
  small("transferIncomingMax", 0.2, 1, 2);
  small("joinTransferRecords", 0.4, 1, 100);
  small("digestNodesPerRoundMax", 0.1, 4, 64);
  small("fetchAsksPerSecondMax", 0.3, 2, 100);
  small("absencesMax", 0.5, 1, 3);
  small("peerForgetMs", 0.2, 12_000, 30_000);
  small("rateBytesPerSecondMin", 0.2, 20_000, 100_000);
  small("rateJudgeDatagrams", 0.3, 10, 100);
  small("rateJudgeDatagramsMin", 0.3, 5, 40);
  small("laggardMs", 0.3, 500, 4_000);
  small("dirtyRecordsMin", 0.2, 4, 100);
  small("rangesWaitingMax", 0.3, 1, 16);
  if (drawn.rangesWaitingMax !== undefined) drawn.refillRangesMax = drawn.rangesWaitingMax;
  small("differenceBytesMin", 0.8, 20, 150);
  small("differenceBasesBytesMax", 0.2, 500, 20_000);
  small("baseMissesMax", 0.2, 1, 8);
  small("fetchWaitersMax", 0.3, 1, 8);
  return drawn;
}

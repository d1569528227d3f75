import type { Prng } from "../../src/base/prng.ts";
import { latencyOf } from "../../src/core/latency/peer-latency.ts";
import type { Address, CoreEvent } from "../../src/core/outbox.ts";
import type { BootId } from "../../src/protocol/frames.ts";
import { limits, useLimits } from "../support/limits.ts";
import { EventQueue } from "../support/replica/event-queue.ts";
import { checkAddresses, checkBounds, checkClock } from "./judges/bounds.ts";
import { InReach } from "./judges/in-reach.ts";
import { Issued } from "./judges/issued.ts";
import { JoinWatch } from "./judges/join-watch.ts";
import { LeaveWatch } from "./judges/leave-watch.ts";
import { LogoutWatch } from "./judges/logout-watch.ts";
import { MembershipWatch } from "./judges/membership-watch.ts";
import { PeerWaits } from "./judges/peer-waits.ts";
import { checkReach } from "./judges/reach.ts";
import type { StreamWatch } from "./judges/stream-watch.ts";
import { Tally } from "./judges/tally.ts";
import {
  checkContents,
  checkDestroyed,
  checkIdleTraffic,
  checkMembership,
  checkRepairTraffic,
  checkRest,
  correctNodes,
  differInOldestTombstones,
  Heritage,
  hasConverged,
  markedStubExpiries,
  narrowOf,
  type Standing,
  type Survivors,
  suspectsOf,
  waysOf,
  whyNotConverged,
} from "./judges/verdict.ts";
import { hold, Violation } from "./judges/violation.ts";
import { WriteLedger } from "./judges/write-ledger.ts";
import { retentionMsDefault, type SimulationOptions } from "./options.ts";
import { SlowNode } from "./scenarios/latency/slow-node.ts";
import { Apps } from "./workloads/apps.ts";
import { BackedApps } from "./workloads/backed-apps.ts";
import { Workload } from "./workloads/workload.ts";
import { between, prngFor } from "./world/chance.ts";
import { Host } from "./world/cpu.ts";
import { Faults } from "./world/faults.ts";
import { Network, type Packet } from "./world/network.ts";
import { SimBacking } from "./world/sim-backing.ts";
import { SimNode, type World } from "./world/sim-node.ts";
import type { Trace } from "./world/trace.ts";

const convergeMsMax = 60_000;
/** Repair and the ladder of heartbeats end well within this. */
const settleMs = 5_000;
const idleMs = 8_000;
const idleWindowsMax = 4;
const replays = 50;
/** Events of one instant: more of them means that somebody asks for ticks without end. */
const eventsPerInstantMax = 50_000;
const eventsMax = 30_000_000;

export interface Statistics {
  events: number;
  convergedMs: number;
  operations: number;
  writes: number;
  /** How many the nodes that run at the end have received, and how many of those without a base. */
  differences: number;
  baseMisses: number;
  readonly judged: Tally;
}

/** One cluster through chaos to rest. Throws a `Violation` when a demand does not hold. */
export class Simulation implements World {
  readonly options: SimulationOptions;
  readonly trace: Trace;
  readonly network: Network;
  readonly issued = new Issued();
  readonly nodes: SimNode[] = [];
  readonly reach = new InReach(this);
  readonly ledger: WriteLedger;
  readonly logouts: LogoutWatch;
  readonly waits: PeerWaits;
  readonly boots: Prng;
  readonly backing: SimBacking | undefined;
  readonly host: Host | undefined;
  readonly tally = new Tally();
  readonly statistics: Statistics = {
    events: 0,
    convergedMs: 0,
    operations: 0,
    writes: 0,
    differences: 0,
    baseMisses: 0,
    judged: this.tally,
  };
  readonly #queue = new EventQueue();
  readonly faults: Faults;
  readonly #joins: JoinWatch;
  readonly #leaves: LeaveWatch;
  readonly #members = new MembershipWatch();
  readonly #dead = new Set<BootId>();
  /** Of the last datagram of each boot: with the boot's sub-key, the nonce. */
  readonly #counters = new Map<BootId, number>();
  readonly #streams = new Set<StreamWatch>();
  /** What must be there at the end, once all is healed. */
  #heritage: Heritage | undefined;
  #healedMs = 0;
  #apps: Apps | undefined;
  #backedApps: BackedApps | undefined;
  nowMs = 1;
  /** Whether digests differ for good, in a way that the manual allows. */
  #keepsComparing = false;

  constructor(options: SimulationOptions, trace: Trace) {
    useLimits(options.limits);
    this.options = options;
    this.trace = trace;
    this.boots = prngFor(options.seed, "boots");
    const prng = prngFor(options.seed, "network");
    this.network = new Network(this, options.network, prng, trace);
    if (options.wide?.passes === false) this.network.passedBytes = limits.datagramBytesUsual;
    this.host =
      options.cores === undefined
        ? undefined
        : new Host(this, options.cores, prngFor(options.seed, "host"));
    for (let index = 0; index < options.nodes; index++) {
      this.nodes.push(new SimNode(this, index));
    }
    const { backing, seed, nodes } = options;
    this.backing = backing === null ? undefined : new SimBacking(this, backing, seed, nodes);
    this.faults = new Faults(this);
    this.#joins = new JoinWatch(this);
    this.ledger = new WriteLedger(this);
    this.logouts = new LogoutWatch(this);
    this.waits = new PeerWaits(this);
    this.#leaves = new LeaveWatch(this);
  }

  get nodeCount(): number {
    return this.nodes.length;
  }

  run(): void {
    const { options } = this;
    const prng = prngFor(options.seed, "starts");
    this.faults.start();
    for (const node of this.nodes) {
      const atMs = this.nowMs + between(prng, 0, options.node.startSpreadMs);
      this.at(atMs, () => {
        if (!node.running) node.start();
      });
    }
    if (options.seal?.rotates) this.#rotate();
    // A gentle run is about repair, so all are ready before the first write.
    const startMs = options.profile === "gentle" ? 2_000 : this.nowMs;
    const endMs = startMs + options.chaosMs;
    const clients = this.#makeClients(startMs, endMs);
    const slowNode = options.apps?.impairment && new SlowNode(this, options.apps.impairment);
    this.advance(endMs);
    this.statistics.operations = clients.operations;
    this.statistics.writes = this.ledger.writes;
    for (const { life } of this.nodes) {
      this.statistics.differences += life?.replica.counters.stream.differencesReceived ?? 0;
      this.statistics.baseMisses += life?.replica.counters.stream.baseMisses ?? 0;
    }
    this.faults.heal();
    this.trace.note(this.nowMs, "healed", -1, 0);
    // If no node was ready under the faults, the apps go on until an answer has been judged.
    while (options.apps !== null && this.tally.reads === 0) {
      hold(this.nowMs < endMs + 60_000, "something-is-judged", () => "no read was");
      this.advance(this.nowMs + 100);
    }
    if (options.profile === "unsealed") this.advance(this.nowMs + settleMs);
    else if (this.backing === undefined) this.#demandConvergence();
    if (!(clients instanceof Workload)) clients.check();
    slowNode?.check();
  }

  #makeClients(startMs: number, endMs: number): Workload | Apps | BackedApps {
    const { apps } = this.options;
    if (apps === null) return new Workload(this, startMs, endMs);
    const isOver = (atMs: number) => atMs >= endMs && this.tally.reads > 0;
    if (this.backing === undefined) {
      this.#apps = new Apps(this, apps, isOver);
      return this.#apps;
    }
    this.#backedApps = new BackedApps(this, apps, this.backing, isOver);
    return this.#backedApps;
  }

  /** One node after the other, as an operator would, some only when all is healed. */
  #rotate(): void {
    const prng = prngFor(this.options.seed, "rotation");
    for (const node of this.nodes) {
      this.at(between(prng, 0, this.options.chaosMs * 1.2), () => node.rotate());
    }
  }

  at(atMs: number, run: () => void): void {
    this.#queue.push(Math.max(atMs, this.nowMs), run);
  }

  nodeAt(address: Address): number | undefined {
    const node = this.nodes[Number(address.split(":")[1])];
    return node?.address === address ? node.index : undefined;
  }

  arrive(to: number, packet: Packet): void {
    const node = this.nodes[to];
    const isHeard = node?.hearsGroup === true || packet.via === "unicast";
    if (node?.running && isHeard) node.inbox.arrive(packet);
  }

  /** Such a recording makes a silent node count as alive, as SECURITY.md says. */
  heardRecording(boot: BootId): void {
    const sender = this.nodes.find(({ life }) => life?.boot === boot);
    if (sender === undefined || sender.paused) this.faults.lostMs = this.nowMs;
  }

  afterTurn(node: SimNode): void {
    checkBounds(node);
    checkClock(node, node.now.wallMs);
    // Foreign bytes can put any boot into the table.
    if (this.options.profile !== "unsealed") checkAddresses(node);
    this.ledger.checkMoves(node);
    this.#backedApps?.afterTurn(node);
    const { life } = node;
    const timeoutMs = life?.replica.slowPeers.timeoutMs ?? 0;
    if (life && timeoutMs > limits.barrierMsMax) life.patientMs = this.nowMs;
    // At the end of time no peer lags, so this asks only whether a large session is unsent.
    if (life?.replica.barrier.isDelayedByLarge(Number.POSITIVE_INFINITY))
      life.largeUnsentMs = this.nowMs;
    life?.pace.afterTurn(life.replica, node.now.monotonicMs);
    life?.guard?.check();
    life?.stores?.checkEvicted(this.nowMs, node.now.wallMs);
    if (life?.streams !== undefined) this.#streams.add(life.streams);
  }

  onEvent(node: SimNode, event: CoreEvent): void {
    this.#joins.onEvent(node, event);
    this.#leaves.onEvent(node, event);
    this.#backedApps?.onEvent(node, event);
    if (event.event === "time_followed") this.#heritage?.timeMoved(node);
    if (event.event === "sessions_left_behind") this.#heritage?.leftBehind(node);
    // Foreign bytes can answer for anybody.
    if (this.options.profile !== "unsealed") this.#members.onEvent(node, event, this.nowMs);
    const { guard } = node.life ?? {};
    if (event.event === "peer_restarted") guard?.restarted(event.peer.boot);
    if (event.event === "peer_down") guard?.wentDown(event.peer.boot, this.nowMs);
  }

  onStart(node: SimNode): void {
    this.#joins.onStart(node);
  }

  onLeave(node: SimNode): void {
    this.#leaves.onLeave(node);
  }

  onLeft(node: SimNode): void {
    this.#leaves.onLeft(node);
    this.#backedApps?.onLeft(node);
  }

  onEnd(node: SimNode, boot: BootId): void {
    this.#members.onEnd(boot, this.nowMs);
    this.logouts.onEnd(node);
    this.#apps?.onEnd(node);
    this.#backedApps?.onEnd(node);
    this.#dead.add(boot);
  }

  deadNow(): (boot: BootId) => boolean {
    const dead = new Set(this.#dead);
    return (boot) => dead.has(boot);
  }

  sealed(boot: BootId, bytes: Buffer): void {
    const counter = bytes.readUIntBE(20, 6);
    const fact = () => `${boot} seals ${counter} after ${this.#counters.get(boot)}`;
    hold(counter > (this.#counters.get(boot) ?? 0), "no-nonce-comes-twice", fact);
    this.#counters.set(boot, counter);
  }

  #demandConvergence(): void {
    const heritage = new Heritage(this.nodes);
    this.#heritage = heritage;
    const { options } = this;
    const healedMs = this.nowMs;
    this.#healedMs = healedMs;
    this.#demandEqual(healedMs + convergeMsMax);
    this.statistics.convergedMs = this.nowMs - healedMs;
    const expiries = markedStubExpiries(this);
    this.advance(Math.max(this.nowMs, healedMs + settleMs / 2) + settleMs);
    this.#demandAllAwaited(healedMs + limits.holdMsMax + settleMs);
    let before = this.#standing();
    this.advance(this.nowMs + idleMs);
    const untilMs = this.nowMs + (idleWindowsMax - 1) * idleMs;
    const refilledMs = untilMs + this.#refillMsMax();
    const isRestless = () =>
      (this.nowMs < untilMs && this.#unrestSince(before)) ||
      (this.nowMs < refilledMs && (this.#refillsSince(before) || this.#mayRefill));
    const nextWindow = () => {
      before = this.#standing();
      this.advance(this.nowMs + idleMs);
    };
    while (isRestless()) nextWindow();
    // Clocks may differ, so one node may have forgotten a session that another will in a moment.
    this.#demandEqual(this.nowMs + settleMs);
    checkContents(this, heritage.survivors);
    this.logouts.check();
    checkMembership(this);
    const disturbsWindow = (atMs: number) =>
      atMs <= this.nowMs && atMs + settleMs > this.nowMs - idleMs;
    if (expiries.some(disturbsWindow)) {
      while (expiries.some(disturbsWindow) || isRestless()) nextWindow();
      this.#demandEqual(this.nowMs + settleMs);
    }
    checkRest(this);
    this.ledger.checkDelays();
    if (this.#restExpected) checkIdleTraffic(this, before, idleMs);
    checkRepairTraffic(this.network, [...this.#streams]);
    checkReach(this, (forMs) => this.advance(this.nowMs + forMs));
    if (options.tombstoneRetentionMs < retentionMsDefault)
      this.#outliveTombstones(heritage.survivors);
  }

  /** What was destroyed before all was healed is past the retention, and does not come back. */
  #outliveTombstones(expected: Survivors): void {
    const endMs = this.#healedMs + this.options.tombstoneRetentionMs + 3 * limits.expirySlotMs;
    this.advance(Math.max(endMs, this.nowMs));
    for (const { label, life } of correctNodes(this.nodes)) {
      const ended = [...life.replica.store.records.tombstones.all()];
      const tombstoneCount = ended.filter(({ place }) => place === "tombstones").length;
      const fact = () => `${label} has ${tombstoneCount} tombstones`;
      hold(tombstoneCount === 0, "tombstones-end", fact);
    }
    // Somebody sends again what was recorded while the sessions lived.
    for (let count = 0; count < replays; count++) this.network.replay();
    this.advance(this.nowMs + settleMs);
    this.#demandEqual(this.nowMs + settleMs);
    checkContents(this, expected);
    checkDestroyed(this, expected);
  }

  #standing(): ReadonlyMap<SimNode, Standing> {
    return new Map(
      correctNodes(this.nodes).map((node) => {
        const { reconcile, membership, paths, consistency } = node.life.replica.counters;
        const { missingSequences = 0, reassemblyBytes = 0 } = node.life.replica.buffers;
        const waits = missingSequences + reassemblyBytes > 0;
        const { rounds, refills } = reconcile;
        const proofs = membership.proofsAsked;
        const suspects = suspectsOf(node);
        const ways = waysOf(node);
        const narrow = narrowOf(node);
        const joins = node.life.replica.phase === "joining";
        const bytes = node.bytesSent;
        const wideProbes = this.options.wide === null ? 0 : paths.probesSent;
        const found = {
          lists: membership.listsSent,
          rounds,
          refills,
          proofs,
          suspects,
          wideProbes,
          probes: paths.probesSent,
          echoes: consistency.echoes,
          largeChunks: this.options.apps?.largeShare === undefined ? 0 : reconcile.chunksReceived,
        };
        return [node, { bytes, ...found, waits, ways, narrow, joins }];
      }),
    );
  }

  /**
   * Whether a node still joined, got back what it had evicted, as sessions that end make room once,
   * had yet to decide who is dead, waited for what was lost, only now found somebody again, and
   * what it had missed of him, or found out whether jumbo frames pass.
   */
  #unrestSince(before: ReadonlyMap<SimNode, Standing>): boolean {
    if (this.#refillsSince(before)) return true;
    const standing = [...this.#standing()];
    const rose = (count: "probes" | "echoes" | "largeChunks") =>
      standing.some(([node, now]) => now[count] !== before.get(node)?.[count]);
    // Large sessions may still arrive from one peer when another one has already sent them.
    if (rose("largeChunks")) return true;
    // The probe of a path causes an echo, and a late reply to that starts a watch of a few seconds.
    if (rose("probes") && rose("echoes")) return true;
    return standing.some(([node, { proofs, wideProbes }]) => {
      const then = before.get(node);
      if (then === undefined || then.suspects > 0 || then.waits || then.joins) return true;
      return proofs !== then.proofs || wideProbes !== then.wideProbes;
    });
  }

  #refillsSince(before: ReadonlyMap<SimNode, Standing>): boolean {
    return [...this.#standing()].some(
      ([node, { refills }]) => refills !== before.get(node)?.refills,
    );
  }

  /** Whether a node has only stubs of sessions for which it has room. */
  get #mayRefill(): boolean {
    const roomy = correctNodes(this.nodes).filter(({ tiny }) => !tiny);
    return roomy.some(({ life }) => life.replica.store.stubs.size > 0);
  }

  /**
   * How long nodes may look once for what they evicted: a few stubs at each peer's heartbeat. They
   * look again after a while, since another may have it only now.
   */
  #refillMsMax(): number {
    const nodes = correctNodes(this.nodes);
    const stubs = Math.max(0, ...nodes.map(({ life }) => life.replica.store.stubs.size));
    const heartbeats = Math.floor(stubs / limits.refillRangesMax) * (nodes.length - 1);
    return heartbeats * limits.heartbeatMs + (stubs > 0 ? limits.roundEveryMsMax : 0);
  }

  /** Whether no node is left that others cannot agree with. */
  get #restExpected(): boolean {
    if (this.#keepsComparing) return false;
    return this.nodes.every((node) => !node.running || node.foreign || node.correct);
  }

  /**
   * A peer that was found slow is measured until it is awaited again, and a little longer. Nodes whose
   * digests differ check their paths, and each of those pings causes an echo.
   */
  #demandAllAwaited(untilMs: number): void {
    const isWatchful = ({ life }: SimNode) =>
      [...(life?.replica.peers.all() ?? [])]
        .map(latencyOf)
        .some(
          ({ isSlow, roundTrips }) =>
            isSlow ||
            (this.#restExpected && this.nowMs < roundTrips.askedMs + limits.echoEveryMsMax),
        );
    while (this.nodes.some(isWatchful)) {
      if (this.nowMs >= untilMs)
        throw new Violation("slow-peers-return", "one has not", "liveness");
      this.advance(this.nowMs + 1_000);
    }
  }

  #demandEqual(untilMs: number): void {
    while (!hasConverged(this.nodes)) {
      if (this.nowMs >= untilMs) {
        this.#keepsComparing = differInOldestTombstones(this.nodes);
        if (this.#keepsComparing) return;
        throw new Violation("converges", whyNotConverged(this.nodes), "liveness");
      }
      this.advance(this.nowMs + 100);
    }
  }

  /** Runs the events up to this time. */
  advance(untilMs: number): void {
    let instant = 0;
    while (this.#queue.nextAtMs <= untilMs) {
      const atMs = this.#queue.nextAtMs;
      instant = atMs === this.nowMs ? instant + 1 : 0;
      this.statistics.events += 1;
      if (instant > eventsPerInstantMax || this.statistics.events > eventsMax) {
        throw new Violation("time-goes-on", `at ${this.nowMs} ms`, "liveness");
      }
      this.nowMs = atMs;
      this.#queue.pop()?.();
    }
    this.nowMs = untilMs;
  }
}

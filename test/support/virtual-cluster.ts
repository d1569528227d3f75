import { strict as assert } from "node:assert";
import type { Now } from "../../src/base/now.ts";
import { Prng } from "../../src/base/prng.ts";
import type { BackingRequest } from "../../src/core/backing/backing-store.ts";
import type { Linger } from "../../src/core/lifecycle/handover.ts";
import type { Via } from "../../src/core/membership/reachability.ts";
import type { Address, CoreEvent, Outbox } from "../../src/core/outbox.ts";
import type { Doubt } from "../../src/core/reads/doubts.ts";
import type { ReplicaOptions } from "../../src/core/replica.ts";
import { Replica } from "../../src/core/replica.ts";
import { Gate } from "../../src/net/gate.ts";
import type { Frame } from "../../src/protocol/frames.ts";
import { limits } from "../../src/protocol/limits.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { clusterIdentity } from "../../src/wire/keyring.ts";
import { datagramBytesMaxOf } from "./replica/datagram-limit.ts";
import { EventQueue } from "./replica/event-queue.ts";
import type { MemoryBacking } from "./replica/memory-backing.ts";
import { type Naming, nodeName } from "./replica/naming.ts";
import { type Machine, NodeDriver } from "./replica/node-driver.ts";
import { TestCodec } from "./replica/test-codec.ts";

export interface NetworkFaults {
  /** Probabilities per datagram and receiver. */
  loss: number;
  duplicate: number;
  corrupt: number;
  /** One-way delay: the minimum and what is added at most, which also reorders. */
  delayMs: number;
  jitterMs: number;
}

export interface ClusterOptions {
  readonly seed: number;
  readonly nodes: number;
  readonly faults?: Partial<NetworkFaults>;
  /** Default: distinct. */
  readonly names?: Naming;
  readonly replica?: Partial<ReplicaOptions>;
  /** What is different on each node, by its index. */
  readonly each?: readonly Partial<ReplicaOptions>[];
  /** The backing store of all nodes. */
  readonly backing?: MemoryBacking;
}

export type RunningClocks = "neither" | "wall" | "monotonic" | "both";

const startWallMs = 1_800_000_000_000;
/** Each datagram meets a gate that has seen nobody yet. */
const unusedPrng = new Prng(1);

/**
 * A cluster in memory: real replicas and the real codec on a virtual network and a virtual clock,
 * all from one seed. Each datagram is encoded and decoded, and must fit its limit.
 */
export class VirtualCluster {
  readonly faults: NetworkFaults;
  readonly nodes: VirtualNode[] = [];
  readonly queue = new EventQueue();
  readonly prng: Prng;
  readonly options: ClusterOptions;
  /** Whether datagrams pass from one node to another; replaced by tests to cut links. */
  linked: (from: number, to: number) => boolean = () => true;
  /** Whether multicast passes, where datagrams do; replaced by tests to make links deaf. */
  multicasts: (from: number, to: number) => boolean = () => true;
  /** The largest datagram that passes, its seal included; replaced by tests to narrow links. */
  passes: (from: number, to: number) => number = () => limits.datagramBytesMax;
  /** What DNS tells a node about a name; undefined is a failure. Tests replace it. */
  resolve: (name: string, asker: number) => readonly Address[] | undefined = () => undefined;
  /** The largest datagram that hosts send in one piece. */
  datagramBytesMax: number = limits.datagramBytesUsual;
  datagrams = 0;
  /** Those that were too large for their way. */
  tooLarge = 0;
  nowMs = 1;

  constructor(options: ClusterOptions) {
    this.options = options;
    this.prng = new Prng(options.seed);
    this.faults = {
      loss: 0,
      duplicate: 0,
      corrupt: 0,
      delayMs: 0.1,
      jitterMs: 0.2,
      ...options.faults,
    };
    for (let index = 0; index < options.nodes; index++) this.add();
  }

  /** Adds a host with a new address, on which nothing runs yet. */
  add(): VirtualNode {
    const node = new VirtualNode(this, this.nodes.length);
    this.nodes.push(node);
    return node;
  }

  startAll(): void {
    for (const node of this.nodes) node.start();
  }

  node(index: number): VirtualNode {
    const node = this.nodes[index];
    assert(node !== undefined);
    return node;
  }

  get now(): Now {
    return { monotonicMs: this.nowMs, wallMs: startWallMs + this.nowMs };
  }

  at(atMs: number, run: () => void): void {
    this.queue.push(atMs, run);
  }

  /** Lets virtual time pass. */
  advance(ms: number): void {
    const endMs = this.nowMs + ms;
    let spins = 0;
    while (this.queue.nextAtMs <= endMs) {
      const atMs = Math.max(this.nowMs, this.queue.nextAtMs);
      spins = atMs === this.nowMs ? spins + 1 : 0;
      assert(spins < 20_000, "time stands still: something asks for ticks without end");
      this.nowMs = atMs;
      this.queue.pop()?.();
    }
    this.nowMs = endMs;
  }

  /** Lets time pass until the condition holds; false when it never does. */
  advanceUntil(condition: () => boolean, maxMs: number): boolean {
    for (let passedMs = 0; passedMs < maxMs; passedMs += 10) {
      if (condition()) return true;
      this.advance(10);
    }
    return condition();
  }

  get ready(): boolean {
    return this.live.every((node) => node.replica.phase === "ready");
  }

  get live(): VirtualNode[] {
    return this.nodes.filter((node) => node.running);
  }

  /** Whether all live nodes hold the same. */
  get converged(): boolean {
    const [first, ...others] = this.live.map((node) => node.digest);
    return others.every((digest) => digest === first);
  }

  transmit(from: number, to: number, bytes: Buffer, via: Via): void {
    this.datagrams += 1;
    const { faults, prng } = this;
    if (bytes.length + limits.sealBytes > this.passes(from, to)) {
      this.tooLarge += 1;
      return;
    }
    if (!this.linked(from, to) || prng.chance(faults.loss)) return;
    const copies = prng.chance(faults.duplicate) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      const arriving = Buffer.from(bytes);
      if (prng.chance(faults.corrupt)) corrupt(arriving, prng);
      const delayMs = faults.delayMs + prng.fraction() * faults.jitterMs;
      this.queue.push(this.nowMs + delayMs, () => this.node(to).deliver(arriving, from, via));
    }
  }
}

/** One host: a replica may run on it, be killed, and be started again with its memory lost. */
export class VirtualNode implements Outbox {
  readonly index: number;
  readonly events: CoreEvent[] = [];
  readonly #cluster: VirtualCluster;
  /** By how much its machine's clock is ahead of the right time. */
  machineAheadMs = 0;
  arrived = 0;
  readonly #arrivalsMs = new Map<number, number>();
  /** For how long the host has slept in all, and when it wakes up. */
  #sleptMs = 0;
  #awakeMs = 0;
  readonly #queued: (() => void)[] = [];
  #queuedMax = 0;
  #driver: NodeDriver | undefined;
  #starts = 0;
  #moves = 0;

  constructor(cluster: VirtualCluster, index: number) {
    this.#cluster = cluster;
    this.index = index;
  }

  get running(): boolean {
    return this.#driver !== undefined;
  }

  get isPaused(): boolean {
    return this.#cluster.nowMs < this.#awakeMs;
  }

  get driver(): NodeDriver {
    assert(this.#driver !== undefined, "the node runs");
    return this.#driver;
  }

  get replica(): Replica {
    return this.driver.replica;
  }

  get address(): Address {
    return this.#moves === 0 ? `node:${this.index}` : `node:${this.index}:${this.#moves}`;
  }

  /** Its interface gets another address. */
  move(): void {
    this.#moves += 1;
    this.#driver?.replica.membership.greeter.hurry(this.now.monotonicMs);
    this.wake();
  }

  knows({ address }: VirtualNode): boolean {
    return [...this.replica.peers.up()].some((peer) => peer.address === address);
  }

  get digest(): string {
    const { high, low } = this.replica.store.trie.root;
    return `${high >>> 0}:${low >>> 0}`;
  }

  get now(): Now {
    const { monotonicMs, wallMs } = this.#cluster.now;
    return this.replica.time.at(monotonicMs - this.#sleptMs, wallMs + this.machineAheadMs);
  }

  /** A client asks for a session. The returned function tells the outcome once there is one. */
  resolve(id: string): () => Doubt | "known" | undefined {
    let outcome: Doubt | "known" | undefined;
    const waits = this.replica.reads.resolve([id], "read", this.now.monotonicMs, (failure) => {
      outcome = failure ?? "known";
    });
    if (waits) this.wake();
    return () => outcome;
  }

  /** The host is suspended from now on: its monotonic clock stands still, and nothing arrives. */
  sleep(ms: number): void {
    this.pause(ms, "wall");
  }

  /** The process stands still, while these clocks go on. Up to `queuedMax` datagrams wait for it. */
  pause(ms: number, running: RunningClocks, queuedMax = 0): void {
    const cluster = this.#cluster;
    if (running === "neither" || running === "wall") this.#sleptMs += ms;
    if (running === "neither" || running === "monotonic") this.machineAheadMs -= ms;
    this.#awakeMs = cluster.nowMs + ms;
    this.#queuedMax = queuedMax;
    cluster.queue.push(this.#awakeMs, () => {
      const isShown = running !== "neither" && ms >= limits.pauseMsMin;
      if (isShown) this.#driver?.replica.resumed(ms, this.now);
      this.wake();
      for (const deliver of this.#queued.splice(0)) deliver();
    });
  }

  /** When the latest datagram of that node that the process has read had reached this host. */
  arrivalMsFrom({ index }: VirtualNode): number {
    return this.#arrivalsMs.get(index) ?? 0;
  }

  /** Both clocks of the host jump ahead, while no time passes for the others. */
  leap(ms: number): void {
    this.#sleptMs -= ms;
    this.machineAheadMs += ms;
    this.replica.resumed(ms, this.now);
    this.wake();
  }

  start(): void {
    this.kill();
    this.#starts += 1;
    const { seed, replica, each, backing, names = "distinct" } = this.#cluster.options;
    const boot = this.#bootId();
    const identity = clusterIdentity("virtual");
    const started = new Replica(
      {
        boot,
        name: nodeName(names, this.index, this.#starts),
        hashKey: identity.hashKey,
        bytesMax: 1 << 28,
        countMax: 1_000_000,
        tombstonesMax: 100_000,
        stubsMax: 100_000,
        tombstoneRetentionMs: 86_400_000,
        idleMsDefault: 1_800_000,
        absoluteMsDefault: 0,
        backingStore: backing && { send: (request) => this.#askBacking(backing, request) },
        ...replica,
        ...each?.[this.index],
      },
      deltaCodec,
      this,
      new Prng(seed * 1_000 + this.index * 10 + this.#starts),
    );
    const codec = new TestCodec(boot, identity);
    this.#driver = new NodeDriver(started, codec, this.#cluster, this.#machine);
    started.start(this.now);
    this.wake();
  }

  /** Like SIGKILL: nothing is said to anybody. */
  kill(): void {
    this.#driver?.stop();
    this.#driver = undefined;
  }

  leave(linger?: Linger): void {
    this.driver.handOver(linger);
  }

  /** Ends a turn. Call it after using the replica directly. */
  wake(): void {
    this.#driver?.tick();
  }

  readonly #machine: Machine = {
    now: () => this.now,
    beforeTick: () => {
      if (this.#cluster.nowMs < this.#awakeMs) return false;
      this.replica.backing?.reached(this.#cluster.options.backing?.idFor(this.index) ?? 0);
      return true;
    },
    afterTick: () => this.#lookUp(this.replica),
    onLeft: () => this.kill(),
    // The sum is rounded, and a timer that fired just too early would be set again without end.
    behindMs: () => this.#sleptMs && this.#sleptMs + 0.001,
  };

  #askBacking(backing: MemoryBacking, request: BackingRequest): void {
    const { replica } = this;
    const cluster = this.#cluster;
    const later = (run: () => void) => cluster.queue.push(cluster.nowMs + backing.delayMs, run);
    later(() => {
      if (backing.idFor(this.index) === 0) return;
      const reply = backing.run(request, cluster.now.wallMs);
      later(() => {
        if (this.#driver?.replica !== replica || cluster.nowMs < this.#awakeMs) return;
        replica.backing?.answered(reply, this.now);
        this.wake();
      });
    });
  }

  #lookUp(replica: Replica): void {
    for (const name of replica.takeLookups(this.now)) {
      this.#cluster.queue.push(this.#cluster.nowMs + 1, () => {
        if (this.#driver?.replica !== replica) return;
        const others = this.#cluster.resolve(name, this.index)?.filter((at) => at !== this.address);
        replica.discovery.resolved(name, others, this.now.monotonicMs);
        this.wake();
      });
    }
  }

  deliver(bytes: Buffer, from: number, via: Via, arrivalMs = this.#cluster.nowMs): void {
    if (!this.running) return;
    if (this.#cluster.nowMs < this.#awakeMs) {
      const hasRoom = this.#queued.length < this.#queuedMax;
      if (hasRoom) this.#queued.push(() => this.deliver(bytes, from, via, arrivalMs));
      return;
    }
    this.#arrivalsMs.set(from, arrivalMs);
    this.arrived += 1;
    const gate = new Gate(this.driver.codec, this.replica, unusedPrng);
    if (gate.take(bytes, this.#cluster.node(from).address, via, this.now) === "taken") this.wake();
  }

  multicast(frames: readonly Frame[], copies: readonly Address[] = []): void {
    const bytes = this.#encode(frames);
    const cluster = this.#cluster;
    for (let to = 0; to < cluster.nodes.length; to++) {
      if (to === this.index || this.replica.mode === "unicast") continue;
      if (cluster.multicasts(this.index, to)) cluster.transmit(this.index, to, bytes, "multicast");
    }
    for (const address of copies) this.#send(address, bytes);
  }

  unicast(address: Address, frames: readonly Frame[]): void {
    this.#send(address, this.#encode(frames));
  }

  rejoin(): void {}

  /** What the network has not taken, as the test says. */
  sendQueueBytes = 0;

  get datagramBytesMax(): number {
    return this.#cluster.datagramBytesMax;
  }

  #send(address: Address, bytes: Buffer): void {
    const to = Number(address.split(":")[1]);
    if (this.#cluster.node(to).address !== address) return;
    this.#cluster.transmit(this.index, to, bytes, "unicast");
  }

  notify(event: CoreEvent): void {
    this.events.push(event);
  }

  #encode(frames: readonly Frame[]): Buffer {
    const bytes = this.driver.encode(frames);
    const bytesMax = datagramBytesMaxOf(frames, this.datagramBytesMax);
    assert(bytes.length <= bytesMax, "a datagram keeps its limit");
    return bytes;
  }

  #bootId(): string {
    const time = Math.floor(this.#cluster.now.wallMs).toString(16).padStart(12, "0");
    // Doubled, because the lowest bit is not part of a stamp's tag.
    const random = [this.#cluster.prng.uint32(), (this.index * 256 + this.#starts) * 2]
      .map((part) => part.toString(16).padStart(8, "0"))
      .join("")
      .slice(4);
    return time + random;
  }
}

function corrupt(bytes: Buffer, prng: Prng): void {
  const index = prng.below(bytes.length);
  bytes[index] = (bytes[index] ?? 0) ^ (1 << prng.below(8));
}

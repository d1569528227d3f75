import type { Now } from "../../../src/base/now.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { KnownMember } from "../../../src/core/membership/known-member.ts";
import type { Via } from "../../../src/core/membership/reachability.ts";
import type { Survivor } from "../../../src/core/membership/survivors.ts";
import type { Address, CoreEvent, Outbox } from "../../../src/core/outbox.ts";
import { Replica } from "../../../src/core/replica.ts";
import type { EvictionClass } from "../../../src/core/store/eviction/eviction-class.ts";
import { bootIdOf } from "../../../src/daemon/boot-id.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { Gate, type Receiver } from "../../../src/net/gate.ts";
import {
  type BootId,
  type Datagram,
  type Frame,
  type Past,
  Tag,
} from "../../../src/protocol/frames.ts";
import { tagOf } from "../../../src/session/stamp.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { clusterIdentity, Keyring, keyBytes } from "../../../src/wire/keyring.ts";
import { limits } from "../../support/limits.ts";
import { datagramBytesMaxOf } from "../../support/replica/datagram-limit.ts";
import { nodeName } from "../../support/replica/naming.ts";
import { type Machine, NodeDriver } from "../../support/replica/node-driver.ts";
import { TestCodec } from "../../support/replica/test-codec.ts";
import { FetchWatch } from "../judges/fetch-watch.ts";
import { GuardWatch } from "../judges/guard-watch.ts";
import type { Issued } from "../judges/issued.ts";
import { PaceWatch } from "../judges/pace-watch.ts";
import { RangeWatch } from "../judges/range-watch.ts";
import { StoreWatch } from "../judges/store-watch.ts";
import { StreamWatch } from "../judges/stream-watch.ts";
import { hold } from "../judges/violation.ts";
import type { ForeignOptions, SimulationOptions } from "../options.ts";
import { prngFor } from "./chance.ts";
import { cpuCosts, type Host, Process } from "./cpu.ts";
import { Inbox } from "./inbox.ts";
import { type Network, type Packet, packetOf } from "./network.ts";
import { NodeDisk } from "./node-disk.ts";
import { nodeService } from "./node-service.ts";
import type { SimBacking } from "./sim-backing.ts";
import type { Trace } from "./trace.ts";
import { VirtualClock } from "./virtual-clock.ts";

/** What a node needs of the world around it. */
export interface World {
  readonly nowMs: number;
  readonly options: SimulationOptions;
  readonly network: Network;
  readonly nodes: readonly SimNode[];
  readonly issued: Issued;
  readonly trace: Trace;
  readonly boots: Prng;
  readonly backing: SimBacking | undefined;
  readonly host: Host | undefined;
  /** Which node's socket has this address now. */
  nodeAt(address: Address): number | undefined;
  at(atMs: number, run: () => void): void;
  /** A node has taken a recorded datagram that it had not received before, of a peer that is up. */
  heardRecording(boot: BootId): void;
  /** After each turn of a node: bounds are held at every step. */
  afterTurn(node: SimNode): void;
  onEvent(node: SimNode, event: CoreEvent): void;
  onStart(node: SimNode): void;
  /** It is about to be told to leave, and it has left. */
  onLeave(node: SimNode): void;
  onLeft(node: SimNode): void;
  onEnd(node: SimNode, boot: BootId): void;
  /** Tells boots that have ended by now from others, whenever it is asked. */
  deadNow(): (boot: BootId) => boolean;
  /** A datagram leaves under this boot id. */
  sealed(boot: BootId, bytes: Buffer): void;
}

/** One start of a node: what is lost with its memory. */
export interface Life {
  readonly boot: string;
  readonly replica: Replica;
  readonly driver: NodeDriver;
  readonly service: SessionService;
  readonly codec: TestCodec;
  readonly gate: Gate;
  readonly guard: GuardWatch | undefined;
  readonly stores: StoreWatch | undefined;
  readonly streams: StreamWatch | undefined;
  readonly pace: PaceWatch;
  readonly fetches: FetchWatch | undefined;
  readonly ranges: RangeWatch | undefined;
  readonly startedMs: number;
  /** Infinity while it joins. */
  readyMs: number;
  /** When it last took itself for the slow node, whose writes wait longer. */
  patientMs: number;
  /** When it last had a large session yet to send. */
  largeUnsentMs?: number;
}

const classes: readonly EvictionClass[] = ["session", "kept", "probable", "lock", 0, 1];
const roomy = { count: 1_000_000, bytes: 1 << 28, tombstones: 100_000, stubs: 100_000 };
const idleMsDefault = 1_800_000;
/** How long a node that is told to stop waits for a successor at most. */
export const handoverMs = 20_000;
/** How long a node waits for members that may exist. Most runs are shorter than the default. */
const discoveryMs = 3_000;
const keyOf = (fill: number) => Buffer.alloc(keyBytes, fill);
const [secret, first, second] = [keyOf(1), keyOf(2), keyOf(3)];
const rings = {
  before: new Keyring({ identity: secret, use: first, open: [second] }),
  after: new Keyring({ identity: secret, use: second, open: [first] }),
  another: new Keyring({ identity: secret, use: keyOf(4), open: [] }),
};

/** One host with its clock and its receive buffer; a replica runs on it, or does not. */
export class SimNode implements Outbox {
  readonly index: number;
  readonly clock = new VirtualClock();
  readonly inbox: Inbox;
  readonly disk: NodeDisk | undefined;
  readonly #world: World;
  readonly #process: Process | undefined;
  #life: Life | undefined;
  starts = 0;
  #moves = 0;
  #rotated = false;
  /** Requests that wait for the end of a pause. */
  readonly #unread = new Set<() => void>();
  /** The members that its disk names. */
  #survivors: readonly Survivor[] = [];
  #successors: readonly Survivor[] = [];
  #past: Past | undefined;
  #roster: readonly KnownMember[] = [];
  bytesSent = 0;
  datagramsSent = 0;
  /** When it last went over to the time of others, and what it had stamped with it. */
  timeMovedMs = 0;

  constructor(world: World, index: number) {
    this.#world = world;
    this.index = index;
    const { buffers, laggard } = world.options.node;
    const slow = laggard === index;
    this.#process = world.host && new Process(world, world.host);
    this.inbox = new Inbox(world, (packets) => this.#turn(packets), {
      process: this.#process,
      capacity: buffers?.datagrams ?? (slow || world.host ? 256 : 4_096),
      msPerDatagram: (buffers?.msPerDatagram ?? (slow ? 0.1 : 0)) * (slow ? 10 : 1),
    });
    const { disks, seed } = world.options;
    const prng = prngFor(seed, `disk ${index}`);
    this.disk = disks === null ? undefined : new NodeDisk(world, this, disks, prng);
  }

  get hasNamesakes(): boolean {
    return this.#world.options.names === "equal";
  }

  get name(): string {
    return `node-${this.index}`;
  }

  get label(): string {
    return `node ${this.index} (start ${this.starts})`;
  }

  get hasRestarted(): boolean {
    return this.starts > 1;
  }

  get running(): boolean {
    return this.#life !== undefined;
  }

  /** Its clients are gone, and its peers are given what they lack. */
  get leaving(): boolean {
    return this.#life?.driver.state === "leaving";
  }

  /** It was told to stop, whether its clients are still served or not. */
  get ending(): boolean {
    return this.#life !== undefined && this.#life.driver.state !== "serving";
  }

  /** Whether clients find it. */
  get serving(): boolean {
    return this.running && !this.leaving;
  }

  get paused(): boolean {
    return this.inbox.busyUntilMs > this.#world.nowMs && this.inbox.paused;
  }

  get life(): Life | undefined {
    return this.#life;
  }

  /** Too small for the workload: it may give up records, nobody else may. */
  get tiny(): boolean {
    const { tiny } = this.#world.options.node;
    return tiny !== null && (tiny.node === null || tiny.node === this.index);
  }

  /** Does not even have room to remember what it does not hold. */
  get forgetful(): boolean {
    return this.tiny && this.#world.options.node.tiny?.stubs !== null;
  }

  /** For how long it remembers what was destroyed. */
  get retentionMs(): number {
    return this.#world.options.tombstoneRetentionMs;
  }

  /** What its store may hold. */
  get capacity(): Record<"count" | "bytes" | "tombstones" | "stubs", number> {
    const { tiny } = this.#world.options.node;
    if (tiny === null || !this.tiny) return { ...roomy, ...this.#world.options.apps?.aged };
    const { count, stubs } = tiny;
    const bytes = tiny.isMemory ? roomy.bytes : tiny.bytes;
    return { count, bytes, tombstones: count, stubs: stubs ?? roomy.stubs };
  }

  /** The time that it goes by; as long as it does not run, that of its machine. */
  get now(): Now {
    const { monotonicMs, wallMs } = this.clock.at(this.#world.nowMs);
    return this.#life?.replica.time.at(monotonicMs, wallMs) ?? { monotonicMs, wallMs };
  }

  /** Reads the clock as the driver does for each input, and so finds a pause. */
  look(): Now {
    const pausedMs = Math.max(this.inbox.takePause(), this.#process?.takeWait() ?? 0);
    this.#life?.replica.health.lagged(pausedMs, this.now.monotonicMs);
    if (pausedMs >= limits.pauseMsMin) {
      this.#life?.gate.resumed();
      this.#life?.replica.resumed(pausedMs, this.now);
    }
    return this.now;
  }

  /** Runs this at once, or when a pause is over, unless the process has ended by then. */
  whenRunning(run: () => void, life = this.#life): void {
    if (this.#life !== life) return;
    const again = () => void (this.#unread.delete(again) && this.whenRunning(run, life));
    if (this.paused) {
      this.#unread.add(again);
      this.#world.at(this.inbox.busyUntilMs, again);
    } else this.#onCpu(() => void (this.#life === life && run()));
  }

  /** Takes the time of a client's request from the host. */
  chargeRequest(): void {
    this.#process?.charge(cpuCosts.requestMs);
  }

  #onCpu(run: () => void): void {
    if (this.#process === undefined) run();
    else this.#process.run(run);
  }

  /** Ends a pause before its time. */
  resume(): void {
    this.inbox.resume();
    for (const again of this.#unread) this.#world.at(this.#world.nowMs, again);
  }

  /** Whether the two go by one time, and know it: before, neither takes what the other writes. */
  agreesWith(other: SimNode): boolean {
    const [own, theirs] = [this.#life, other.#life];
    if (own === undefined || theirs === undefined) return false;
    const isApart = own.replica.peers.get(theirs.boot)?.clock.isApart;
    return isApart === false && theirs.replica.peers.get(own.boot)?.clock.isApart === false;
  }

  get #rateMax(): number {
    return this.#world.options.node.rateBytesPerSecondMax ?? limits.rateBytesPerSecondDefault;
  }

  get foreign(): boolean {
    return this.#world.options.node.foreign?.node === this.index;
  }

  /** What sets it apart; another name where the rest of the run leaves no choice. */
  get #apartBy(): ForeignOptions["by"] | undefined {
    const { node, network, paths, seal } = this.#world.options;
    if (!this.foreign || node.foreign === null) return undefined;
    const { by } = node.foreign;
    if (by === "key") return seal === null ? "cluster" : "key";
    // Who is told of it, by an address or by a datagram that somebody sends on, sees it.
    const isHidden = !paths.seeds && network.replay === null && network.forge === null;
    return by === "unicast" && !isHidden ? "cluster" : by;
  }

  get #isUnicast(): boolean {
    return this.#world.options.paths.unicast || this.#apartBy === "unicast";
  }

  /** Whether its socket has joined the group. */
  get hearsGroup(): boolean {
    return this.#apartBy !== "unicast";
  }

  /** Whether all demands are made on it. */
  get correct(): boolean {
    return !this.forgetful && !this.foreign;
  }

  start(): void {
    const { nowMs, issued, options, trace } = this.#world;
    this.starts += 1;
    const boot = this.#bootId();
    const identity = clusterIdentity(this.#apartBy === "cluster" ? "another" : "simulated");
    const replica = new Replica(
      {
        boot,
        name: nodeName(options.names, this.index, this.starts),
        hashKey: identity.hashKey,
        bytesMax: this.capacity.bytes,
        countMax: this.capacity.count,
        tombstonesMax: this.capacity.tombstones,
        stubsMax: this.capacity.stubs,
        // Half of the seeds have eviction classes, spread evenly over the ids.
        classify: ({ idHash }) =>
          (options.seed % 2 === 0 ? classes[(idHash.low >>> 0) % classes.length] : undefined) ??
          "session",
        tombstoneRetentionMs: this.retentionMs,
        idleMsDefault,
        absoluteMsDefault: 0,
        mode: this.#isUnicast ? "unicast" : "multicast",
        rateBytesPerSecondMax: this.#rateMax,
        handoverMs,
        discoveryMs,
        nodesMin: options.apps?.nodesMin ?? 1,
        // The model of the store knows a write only while its command runs. Apps judge renewals.
        deferRenewals: options.apps !== null,
        seeds: options.paths.seeds ? ["all"] : [],
        isOnDisk: () => this.disk?.isKeeping === true,
        backingStore: this.#world.backing?.bridgeOf(this),
      },
      deltaCodec,
      this,
      new Prng(this.#world.boots.uint32()),
    );
    const { tiny } = options.node;
    if (this.tiny && tiny?.isMemory) replica.store.memory.memoryMax = tiny.bytes;
    const watched = options.profile !== "unsealed" && options.apps === null;
    const { label, foreign, tiny: mayEvict, retentionMs: tombstoneRetentionMs } = this;
    const watch = { label, tag: tagOf(boot), foreign, tombstoneRetentionMs, mayEvict };
    const ring = this.#ring;
    const sealed = clusterIdentity(identity.name, secret);
    const codec = new TestCodec(boot, ring === undefined ? identity : sealed, ring);
    const receiver: Receiver = {
      peers: replica.peers,
      receive: (datagram, source, now, via) => {
        this.#watch(datagram, () => replica.receive(datagram, source, now, via));
      },
    };
    const driver = new NodeDriver(replica, codec, this.#world, this.#machine);
    this.#life = {
      boot,
      replica,
      driver,
      service: nodeService(this, driver),
      codec,
      gate: new Gate(codec, receiver, prngFor(options.seed, `gate ${boot}`)),
      guard: watched ? new GuardWatch(label, replica, this.#world.deadNow()) : undefined,
      stores: watched ? new StoreWatch(replica.store, issued, watch) : undefined,
      streams: watched ? new StreamWatch(label) : undefined,
      pace: new PaceWatch(label, this, this.#rateMax, this.now.monotonicMs),
      fetches: watched ? new FetchWatch(label, nowMs) : undefined,
      ranges: watched ? new RangeWatch() : undefined,
      startedMs: nowMs,
      readyMs: Number.POSITIVE_INFINITY,
      patientMs: Number.NEGATIVE_INFINITY,
    };
    trace.note(nowMs, "start", this.index, boot);
    this.#world.onStart(this);
    this.disk?.start(this.#life);
    this.#recall(replica);
    this.#world.backing?.tell(this);
    replica.start(this.now);
    this.resolveSeeds();
    this.wake();
  }

  #recall({ evidence, roster, successors, histories }: Replica): void {
    const contacts = this.#past?.contacts ?? [];
    evidence.recall(this.#survivors, contacts[0]?.atMs ?? 0);
    successors.recall(this.#successors, contacts);
    if (this.#past !== undefined) histories.recall(this.#past);
    roster.recall(this.#roster);
  }

  /** Where the configured names lead to now. */
  resolveSeeds(): void {
    const { nodes, options } = this.#world;
    if (!options.paths.seeds) return;
    // As the driver: a node does not greet itself.
    const others = nodes.filter((node) => node !== this).map(({ address }) => address);
    this.#life?.replica.discovery.resolved("all", others, this.now.monotonicMs);
  }

  /** Its interface gets another address; the sockets are open there at once. */
  move(): void {
    const { nowMs, trace } = this.#world;
    this.#moves += 1;
    trace.note(nowMs, "move", this.index, this.#moves);
    const { replica } = this.#life ?? {};
    replica?.membership.greeter.hurry(this.now.monotonicMs);
    if (this.inbox.busyUntilMs <= nowMs) this.wake();
  }

  /** From now on the cluster's second key seals; both open all the time. */
  rotate(): void {
    this.#rotated = true;
    if (this.#ring !== undefined) this.#life?.codec.rekey(this.#ring);
  }

  get #ring(): Keyring | undefined {
    if (this.#world.options.seal === null) return undefined;
    if (this.#apartBy === "key") return rings.another;
    return this.#rotated ? rings.after : rings.before;
  }

  /** Like SIGKILL: nothing is said to anybody, and nothing in memory survives. */
  crash(): void {
    this.#world.trace.note(this.#world.nowMs, "crash", this.index, 0);
    this.#stop();
  }

  /** Like SIGTERM: clients are served until somebody else has everything. */
  leave(): void {
    const life = this.#life;
    if (life === undefined || this.ending) return;
    const { nowMs, trace } = this.#world;
    trace.note(nowMs, "hand over", this.index, 0);
    this.#world.onLeave(this);
    life.driver.handOver();
  }

  #leaveNow(): void {
    const { nowMs, trace } = this.#world;
    trace.note(nowMs, "left", this.index, 0);
    this.#world.onLeft(this);
    this.#stop();
  }

  #stop(): void {
    if (this.#life !== undefined) this.#world.onEnd(this, this.#life.boot);
    if (this.disk && this.#life) {
      this.#survivors = this.#life.replica.evidence.membersToRecall();
      this.#roster = this.#life.replica.roster.members();
      const { successors, histories, join } = this.#life.replica;
      this.#successors = successors.toRecall();
      if (join.phase !== "joining") this.#past = histories.excerpt(this.now.wallMs);
    }
    this.disk?.stop();
    this.#life?.driver.stop();
    this.#life = undefined;
    this.inbox.clear();
  }

  setClock(change: (clock: VirtualClock) => void): void {
    const { nowMs, trace } = this.#world;
    change(this.clock);
    trace.note(nowMs, "clock", this.index, Math.round(this.clock.aheadMs(nowMs) * 1_000));
  }

  /** Ends a turn. Call it after using the replica directly. */
  wake(): void {
    this.#life?.driver.tick();
  }

  readonly #machine: Machine = {
    now: () => this.now,
    beforeTick: () => {
      this.look();
      this.#process?.charge(cpuCosts.turnMs + cpuCosts.turnMsPerPeer * this.#world.nodes.length);
      return true;
    },
    afterTick: () => {
      const { streams, fetches, replica } = this.#life as Life;
      streams?.ticked(this.#world.nowMs);
      fetches?.checkHeld(replica.buffers.absences ?? 0, this.#world.nowMs);
      this.#world.afterTurn(this);
    },
    onLeaving: () => this.#world.trace.note(this.#world.nowMs, "leave", this.index, 0),
    onLeft: () => this.#leaveNow(),
    busyUntilMs: () => this.inbox.busyUntilMs,
    whenRunning: (run) => this.whenRunning(run),
  };

  multicast(frames: readonly Frame[], copies: readonly Address[] = []): void {
    const { network } = this.#world;
    const fanOut = copies.length + (this.#isUnicast ? 0 : 1);
    const packet = this.#pack(frames, "multicast", fanOut);
    const receivers = copies.flatMap((address) => this.#world.nodeAt(address) ?? []);
    if (!this.#isUnicast) {
      this.#count(packet);
      network.multicast(packet, receivers);
    } else if (packet.numbered) {
      // Who is down for this node is sent nothing, and asks for it all once it hears of it.
      const others = this.#world.nodes.filter((node) => node !== this && node.running);
      network.lostNumbered += others.filter((node) => !receivers.includes(node.index)).length;
    }
    for (const address of copies) this.#send(address, { ...packet, via: "unicast" });
  }

  unicast(address: Address, frames: readonly Frame[]): void {
    this.#send(address, this.#pack(frames, "unicast", 1, address));
  }

  /** What the network keeps from a node it keeps from it whatever that does. */
  rejoin(): void {}

  /** The network of the simulation takes everything. */
  readonly sendQueueBytes = 0;

  get datagramBytesMax(): number {
    return this.#world.options.wide !== null ? limits.datagramBytesMax : limits.datagramBytesUsual;
  }

  /** The same after each start. */
  get address(): Address {
    return `node:${this.index}:${this.#moves}`;
  }

  #count({ bytes }: Packet): void {
    this.bytesSent += bytes.length;
    this.datagramsSent += 1;
    this.#process?.charge(cpuCosts.sendMs);
  }

  #send(address: Address, packet: Packet): void {
    this.#count(packet);
    const { network } = this.#world;
    const to = this.#world.nodeAt(address);
    if (to !== undefined) network.unicast(to, packet);
    else network.misdirected(Number(address.split(":")[1]), packet);
  }

  notify(event: CoreEvent): void {
    this.#world.trace.note(this.#world.nowMs, event.event, this.index, 0);
    if (event.event === "ready" && this.#life !== undefined) this.#life.readyMs = this.#world.nowMs;
    if (event.event === "time_followed") {
      this.timeMovedMs = this.#world.nowMs;
      this.disk?.timeMoved();
    }
    this.#world.onEvent(this, event);
  }

  /** Datagrams of one turn of the event loop, then one tick. */
  #turn(packets: readonly Packet[]): void {
    if (this.#life === undefined) return;
    this.#process?.charge(cpuCosts.receiveMs * packets.length);
    for (const packet of packets) this.#receive(this.#life, packet);
    this.#life.driver.tick(true);
  }

  #receive(life: Life, packet: Packet): void {
    const { network, nowMs, options, trace } = this.#world;
    // Without a seal the simulation itself is the seal.
    if (!packet.intact && options.profile !== "unsealed" && options.seal === null) return;
    trace.note(nowMs, "receive", this.index, packet.checksum);
    // A buffer of its own, made worthless afterwards: whoever keeps a view into it shows.
    const bytes = Buffer.from(packet.bytes);
    const passage = life.gate.take(bytes, packet.source, packet.via, this.look());
    bytes.fill(0xee);
    if (passage === "taken" && packet.isRecording) {
      const boot = life.codec.bootOf(packet.bytes);
      if (life.replica.peers.get(boot)?.state === "up") this.#world.heardRecording(boot);
      // A new process cannot tell a recorded fragment of a large session from one that was just sent.
      if (packet.hasLargeFragment) network.largeSentMs = nowMs;
    }
    // The sender has moved, and this node does not know that yet.
    if (passage === "strayed" && !packet.isRecording) network.misdirected(this.index, packet);
    else if (passage === "strayed") network.lost(packet);
    if (options.profile === "unsealed") return;
    const fact = () => `${this.label} takes in what nobody sent`;
    hold(packet.intact || passage !== "taken", "only-the-authentic-is-taken", fact);
    hold(passage !== "cloned", "nobody-is-a-clone", () => `${this.label} believes to be one`);
  }

  #watch(datagram: Datagram, receive: () => void): void {
    const life = this.#life;
    if (life === undefined) throw new Error("a node that does not run receives nothing");
    if (life.guard === undefined) receive();
    else {
      this.#listen(life, datagram);
      life.guard.receive(datagram, this.#world.nowMs, receive);
    }
  }

  #listen({ replica, streams, fetches, ranges }: Life, { boot, frames }: Datagram): void {
    const peer = replica.peers.get(boot);
    if (peer === undefined) streams?.forget(boot);
    const isTaken = peer?.trusted === true;
    streams?.received(boot, frames, isTaken);
    if (!isTaken) return;
    fetches?.received(frames, this.#world.nowMs);
    ranges?.received(frames);
  }

  #pack(frames: readonly Frame[], via: Via, fanOut: number, to = ""): Packet {
    const life = this.#life;
    if (life === undefined) throw new Error("a node that does not run sends nothing");
    const { nowMs, trace } = this.#world;
    const bytes = life.driver.encode(frames);
    const seal = this.#world.options.seal === null ? limits.sealBytes : 0;
    this.#world.sealed(life.boot, bytes);
    hold(
      bytes.length + seal <= datagramBytesMaxOf(frames, this.datagramBytesMax),
      "datagrams-keep-their-size",
      () => `${this.label} sends ${bytes.length} bytes`,
    );
    const sendsCopies = this.#isUnicast || life.replica.counters.paths.copiesGranted > 0;
    if (life.streams?.isProbe(life.replica.counters.consistency.probes) === false) {
      const isAwaited = life.replica.barrier.awaitsAll;
      life.streams.sent(frames, nowMs, sendsCopies ? to : "", isAwaited);
    }
    life.pace.sent(frames, bytes.length, fanOut, this.now.monotonicMs);
    life.fetches?.sent(frames, nowMs);
    life.ranges?.sent(frames);
    const { network } = this.#world;
    const hasLargeFragment = frames.some(
      (frame) => frame.tag === Tag.fragment && isLarge(frame.count, frame),
    );
    if (hasLargeFragment) network.largeSentMs = nowMs;
    for (const frame of frames) {
      if (frame.tag === Tag.chunk && isLarge(frame.index, frame)) network.longTransferMs = nowMs;
    }
    const numbered = frames.some(({ tag }) => tag === Tag.delta || tag === Tag.fragment);
    const packet = packetOf({
      from: this.index,
      source: this.address,
      via,
      bytes,
      sealedBytes: bytes.length + seal,
      numbered,
      hasLargeFragment,
    });
    trace.note(nowMs, "send", this.index, packet.checksum);
    return packet;
  }

  /** Start time, then chance; the last bytes also tell the node, so that tags never collide. */
  #bootId(): string {
    const { wallMs } = this.clock.at(this.#world.nowMs);
    const chance = this.#world.boots.uint32().toString(16).padStart(8, "0");
    const own = (this.index * 256 + this.starts * 2).toString(16).padStart(4, "0");
    const random = Buffer.from(chance.slice(4) + chance.slice(0, 4) + own, "hex");
    return bootIdOf(Math.max(0, Math.floor(wallMs)), random);
  }
}

/** Whether so many pieces of this size exceed a small session. */
function isLarge(count: number, { bytes }: { readonly bytes: Uint8Array }): boolean {
  return count * bytes.length > limits.smallRecordBytesMax;
}

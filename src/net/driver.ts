import type { Now } from "../base/now.ts";
import type { OperatorError } from "../base/operator-error.ts";
import { Prng } from "../base/prng.ts";
import type { Linger } from "../core/lifecycle/handover.ts";
import type { Via } from "../core/membership/reachability.ts";
import type { Address, CoreEvent, Outbox } from "../core/outbox.ts";
import { Replica, type ReplicaOptions } from "../core/replica.ts";
import { type BootId, type Frame, Tag } from "../protocol/frames.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { stampTimeOf } from "../session/stamp.ts";
import { DatagramCodec } from "../wire/datagram-codec.ts";
import { deltaCodec } from "../wire/delta-codec.ts";
import type { ClusterIdentity, Keyring } from "../wire/keyring.ts";
import { parseAddress } from "./address.ts";
import { FloodShield } from "./flood-shield.ts";
import { Gate, type GateReject } from "./gate.ts";
import { limits } from "./limits.ts";
import { PauseDetector } from "./pause-detector.ts";
import { SeedResolver, type SeedResolverOptions } from "./seed-resolver.ts";
import { Uplink, type UplinkOptions } from "./uplink.ts";

export interface DriverOptions {
  readonly replica: Omit<ReplicaOptions, "hashKey" | "boot">;
  readonly boot: BootId;
  /** The secret seed of all random numbers that the replica draws, nonces of proofs included. */
  readonly seed: readonly [number, number, number];
  readonly cluster: ClusterIdentity;
  /** Undefined: datagrams are not sealed. */
  readonly keyring: Keyring | undefined;
  readonly uplink: Omit<UplinkOptions, "onMoved">;
  /** How the configured peers are resolved. */
  readonly seeds: SeedResolverOptions;
  readonly onEvent: (event: CoreEvent) => void;
  /** Another process has this one's boot id. Nothing more is sent under it. */
  readonly onCloned: () => void;
  /** This process has not run between these two monotonic times. */
  readonly onPaused: (beganMs: number, endedMs: number, sleptMs: number) => void;
  /** The sockets of this node were opened anew, possibly at another address. */
  readonly onMoved: (address: Address) => void;
}

/**
 * Runs a replica on real sockets and in real time. This is the only place with a timer. All input
 * of one turn of the event loop is taken in first, and then one tick at the end of the turn sends
 * what it led to. So a lone write leaves at once and a burst leaves in full datagrams, without a
 * delay that somebody would have to tune.
 *
 * If another process sends under this one's boot id, a machine was copied while it ran, and the two
 * would use nonces twice. Then this process stops. A supervisor starts it again with a new boot id,
 * and the peers give back all that it had.
 */
export class Driver implements Outbox {
  readonly replica: Replica;
  readonly seeds: SeedResolver;
  readonly shield: FloodShield;
  readonly #uplinkOptions: UplinkOptions;
  readonly #codec: DatagramCodec;
  readonly #gate: Gate;
  readonly #onEvent: (event: CoreEvent) => void;
  readonly #onCloned: () => void;
  readonly #onPaused: DriverOptions["onPaused"];
  readonly #pauses = new PauseDetector();
  #uplink: Uplink | undefined;
  #turn: NodeJS.Immediate | undefined;
  /** The number of inputs since the last tick. */
  #inputs = 0;
  /** Whether they were all of the kind for which `Replica.tickWrites` is enough. */
  #areWrites = true;
  /** The deadline after the last tick. The timer may be set for an earlier one. */
  #dueMs = Number.POSITIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;
  #timerAtMs = Number.POSITIVE_INFINITY;
  #lookupsDueMs = Number.NEGATIVE_INFINITY;
  #closed = false;
  #closing: Promise<void> | undefined;
  #onLeft = (): void => {};
  #onHandedOver: (() => void) | undefined;

  /** Commands are accepted from now on. What they lead to is sent after `open`. */
  constructor(options: DriverOptions) {
    this.#uplinkOptions = {
      ...options.uplink,
      onMoved: (address) => {
        options.onMoved(address);
        this.#onMoved();
      },
    };
    this.#codec = new DatagramCodec(options.boot, options.cluster, options.keyring);
    this.#onEvent = options.onEvent;
    this.#onCloned = options.onCloned;
    this.#onPaused = options.onPaused;
    const replicaOptions = {
      ...options.replica,
      boot: options.boot,
      hashKey: options.cluster.hashKey,
    };
    const prng = new Prng(options.seed);
    this.replica = new Replica(replicaOptions, deltaCodec, this, prng);
    this.replica.keys = options.keyring?.fingerprints ?? [];
    this.#gate = new Gate(this.#codec, this.replica, prng);
    this.shield = new FloodShield({
      narrow: (hosts) => this.#uplink?.narrow(hosts) ?? false,
      widen: () => this.#uplink?.widen(),
    });
    this.seeds = new SeedResolver(options.seeds);
  }

  /** Opens the sockets and joins the cluster. */
  async open(): Promise<void> {
    this.#uplink = await Uplink.open(this.#uplinkOptions, (bytes, source, via) =>
      this.#receive(bytes, source, via),
    );
    this.replica.discovery.ownAddress = this.#uplink.address;
    this.replica.start(this.now());
    this.wake();
  }

  /** The time of the cluster, which the replica follows. All input asks for it, and so finds a pause. */
  now(): Now {
    const machineMs = Date.now();
    const now = this.replica.time.at(performance.now(), machineMs);
    const { lookedMs } = this.#pauses;
    const pausedMs = this.#pauses.look(now.monotonicMs, machineMs);
    if (pausedMs > 0 && this.#uplink !== undefined) {
      const sleptMs = Math.max(0, pausedMs - (now.monotonicMs - lookedMs));
      this.#onPaused(lookedMs, now.monotonicMs, sleptMs);
      this.#gate.resumed();
      this.replica.resumed(pausedMs, now);
      this.wake();
    }
    return now;
  }

  /**
   * Call it after each input: a tick follows once this turn's input is complete. A turn may read a
   * socket many times, so after much input the tick comes at once.
   */
  wake(): void {
    this.#areWrites = false;
    this.wakeForWrites();
  }

  /** The same after a datagram, a write to a session, or a wait for its confirmation. */
  wakeForWrites(): void {
    this.#inputs += 1;
    if (this.#inputs === limits.inputsPerTickMax) queueMicrotask(this.#tickAtOnce);
    if (this.#turn !== undefined || this.#closed) return;
    this.#turn = setImmediate(this.#tick);
  }

  /** Seals and opens with these keys from now on, and says so in the next heartbeat. */
  rekey(ring: Keyring): void {
    this.#codec.rekey(ring);
    this.replica.keys = ring.fingerprints;
  }

  /** How many datagrams were dropped, by reason. */
  get rejects(): Readonly<Partial<Record<GateReject, number>>> {
    return this.#gate.rejects;
  }

  /** Where the last dropped datagram came from, for the reasons for which that is known. */
  get rejectedFrom(): Readonly<Partial<Record<GateReject, Address>>> {
    return this.#gate.rejectedFrom;
  }

  /** The sizes of buffers. */
  get buffers() {
    return { ...this.replica.buffers, ...this.#gate.buffers };
  }

  get transport():
    | Pick<Uplink, "address" | "counters" | "receiveBufferBytes" | "unicast">
    | undefined {
    return this.#uplink;
  }

  /** Why this node has no network at present. */
  get networkTrouble(): OperatorError | undefined {
    return this.#uplink?.trouble;
  }

  multicast(frames: readonly Frame[], copies: readonly Address[] = []): void {
    const bytes = this.#encode(frames);
    const tag = frames[0]?.tag;
    const isData = tag === Tag.delta || tag === Tag.fragment;
    this.#uplink?.multicast(bytes, !isData || frames[1]?.tag === Tag.heartbeat);
    for (const address of copies) this.#uplink?.unicast(address, bytes);
    this.#sent();
  }

  rejoin(): void {
    this.#uplink?.rejoin();
  }

  get datagramBytesMax(): number {
    return this.#uplink?.datagramBytesMax ?? protocolLimits.datagramBytesUsual;
  }

  get sendQueueBytes(): number {
    return this.#uplink?.queuedBytes ?? 0;
  }

  unicast(address: Address, frames: readonly Frame[]): void {
    const bytes = this.#encode(frames);
    const first = frames[0];
    if (first?.tag === Tag.heartbeat && first.hello) this.#watchGreeting(bytes, address);
    this.#uplink?.unicast(address, bytes);
    this.#sent();
  }

  notify(event: CoreEvent): void {
    this.#onEvent(event);
  }

  /** Resolves when another node has everything, or when waiting for that is of no use. */
  handOver(linger?: Linger): Promise<void> {
    return new Promise((resolve) => {
      this.#onHandedOver = resolve;
      if (this.#closed) resolve();
      this.replica.handOver(this.now(), linger);
      this.wake();
    });
  }

  /** Leaves the cluster and closes the sockets. Further calls return the same promise. */
  close(): Promise<void> {
    this.#closing ??= new Promise<void>((resolve) => {
      this.#onLeft = resolve;
      if (this.#closed) resolve();
      this.replica.leave(this.now());
      this.wake();
    }).then(() => this.#uplink?.close());
    return this.#closing;
  }

  /** NAT rewrites the source, so only the greeting itself tells which address has led back here. */
  #watchGreeting(bytes: Buffer, address: Address): void {
    this.#gate.expectEcho(bytes, () => {
      this.replica.discovery.seeds.noteOwn(address);
      this.wake();
    });
  }

  #lookUp(names: readonly string[]): void {
    for (const name of names) {
      void this.seeds.resolve(name, this.#uplink?.address ?? "").then((addresses) => {
        this.replica.discovery.resolved(name, addresses, this.now().monotonicMs);
        this.wake();
      });
    }
  }

  /** Peers know this node at its former address, and names may resolve differently from here. */
  #onMoved(): void {
    const { discovery, greeter } = this.replica.membership;
    const { monotonicMs } = this.now();
    discovery.ownAddress = this.#uplink?.address;
    this.#lookUp(discovery.seeds.takeDue(0, monotonicMs));
    greeter.hurry(monotonicMs);
    // A recreated interface has a new hardware address, which a peer's host learns only from a unicast.
    for (const { address } of this.replica.peers.up()) greeter.greet(address);
    this.wake();
  }

  #encode(frames: readonly Frame[]): Buffer {
    // The replica is at work, and must not be told of a pause now.
    const { wallMs } = this.replica.time.at(performance.now(), Date.now());
    const clock = Math.max(this.replica.clockTime, stampTimeOf(wallMs));
    return this.#codec.encodeInPlace(frames, clock);
  }

  /** The kernel takes nearly every datagram at once. */
  #sent(): void {
    if (this.sendQueueBytes > 0) this.#codec.detachBuffer();
  }

  #receive(bytes: Buffer, source: Address | undefined, via: Via): void {
    if (this.#closed) return;
    const now = this.now();
    const isOther = source !== undefined && this.#uplink?.isOurs(source, via) === false;
    const passage = isOther
      ? this.#gate.refuse("other_network", source)
      : this.#gate.take(bytes, source, via, now);
    if (passage === "taken" && source !== undefined) this.#uplink?.heard(source);
    if (passage === "taken") this.wakeForWrites();
    else if (passage === "cloned") this.#stopAsClone();
    else if (passage === "twin") this.#tellTwins(bytes, source);
    else if (passage !== "own" && via === "multicast") {
      if (this.shield.refused(now.monotonicMs)) this.wake();
    }
  }

  /** The hosts of peers that are up, or were and may come back. */
  readonly #memberHosts = (): Set<string> => {
    const hosts = new Set<string>();
    for (const peer of this.replica.peers.all()) {
      if (peer.wasUp && peer.state !== "left") hosts.add(parseAddress(peer.address).host);
    }
    return hosts;
  };

  readonly #isAlone = (): boolean => this.replica.peers.up().next().done === true;

  /**
   * Two processes with one boot id hardly hear each other, since they may even have the same
   * address. So each is sent what the other has sealed, byte for byte, and finds out by itself.
   */
  #tellTwins(bytes: Buffer, source: Address | undefined): void {
    const known = this.replica.peers.onTwin(this.#codec.bootOf(bytes));
    for (const address of new Set([known, source])) {
      if (address !== undefined) this.#uplink?.unicast(address, bytes);
    }
  }

  /** Stops sending before anything else, since two senders under one sub-key use nonces twice. */
  #stopAsClone(): void {
    this.#closed = true;
    clearImmediate(this.#turn);
    clearTimeout(this.#timer);
    this.#onHandedOver?.();
    this.#onLeft();
    this.#onCloned();
  }

  readonly #tickAtOnce = (): void => {
    clearImmediate(this.#turn);
    this.#tick();
  };

  readonly #tick = (): void => {
    this.#turn = undefined;
    this.#inputs = 0;
    if (this.#closed || this.#uplink === undefined) return;
    const now = this.now();
    const areWrites = this.#areWrites;
    this.#areWrites = true;
    this.#dueMs = (areWrites ? this.replica.tickWrites(now) : undefined) ?? this.#tickAll(now);
    if (this.#closed) return;
    if (this.#dueMs <= now.monotonicMs) this.wakeForWrites();
    else this.#arm(now.monotonicMs);
  };

  /** Returns the deadline. Each heartbeat of this node leads here. */
  #tickAll(now: Now): number {
    const { replica } = this;
    const { monotonicMs } = now;
    replica.tick(now);
    if (monotonicMs >= this.#lookupsDueMs) {
      this.#lookupsDueMs = monotonicMs + limits.seedLookMs;
      this.#lookUp(replica.takeLookups(now));
    }
    this.shield.tick(monotonicMs, this.#memberHosts);
    this.#uplink?.tick(monotonicMs, this.#isAlone);
    if (replica.mayLeave) this.#onHandedOver?.();
    if (replica.hasLeft) {
      this.#closed = true;
      clearTimeout(this.#timer);
      this.#onLeft();
    }
    const lookMs = replica.isSearching ? this.#lookupsDueMs : Number.POSITIVE_INFINITY;
    return Math.min(replica.deadline(), lookMs);
  }

  /**
   * The timer also reads the clock while nothing else does, so that only a pause looks like one. An
   * earlier timer is left alone, since Node would wake for it even if it were cleared.
   */
  #arm(nowMs: number): void {
    const waitMs = Math.min(this.#dueMs - nowMs, this.#pauses.sleepMsMax(nowMs));
    if (this.#timer !== undefined && this.#timerAtMs <= nowMs + waitMs) return;
    clearTimeout(this.#timer);
    this.#timerAtMs = nowMs + waitMs;
    this.#timer = setTimeout(this.#onTimer, Math.max(1, Math.ceil(waitMs)));
  }

  /** The sockets are read before the tick, so that no answer that is here counts as overdue. */
  readonly #onTimer = (): void => {
    this.#timer = undefined;
    const { monotonicMs } = this.now();
    const lagMs = monotonicMs - this.#timerAtMs;
    this.replica.health.lagged(lagMs, monotonicMs);
    this.#pauses.timerFired(lagMs, monotonicMs);
    if (monotonicMs >= this.#dueMs) this.wake();
    else this.#arm(monotonicMs);
  };
}

import { type Now, wholeMs } from "../base/now.ts";
import type { Prng } from "../base/prng.ts";
import type { DeltaCodec } from "../protocol/delta-codec.ts";
import { type BootId, type Datagram, type Heartbeat, type Phase, Tag } from "../protocol/frames.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { HybridClock } from "../session/hybrid-clock.ts";
import { stampWallMs, tagOf } from "../session/stamp.ts";
import { Backing } from "./backing/backing.ts";
import type { BackingStore } from "./backing/backing-store.ts";
import { type BackingSeam, noBacking } from "./backing/seam.ts";
import { KeyCommands } from "./commands/key-commands.ts";
import { Sessions } from "./commands/sessions.ts";
import { WriteBarrier } from "./consistency/write-barrier.ts";
import { Counters } from "./counters.ts";
import { Dispatch } from "./dispatch.ts";
import { Intake } from "./intake.ts";
import { LocalHealth } from "./latency/local-health.ts";
import { RetryBudget } from "./latency/retry-budget.ts";
import { SlowPeers } from "./latency/slow-peers.ts";
import { Leases } from "./leases/leases.ts";
import { Departure } from "./lifecycle/departure.ts";
import type { Linger } from "./lifecycle/handover.ts";
import { Join } from "./lifecycle/join.ts";
import { limits as lifecycleLimits } from "./lifecycle/limits.ts";
import { Restoration } from "./lifecycle/restoration.ts";
import { SoleWrites } from "./lifecycle/sole-writes.ts";
import { type GossipMode, Group } from "./membership/group.ts";
import { HeartbeatSchedule } from "./membership/heartbeat-schedule.ts";
import { limits } from "./membership/limits.ts";
import { Membership, type MembershipOptions } from "./membership/membership.ts";
import type { Peer } from "./membership/peer.ts";
import type { Via } from "./membership/reachability.ts";
import { Messages } from "./messages/messages.ts";
import type { Address, Outbox } from "./outbox.ts";
import { peerObserver } from "./peer-observer.ts";
import { isSteady } from "./peer-view.ts";
import { Fetcher } from "./reads/fetcher.ts";
import { Freshness } from "./reads/freshness.ts";
import { Reads } from "./reads/reads.ts";
import { AntiEntropy } from "./reconcile/anti-entropy.ts";
import { BaseMisses } from "./reconcile/base-misses.ts";
import { Donor } from "./reconcile/donor.ts";
import { Puller } from "./reconcile/puller.ts";
import { Refill } from "./reconcile/refill.ts";
import { Separations } from "./reconcile/separations.ts";
import { Renewals } from "./renewals/renewals.ts";
import { Stability } from "./renewals/stability.ts";
import { Reunion } from "./reunion/reunion.ts";
import { isRoutine } from "./routine.ts";
import { OlderCopies } from "./store/expiry/older-copies.ts";
import { latestOf, Store, type StoreOptions } from "./store/store.ts";
import { Gaps } from "./stream/gaps.ts";
import { limits as streamLimits } from "./stream/limits.ts";
import { OutgoingStream } from "./stream/outgoing-stream.ts";
import { Pacer } from "./stream/pacer.ts";
import { receiveBuffersOf, receiverOf } from "./stream/peer-stream.ts";
import { RateControl } from "./stream/rate-control.ts";
import { Sweep } from "./sweep.ts";
import { ClusterTime } from "./time/cluster-time.ts";
import { TimeAgreement } from "./time/time-agreement.ts";

export interface ReplicaOptions extends StoreOptions, MembershipOptions {
  readonly boot: BootId;
  readonly name: string;
  readonly idleMsDefault: number;
  readonly absoluteMsDefault: number;
  /** The longest time that a stopping node waits for a successor. */
  readonly handoverMs?: number;
  /** The highest rate of deltas and repairs, with each copy counted. */
  readonly rateBytesPerSecondMax?: number;
  /** If set, this node acts as a cache of the backing store. */
  readonly backingStore?: BackingStore | undefined;
  /** If false, this node sends only whole values. */
  readonly differences?: boolean;
  /** If false, each renewal is sent at once. */
  readonly deferRenewals?: boolean;
  /** Whether this node's sessions are on its disk, apart from the latest changes. */
  isOnDisk?(): boolean;
}

interface TimedPart {
  readonly dueMs?: number;
  tick?(nowMs: number, now: Now): void;
  resumed?(pausedMs: number, nowMs: number, now: Now): void;
}

/** Holds the arguments of `Replica`, so that the initializers of its fields can use them. */
class ReplicaArguments {
  protected readonly options: ReplicaOptions;
  protected readonly codec: DeltaCodec;
  protected readonly shell: Outbox;
  protected readonly prng: Prng;

  constructor(options: ReplicaOptions, codec: DeltaCodec, shell: Outbox, prng: Prng) {
    this.options = options;
    this.codec = codec;
    this.shell = shell;
    this.prng = prng;
  }
}

/**
 * One node of the cluster, as a pure state machine. Datagrams, commands and the time go in;
 * datagrams and events come out through the outbox. It never blocks, never throws on a peer's
 * bytes, and behaves identically for the same inputs.
 *
 * The caller passes in the current time as read from `time`. It calls `tick` once after each batch
 * of `receive` and command calls, and again no later than `deadline`.
 *
 * The fields make the parts in the order of their dependencies. A part reaches a later one only
 * through a callback.
 */
export class Replica extends ReplicaArguments {
  readonly counters = new Counters();
  /** Fingerprints of this node's keys, the one that seals first; see `Heartbeat`. */
  keys: readonly number[] = [];
  readonly time = new ClusterTime();
  /** The I/O layer reports timer lag here. */
  readonly health = new LocalHealth();
  #now: Now = { monotonicMs: 0, wallMs: 0 };
  /** Until when `tickWrites` may replace `tick`, or undefined if not computed since the last tick. */
  #routineUntilMs: number | undefined = Number.NEGATIVE_INFINITY;
  readonly #tag = tagOf(this.boot);
  readonly #nodesMin = this.options.nodesMin ?? 1;
  readonly #budget = new RetryBudget(this.health, this.counters);
  readonly #clock = new HybridClock(protocolLimits.clockDriftMsMax);
  readonly #phase = (): Phase => this.phase;
  readonly #heartbeat = (hello = false): Heartbeat => this.#makeHeartbeat(hello);
  readonly #lost = (peer: Peer): void => this.#antiEntropy.suspect(peer, this.#now.monotonicMs);
  /** All parts send through the group, which knows the paths to all peers. */
  readonly #group = new Group(this.mode, this.shell, this.counters);
  readonly store: Store = new Store(this.options, this.codec, this.counters, {
    evicted: (id) => this.fetcher.discardAnswers(id),
    backing: () => this.#backing,
  });
  readonly #olderCopies: OlderCopies = new OlderCopies(this.store, () => this.sessions.mayBeBehind);
  readonly membership: Membership = new Membership(
    {
      boot: this.boot,
      name: this.options.name,
      outbox: this.#group,
      budget: this.#budget,
      prng: this.prng,
      counters: this.counters,
      heartbeat: this.#heartbeat,
      observer: peerObserver,
    },
    this.options,
  );
  readonly peers = this.membership.peers;
  readonly discovery = this.membership.discovery;
  readonly roster = this.membership.roster;
  readonly evidence = this.membership.evidence;
  /** The shared dependencies, from which each part selects with `Uses`. */
  readonly #common = {
    boot: this.boot,
    nodesMin: this.#nodesMin,
    peers: this.peers,
    outbox: this.#group,
    budget: this.#budget,
    prng: this.prng,
    counters: this.counters,
    phase: this.#phase,
    heartbeat: this.#heartbeat,
  };
  readonly separations: Separations = new Separations({
    ...this.#common,
    discovery: this.discovery,
    returned: (fromMs) => this.#backing.scans.loadOwners(this.sessions.ownersEndedSince(fromMs)),
  });

  // Writes leave as numbered deltas, as fast as the pacer allows.
  readonly #heartbeats = new HeartbeatSchedule(this.prng);
  readonly #pacer = new Pacer(
    this.options.rateBytesPerSecondMax ?? streamLimits.rateBytesPerSecondDefault,
  );
  readonly #receivers = { up: () => Array.from(this.peers.up(), receiverOf) };
  readonly #rateControl = new RateControl(this.#pacer, this.counters);
  readonly #outgoing: OutgoingStream = new OutgoingStream(
    {
      boot: this.boot,
      tag: this.#tag,
      keeper: this.store.records,
      makesDifferences: () => this.#areDifferencesOfUse(),
      packed: (block) => this.store.journal.sent(block),
      givenUp: (record) => {
        this.barrier.givenUp(Math.max(latestOf(record), record.dirtySince ?? 0));
        this.#backing.unsent(this.#now);
      },
    },
    this.codec,
    this.#pacer,
    this.#group,
    this.counters,
  );
  readonly #gaps = new Gaps({
    ...this.#common,
    onLost: this.#lost,
  });

  // Commands of clients and deltas of peers are merged into the same store.
  readonly renewals: Renewals = new Renewals(
    {
      tag: this.#tag,
      store: this.store,
      stream: this.#outgoing,
      defersRenewals: () =>
        this.options.deferRenewals !== false &&
        this.join.phase === "ready" &&
        !this.#departure.handover.hasBegun,
      renewed: (record, delta) => this.#backing.wrote(record, delta),
    },
    this.counters,
  );
  readonly #stability: Stability = new Stability({
    tag: this.#tag,
    store: this.store,
    peers: this.peers,
    committedTime: () => this.barrier.committedTime,
  });
  /** Executes client commands. Callers must pass `reads.check` first. */
  readonly sessions: Sessions = new Sessions(
    {
      tag: this.#tag,
      idleMsDefault: this.options.idleMsDefault,
      absoluteMsDefault: this.options.absoluteMsDefault,
    },
    {
      store: this.store,
      clock: this.#clock,
      counters: this.counters,
      renewals: this.renewals,
      stability: this.#stability,
      olderCopies: this.#olderCopies,
      separations: this.separations,
      peers: this.peers,
      discovery: this.discovery,
      hooks: {
        willChange: (record, delta) => this.#outgoing.packer.willChange(record, delta),
        changed: (record, stamp, delta) => {
          this.#backing.wrote(record, delta);
          this.#outgoing.changed(record, stamp);
        },
        movedTogether: (source, target) => this.#outgoing.changedTogether(source, target),
        toMachineTime: (wallMs) => this.time.onMachine(wallMs),
        mayBeBehind: () => this.keyCommands.mayBeBehind,
      },
    },
  );
  readonly keyCommands: KeyCommands = new KeyCommands(
    {
      store: this.store,
      sessions: this.sessions,
      time: this.time,
      renewals: this.renewals,
      stability: this.#stability,
    },
    this.options.absoluteMsDefault,
  );
  readonly #intake: Intake = new Intake(this.codec, this.store, this.#clock, this.counters, {
    olderCopies: this.#olderCopies,
    isJoining: () => this.join.phase === "joining",
    written: (id) => {
      this.fetcher.discardAnswers(id);
      this.#soleWrites.received(this.#now.monotonicMs);
    },
    revalidation: () => this.reunion.revalidation,
    arrived: (...given) => this.sessions.arrived(...given),
    backing: () => this.#backing,
  });
  readonly restoration: Restoration = new Restoration({
    store: this.store,
    codec: this.codec,
    clock: this.#clock,
    time: this.time,
    sessions: this.sessions,
    followTime: (aheadMs, now) => this.#agreement.restored(aheadMs, now),
  });

  // Anti-entropy finds what repair misses. Refill, join and reads also use transfers.
  readonly #donor: Donor = new Donor({
    ...this.#common,
    store: this.store,
    codec: this.codec,
    restoringUntilMs: () => (this.restoration.isOpen ? this.restoration.lastWrittenMs : undefined),
    isDispensable: () =>
      [...this.peers.up()].filter(({ phase }) => phase !== "joining").length >= this.#nodesMin,
    isCatchingUp: (asker, nowMs) => this.#freshness.isCatchingUp(asker, nowMs),
    withholds: (peer, isRead) => this.reunion.withholds(peer, isRead),
    hiddenTime: (peer) => this.reunion.hiddenTime(peer),
  });
  readonly #puller: Puller = new Puller({
    ...this.#common,
    received: (peer, blocks) =>
      this.#intake.takeTransfer(peer, blocks, this.fetcher.transferListener(peer), this.#now),
    ended: (transfer, completed) => {
      if (this.join.ended(transfer, completed, this.#now.monotonicMs)) return;
      this.fetcher.onTransferEnded(transfer, completed);
      this.#antiEntropy.ended(transfer, completed);
      if (!completed || transfer.skipped > 0) this.#refill.failed(transfer.peer);
    },
  });
  readonly join: Join = new Join({
    ...this.#common,
    store: this.store,
    puller: this.#puller,
    restoration: this.restoration,
    evidence: this.evidence,
  });
  readonly #antiEntropy: AntiEntropy = new AntiEntropy({
    ...this.#common,
    store: this.store,
    puller: this.#puller,
    stream: this.#outgoing,
    join: this.join,
  });
  readonly #baseMisses = new BaseMisses(this.store, this.#puller, this.counters, this.#lost);
  readonly #refill = new Refill(this.store, this.#puller, this.counters);
  readonly reunion: Reunion = new Reunion({
    ...this.#common,
    store: this.store,
    puller: this.#puller,
    sessions: this.sessions,
    restoration: this.restoration,
    ownRetentionMs: this.ownRetentionMs,
    backing: () => this.#backing,
    now: () => this.#now,
    stoodStill: (witness) => this.#agreement.stoodStill(witness, this.#now),
  });
  readonly #soleWrites = new SoleWrites({
    ...this.#common,
    discovery: this.discovery,
    sessions: this.sessions,
    stream: this.#outgoing,
    ownRetentionMs: this.ownRetentionMs,
  });
  readonly #departure: Departure = new Departure(
    {
      ...this.#common,
      store: this.store,
      soleWrites: this.#soleWrites,
      isOnDisk: () => this.options.isOnDisk?.() === true,
      hasUnsent: () => this.pending || this.messages.pending || this.#backing.isSaving,
    },
    this.options.handoverMs,
  );
  readonly #sweep = new Sweep(
    this.store,
    this.restoration,
    this.peers,
    this.#gaps,
    this.#olderCopies,
  );
  readonly #agreement: TimeAgreement = new TimeAgreement({
    ...this.#common,
    time: this.time,
    clock: this.#clock,
    store: this.store,
    heartbeats: this.#heartbeats,
    restoration: this.restoration,
    renewals: this.renewals,
    join: this.join,
    reunion: this.reunion,
    missed: (ms) => this.leases.missed(ms),
    paused: (pausedMs, now) => this.#paused(pausedMs, now),
  });

  // Writes wait at the barrier, so that reads can stay local.
  readonly slowPeers: SlowPeers = new SlowPeers({
    ...this.#common,
    health: this.health,
    reportChanged: (nowMs) => this.#heartbeats.hurry(this.#budget.spend(this.#group.fanOut, nowMs)),
  });
  readonly barrier: WriteBarrier = new WriteBarrier({
    ...this.#common,
    slowPeers: this.slowPeers,
    stream: this.#outgoing,
    clock: this.#clock,
    discovery: this.discovery,
  });
  readonly #freshness: Freshness = new Freshness({
    ...this.#common,
    hasReaders: () => this.reads.hasReaders,
    reunion: this.reunion,
    separations: this.separations,
    slowPeers: this.slowPeers,
    evidence: this.evidence,
  });
  readonly messages: Messages = new Messages({
    ...this.#common,
    barrier: this.barrier,
    onNotice: (peer, text) => this.#backing.receive(peer, text, this.#now),
  });
  readonly fetcher: Fetcher = new Fetcher({
    ...this.#common,
    store: this.store,
    join: this.join,
    evidence: this.evidence,
    freshness: this.#freshness,
  });
  readonly backing: Backing | undefined =
    this.options.backingStore &&
    new Backing(
      {
        ...this.#common,
        store: this.store,
        codec: this.codec,
        clock: this.#clock,
        sessions: this.sessions,
        discovery: this.discovery,
        join: this.join,
        messages: this.messages,
        stream: this.#outgoing,
        isFresh: () => this.reads.isFresh,
        awaitsTime: () => this.#agreement.hasJustWoken(this.#now) && this.#freshness.awaitsPeers,
        mayBeTooOld: () => this.reunion.isUnsure,
      },
      this.options.backingStore,
    );
  readonly #backing: BackingSeam =
    this.backing ?? noBacking(this.counters, () => this.store.live.size);
  readonly leases: Leases = new Leases({
    ...this.#common,
    slowPeers: this.slowPeers,
    store: this.store,
    puller: this.#puller,
    evidence: this.evidence,
    discovery: this.discovery,
    barrier: this.barrier,
    freshness: this.#freshness,
    loader: this.#backing,
    writeBack: (id) => this.sessions.resend(id, this.#now),
  });
  readonly reads: Reads = new Reads({
    ...this.#common,
    tag: this.#tag,
    store: this.store,
    evidence: this.evidence,
    join: this.join,
    puller: this.#puller,
    freshness: this.#freshness,
    fetcher: this.fetcher,
    loader: this.#backing,
    reunion: this.reunion,
  });
  readonly #dispatch: Dispatch = new Dispatch({
    ...this.#common,
    slowPeers: this.slowPeers,
    barrier: this.barrier,
    freshness: this.#freshness,
    leases: this.leases,
    messages: this.messages,
    membership: this.membership,
    stream: this.#outgoing,
    intake: this.#intake,
    baseMisses: this.#baseMisses,
    donor: this.#donor,
    puller: this.#puller,
    antiEntropy: this.#antiEntropy,
    refill: this.#refill,
    fetcher: this.fetcher,
    join: this.join,
    reunion: this.reunion,
  });

  /** The parts that have timers, in the order of a tick. Deadlines and pauses use the same list. */
  readonly #parts: readonly TimedPart[] = [
    this.#sweep,
    { tick: (nowMs) => this.#group.tick(this.peers, nowMs) },
    { tick: (nowMs, now) => this.#send(nowMs, now) },
    this.membership,
    this.separations,
    this.#gaps,
    this.#puller,
    this.#baseMisses,
    this.reunion,
    this.join,
    this.backing ?? {},
    this.slowPeers,
    this.#freshness,
    this.barrier,
    this.leases,
    this.reads,
    this.messages,
    this.fetcher,
    this.#antiEntropy,
    this.#heartbeats,
    { tick: (nowMs) => this.#beat(nowMs) },
    this.#soleWrites,
    this.#departure,
  ];

  start(now: Now): void {
    this.#now = now;
    this.store.journal.hasStream = true;
    this.#backing.start(now);
    this.join.start(now);
  }

  /** Begins a graceful stop. The node serves clients until a peer has all its sessions. */
  handOver(now: Now, linger?: Linger): void {
    this.renewals.flush(now.wallMs);
    this.#backing.hurry();
    this.#departure.handover.begin(now.monotonicMs, linger);
  }

  get mayLeave(): boolean {
    return this.#departure.handover.isOver;
  }

  /** Call this once the clients are gone. `hasLeft` turns true after their last writes are sent. */
  leave(now: Now): void {
    this.renewals.flush(now.wallMs);
    this.#antiEntropy.hurry(lifecycleLimits.leaveMismatchMs, lifecycleLimits.leaveHelloMs);
    this.#departure.begin(now.monotonicMs);
  }

  /** Whether the node has sent LEAVE, after which it sends nothing. */
  get hasLeft(): boolean {
    return this.#departure.hasLeft;
  }

  /** Returns the configured names to look up now. Each outcome goes to `discovery.resolved`. */
  takeLookups({ monotonicMs }: Now): string[] {
    const { seeds } = this.discovery;
    if (!seeds.areConfigured) return [];
    const intervalMs = this.isSearching ? limits.seedSearchMs : limits.seedResolveEveryMs;
    return seeds.takeDue(intervalMs, monotonicMs);
  }

  /** Whether the configured names are looked up often. */
  get isSearching(): boolean {
    const { seeds, isGossiped } = this.discovery;
    const isCalm = this.state === "ready" && !this.#departure.handover.hasBegun && isGossiped;
    return seeds.areConfigured && !isCalm;
  }

  /** Reports a pause of the process of `pauseMsMin` or longer. Call it before any other input. */
  resumed(pausedMs: number, now: Now): void {
    this.#agreement.resumed(pausedMs, now);
    this.#paused(pausedMs, now);
  }

  #paused(pausedMs: number, now: Now): void {
    this.#now = now;
    this.counters.consistency.pauses += 1;
    this.#routineUntilMs = Number.NEGATIVE_INFINITY;
    for (const part of this.#parts) part.resumed?.(pausedMs, now.monotonicMs, now);
  }

  /** Takes in one datagram. `source`: the address of its sender's unicast socket. */
  receive(datagram: Datagram, source: Address, now: Now, via: Via = "unicast"): void {
    if (datagram.boot === this.options.boot) return;
    this.#now = now;
    const wasSteady = isSteady(this.peers.get(datagram.boot));
    const peer = this.membership.hear(datagram, source, via, now.monotonicMs);
    if (peer === undefined) return;
    this.#agreement.arriving(peer, datagram, now);
    if (peer.trusted) this.#intake.noteClock(peer, datagram.clock, now);
    else peer.clock.noteUnverified(datagram.clock, now.monotonicMs);
    for (const frame of datagram.frames) this.#dispatch.take(peer, frame, now);
    this.#gaps.note(peer);
    if (peer.trusted) this.#now = this.#agreement.heard(peer, datagram, now);
    if (wasSteady && isRoutine(datagram, peer, now.monotonicMs)) return;
    this.#routineUntilMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * A cheaper `tick` for a turn in which only datagrams arrived and sessions were written. It runs
   * just the parts that send and confirm writes. Returns the next deadline, or undefined if it did
   * nothing because other parts may have work.
   */
  tickWrites(now: Now): number | undefined {
    const { monotonicMs } = now;
    if (monotonicMs >= this.#routineEndMs()) return undefined;
    this.#now = now;
    this.#send(monotonicMs, now);
    this.#freshness.sendReceipts();
    this.barrier.tick(monotonicMs);
    return Math.min(this.#outgoing.dueMs, this.barrier.dueMs, this.#routineEndMs());
  }

  /** Only the deadlines listed here can move earlier through writes, so the rest are cached. */
  #routineEndMs(): number {
    this.#routineUntilMs ??= this.#isCalm() ? this.#upkeepDueMs() : Number.NEGATIVE_INFINITY;
    return Math.min(
      this.#routineUntilMs,
      this.#heartbeats.dueMs,
      this.#baseMisses.dueMs,
      this.#puller.dueMs,
      this.slowPeers.dueMs,
      this.leases.dueMs,
    );
  }

  /** Whether no other part waits for a write, or for its confirmation. */
  #isCalm(): boolean {
    if (this.state !== "ready" || this.#departure.handover.hasBegun || this.backing) return false;
    return this.reads.isFresh && this.fetcher.waiting === 0 && !this.messages.pending;
  }

  /** Sends what is pending, and does what is due. */
  tick(asked: Now): void {
    const now = this.#agreement.tick(asked);
    this.#now = now;
    this.#routineUntilMs = undefined;
    for (const part of this.#parts) part.tick?.(now.monotonicMs, now);
  }

  #send(monotonicMs: number, now: Now): void {
    this.#rateControl.tick(this.#receivers, monotonicMs);
    const isBeat = monotonicMs >= this.#heartbeats.dueMs;
    const hasWrites = this.#outgoing.pending;
    if (isBeat || this.renewals.isFull) this.renewals.flush(now.wallMs);
    this.#stability.tick(monotonicMs);
    this.#backing.share(this.#outgoing.pending, now);
    const hasSent = this.#outgoing.flush(monotonicMs, this.barrier.confirmFrom);
    if (hasSent) this.#budget.earn();
    this.#soleWrites.flushed(monotonicMs);
    this.store.journal.flush();
    // No extra heartbeat is needed if the barrier or this turn's heartbeat will reveal a loss.
    const isWatched = this.barrier.awaitsAll || (isBeat && !hasWrites);
    if (hasSent && !isWatched) this.#heartbeats.dataSent(monotonicMs);
  }

  /** The monotonic time by which to call `tick` again; -Infinity: as soon as possible. */
  deadline(): number {
    if (this.hasLeft) return Number.POSITIVE_INFINITY;
    return Math.min(this.#outgoing.dueMs, this.barrier.dueMs, this.#upkeepDueMs());
  }

  /** The next deadline for work that `tickWrites` does not do. */
  #upkeepDueMs(): number {
    let { dueMs } = this.#agreement;
    for (const part of this.#parts) {
      if (part !== this.barrier) dueMs = Math.min(dueMs, part.dueMs ?? dueMs);
    }
    return dueMs;
  }

  get boot(): BootId {
    return this.options.boot;
  }

  get mode(): GossipMode {
    return this.options.mode ?? "multicast";
  }

  /** The configured retention. `Store.tombstoneRetentionMs` is the effective one. */
  get ownRetentionMs(): number {
    return this.options.tombstoneRetentionMs;
  }

  get phase(): Phase {
    return this.#departure.phaseOf(this.join.phase);
  }

  /** The phase that clients and probes see. Below `nodesMin` a node is ready only for its peers. */
  get state(): Phase {
    const { phase } = this;
    return phase === "ready" && !this.reads.hasMinimum ? "joining" : phase;
  }

  /** Joining peers lack most bases, and a node that is not ready may not serve whole records. */
  #areDifferencesOfUse(): boolean {
    if (this.options.differences === false || this.phase !== "ready") return false;
    for (const peer of this.peers.all()) {
      const isThere = peer.trusted || (peer.state === "unproven" && !peer.replaced);
      if (isThere && peer.phase === "joining") return false;
    }
    return true;
  }

  /** Whether a write of this node waits to be sent. */
  get pending(): boolean {
    return this.#outgoing.pending || this.renewals.size > 0;
  }

  get dirtyRecords(): number {
    return this.#outgoing.dirtyRecords;
  }

  /** How fast deltas are sent, for `stats`. */
  pacing(wallMs: number): Record<string, number> {
    const { queuedTime, dirtyRecords } = this.#outgoing;
    const lagMs = queuedTime === undefined ? 0 : Math.max(0, wallMs - stampWallMs(queuedTime));
    return {
      rateBytesPerSecond: Math.round(this.#pacer.rate),
      rateBytesPerSecondMax: this.#pacer.rateMax,
      /** How long deltas have waited for the rate limit, in all. */
      limitedMs: Math.round(this.#pacer.limitedMs),
      dirtyRecords,
      /** How long the oldest unsent change has waited. */
      lagMs: Math.round(lagMs),
    };
  }

  /** The sizes of buffers, for `stats`: incomplete data of peers, and data of this node for peers. */
  get buffers(): Record<string, number> {
    return {
      ...receiveBuffersOf([...this.peers.all()]),
      repairRingBytes: this.#outgoing.ringBytes,
      repairRingDatagrams: this.#outgoing.ringDatagrams,
      differenceBaseBytes: this.#outgoing.packer.baseBytes,
      baseMisses: this.#baseMisses.size,
      outgoingTransfers: this.#donor.transferCount,
      incomingTransfers: this.#puller.transferCount,
      chunksAhead: this.#puller.chunksAhead,
      rangesWaiting: this.#puller.rangesWaiting,
      confirmations: this.barrier.countingWaiters,
      fetches: this.fetcher.waiting,
      fetchWaiters: this.fetcher.waiters,
      absences: this.fetcher.absent,
      messageBytes: this.messages.queuedBytes,
    };
  }

  #beat(nowMs: number): void {
    const hello = this.join.helloDue(nowMs) || this.#departure.helloDue(nowMs);
    if (!hello && nowMs < this.#heartbeats.dueMs) return;
    if (hello) {
      this.join.helloSent(nowMs);
      this.#departure.helloSent(nowMs);
    }
    this.#heartbeats.sent(nowMs);
    this.counters.membership.heartbeatsSent += 1;
    this.#group.multicast([this.#makeHeartbeat(hello), ...this.slowPeers.reports.take(nowMs)]);
  }

  #makeHeartbeat(hello: boolean): Heartbeat {
    const { wallMs } = this.#now;
    // Starting peers must not take this node for empty while its disk or backlog has sessions.
    const hasMore = this.restoration.isOpen || this.#backing.backlog.size > 0;
    return {
      tag: Tag.heartbeat,
      name: this.options.name,
      hello,
      sequence: this.#outgoing.sequence,
      phase: this.phase,
      digest: this.store.trie.root,
      count: Math.max(this.store.recordCount, hasMore ? 1 : 0),
      stubs: this.store.stubs.size,
      wallMs: wholeMs(wallMs),
      machineMs: wholeMs(wallMs + this.time.machineAheadMs),
      keys: this.keys,
      tombstoneRetentionMs: this.ownRetentionMs,
    };
  }

  /** The hybrid clock. Each datagram carries it, or the present time if that is later. */
  get clockTime(): number {
    return this.#clock.time;
  }
}

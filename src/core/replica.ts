import { type Now, wholeMs } from "../base/now.ts";
import type { Prng } from "../base/prng.ts";
import type { DeltaCodec } from "../protocol/delta-codec.ts";
import { type Datagram, type Frame, type Heartbeat, type Phase, Tag } from "../protocol/frames.ts";
import { stampWallMs } from "../session/stamp.ts";
import { Announcer } from "./announcer.ts";
import { Dispatch } from "./dispatch.ts";
import type { Linger } from "./lifecycle/handover.ts";
import { limits as lifecycleLimits } from "./lifecycle/limits.ts";
import { limits } from "./membership/limits.ts";
import type { Peer } from "./membership/peer.ts";
import type { Via } from "./membership/reachability.ts";
import type { Address, Outbox } from "./outbox.ts";
import { isSteady } from "./peer-view.ts";
import { hasSameSessions } from "./reconcile/sameness.ts";
import { isRoutine } from "./routine.ts";
import { receiveBuffersOf, receiverOf } from "./stream/peer-stream.ts";
import { Sweep } from "./sweep.ts";
import { type Parts, type ReplicaOptions, wireParts } from "./wiring.ts";

export type { ReplicaOptions };

interface TimedPart {
  readonly dueMs?: number;
  tick?(nowMs: number, now: Now): void;
  resumed?(pausedMs: number, nowMs: number, now: Now): void;
}

/**
 * One node of the cluster, as a pure state machine. Datagrams, commands and the time go in;
 * datagrams and events come out through the outbox. It never blocks, never throws on a peer's
 * bytes, and behaves identically for the same inputs.
 *
 * The caller passes in the current time as read from `time`. It calls `tick` once after each batch
 * of `receive` and command calls, and again no later than `deadline`. The parts that do the work are
 * made in `wiring.ts`.
 *
 * `tickWrites` exists because most turns bring only writes and their receipts, and ticking every
 * part for those would add to the CPU time of each save.
 */
export class Replica {
  readonly boot: Parts["boot"];
  readonly mode: Parts["mode"];
  /** The configured retention. `Store.tombstoneRetentionMs` is the effective one. */
  readonly ownRetentionMs: number;
  readonly counters: Parts["counters"];
  readonly time: Parts["time"];
  /** The I/O layer reports timer lag here. */
  readonly health: Parts["health"];
  readonly store: Parts["store"];
  readonly membership: Parts["membership"];
  readonly partitions: Parts["partitions"];
  readonly renewals: Parts["renewals"];
  readonly writer: Parts["writer"];
  /** Executes client commands. Callers must pass `reads.check` first. */
  readonly sessions: Parts["sessions"];
  readonly replacements: Parts["replacements"];
  readonly keyCommands: Parts["keyCommands"];
  readonly restoration: Parts["restoration"];
  readonly join: Parts["join"];
  readonly diskCheck: Parts["diskCheck"];
  readonly successors: Parts["successors"];
  readonly storedDestroys: Parts["storedDestroys"];
  readonly histories: Parts["histories"];
  readonly slowPeers: Parts["slowPeers"];
  readonly barrier: Parts["barrier"];
  readonly messages: Parts["messages"];
  readonly fetcher: Parts["fetcher"];
  readonly leases: Parts["leases"];
  readonly reads: Parts["reads"];
  readonly ownerSearch: Parts["ownerSearch"];
  readonly announcer: Announcer;
  readonly peers: Parts["membership"]["peers"];
  readonly discovery: Parts["membership"]["discovery"];
  readonly roster: Parts["membership"]["roster"];
  readonly evidence: Parts["membership"]["evidence"];
  readonly backing: Parts["cache"];
  /** Fingerprints of this node's keys, the one that seals first; see `Heartbeat`. */
  keys: readonly number[] = [];
  readonly #options: ReplicaOptions;
  readonly #parts: Parts;
  readonly #dispatch: Dispatch;
  readonly #timed: readonly TimedPart[];
  readonly #receivers = { up: () => Array.from(this.peers.up(), receiverOf) };
  #now: Now = { monotonicMs: 0, wallMs: 0 };
  /** Until when `tickWrites` may replace `tick`, or undefined if not computed since the last tick. */
  #routineUntilMs: number | undefined = Number.NEGATIVE_INFINITY;

  constructor(options: ReplicaOptions, codec: DeltaCodec, shell: Outbox, prng: Prng) {
    this.#options = options;
    const parts = wireParts(options, codec, shell, prng, {
      now: () => this.#now,
      heartbeat: (hello) => this.#makeHeartbeat(hello),
      isPending: () => this.pending,
      areDifferencesOfUse: () => this.#areDifferencesOfUse(),
      paused: (pausedMs, now) => this.#paused(pausedMs, now),
    });
    this.#parts = parts;
    this.boot = parts.boot;
    this.mode = parts.mode;
    this.ownRetentionMs = options.tombstoneRetentionMs;
    this.counters = parts.counters;
    this.time = parts.time;
    this.health = parts.health;
    this.store = parts.store;
    this.membership = parts.membership;
    this.partitions = parts.partitions;
    this.renewals = parts.renewals;
    this.writer = parts.writer;
    this.sessions = parts.sessions;
    this.replacements = parts.replacements;
    this.keyCommands = parts.keyCommands;
    this.restoration = parts.restoration;
    this.join = parts.join;
    this.diskCheck = parts.diskCheck;
    this.successors = parts.successors;
    this.storedDestroys = parts.storedDestroys;
    this.histories = parts.histories;
    this.slowPeers = parts.slowPeers;
    this.barrier = parts.barrier;
    this.messages = parts.messages;
    this.fetcher = parts.fetcher;
    this.leases = parts.leases;
    this.reads = parts.reads;
    this.ownerSearch = parts.ownerSearch;
    this.announcer = new Announcer(parts, codec, options.hashKey);
    this.peers = parts.membership.peers;
    this.discovery = parts.membership.discovery;
    this.roster = parts.membership.roster;
    this.evidence = parts.membership.evidence;
    this.backing = parts.cache;
    this.#dispatch = new Dispatch(parts);
    this.#timed = this.#timedParts(parts);
  }

  /** The parts that have timers, in the order of a tick. Deadlines and pauses use the same list. */
  #timedParts(parts: Parts): TimedPart[] {
    return [
      new Sweep(parts),
      { tick: (nowMs) => parts.group.tick(this.peers, nowMs) },
      { tick: (nowMs, now) => this.#send(nowMs, now) },
      parts.membership,
      parts.partitions,
      parts.gaps,
      parts.puller,
      parts.baseMisses,
      parts.histories,
      parts.join,
      parts.storedDestroys,
      parts.cache ?? {},
      parts.slowPeers,
      parts.receipts,
      parts.freshness,
      parts.barrier,
      parts.leases,
      this.announcer,
      parts.reads,
      parts.ownerSearch,
      parts.messages,
      parts.fetcher,
      // Reads and fetches may have opened an inquiry, which would otherwise need another tick.
      { tick: (nowMs) => nowMs >= parts.receipts.dueMs && parts.receipts.tick(nowMs) },
      parts.antiEntropy,
      parts.heartbeats,
      { tick: (nowMs) => this.#beat(nowMs) },
      parts.soleWrites,
      parts.departure,
    ];
  }

  start(now: Now): void {
    this.#now = now;
    this.#parts.backing.start(now);
    this.join.start(now);
  }

  /** Begins a graceful stop. The node serves clients until a peer has all its sessions. */
  handOver(now: Now, linger?: Linger): void {
    this.renewals.flush(now.wallMs);
    this.#parts.backing.hurry();
    this.#parts.departure.handover.begin(now.monotonicMs, linger);
  }

  get mayLeave(): boolean {
    return this.#parts.departure.handover.isOver;
  }

  /** Call this once the clients are gone. `hasLeft` turns true after their last writes are sent. */
  leave(now: Now): void {
    this.renewals.flush(now.wallMs);
    this.#parts.antiEntropy.hurry(lifecycleLimits.leaveMismatchMs, lifecycleLimits.leaveHelloMs);
    this.#parts.departure.begin(now.monotonicMs);
  }

  /** Whether the node has sent LEAVE, after which it sends nothing. */
  get hasLeft(): boolean {
    return this.#parts.departure.hasLeft;
  }

  /** Returns the configured names to look up now. Each outcome goes to `discovery.resolved`. */
  takeLookups({ monotonicMs }: Now): string[] {
    const { seeds, readySeeds } = this.discovery;
    if (!seeds.areConfigured) return [];
    const intervalMs = this.isSearching ? limits.seedSearchMs : limits.seedResolveEveryMs;
    const due = seeds.takeDue(intervalMs, monotonicMs);
    if (this.join.phase === "joining") due.push(...readySeeds.takeDue(intervalMs, monotonicMs));
    return due;
  }

  /** Whether the configured names are looked up often. */
  get isSearching(): boolean {
    const { seeds, isGossiped } = this.discovery;
    const isCalm = this.state === "ready" && !this.#parts.departure.handover.hasBegun && isGossiped;
    return seeds.areConfigured && !isCalm;
  }

  /** Reports a pause of the process of `pauseMsMin` or longer. Call it before any other input. */
  resumed(pausedMs: number, now: Now): void {
    this.#parts.agreement.resumed(pausedMs, now);
    this.#paused(pausedMs, now);
  }

  #paused(pausedMs: number, now: Now): void {
    this.#now = now;
    this.counters.consistency.pauses += 1;
    this.#routineUntilMs = Number.NEGATIVE_INFINITY;
    for (const part of this.#timed) part.resumed?.(pausedMs, now.monotonicMs, now);
  }

  /** Takes in one datagram. `source`: the address of its sender's unicast socket. */
  receive(datagram: Datagram, source: Address, now: Now, via: Via = "unicast"): void {
    const { agreement, intake, gaps } = this.#parts;
    if (datagram.boot === this.boot) return;
    this.#now = now;
    const wasSteady = isSteady(this.peers.get(datagram.boot));
    const peer = this.membership.hear(datagram, source, via, now.monotonicMs);
    if (peer === undefined) return;
    agreement.arriving(peer, datagram, now);
    if (peer.trusted) intake.noteClock(peer, datagram.clock, now);
    else peer.clock.noteUnverified(datagram.clock, now.monotonicMs);
    for (const frame of datagram.frames) this.#dispatch.take(peer, frame, now);
    gaps.note(peer);
    if (peer.trusted) this.#now = agreement.heard(peer, datagram, now);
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
    this.#parts.receipts.sendOwed();
    this.barrier.tick(monotonicMs);
    return Math.min(this.#sendDueMs(), this.barrier.dueMs, this.#routineEndMs());
  }

  /**
   * Until when `tickWrites` is enough. Writes can move only the deadlines named here earlier, so the
   * rest are cached. A loop over marked parts would double the cost of a tick with nothing to send.
   */
  #routineEndMs(): number {
    this.#routineUntilMs ??= this.#isCalm() ? this.#upkeepDueMs() : Number.NEGATIVE_INFINITY;
    return Math.min(
      this.#routineUntilMs,
      this.#parts.heartbeats.dueMs,
      this.#parts.baseMisses.dueMs,
      this.#parts.puller.dueMs,
      this.slowPeers.dueMs,
      this.leases.dueMs,
    );
  }

  /** Whether no other part waits for a write, or for its confirmation. */
  #isCalm(): boolean {
    const { handover } = this.#parts.departure;
    if (this.state !== "ready" || handover.hasBegun || this.backing) return false;
    return this.reads.isFresh && this.fetcher.waiting === 0 && !this.messages.pending;
  }

  /** Sends what is pending, and does what is due. */
  tick(asked: Now): void {
    const now = this.#parts.agreement.tick(asked);
    this.#now = now;
    this.#routineUntilMs = undefined;
    for (const part of this.#timed) part.tick?.(now.monotonicMs, now);
  }

  #send(monotonicMs: number, now: Now): void {
    const { outgoing, heartbeats, rateControl, replication, backing, budget, soleWrites } =
      this.#parts;
    rateControl.tick(this.#receivers, monotonicMs);
    const hasOnlyRenewals = !outgoing.pending;
    const isQuietBeat = monotonicMs >= heartbeats.dueMs && hasOnlyRenewals;
    const hasWaitedLong = heartbeats.isInStep && this.renewals.size > 0;
    const isBatchDue = heartbeats.takeRenewals(now, this.renewals.isBusy);
    if (isBatchDue) this.renewals.beginBatch(now.wallMs);
    if (isBatchDue || this.renewals.hasDue) this.renewals.sendSlice(now.wallMs);
    replication.tick(monotonicMs);
    backing.share(outgoing.pending, now);
    const takeBeat = isQuietBeat ? this.#takeBeat : undefined;
    const hasSent = outgoing.flush(monotonicMs, this.barrier.confirmFrom, takeBeat);
    if (hasSent) budget.earn();
    soleWrites.flushed(monotonicMs);
    if (isBatchDue && hasWaitedLong)
      this.store.journal.backdate(monotonicMs - limits.heartbeatStepMs);
    // The barrier reveals the loss of its writes, and renewals can wait for a regular heartbeat.
    const isWatched = this.barrier.awaitsAll || hasOnlyRenewals;
    if (hasSent && !isWatched) heartbeats.dataSent(monotonicMs);
  }

  /** The monotonic time by which to call `tick` again; -Infinity: as soon as possible. */
  deadline(): number {
    if (this.hasLeft) return Number.POSITIVE_INFINITY;
    return Math.min(this.#sendDueMs(), this.barrier.dueMs, this.#upkeepDueMs());
  }

  #sendDueMs(): number {
    return this.renewals.hasDue ? Number.NEGATIVE_INFINITY : this.#parts.outgoing.dueMs;
  }

  /** The next deadline for work that `tickWrites` does not do. */
  #upkeepDueMs(): number {
    let { dueMs } = this.#parts.agreement;
    for (const part of this.#timed) {
      if (part !== this.barrier) dueMs = Math.min(dueMs, part.dueMs ?? dueMs);
    }
    return dueMs;
  }

  get phase(): Phase {
    return this.#parts.phase();
  }

  /** The phase that clients and probes see. Below `nodesMin` a node is ready only for its peers. */
  get state(): Phase {
    const { phase } = this;
    return phase === "ready" && !this.reads.hasMinimum ? "joining" : phase;
  }

  /** Joining peers lack most bases, and a node that is not ready may not serve whole records. */
  #areDifferencesOfUse(): boolean {
    if (this.#options.differences === false || this.phase !== "ready") return false;
    for (const peer of this.peers.all()) {
      const isThere = peer.trusted || (peer.state === "unproven" && !peer.replaced);
      if (isThere && peer.phase === "joining") return false;
    }
    return true;
  }

  /** Whether a write of this node waits to be sent. */
  get pending(): boolean {
    return this.#parts.outgoing.pending || this.renewals.size > 0;
  }

  /** Whether the peer has the same sessions as this node, apart from writes in flight. */
  hasSameSessions(peer: Peer, nowMs: number): boolean {
    return hasSameSessions(peer, this.#parts.outgoing.isBehind(nowMs), nowMs);
  }

  get dirtyRecords(): number {
    return this.#parts.outgoing.dirtyRecords;
  }

  /** How fast deltas are sent, for `stats`. */
  pacing(wallMs: number) {
    const { outgoing, pacer } = this.#parts;
    const { queuedTime, dirtyRecords } = outgoing;
    const lagMs = queuedTime === undefined ? 0 : Math.max(0, wallMs - stampWallMs(queuedTime));
    return {
      rateBytesPerSecond: Math.round(pacer.rate),
      rateBytesPerSecondMax: pacer.rateMax,
      /** How long deltas have waited for the rate limit, in all. */
      limitedMs: Math.round(pacer.limitedMs),
      dirtyRecords,
      /** How long the oldest unsent change has waited. */
      lagMs: Math.round(lagMs),
    };
  }

  /** The sizes of buffers, for `stats`: incomplete data of peers, and data of this node for peers. */
  get buffers() {
    const { outgoing, baseMisses, donor, puller } = this.#parts;
    return {
      ...receiveBuffersOf([...this.peers.all()]),
      repairRingBytes: outgoing.ring.bytes,
      repairRingDatagrams: outgoing.ring.datagrams,
      differenceBaseBytes: outgoing.packer.baseBytes,
      baseMisses: baseMisses.size,
      outgoingTransfers: donor.transferCount,
      incomingTransfers: puller.transferCount,
      chunksAhead: puller.chunksAhead,
      rangesWaiting: puller.rangesWaiting,
      confirmations: this.barrier.countingWaiters,
      fetches: this.fetcher.waiting,
      fetchWaiters: this.fetcher.waiters,
      absences: this.fetcher.absent,
      messageBytes: this.messages.queuedBytes,
    };
  }

  #beat(nowMs: number): void {
    const { departure, heartbeats, group } = this.#parts;
    const hello = this.join.helloDue(nowMs) || departure.helloDue(nowMs);
    if (!hello && nowMs < heartbeats.dueMs) return;
    if (hello) {
      this.join.helloSent(nowMs);
      departure.helloSent(nowMs);
    }
    group.multicast(this.#takeBeat(hello));
  }

  /** Returns the frames of a heartbeat for the group, and counts it as sent. */
  readonly #takeBeat = (hello = false): Frame[] => {
    this.#parts.heartbeats.sent(this.#now);
    this.counters.membership.heartbeatsSent += 1;
    return [this.#makeHeartbeat(hello), ...this.slowPeers.reports.take(this.#now.monotonicMs)];
  };

  #makeHeartbeat(hello: boolean): Heartbeat {
    const { wallMs } = this.#now;
    // Starting peers must not take this node for empty while its disk or backlog has sessions.
    const uncounted = this.#parts.backing.backlog.size + this.store.records.tombstones.agedSize;
    const hasMore = this.restoration.isOpen || uncounted > 0;
    return {
      tag: Tag.heartbeat,
      name: this.#options.name,
      hello,
      sequence: this.#parts.outgoing.sequence,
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
    return this.#parts.clock.time;
  }
}

import { backOffMs } from "../../base/back-off.ts";
import type { Now } from "../../base/now.ts";
import { rangesOf } from "../../protocol/datagram-room.ts";
import type { Phase } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import type { ReadyReason } from "../outbox.ts";
import { isEnrolled, sharesTime } from "../peer-view.ts";
import {
  donorsWithOtherTime,
  failuresOf,
  fullDonors,
  partialDonors,
  unverifiedDonors,
} from "../reconcile/donor-selection.ts";
import type { IncomingTransfer } from "../reconcile/incoming-transfer.ts";
import { limits as reconcileLimits } from "../reconcile/limits.ts";
import type { Puller } from "../reconcile/puller.ts";
import { roundsOf } from "../reconcile/rounds.ts";
import type { Store } from "../store/store.ts";
import { syncEventsOf } from "../stream/peer-stream.ts";
import { type Histories, toldBy } from "../time/histories.ts";
import type { DiskCheck } from "./disk-check.ts";
import { limits } from "./limits.ts";
import { joinRangeCount, RangeQueue } from "./range-queue.ts";
import type { Restoration } from "./restoration.ts";
import { Shortfall } from "./shortfall.ts";

interface Parts extends Uses<"peers" | "outbox" | "prng"> {
  readonly store: Store;
  readonly puller: Puller;
  readonly restoration: Restoration;
  readonly diskCheck: DiskCheck;
  readonly histories: Histories;
  readonly evidence: Evidence;
}

/**
 * Takes a starting node to the ready phase. The node discovers its peers and pulls the whole state
 * from those that have it (the donors), while it applies live deltas from the start. The trie is
 * split into ranges, which wait in a queue. Each donor gets a few at a time, so all send in
 * parallel, each at its own pace. A range that a donor does not finish returns to the queue for
 * another donor. Donors need not hold identical state: anti-entropy finds the differences later.
 *
 * A node that has restored most of the state from disk pulls nothing here. It compares digests, as
 * after a partition, and requests only the differences. It is ready once its digest has matched
 * that of a complete node. If the write rate is so high that digests rarely match, it falls back to
 * pulling everything after a while.
 *
 * If no complete node is left, the joining nodes exchange what they have, so sessions that the last
 * complete node handed out before its restart are not lost. A node that hears of no sessions starts
 * alone, once `Evidence` allows it. A node that hears of sessions but cannot get them keeps trying,
 * and reports this. There is no time limit, since ready means that a node can answer for every
 * session. If it gave up, it would deny sessions that its peers have, and those would be lost when
 * the peers restart.
 */
export class Join {
  readonly #parts: Parts;
  /** The peers that block the join: they have sessions, but have long delivered none. */
  stalledOn: readonly Peer[] = [];
  /** The records that the join missed, or undefined if none are known to be missing. */
  shortfall: Shortfall | undefined;
  startedWallMs = 0;
  /** When the node began to look for its peers, which it does again after a long pause. */
  startedMs = 0;
  /**
   * Since when all members' writes wait for this node. An earlier transfer or digest could miss
   * one of them.
   */
  #enrolledMs = Number.POSITIVE_INFINITY;
  /** The ready peers with records that this join has seen, each with the time since which it has. */
  readonly #donors = new Map<Peer, number>();
  #phase: Phase = "joining";
  /**
   * When this node last waited for a member or a disk. It adopted no other time until then, and what
   * joining peers have said until then may have left out their disks.
   */
  #waitedMs = 0;
  /** When the join last made progress: when it started, or when a transfer completed. */
  #advancedMs = 0;
  /** When this node was last reading its disk. It asks its peers for no ranges meanwhile. */
  #readingMs = Number.NEGATIVE_INFINITY;
  #helloCount = 0;
  #helloMs = Number.NEGATIVE_INFINITY;
  #isComparing = false;
  #comparesSinceMs = Number.POSITIVE_INFINITY;
  /** Whether this node has given up comparing digests, and pulls everything. */
  #isPulling = false;
  #verdictDueMs = Number.POSITIVE_INFINITY;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  /** A random starting point in the lists of ranges and donors. */
  readonly #offset: number;
  /** The ranges that no full donor has delivered yet. */
  readonly #missing: RangeQueue;
  /** For each partial donor, the ranges that are still to be pulled from it. */
  readonly #partialQueues = new Map<Peer, RangeQueue>();
  readonly #transfers = new Map<IncomingTransfer, RangeQueue>();
  /** The peers that have completed a transfer. */
  readonly #completedDonors = new Set<Peer>();
  /** The peers that were still joining when this node got ready without a donor. */
  #joiners: readonly Peer[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
    // Joining nodes start at different ranges: if the donor dies, they have different parts.
    this.#offset = parts.prng.below(joinRangeCount);
    this.#missing = RangeQueue.ofWholeTrie(this.#offset);
  }

  start({ monotonicMs, wallMs }: Now): void {
    this.#parts.evidence.start(monotonicMs);
    this.startedMs = monotonicMs;
    this.startedWallMs = wallMs;
    this.#advancedMs = monotonicMs;
    this.#verdictDueMs = monotonicMs;
  }

  /** Whether the join has made no progress for so long that an operator should look. */
  isStalled(nowMs: number): boolean {
    return nowMs >= this.#advancedMs + limits.joinStalledMs;
  }

  /** Whether unmet members may exist. The disk may name some that have not been read yet. */
  get isSearching(): boolean {
    if (this.#phase !== "joining") return false;
    const { restoration, diskCheck, evidence } = this.#parts;
    return (restoration.isOpen && !diskCheck.awaitsMembers) || evidence.isSearching;
  }

  /** Whether members may yet appear, or have yet to tell of their disks. */
  awaitsMembers(nowMs: number): boolean {
    const { evidence, histories } = this.#parts;
    const searchedMs = Math.max(evidence.searchedMs(), evidence.introducedMs());
    return nowMs < searchedMs || histories.isAwaited(nowMs);
  }

  /** Whether nothing may expire yet, since the time that has passed on the disk is unconfirmed. */
  doubtsTime(nowMs: number): boolean {
    if (!this.isDoubtful) return false;
    const up = [...this.#parts.peers.up()];
    if (up.some((peer) => peer.phase === "ready" && !peer.clock.isApart)) return false;
    return nowMs < this.#aloneMs() || this.awaitsMembers(nowMs) || !up.every(sharesTime);
  }

  get phase(): Phase {
    return this.#phase;
  }

  /**
   * Delays readiness after this node has adopted its peers' time. They take a while to notice the
   * change, and would follow its former time if it were ready.
   */
  notBefore(atMs: number): void {
    this.#notBeforeMs = Math.max(this.#notBeforeMs, atMs);
  }

  /** Whether this node holds sessions from its disk that it has not yet reconciled with a peer. */
  get isDoubtful(): boolean {
    const { restoration } = this.#parts;
    return this.#phase === "joining" && (restoration.isOpen || restoration.deltas > 0);
  }

  /** Whether it is too late for the join to bring the earlier writes of a newly met peer. */
  get hasBegun(): boolean {
    return this.#mayPull || this.#phase !== "joining";
  }

  /** Whether the join compares digests instead of pulling everything. */
  get isComparing(): boolean {
    return this.#phase === "joining" && this.#isComparing;
  }

  /** Whether the next heartbeat should ask for answers. */
  helloDue(nowMs: number): boolean {
    return this.#phase === "joining" && nowMs >= this.#nextHelloMs();
  }

  helloSent(nowMs: number): void {
    this.#helloCount += 1;
    this.#helloMs = nowMs;
  }

  /** Restarts discovery after a long pause of the process. */
  resumed(pausedMs: number, nowMs: number): void {
    if (pausedMs < protocolLimits.ownPauseMsMin) return;
    this.startedMs = nowMs;
    this.#helloCount = 0;
  }

  tick(nowMs: number, now: Now): void {
    const { peers, diskCheck, evidence } = this.#parts;
    if (this.shortfall?.isOver(nowMs)) this.shortfall = undefined;
    if (this.#joiners.length > 0) this.#doubtJoiners();
    if (this.#phase !== "joining") return;
    const awaitsMembers = this.awaitsMembers(nowMs);
    diskCheck.tick(nowMs >= this.#aloneMs(), awaitsMembers, now);
    if (awaitsMembers || this.#parts.restoration.isOpen) this.#waitedMs = nowMs;
    const donors = fullDonors(peers);
    const partial = donors.length === 0 ? partialDonors(peers) : [];
    for (const donor of donors) this.#donors.getOrInsert(donor, nowMs);
    const introducedMs = evidence.introducedMs();
    if (!this.#mayPull && donors.length + partial.length > 0 && nowMs >= introducedMs) {
      this.#enrolledMs = nowMs;
      // The donors may lack writes that these peers have acknowledged.
      for (const peer of peers.up()) if (!isEnrolled(peer)) syncEventsOf(peer).lost();
    }
    // Records that are being read from disk need not be pulled.
    const isReading = this.#parts.restoration.isOpen;
    if (isReading) this.#readingMs = nowMs;
    else if (!this.#compares(nowMs)) this.#pullFrom(donors, partial, nowMs);
    // This node's clock may be ahead, so it takes no peer for a replay before that peer can answer.
    const patientMs = this.startedMs + protocolLimits.downAfterMs;
    const unreachable = unverifiedDonors(peers, nowMs < patientMs ? 0 : this.startedWallMs, nowMs);
    const apart = donorsWithOtherTime(peers, Math.max(this.startedMs, this.#waitedMs), nowMs);
    const sources = [...donors, ...partial.filter((peer) => !this.#isExhausted(peer))];
    // The throttle may have dropped datagrams of peers that have sessions.
    const throttledUntilMs = Math.min(
      peers.throttledAtMs + limits.throttledMs,
      this.startedMs + limits.throttledMsMax,
    );
    const soonestMs = Math.max(this.#aloneMs(), throttledUntilMs, evidence.searchedMs());
    const hasUntoldDisk = (peer: Peer) =>
      isJoining(peer) && peer.heartbeatMs <= this.#waitedMs && toldBy(peer).storage?.writtenMs;
    const mayHaveSources =
      nowMs < soonestMs ||
      peers.up().some(hasUntoldDisk) ||
      sources.length + unreachable.length + apart.length > 0;
    const reason = this.#verdict(donors, partial, mayHaveSources);
    const isEarly = nowMs < Math.max(this.#notBeforeMs, introducedMs);
    if (reason !== undefined && !isEarly && !isReading) {
      this.shortfall = this.#findShortfall(reason, nowMs);
      if (reason !== "in_sync") this.#joiners = [...peers.up()].filter(isJoining);
      // Other joining nodes may have pulled from the donor that this node has lost.
      for (const peer of this.shortfall ? this.#joiners : []) syncEventsOf(peer).partitioned();
      this.#ready(reason);
      return;
    }
    const asked = nowMs >= this.#readingMs + limits.joinStalledMs ? sources : [];
    this.stalledOn = this.isStalled(nowMs) ? [...asked, ...unreachable] : [];
    this.#verdictDueMs = this.#nextVerdictMs(
      [...donors, ...partial],
      [soonestMs, introducedMs, unreachable.length > 0 ? patientMs : 0],
      nowMs,
    );
  }

  /** Completes or requeues a transfer's ranges. Returns false if it is not part of the join. */
  ended(transfer: IncomingTransfer, completed: boolean, nowMs: number): boolean {
    const queue = this.#transfers.get(transfer);
    this.shortfall?.received(transfer.changes);
    // Anti-entropy brings the records of a join that compares digests.
    if (this.isComparing && completed && transfer.changes > 0) this.#advancedMs = nowMs;
    if (queue === undefined) return false;
    this.#transfers.delete(transfer);
    // Records that were refused because the clocks differ are asked for again.
    const isDone = completed && transfer.skewed === 0;
    queue.ended(transfer.ranges, isDone);
    const { peer } = transfer;
    if (isDone) this.#advancedMs = nowMs;
    if (isDone) this.#completedDonors.add(peer);
    const failures = failuresOf(peer);
    const pauseMs = backOffMs(limits.transferPauseMs, failures.count, limits.transferPauseMsMax);
    failures.count = isDone ? 0 : failures.count + 1;
    if (!isDone) failures.pauseUntilMs = nowMs + pauseMs;
    return true;
  }

  get dueMs(): number {
    if (this.#phase !== "joining") return Number.POSITIVE_INFINITY;
    return Math.min(this.#nextHelloMs(), this.#verdictDueMs);
  }

  /** A peer that ends its join with more records had a donor that this node did not reach. */
  #doubtJoiners(): void {
    const { recordCount, stubs } = this.#parts.store;
    for (const peer of this.#joiners) {
      if (!isJoining(peer) && peer.count > recordCount + stubs.size)
        syncEventsOf(peer).partitioned();
    }
    this.#joiners = this.#joiners.filter(isJoining);
  }

  get #mayPull(): boolean {
    return this.#enrolledMs < Number.POSITIVE_INFINITY;
  }

  /** From this time on the node no longer waits for a complete node to appear. */
  #aloneMs(): number {
    return this.startedMs + limits.joinAloneMs;
  }

  #nextHelloMs(): number {
    const offsetMs = protocolLimits.helloMs[this.#helloCount];
    if (offsetMs !== undefined) return this.startedMs + offsetMs;
    // The replies to a hello carry the peers' digests.
    return this.#isComparing ? this.#helloMs + limits.leaveHelloMs : Number.POSITIVE_INFINITY;
  }

  /** Starts comparing once the disk is read. Gives up if peers have far more, or on timeout. */
  #compares(nowMs: number): boolean {
    const { peers, restoration, store } = this.#parts;
    if (restoration.deltas === 0 || this.#isPulling || store.isCache) return false;
    // Such digests would not show the aged tombstones that an old disk lacks.
    const isOld = this.startedWallMs > restoration.untilMs + store.tombstoneRetentionMs;
    const up = [...peers.up()];
    const most = Math.max(0, ...up.map(({ count }) => count));
    const hasTimedOut = nowMs > this.#comparesSinceMs + limits.joinCompareMsMax;
    if (store.recordCount * 2 < most || hasTimedOut || (isOld && store.trie.omitsAged)) {
      this.#isPulling = true;
      this.#isComparing = false;
    } else if (!this.#isComparing) {
      this.#isComparing = true;
      this.#comparesSinceMs = nowMs;
      // Equal digests meant nothing while this node was still reading its disk.
      for (const peer of up) roundsOf(peer).markOutOfSync();
      for (const peer of up) roundsOf(peer).compareAtOnce();
    }
    return this.#isComparing;
  }

  #pullFrom(donors: readonly Peer[], partial: readonly Peer[], nowMs: number): void {
    if (!this.#mayPull) return;
    // Nodes that join together must not all load the same few donors.
    const first = this.#offset % Math.max(1, donors.length);
    for (const donor of [...donors.slice(first), ...donors.slice(0, first)]) {
      this.#pull(donor, this.#missing, nowMs);
    }
    if (nowMs < this.#aloneMs() || this.#missing.hasInFlight) return;
    for (const peer of partial) this.#pull(peer, this.#queueOf(peer), nowMs);
  }

  /** Whether this node has everything that a partial donor holds. */
  #isExhausted(peer: Peer): boolean {
    return this.#isComparing ? this.#isEqual(peer) : this.#queueOf(peer).isDone;
  }

  /** Two disks may be equally old. So a match with a donor counts only since that donor is ready. */
  #isEqual(peer: Peer): boolean {
    const sinceMs = Math.max(this.#enrolledMs, this.#donors.get(peer) ?? this.#waitedMs);
    return this.#hasMatched(peer) && roundsOf(peer).equalMs > sinceMs;
  }

  /** Whether the digests were equal at any time since the disk was read. */
  #hasMatched(peer: Peer): boolean {
    return roundsOf(peer).equalMs >= this.#comparesSinceMs;
  }

  /** Pulls the next few ranges from this peer, unless a transfer from it is running. */
  #pull(peer: Peer, queue: RangeQueue, nowMs: number): void {
    const isPaused = nowMs < failuresOf(peer).pauseUntilMs;
    if (!queue.hasWaiting || isPaused || !this.#parts.puller.isFree(peer)) return;
    const share = Math.floor((limits.joinTransferRecords * joinRangeCount) / peer.count);
    const ranges = queue.take(Math.max(1, Math.min(share, rangesOf(peer.path.datagramBytes))));
    this.#transfers.set(this.#parts.puller.join(peer, ranges, nowMs), queue);
  }

  #queueOf(peer: Peer): RangeQueue {
    return this.#partialQueues.getOrInsertComputed(peer, () => this.#missing.copy());
  }

  #verdict(
    donors: readonly Peer[],
    partial: readonly Peer[],
    mayHaveSources: boolean,
  ): ReadyReason | undefined {
    const matchesDonor = this.#isComparing && donors.some((donor) => this.#isEqual(donor));
    if (this.#missing.isDone || matchesDonor) return "in_sync";
    if (this.#transfers.size > 0 || mayHaveSources) return undefined;
    return this.#partialQueues.size + partial.length > 0 ? "together" : "alone";
  }

  /** The next time to check for readiness. Transfers cause their own ticks; see `Puller.dueMs`. */
  #nextVerdictMs(sources: readonly Peer[], waitsMs: readonly number[], nowMs: number): number {
    const timesMs = [
      ...waitsMs,
      this.#aloneMs(),
      this.#notBeforeMs,
      this.#advancedMs + limits.joinStalledMs,
      this.#readingMs + limits.joinStalledMs,
      ...sources.map((peer) => failuresOf(peer).pauseUntilMs),
    ];
    return Math.min(...timesMs.filter((atMs) => atMs > nowMs));
  }

  /** This node is in sync with a sole donor. With several donors, each may lack something. */
  #ready(reason: ReadyReason): void {
    this.#phase = "ready";
    this.stalledOn = [];
    this.#partialQueues.clear();
    this.#donors.clear();
    this.#parts.evidence.conclude(reason === "in_sync");
    if (this.#completedDonors.size === 1)
      for (const peer of this.#completedDonors) syncEventsOf(peer).converged();
    this.#completedDonors.clear();
    this.#parts.outbox.notify({ event: "ready", reason, sessions: this.#parts.store.live.size });
  }

  /**
   * Compares this node with the fullest donor that has gone before their digests matched. A node that
   * is in sync with another donor may have a little less, since sessions have expired meanwhile.
   */
  #findShortfall(reason: ReadyReason, nowMs: number): Shortfall | undefined {
    const gone = [...this.#donors.keys()].filter(
      (donor) => donor.state !== "up" && !this.#hasMatched(donor),
    );
    const [fullest] = gone.sort((left, right) => right.count - left.count);
    if (fullest === undefined) return undefined;
    const { recordCount, stubs } = this.#parts.store;
    const held = recordCount + stubs.size + stubs.dead;
    const share = reason === "in_sync" ? reconcileLimits.donorSharePercent / 100 : 1;
    return held < Math.floor(fullest.count * share)
      ? new Shortfall(fullest, held, nowMs)
      : undefined;
  }
}

function isJoining({ state, phase }: Peer): boolean {
  return state === "up" && phase === "joining";
}

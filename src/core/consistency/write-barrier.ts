import { backOffMs } from "../../base/back-off.ts";
import { type Commit, type Receipt, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import type { Ack } from "../commands/commands.ts";
import type { Counters } from "../counters.ts";
import { limits as latencyLimits } from "../latency/limits.ts";
import type { SlowPeers } from "../latency/slow-peers.ts";
import type { Discovery } from "../membership/discovery.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import type { Uses } from "../membership/uses.ts";
import type { Budget, GroupOutbox } from "../outbox.ts";
import { isAwaited, isSlow } from "../peer-view.ts";
import { confirmOf, type OutgoingStream } from "../stream/outgoing-stream.ts";
import { progressOf } from "../stream/peer-progress.ts";
import { receiverOf } from "../stream/peer-stream.ts";
import type { DiskBarrier } from "./disk-barrier.ts";
import { HoldUps } from "./hold-ups.ts";
import { limits } from "./limits.ts";

export const ackOfAll: Ack = { peers: "all", timeoutMs: protocolLimits.confirmMsMax };

/**
 * `holders`: the peers that hold the writes. `isEverywhere`: every ready peer knows of them.
 * `isSent` is false if the timeout has passed before they could be sent.
 */
export type Replicated = (
  holders: number,
  isEverywhere: boolean,
  nowMs: number,
  isSent: boolean,
) => void;

/** The beginning of a turn: later writes have this sequence number or more, and a later stamp. */
export interface Mark {
  readonly first: number;
  readonly time: number;
  readonly atMs: number;
}

/** The writes from a mark up to the end of one turn. */
interface Barrier {
  readonly ack: Ack;
  readonly since: Mark;
  /** The latest stamp time of the writes. */
  time: number;
  /** The sequence numbers of the turn. `last` is Infinity until all its writes are packed. */
  readonly first: number;
  last: number;
  sentMs: number;
  /** How long the barrier waits for one peer. */
  timeoutMs: number;
  readonly beganMs: number;
  giveUpMs: number;
  /** Whether it only waits for a part of a large block, and so for no write. */
  readonly isPart?: true;
  /** Whether its turn has written only small records; see `HoldUps`. */
  isOfBystanders: boolean;
  /** Until this time a peer also has to hold the writes. Only the first pause sets it. */
  holderDueMs?: number;
  /** The peers that hold the writes, or undefined if a write may have been evicted unsent. */
  holders: Set<Peer> | undefined;
  readonly waiters: Replicated[];
}

interface Parts extends Uses<"peers" | "budget" | "counters"> {
  readonly outbox: GroupOutbox;
  readonly slowPeers: SlowPeers;
  readonly stream: OutgoingStream;
  readonly clock: HybridClock;
  readonly discovery: Pick<Discovery, "unmet">;
  readonly disk: DiskBarrier;
}

/**
 * Delays the reply to a write until every reachable peer has it, so that reads can stay local:
 * write to all, read from one, as in Hermes (Katsarakis et al. 2020). The request for confirmation
 * is added to the last datagram of a turn, and peers confirm cumulatively. The loss of that last
 * datagram would go unnoticed for a while, so it is resent after a few round-trip times (a tail
 * loss probe, RFC 8985).
 *
 * A peer that does not confirm in time is left out: writes stop waiting for it, as for a replica
 * that drops out of Kafka's in-sync set. It is warned shortly before, so that it stops answering
 * from memory before any write completes without it. It is awaited again once it has caught up and
 * answers promptly. A peer that `SlowPeers` finds slow is left out in the same way while it stays
 * slow.
 *
 * A large block fills the receive buffers of all peers, and a warning waits behind it. A peer would
 * then be left out before it knows, and answer from memory. So for some time after any node has sent
 * such a block, writes keep waiting for each peer that is heard.
 *
 * A peer may confirm a write that it has given up on, or of whose session it has only a stub. It
 * knows this, and asks its peers before it answers a read. So it unblocks the write, but does not
 * count as a holder. Holders may be undercounted, never overcounted. A write can also wait for a
 * given number of holders, in which case no peer is left out.
 *
 * If a write has waited for all peers and none holds it, `DiskBarrier` has the last word.
 */
export class WriteBarrier {
  readonly holdUps: HoldUps;
  readonly #peers: PeerTable;
  readonly #discovery: Parts["discovery"];
  readonly #disk: DiskBarrier;
  readonly #slowPeers: SlowPeers;
  readonly #budget: Budget;
  readonly #stream: OutgoingStream;
  readonly #clock: HybridClock;
  readonly #outbox: GroupOutbox;
  readonly #counters: Counters;
  #thisTurn: Barrier | undefined;
  #unsent: Barrier[] = [];
  /** `#sent` barriers wait for all peers, oldest first. `#counting` ones wait for some peers. */
  readonly #sent: Barrier[] = [];
  #counting: Barrier[] = [];
  #countingWaiters = 0;
  #askDueMs = 0;
  #tries = 0;
  #mark: Mark = { first: 1, time: 0, atMs: 0 };
  /** The latest stamp time of a write that was evicted before it was sent. */
  #givenUpTime = 0;
  /** Writes up to this sequence number were acknowledged to clients. */
  #committed = 0;
  #committedTime = 0;
  /** Whether a command has ever waited for all peers. It need not have written anything. */
  #hasWaited = false;
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts) {
    this.#peers = parts.peers;
    this.#discovery = parts.discovery;
    this.#disk = parts.disk;
    this.#slowPeers = parts.slowPeers;
    this.#budget = parts.budget;
    this.#stream = parts.stream;
    this.#clock = parts.clock;
    this.#outbox = parts.outbox;
    this.#counters = parts.counters;
    this.holdUps = new HoldUps(parts.stream.largeBlocks, parts.counters);
  }

  /**
   * Waits for all writes so far, and counts the peers that hold those since the mark. Calls back at
   * once or later. Returns false, and never calls back, if too many wait for a number of peers.
   */
  wait(ack: Ack, nowMs: number, done: Replicated, since: Mark = this.#mark): boolean {
    const { consistency, confirmations } = this.#counters;
    if (ack.peers === "all") consistency.writes += 1;
    else if (this.#countingWaiters < limits.confirmationsMax) {
      this.#countingWaiters += 1;
      confirmations.asked += 1;
    } else {
      confirmations.refused += 1;
      return false;
    }
    const barrier = this.#barrierFor(ack, since, nowMs);
    barrier.time = this.#clock.time;
    barrier.isOfBystanders = this.holdUps.isTurnOfBystanders;
    if (ack.peers === "all" && this.#peers.isEmpty) {
      this.#disk.wait(nowMs, (thenMs) => done(0, true, thenMs, true));
    } else barrier.waiters.push(done);
    return true;
  }

  /** Waits until all peers have confirmed the frames sent so far, which may end within a block. */
  waitForSent(nowMs: number, done: () => void): void {
    const [first, last] = [this.#settled() + 1, this.#stream.sequence];
    const barrier = newBarrier(ackOfAll, this.#mark, first, nowMs);
    this.#beginWait({ ...barrier, last, isPart: true, waiters: [done] }, nowMs);
    this.#stream.askToConfirm(first, last);
  }

  get mark(): Mark {
    return this.#mark;
  }

  /** Up to this stamp time, each peer has this node's writes or is left out. */
  get committedTime(): number {
    return this.#committedTime;
  }

  get countingWaiters(): number {
    return this.#countingWaiters;
  }

  /** The first sequence number that the next flush asks to confirm, if any write waits. */
  get confirmFrom(): number | undefined {
    return this.#unsent.length === 0 ? undefined : this.#settled() + 1;
  }

  /** Whether all peers must confirm the next flush, so that any loss of it is detected. */
  get awaitsAll(): boolean {
    return this.#unsent.some(({ ack }) => ack.peers === "all");
  }

  get dueMs(): number {
    if (this.#thisTurn !== undefined) return Number.NEGATIVE_INFINITY;
    return Math.min(this.#dueMs, this.#disk.dueMs);
  }

  /**
   * Restarts the timeouts after a pause of this node, which is not the fault of its peers. They
   * refuse the waiting writes if its time has stood still, and later confirm them without having them.
   */
  resumed(pausedMs: number, nowMs: number): void {
    this.holdUps.resumed(nowMs);
    this.#disk.resumed(nowMs);
    for (const barrier of this.#sent) barrier.sentMs = nowMs;
    if (pausedMs < protocolLimits.timeApartMs) return;
    for (const barrier of [...this.#unsent, ...this.#sent]) {
      barrier.holderDueMs ??= nowMs + protocolLimits.barrierMsMax;
    }
  }

  /** Whether a large session may delay the writes of this turn, on their way out or at a peer. */
  isDelayedByLarge(nowMs: number): boolean {
    return this.#stream.hasLargeUnsent || this.#mayPeersLag(nowMs);
  }

  #mayPeersLag(nowMs: number): boolean {
    return nowMs < this.#stream.largeBlocks.lastSeenMs + limits.largeBlockLagMs;
  }

  /** A record was evicted, and its writes up to this stamp time will never be sent. */
  givenUp(time: number): void {
    this.#givenUpTime = Math.max(this.#givenUpTime, time);
  }

  onReceipt(peer: Peer, { first, last, nonce, echoMs }: Receipt, nowMs: number): void {
    const progress = progressOf(peer);
    this.#advance(peer, last, nowMs);
    this.holds(peer, first, last);
    if (nonce === 0) return;
    const isPrompt = echoMs > 0 && nowMs < echoMs + warnAfterMs(this.#slowPeers.timeoutMs);
    if (progress.state === "left_out" && isPrompt && !isSlow(peer)) progress.state = "awaited";
    progress.inquiredMs = progress.state === "left_out" ? nowMs : Number.NEGATIVE_INFINITY;
    this.#outbox.unicast(peer.address, [this.#commitFor(peer, nonce, nowMs)]);
  }

  /**
   * Tells a peer that it is left out before it gets records from this node. After a short partition
   * it could otherwise take a lock, and read a stale session under it, before the next reminder.
   */
  onWant(peer: Peer, nowMs: number): void {
    const { state, inquiredMs } = progressOf(peer);
    const isPolling = nowMs < inquiredMs + latencyLimits.slowForMs;
    if (state === "left_out" && this.#hasWaited && peer.isActive && !isPolling) {
      this.#outbox.unicast(peer.address, [this.#commitFor(peer, 0, nowMs)]);
    }
  }

  /** Records that the peer holds the writes with these sequence numbers, by default all. */
  holds(peer: Peer, first = 0, last = this.#stream.sequence): void {
    progressOf(peer).claimed(first, Math.min(last, this.#stream.sequence));
    for (const barrier of this.#sent) noteHolder(barrier, peer);
    for (const barrier of this.#counting) noteHolder(barrier, peer);
  }

  /** Call it after each flush. */
  tick(nowMs: number): void {
    const { time } = this.#clock;
    this.#mark = { first: this.#stream.sequence + 1, time, atMs: nowMs };
    // The clock may have been set back.
    this.#givenUpTime = Math.min(this.#givenUpTime, time);
    this.#committedTime = Math.min(this.#committedTime, time);
    this.#thisTurn = undefined;
    this.holdUps.endTurn();
    this.#dueMs = Number.POSITIVE_INFINITY;
    if (this.#unsent.length > 0) this.#noteSent(nowMs);
    if (this.#counting.length > 0) this.#count(nowMs);
    this.#disk.tick(nowMs);
    this.#hasWaited ||= this.#sent.length > 0;
    if (!this.#hasWaited) return;
    let confirmed = Number.POSITIVE_INFINITY;
    for (const peer of this.#peers.all()) {
      if (isAwaited(peer)) this.#dismissIfSlow(peer, nowMs);
      if (isAwaited(peer)) this.#chase(peer, nowMs);
      if (isAwaited(peer)) confirmed = Math.min(confirmed, progressOf(peer).confirmed);
      else if (peer.isActive) this.#remind(peer, nowMs);
    }
    for (let next = this.#sent[0]; next && next.last <= confirmed; next = this.#sent[0]) {
      const isConfirmedByPeer = confirmed < Number.POSITIVE_INFINITY;
      const { holderDueMs = nowMs } = next;
      if (isConfirmedByPeer && nowMs < holderDueMs && countHolders(next) === 0) {
        this.#dueMs = Math.min(this.#dueMs, holderDueMs);
        break;
      }
      this.#sent.shift();
      this.#commit(next, nowMs);
    }
  }

  /** The sequence number up to which no write is still waiting. */
  #settled(): number {
    const oldest = this.#sent[0] ?? this.#unsent[0];
    return oldest === undefined ? this.#stream.sequence : oldest.first - 1;
  }

  #barrierFor(ack: Ack, since: Mark, nowMs: number): Barrier {
    const open = this.#thisTurn;
    const isSame = open?.ack.peers === ack.peers && open.ack.timeoutMs === ack.timeoutMs;
    const hasSameLimit = open?.ack.behindLargeMsMax === ack.behindLargeMsMax;
    if (isSame && hasSameLimit && open.since === since) return open;
    this.#thisTurn = newBarrier(ack, since, this.#stream.sequence + 1, nowMs);
    this.#unsent.push(this.#thisTurn);
    return this.#thisTurn;
  }

  #noteSent(nowMs: number): void {
    const stream = this.#stream;
    const unsentTime = stream.oldestDirty ?? Number.POSITIVE_INFINITY;
    const late: Barrier[] = [];
    let last = 0;
    this.#unsent = this.#unsent.filter((barrier) => {
      if (barrier.time < unsentTime) barrier.last = Math.min(barrier.last, stream.sequenceTaken);
      if (this.#givenUpTime > barrier.since.time) barrier.holders = undefined;
      if (stream.hasLargeUnsent) restartTimeout(barrier, nowMs);
      if (barrier.last <= stream.sequence) {
        last = Math.max(last, barrier.last);
        this.#beginWait(barrier, nowMs);
      } else if (nowMs >= barrier.giveUpMs) late.push(barrier);
      else return true;
      return false;
    });
    stream.askToConfirm(this.#settled() + 1, last);
    for (const barrier of late) this.#answer(barrier, false, nowMs);
  }

  #beginWait(barrier: Barrier, nowMs: number): void {
    barrier.sentMs = nowMs;
    barrier.timeoutMs = this.#mayPeersLag(nowMs)
      ? protocolLimits.slowBarrierMsMax
      : this.#slowPeers.timeoutMs;
    for (const peer of this.#peers.all()) {
      noteHolder(barrier, peer);
      const isOwed = peer.state === "up" && progressOf(peer).confirmed < barrier.last;
      if (isOwed) this.#slowPeers.sent(peer, barrier.last, nowMs);
    }
    if (barrier.ack.peers === "all") this.#sent.push(barrier);
    else if (this.#counting.push(barrier) === 1 || this.#tries > 0) {
      this.#askDueMs = nowMs + limits.confirmRetryMs;
      this.#tries = 0;
    }
  }

  /** Completes the counting barriers that are satisfied or timed out, and retries the others. */
  #count(nowMs: number): void {
    const isOver = (barrier: Barrier) =>
      nowMs >= barrier.giveUpMs || !barrier.holders || !lacksHolders(barrier);
    const over = this.#counting.filter(isOver);
    if (over.length > 0) this.#counting = this.#counting.filter((barrier) => !isOver(barrier));
    for (const barrier of over) this.#answer(barrier, false, nowMs);
    const newest = this.#counting.at(-1);
    if (newest === undefined) return;
    if (nowMs >= this.#askDueMs) {
      this.#tries += 1;
      const pauseMs = backOffMs(limits.confirmRetryMs, this.#tries, limits.confirmRetryMsMax);
      this.#askDueMs = Math.max(nowMs + pauseMs, this.#budget.spend(this.#outbox.fanOut, nowMs));
      this.#outbox.multicast([confirmOf(newest.first, newest.last)]);
    }
    this.#dueMs = this.#counting.reduce(
      (ms, { giveUpMs }) => Math.min(ms, giveUpMs),
      this.#askDueMs,
    );
  }

  #oldestOwedBy(peer: Peer): Barrier | undefined {
    const progress = progressOf(peer);
    for (const barrier of this.#sent) if (barrier.last > progress.confirmed) return barrier;
    return undefined;
  }

  #advance(peer: Peer, last: number, nowMs: number): void {
    const progress = progressOf(peer);
    const owed = this.#oldestOwedBy(peer);
    progress.confirmed = Math.max(progress.confirmed, Math.min(last, this.#stream.sequence));
    this.#slowPeers.confirmed(peer, progress.confirmed, nowMs);
    if (owed === undefined || owed.last > last || progress.state === "left_out") return;
    progress.measured(nowMs - owed.sentMs);
    this.#budget.earn();
    progress.tries = 0;
    if (!isSlow(peer)) progress.state = "awaited";
  }

  /** Warns a slow peer long enough that it either hears the warning or notices its own pause. */
  #dismissIfSlow(peer: Peer, nowMs: number): void {
    const progress = progressOf(peer);
    if (progress.state === "awaited") progress.dismissedMs = Number.POSITIVE_INFINITY;
    if (isSlow(peer) && nowMs < progress.dismissedMs) {
      progress.warn();
      progress.dismissedMs = nowMs;
      progress.askedMs = Number.NEGATIVE_INFINITY;
    }
    const warningMs = this.#mayPeersLag(nowMs)
      ? limits.largeBlockLagMs
      : protocolLimits.barrierMsMax;
    const leaveOutMs = progress.dismissedMs + warningMs;
    if (nowMs >= leaveOutMs) progress.state = "left_out";
    else if (progress.dismissedMs <= nowMs) {
      this.#remind(peer, nowMs);
      this.#dueMs = Math.min(this.#dueMs, leaveOutMs);
    }
  }

  /** Asks again, warns, and at last leaves out a peer whose confirmation is overdue. */
  #chase(peer: Peer, nowMs: number): void {
    const progress = progressOf(peer);
    const owed = this.#oldestOwedBy(peer);
    if (owed === undefined) return;
    const sinceMs = timeoutStartMs(owed, peer);
    const timeoutMs = sinceMs + owed.timeoutMs;
    if (nowMs >= timeoutMs && progress.state === "warned") {
      progress.timedOut(nowMs);
      this.#counters.consistency.peersLeftOut += 1;
      return;
    }
    const warnMs = sinceMs + warnAfterMs(owed.timeoutMs);
    const askDueMs = () => {
      const retryMs = progress.askDueMs(owed.sentMs);
      return progress.state === "warned" ? retryMs : Math.min(retryMs, warnMs);
    };
    if (nowMs >= askDueMs()) {
      if (nowMs >= warnMs) progress.warn();
      const mayProbe = nowMs >= progress.budgetMs;
      this.#ask(peer, nowMs);
      if (mayProbe) this.#probe(peer, owed, nowMs);
    }
    this.#dueMs = Math.min(this.#dueMs, askDueMs(), timeoutMs > nowMs ? timeoutMs : askDueMs());
  }

  #probe(peer: Peer, owed: Barrier, nowMs: number): void {
    const progress = progressOf(peer);
    // On a very lossy path the peer's own requests for repairs would give up first.
    const isStuck = nowMs >= owed.sentMs + protocolLimits.barrierMsMax;
    const count = isStuck ? Math.min(owed.last - progress.confirmed, limits.probedFramesMax) : 1;
    this.#stream.probe(receiverOf(peer), owed, count, nowMs);
    progress.budgetMs = this.#budget.spend(count + 1, nowMs);
    this.#slowPeers.check(peer, nowMs);
  }

  #remind(peer: Peer, nowMs: number): void {
    const progress = progressOf(peer);
    const dueMs = () =>
      Math.max(progress.askDueMs(progress.askedMs), progress.inquiredMs + latencyLimits.slowForMs);
    if (nowMs >= dueMs()) this.#ask(peer, nowMs);
    this.#dueMs = Math.min(this.#dueMs, dueMs());
  }

  #ask(peer: Peer, nowMs: number): void {
    const progress = progressOf(peer);
    progress.asked(nowMs);
    if (progress.state === "awaited") return;
    progress.budgetMs = this.#budget.spend(1, nowMs);
    this.#outbox.unicast(peer.address, [this.#commitFor(peer, 0, nowMs)]);
  }

  #commitFor(peer: Peer, nonce: number, nowMs: number): Commit {
    return {
      tag: Tag.commit,
      nonce,
      isAwaited: progressOf(peer).state === "awaited",
      committed: this.#committed,
      settled: peer.phase === "joining" ? this.#settledAtDonors() : this.#settled(),
      sentMs: Math.ceil(nowMs),
    };
  }

  /**
   * The settled sequence number to report to a joining peer. Its donor may lag: it may be left out
   * without knowing it, or be a member that only the others reach.
   */
  #settledAtDonors(): number {
    if (this.#committed > 0 && this.#discovery.unmet().length > 0) return 0;
    let settled = this.#settled();
    for (const peer of this.#peers.up()) {
      const progress = progressOf(peer);
      const isBehind = peer.phase === "ready" && progress.confirmed < this.#committed;
      if (isBehind) settled = Math.min(settled, progress.confirmed);
    }
    return settled;
  }

  #commit(barrier: Barrier, nowMs: number): void {
    this.#committed = Math.max(this.#committed, barrier.last);
    this.#committedTime = Math.max(this.#committedTime, barrier.time);
    let isEverywhere = true;
    for (const peer of this.#peers.all()) {
      const progress = progressOf(peer);
      if (progress.confirmed >= barrier.last) continue;
      progress.state = "left_out";
      if (peer.state === "up" && peer.phase === "ready") isEverywhere = false;
    }
    this.#answer(barrier, isEverywhere, nowMs);
  }

  #answer(barrier: Barrier, isEverywhere: boolean, nowMs: number): void {
    const { ack, waiters } = barrier;
    if (ack.peers !== "all") {
      this.#countingWaiters -= waiters.length;
      if (lacksHolders(barrier)) this.#counters.confirmations.tooFew += waiters.length;
    } else if (!isEverywhere && !barrier.isPart)
      this.#counters.consistency.unconfirmed += waiters.length;
    if (barrier.isOfBystanders) this.holdUps.answered(barrier.beganMs, nowMs);
    const holders = countHolders(barrier);
    const isSent = barrier.last <= this.#stream.sequence;
    const isOnlyHere = holders === 0 && ack.peers === "all" && !barrier.isPart;
    for (const done of waiters) {
      if (isOnlyHere) this.#disk.wait(nowMs, (thenMs) => done(0, isEverywhere, thenMs, isSent));
      else done(holders, isEverywhere, nowMs, isSent);
    }
  }
}

function newBarrier(ack: Ack, since: Mark, first: number, nowMs: number): Barrier {
  return {
    ack,
    since,
    time: 0,
    first,
    last: Number.POSITIVE_INFINITY,
    sentMs: 0,
    timeoutMs: 0,
    beganMs: nowMs,
    giveUpMs: nowMs + ack.timeoutMs,
    isOfBystanders: false,
    holders: new Set(),
    waiters: [],
  };
}

/**
 * The wait behind a large session does not count against the timeout of a save. That would be answered
 * unsent, and its user's next request would find the old session on another node.
 */
function restartTimeout(barrier: Barrier, nowMs: number): void {
  const { peers, timeoutMs, behindLargeMsMax = Number.POSITIVE_INFINITY } = barrier.ack;
  if (peers !== "all") return;
  barrier.giveUpMs = Math.min(nowMs + timeoutMs, barrier.beganMs + behindLargeMsMax);
}

/** A slow node may read its socket seconds late, so it keeps waiting for a peer that it hears. */
function timeoutStartMs({ sentMs, timeoutMs }: Barrier, { lastHeardMs }: Peer): number {
  if (timeoutMs < protocolLimits.slowBarrierMsMax) return sentMs;
  return Math.min(Math.max(sentMs, lastHeardMs), sentMs + protocolLimits.confirmMsMax - timeoutMs);
}

function warnAfterMs(timeoutMs: number): number {
  return (timeoutMs * protocolLimits.barrierWarnMs) / protocolLimits.barrierMsMax;
}

function noteHolder({ since, last, holders }: Barrier, peer: Peer): void {
  if (progressOf(peer).holds(since.first, last)) holders?.add(peer);
}

/** A peer that has left or restarted has forgotten the writes. */
function countHolders({ holders }: Barrier): number {
  let count = 0;
  for (const { state } of holders ?? []) if (state === "up") count += 1;
  return count;
}

function lacksHolders(barrier: Barrier): boolean {
  return barrier.ack.peers !== "all" && countHolders(barrier) < barrier.ack.peers;
}

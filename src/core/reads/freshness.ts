import { announcement } from "../../protocol/features.ts";
import { type Commit, type Frame, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { inquiryOf } from "../latency/inquiry.ts";
import { limits as latencyLimits } from "../latency/limits.ts";
import type { SlowPeers } from "../latency/slow-peers.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import {
  hasFailedInquiry,
  holdsUnsaved,
  isCutOff,
  owesCommit,
  readDutyIfReachable,
  readDutyIfUnreachable,
  sharesTime,
} from "../peer-view.ts";
import type { Separations } from "../reconcile/separations.ts";
import type { Reunion } from "../reunion/reunion.ts";
import { streamOf } from "../stream/peer-stream.ts";
import { limits } from "./limits.ts";
import { ReadQuorum } from "./read-quorum.ts";
import { chooseSources } from "./read-sources.ts";

interface Parts
  extends Uses<
    "boot" | "nodesMin" | "peers" | "outbox" | "budget" | "counters" | "phase" | "heartbeat"
  > {
  readonly slowPeers: SlowPeers;
  readonly evidence: Pick<Evidence, "introducedMs" | "hasMinimum">;
  readonly separations: Pick<Separations, "isMerging">;
  readonly reunion: Pick<Reunion, "standingWith">;
  /** Whether commands wait for `sources`. */
  hasReaders(): boolean;
}

/**
 * The receiving side of `WriteBarrier`: confirms the writes of peers once per turn, and tracks
 * whether this node may answer from memory. It may not while it is behind a peer, which means that
 * - the peer's writes do not wait for this node,
 * - writes that the peer has acknowledged to its clients are still being repaired,
 * - repair has given up on some of them, and anti-entropy has not brought them yet, or
 * - this node is joining, and the peer has acknowledged writes before.
 *
 * A node that was paused may have been left out without noticing, so it first asks every peer,
 * including those that started or returned in the meantime. A joining node first contacts the
 * members: until then their writes do not wait for it, nor its writes for them. A peer that does
 * not answer in time counts as unreachable. The other peers answer in its place until anti-entropy
 * has had time to run, since its writes waited for them.
 */
export class Freshness {
  /** The peers to ask before a command runs, or undefined while they are not known yet. */
  sources: readonly Peer[] | undefined = [];
  dueMs = Number.POSITIVE_INFINITY;
  readonly quorum: ReadQuorum;
  readonly #parts: Parts;
  #nonce = 0;
  #leftOutMs = Number.NEGATIVE_INFINITY;
  /** When a question was last answered. */
  #answeredMs = Number.NEGATIVE_INFINITY;
  /** When the last pause of this node has ended. */
  resumedMs = Number.NEGATIVE_INFINITY;
  /** The end of the last pause long enough for a new member to start writing unnoticed. */
  #absentMs = Number.NEGATIVE_INFINITY;
  /** Since when this node has been, or may have been, behind a ready peer; else Infinity. */
  #behindMs = Number.POSITIVE_INFINITY;
  /** Since when `Separations.isMerging` has held. It has its own timeout, as merges may be long. */
  #mergingMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.quorum = new ReadQuorum(parts);
  }

  resumed(pausedMs: number, nowMs: number): void {
    this.resumedMs = nowMs;
    this.#behindMs = nowMs;
    if (pausedMs >= limits.meetingMs) {
      this.#absentMs = nowMs;
      // A peer that was down or unreachable may have come back, and written without this node.
      for (const peer of this.#parts.peers.all()) {
        if (peer.state === "down") streamOf(peer).sync.paused(pausedMs);
        else if (takesPart(peer)) inquiryOf(peer).forgive();
      }
    }
    this.sources = undefined;
    for (const peer of this.inReach()) {
      streamOf(peer).sync.paused(pausedMs);
      // A new nonce is needed: an answer waiting in the socket predates the pause.
      this.#openInquiry(peer, nowMs);
    }
  }

  /**
   * Whether a joining node must not take this one's state for complete. That ends after a while, or
   * a node that stays behind would keep others from ever getting ready.
   */
  isCatchingUp(asker: Peer, nowMs: number): boolean {
    const isRecent = (sinceMs: number) =>
      sinceMs <= nowMs && nowMs < sinceMs + protocolLimits.cautionMs;
    // A node may acknowledge writes while it joins, before it has met this one.
    const isMissed = (peer: Peer) =>
      peer !== asker && isRecent(peer.listRequest.upSinceMs) && hasMissedWritesOf(peer);
    const hasMissed = [...this.#parts.peers.up()].some(isMissed);
    return hasMissed || isRecent(this.#behindMs) || isRecent(this.#mergingMs);
  }

  /** Whether reads wait for peers, or some are up and none has answered since the last pause. */
  get awaitsPeers(): boolean {
    if (this.sources === undefined) return true;
    return this.#answeredMs < this.resumedMs && !this.#parts.peers.up().next().done;
  }

  /** Asks the peer whether its writes wait for this node, which also tests reachability. */
  question(peer: Peer, nowMs: number): void {
    if (inquiryOf(peer).nonce === 0) this.#openInquiry(peer, nowMs);
  }

  inReach(): Peer[] {
    return [...this.#parts.peers.up()].filter((peer) => takesPart(peer) && this.#isReachable(peer));
  }

  onCommit(peer: Peer, commit: Commit, nowMs: number): void {
    const inquiry = inquiryOf(peer);
    const { sync } = streamOf(peer);
    const isAnswer = commit.nonce !== 0 && commit.nonce === inquiry.nonce;
    if (!sharesTime(peer) || !sync.committed(commit, peer.replay.taken, isAnswer, nowMs)) return;
    if (!commit.isAwaited && commit.committed > 0) this.#leftOutMs = nowMs;
    if (!commit.isAwaited) this.#parts.slowPeers.check(peer, nowMs);
    if (!isAnswer) return;
    this.#answeredMs = nowMs;
    inquiry.answered(nowMs);
  }

  tick(nowMs: number): void {
    this.#inquire(nowMs, this.#parts.hasReaders());
    this.#updateSources(nowMs);
  }

  #inquire(nowMs: number, hasReaders: boolean): void {
    this.dueMs = Number.POSITIVE_INFINITY;
    const anyHeardMs = this.#anyHeardMs();
    for (const peer of this.#parts.peers.all()) {
      const inquiry = inquiryOf(peer);
      // Only waiting reads bypass the budget. Asking after each pause would swamp a starved node.
      if (hasReaders && streamOf(peer).sync.isUnsure) inquiry.hurry(nowMs);
      if (takesPart(peer)) this.#sendDue(peer, Math.max(peer.lastHeardMs, anyHeardMs), nowMs);
      else if (this.#awaitsTimeOf(peer, nowMs)) inquiry.postpone(nowMs);
      else if (peer.state === "up" && !sharesTime(peer)) inquiry.suspend(nowMs);
      else inquiry.giveUp(nowMs);
      if (isCutOff(peer)) inquiry.giveUp(nowMs);
    }
  }

  #updateSources(nowMs: number): void {
    const isJoining = this.#parts.phase() === "joining";
    const newcomers = this.#newcomers(nowMs);
    const ahead: Peer[] = [];
    let asksOthers = newcomers.length > 0;
    let isUnsure = isJoining && nowMs < this.#parts.evidence.introducedMs(limits.meetingMs);
    isUnsure ||= nowMs < this.#absentMs + limits.meetingMs && newcomers.some(owesCommit);
    isUnsure ||= nowMs < this.#absentMs + protocolLimits.cautionMs && this.#mayBeTooOld();
    for (const peer of this.#parts.peers.all()) {
      const duty = this.#isReachable(peer)
        ? readDutyIfReachable(peer, isJoining)
        : readDutyIfUnreachable(peer, this.#leftOutMs, nowMs);
      if (duty === "ask") ahead.push(peer);
      asksOthers ||= duty === "ask_others";
      isUnsure ||= duty === "wait";
    }
    const substitutes = asksOthers ? this.inReach() : [];
    this.sources = isUnsure ? undefined : chooseSources({ ahead, substitutes, holdsUnsaved });
    const quorum = this.quorum.update(nowMs);
    if (quorum.length > 0) this.sources &&= [...new Set([...this.sources, ...quorum])];
    const isBehind = !isJoining && (isUnsure || ahead.some(isReady) || substitutes.some(isReady));
    this.#behindMs = isBehind ? Math.min(this.#behindMs, nowMs) : Number.POSITIVE_INFINITY;
    const isMerging = !isJoining && this.#parts.separations.isMerging;
    this.#mergingMs = isMerging ? Math.min(this.#mergingMs, nowMs) : Number.POSITIVE_INFINITY;
  }

  #mayBeTooOld(): boolean {
    return this.inReach().some((peer) => this.#parts.reunion.standingWith(peer) === "unknown");
  }

  /** The part of a tick that confirms writes. */
  sendReceipts(): void {
    for (const peer of this.#parts.peers.all()) {
      if (streamOf(peer).sync.isReceiptOwed && takesPart(peer)) this.#sendReceipt(peer, false);
    }
  }

  #openInquiry(peer: Peer, nowMs: number): void {
    this.#nonce = (this.#nonce % 0xffff_ffff) + 1;
    inquiryOf(peer).open(this.#nonce, nowMs);
    this.dueMs = nowMs;
  }

  /**
   * When any peer was last heard, until the first answer after a pause. That answer may be queued in
   * this node's socket behind megabytes of older datagrams from any peer.
   */
  #anyHeardMs(): number {
    if (this.#answeredMs >= this.resumedMs) return Number.NEGATIVE_INFINITY;
    return Math.max(...[...this.#parts.peers.up()].map(({ lastHeardMs }) => lastHeardMs));
  }

  /** The peers that this node has heard since a long pause, and had not verified before. */
  #newcomers(nowMs: number): readonly Peer[] {
    const sinceMs = this.#absentMs;
    if (nowMs >= sinceMs + protocolLimits.cautionMs) return [];
    return [...this.#parts.peers.all()].filter(({ state, lastHeardMs, listRequest }) =>
      state === "up" ? listRequest.upSinceMs >= sinceMs : lastHeardMs >= sinceMs,
    );
  }

  /** A suspended host's clock has stopped, so this node gets time to adopt its peers' clock. */
  #awaitsTimeOf(peer: Peer, nowMs: number): boolean {
    const { state } = peer;
    const { sync } = streamOf(peer);
    return (
      state === "up" && sync.isUnsure && nowMs < this.resumedMs + protocolLimits.timeStubbornMs
    );
  }

  /**
   * If this node is the slow one, the peer's answers are probably waiting in its own socket. It then
   * goes on asking, and fails requests rather than answer them from memory.
   */
  #isReachable(peer: Peer): boolean {
    if (!hasFailedInquiry(peer)) return true;
    const { reports } = this.#parts.slowPeers;
    const { boot } = this.#parts;
    return takesPart(peer) && reports.isAgreed("slow", boot) && reports.says(peer, "slow", boot);
  }

  /** The pause between inquiries. It is longer if this node is slow and so stays left out anyway. */
  #againMs(peer: Peer): number {
    if (streamOf(peer).sync.isEnrolled) return Number.POSITIVE_INFINITY;
    const { reports } = this.#parts.slowPeers;
    const { boot } = this.#parts;
    const isSlow = reports.says(peer, "slow", boot) || reports.isAgreed("slow", boot);
    return isSlow ? latencyLimits.reachMs : latencyLimits.questionRetryMs;
  }

  /** Sends the peer a receipt if one is owed, or if a question is due. */
  #sendDue(peer: Peer, heardMs: number, nowMs: number): void {
    const inquiry = inquiryOf(peer);
    const { sync } = streamOf(peer);
    const { dueMs } = this;
    inquiry.resume(nowMs);
    const againMs = this.#againMs(peer);
    const heldUntilMs = Math.min(inquiry.budgetMs, nowMs);
    const isAsking = nowMs >= inquiry.dueMs(heardMs, againMs);
    if (isAsking) {
      const { budget } = this.#parts;
      const isRoutine = inquiry.nonce === 0;
      this.question(peer, nowMs);
      inquiry.asked(heardMs, nowMs);
      inquiry.budgetMs = isRoutine ? budget.spendSpare(1, nowMs) : budget.spend(1, nowMs);
    }
    this.dueMs = Math.min(dueMs, inquiry.dueMs(heardMs, againMs));
    if (isAsking || sync.isReceiptOwed) this.#sendReceipt(peer, isAsking, heldUntilMs);
  }

  #sendReceipt(peer: Peer, isAsking: boolean, heldUntilMs = 0): void {
    const { boot } = peer;
    const { sync } = streamOf(peer);
    if (sync.isReceiptOwed) this.#parts.counters.confirmations.given += 1;
    const { last, echoMs } = sync.takeReceipt(isAsking, heldUntilMs);
    const nonce = isAsking ? inquiryOf(peer).nonce : 0;
    const receipt = { tag: Tag.receipt, boot, first: streamOf(peer).heldFrom, last, nonce, echoMs };
    const frames: Frame[] = isAsking ? [announcement(), receipt] : [receipt];
    // A peer that has taken this node for dead verifies it again only after a heartbeat.
    if (isAsking && sync.isUnsure) frames.unshift(this.#parts.heartbeat());
    this.#parts.outbox.unicast(peer.address, frames);
  }
}

function takesPart(peer: Peer): boolean {
  return peer.isActive && sharesTime(peer);
}

function hasMissedWritesOf(peer: Peer): boolean {
  const { hasGap, isSynchronous } = streamOf(peer).sync;
  return hasGap && isSynchronous;
}

function isReady({ phase }: Peer): boolean {
  return phase === "ready";
}

import { announcement } from "../../protocol/features.ts";
import { type Commit, type Frame, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { inquiryOf } from "../latency/inquiry.ts";
import { limits as latencyLimits } from "../latency/limits.ts";
import type { SlowPeers } from "../latency/slow-peers.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { isCutOff, isReachable, sharesTime, takesPart } from "../peer-view.ts";
import { streamOf } from "../stream/peer-stream.ts";
import { limits } from "./limits.ts";

interface Parts extends Uses<"boot" | "peers" | "outbox" | "budget" | "heartbeat"> {
  readonly slowPeers: SlowPeers;
  /** Whether commands wait for the answers of peers. */
  hasReaders(): boolean;
}

/**
 * The receiving side of `WriteBarrier`. It confirms the writes of peers once per turn. A receipt can
 * also ask whether the peer's writes still wait for this node, and the peer answers with a COMMIT.
 * `Freshness` reads the outcome through `peer-view.ts`.
 */
export class Receipts {
  dueMs = Number.POSITIVE_INFINITY;
  /** When this node last heard that the writes of some peer do not wait for it. */
  leftOutMs = Number.NEGATIVE_INFINITY;
  /** When the last pause of this node has ended. */
  resumedMs = Number.NEGATIVE_INFINITY;
  readonly #parts: Parts;
  #nonce = 0;
  /** When a question was last answered. */
  #answeredMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  resumed(pausedMs: number, nowMs: number): void {
    this.resumedMs = nowMs;
    if (pausedMs >= limits.meetingMs) {
      // A peer that was down or unreachable may have come back, and written without this node.
      for (const peer of this.#parts.peers.all()) {
        if (peer.state === "down") streamOf(peer).sync.paused(pausedMs);
        else if (takesPart(peer)) inquiryOf(peer).forgive();
      }
    }
    for (const peer of this.inReach()) {
      streamOf(peer).sync.paused(pausedMs);
      // A new nonce is needed: an answer waiting in the socket predates the pause.
      this.#openInquiry(peer, nowMs);
    }
  }

  get isAnsweredSincePause(): boolean {
    return this.#answeredMs >= this.resumedMs;
  }

  /** Asks the peer whether its writes wait for this node, which also tests reachability. */
  question(peer: Peer, nowMs: number): void {
    if (inquiryOf(peer).nonce === 0) this.#openInquiry(peer, nowMs);
  }

  reaches(peer: Peer): boolean {
    return isReachable(peer, this.#parts.boot, this.#parts.slowPeers.reports);
  }

  inReach(): Peer[] {
    return [...this.#parts.peers.up()].filter((peer) => takesPart(peer) && this.reaches(peer));
  }

  onCommit(peer: Peer, commit: Commit, nowMs: number): void {
    const inquiry = inquiryOf(peer);
    const { sync } = streamOf(peer);
    const isAnswer = commit.nonce !== 0 && commit.nonce === inquiry.nonce;
    if (!sharesTime(peer) || !sync.committed(commit, peer.replay.taken, isAnswer, nowMs)) return;
    if (!commit.isAwaited && commit.committed > 0) this.leftOutMs = nowMs;
    if (!commit.isAwaited) this.#parts.slowPeers.check(peer, nowMs);
    if (!isAnswer) return;
    this.#answeredMs = nowMs;
    inquiry.answered(nowMs);
  }

  tick(nowMs: number): void {
    const hasReaders = this.#parts.hasReaders();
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

  /** The part of a tick that confirms writes. */
  sendOwed(): void {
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
    if (this.isAnsweredSincePause) return Number.NEGATIVE_INFINITY;
    return Math.max(...[...this.#parts.peers.up()].map(({ lastHeardMs }) => lastHeardMs));
  }

  /** A suspended host's clock has stopped, so this node gets time to adopt its peers' clock. */
  #awaitsTimeOf(peer: Peer, nowMs: number): boolean {
    const { state } = peer;
    const { sync } = streamOf(peer);
    return (
      state === "up" && sync.isUnsure && nowMs < this.resumedMs + protocolLimits.timeStubbornMs
    );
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
    const { last, echoMs } = sync.takeReceipt(isAsking, heldUntilMs);
    const nonce = isAsking ? inquiryOf(peer).nonce : 0;
    const receipt = { tag: Tag.receipt, boot, first: streamOf(peer).heldFrom, last, nonce, echoMs };
    const frames: Frame[] = isAsking ? [announcement(), receipt] : [receipt];
    // A peer that has taken this node for dead verifies it again only after a heartbeat.
    if (isAsking && sync.isUnsure) frames.unshift(this.#parts.heartbeat());
    this.#parts.outbox.unicast(peer.address, frames);
  }
}

import { Feature } from "../../protocol/features.ts";
import { type Commit, type Confirmed, type Receipt, Tag } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import type { Counters } from "../counters.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import type { Outbox } from "../outbox.ts";
import type { OutgoingStream } from "../stream/outgoing-stream.ts";

/** `partial`: a peer was left out. `unsent`: the writes are still in this node's backlog. */
export type Replicated = (peers: number, extent: "all" | "partial" | "unsent") => void;

/** The writes of one turn, and all before them. */
interface Barrier {
  /** The latest stamp time of the writes. */
  time: number;
  /** Their sequence numbers. The last is Infinity until all are packed. */
  readonly first: number;
  last: number;
  sentMs: number;
  readonly timeoutMs: number;
  readonly giveUpMs: number;
  readonly waiters: Replicated[];
}

/**
 * Lets writes wait until every peer in reach has them, so that reads can stay local: write to all,
 * read from one, as in Hermes (Katsarakis et al. 2020). The question rides on the last datagram of
 * a turn, and peers confirm cumulatively. Nobody would miss a lost last datagram soon, so it is
 * repeated after a few round-trip times (a tail loss probe, RFC 8985).
 *
 * A peer that does not confirm in time is left out, like a replica that falls out of Kafka's
 * in-sync set. It is told so a little earlier, to stop it answering from memory before any write
 * is answered without it. It is awaited again once it has caught up and answers promptly.
 */
export class WriteBarrier {
  readonly #peers: PeerTable;
  readonly #stream: OutgoingStream;
  readonly #clock: HybridClock;
  readonly #outbox: Outbox;
  readonly #counters: Counters["consistency"];
  #thisTurn: Barrier | undefined;
  #unsent: Barrier[] = [];
  readonly #sent: Barrier[] = [];
  /** Writes were answered up to this number. */
  #committed = 0;
  #dueMs = Number.POSITIVE_INFINITY;

  constructor(
    parts: { peers: PeerTable; stream: OutgoingStream; clock: HybridClock },
    outbox: Outbox,
    counters: Counters,
  ) {
    this.#peers = parts.peers;
    this.#stream = parts.stream;
    this.#clock = parts.clock;
    this.#outbox = outbox;
    this.#counters = counters.consistency;
  }

  /** Waits for all writes so far. `timeoutMs` bounds their time in this node's backlog. */
  wait(timeoutMs: number, nowMs: number, done: Replicated): void {
    this.#counters.writes += 1;
    if (this.#thisTurn?.timeoutMs !== timeoutMs) {
      const first = this.#stream.sequence + 1;
      const last = Number.POSITIVE_INFINITY;
      const giveUpMs = nowMs + timeoutMs;
      this.#thisTurn = { time: 0, first, last, sentMs: 0, timeoutMs, giveUpMs, waiters: [] };
      this.#unsent.push(this.#thisTurn);
    }
    this.#thisTurn.time = this.#clock.time;
    if (this.#peers.isEmpty) done(0, "all");
    else this.#thisTurn.waiters.push(done);
  }

  /** The first number that the next flush is to ask about; undefined: nobody waits for it. */
  get confirmFrom(): number | undefined {
    return this.#unsent.length === 0 ? undefined : this.#settled + 1;
  }

  get dueMs(): number {
    return this.#thisTurn === undefined ? this.#dueMs : Number.NEGATIVE_INFINITY;
  }

  /** Peers are not to blame for the time in which this node stood still. */
  resumed(nowMs: number): void {
    for (const barrier of this.#sent) barrier.sentMs = nowMs;
  }

  onReceipt(peer: Peer, { last, nonce, echoMs }: Receipt, nowMs: number): void {
    const { progress } = peer;
    this.#advance(peer, last, nowMs);
    if (nonce === 0) return;
    const isPrompt = echoMs > 0 && nowMs < echoMs + limits.barrierWarnMs;
    if (progress.state === "left_out" && isPrompt) progress.state = "awaited";
    progress.inquiredMs = progress.state === "left_out" ? nowMs : Number.NEGATIVE_INFINITY;
    this.#outbox.unicast(peer.address, [this.#commitFor(peer, nonce, nowMs)]);
  }

  /**
   * Takes the answer of a peer without the feature. Such a peer never confirms a write to a session
   * that it has evicted, so it stays out for long after a timeout. Returns whether it is news.
   */
  onConfirmed(peer: Peer, { first, last }: Confirmed, nowMs: number): boolean {
    const { progress } = peer;
    const isNews = last > progress.confirmed && last <= this.#stream.sequence;
    if (!isNews || first > Math.max(this.#settled, progress.confirmed) + 1) return false;
    this.#advance(peer, last, nowMs);
    if (nowMs >= progress.timedOutMs + limits.legacyLeftOutMs) progress.state = "awaited";
    return true;
  }

  /** Call it after each flush. */
  tick(nowMs: number): void {
    this.#thisTurn = undefined;
    this.#dueMs = Number.POSITIVE_INFINITY;
    if (this.#unsent.length > 0) this.#noteSent(nowMs);
    if (this.#committed === 0 && this.#sent.length === 0) return;
    let confirmed = Number.POSITIVE_INFINITY;
    for (const peer of this.#peers.all()) {
      if (isAwaited(peer)) this.#chase(peer, nowMs);
      if (isAwaited(peer)) confirmed = Math.min(confirmed, peer.progress.confirmed);
      else if (peer.state === "up" && peer.supports(Feature.consistency)) this.#remind(peer, nowMs);
    }
    for (let next = this.#sent[0]; next && next.last <= confirmed; next = this.#sent[0]) {
      this.#sent.shift();
      this.#commit(next);
    }
  }

  /** No write waits for a number up to this one. */
  get #settled(): number {
    const oldest = this.#sent[0] ?? this.#unsent[0];
    return oldest === undefined ? this.#stream.sequence : oldest.first - 1;
  }

  #noteSent(nowMs: number): void {
    const stream = this.#stream;
    const unsentTime = stream.oldestDirty ?? Number.POSITIVE_INFINITY;
    const late: Barrier[] = [];
    this.#unsent = this.#unsent.filter((barrier) => {
      if (barrier.time < unsentTime) barrier.last = Math.min(barrier.last, stream.sequenceTaken);
      barrier.sentMs = nowMs;
      if (barrier.last <= stream.sequence) this.#sent.push(barrier);
      else if (nowMs >= barrier.giveUpMs) late.push(barrier);
      else return true;
      return false;
    });
    stream.askToConfirm(this.#settled + 1, this.#sent.at(-1)?.last ?? 0);
    for (const done of late.flatMap(({ waiters }) => waiters)) {
      this.#counters.unconfirmed += 1;
      done(0, "unsent");
    }
  }

  #oldestOwedBy({ progress }: Peer): Barrier | undefined {
    for (const barrier of this.#sent) if (barrier.last > progress.confirmed) return barrier;
    return undefined;
  }

  #advance(peer: Peer, last: number, nowMs: number): void {
    const { progress } = peer;
    const owed = this.#oldestOwedBy(peer);
    progress.confirmed = Math.max(progress.confirmed, Math.min(last, this.#stream.sequence));
    if (owed === undefined || owed.last > last || progress.state === "left_out") return;
    progress.measured(nowMs - owed.sentMs);
    progress.tries = 0;
    progress.state = "awaited";
  }

  /** Asks again, warns, and at last leaves out a peer whose confirmation is overdue. */
  #chase(peer: Peer, nowMs: number): void {
    const { progress } = peer;
    const owed = this.#oldestOwedBy(peer);
    if (owed === undefined) return;
    const timeoutMs = owed.sentMs + limits.barrierMsMax;
    if (nowMs >= timeoutMs && progress.state === "warned") {
      progress.timedOut(nowMs);
      this.#counters.peersLeftOut += 1;
      return;
    }
    const warnMs = owed.sentMs + limits.barrierWarnMs;
    const askDueMs = () => {
      const retryMs = Math.max(owed.sentMs, progress.askedMs) + progress.retryMs;
      return progress.state === "warned" ? retryMs : Math.min(retryMs, warnMs);
    };
    if (nowMs >= askDueMs()) {
      if (nowMs >= warnMs) progress.state = "warned";
      this.#ask(peer, nowMs);
      this.#counters.probes += 1;
      this.#stream.probe(peer, owed.first, owed.last, nowMs);
    }
    this.#dueMs = Math.min(this.#dueMs, askDueMs(), timeoutMs > nowMs ? timeoutMs : askDueMs());
  }

  #remind(peer: Peer, nowMs: number): void {
    const { progress } = peer;
    const dueMs = () =>
      Math.max(progress.askedMs + progress.retryMs, progress.inquiredMs + limits.slowForMs);
    if (nowMs >= dueMs()) this.#ask(peer, nowMs);
    this.#dueMs = Math.min(this.#dueMs, dueMs());
  }

  #ask(peer: Peer, nowMs: number): void {
    const { progress } = peer;
    progress.askedMs = nowMs;
    progress.tries += 1;
    if (progress.state === "awaited" || !peer.supports(Feature.consistency)) return;
    this.#outbox.unicast(peer.address, [this.#commitFor(peer, 0, nowMs)]);
  }

  #commitFor(peer: Peer, nonce: number, nowMs: number): Commit {
    return {
      tag: Tag.commit,
      nonce,
      isAwaited: peer.progress.state === "awaited",
      committed: this.#committed,
      settled: peer.phase === "joining" ? this.#settledAtDonors() : this.#settled,
      sentMs: Math.ceil(nowMs),
    };
  }

  /** A joining node may take its state from a peer that is left out and has not heard of that. */
  #settledAtDonors(): number {
    let settled = this.#settled;
    for (const { phase, progress } of this.#peers.up()) {
      const isBehind = phase === "ready" && progress.confirmed < this.#committed;
      if (isBehind) settled = Math.min(settled, progress.confirmed);
    }
    return settled;
  }

  #commit({ last, waiters }: Barrier): void {
    this.#committed = Math.max(this.#committed, last);
    let peers = 0;
    let isPartial = false;
    for (const { state, phase, progress } of this.#peers.all()) {
      if (progress.confirmed < last) {
        progress.state = "left_out";
        isPartial ||= state === "up" && phase === "ready";
      } else if (state === "up") peers += 1;
    }
    if (isPartial) this.#counters.unconfirmed += waiters.length;
    for (const done of waiters) done(peers, isPartial ? "partial" : "all");
  }
}

/** A peer that has not announced its features may not have verified this node, and cannot confirm. */
export function isAwaited({ state, features, progress }: Peer): boolean {
  return state === "up" && features !== undefined && progress.state !== "left_out";
}

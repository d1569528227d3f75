import { backOffMs } from "../../base/back-off.ts";
import type { Now } from "../../base/now.ts";
import { announcement } from "../../protocol/features.ts";
import { type HistoryFrame, type Past, type Run, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { tagOf } from "../../session/stamp.ts";
import { type Peer, perPeer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { sharesTime } from "../peer-view.ts";
import { noEnds } from "../store/expiry/horizon.ts";
import type { Store } from "../store/store.ts";
import { Contacts } from "./contacts.ts";
import { limits } from "./limits.ts";

/** What a peer's last history frame said, when that came, and when one was last merged. */
export const toldBy = perPeer(() => ({
  storage: undefined as Past["storage"],
  pausedMs: 0,
  arrivedMs: Number.NEGATIVE_INFINITY,
  mergedMs: Number.NEGATIVE_INFINITY,
  askDueMs: 0,
  tries: 0,
}));

interface Parts extends Uses<"boot" | "peers" | "outbox" | "budget"> {
  readonly store: Store;
  readonly restoration: { readonly isOpen: boolean; readonly lastWrittenMs: number };
  /** The peer shows that this node's time has stood still. */
  stoodStill(witness: Peer): void;
}

/** Exchanges this node's `Contacts`, `Horizon`, former runs and last pause with each peer that comes up. */
export class Histories {
  dueMs = Number.POSITIVE_INFINITY;
  readonly #parts: Parts;
  readonly #contacts: Contacts;
  formerRuns: readonly Run[] = [];
  /** When this node last began to tell all peers that it has dropped aged tombstones. */
  #changedMs = Number.NEGATIVE_INFINITY;
  #pause = { ms: 0, toldUntilMs: 0 };

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#contacts = new Contacts(tagOf(parts.boot));
  }

  /** Takes the runs from the history on this node's disk, whose first contact is the last run. */
  recall({ contacts, formerRuns }: Past): void {
    const runs = [...contacts.slice(0, 1), ...formerRuns];
    this.formerRuns = runs.slice(0, protocolLimits.historyRunsMax);
  }

  /** The history to keep on disk, or to send to a peer. */
  excerpt(wallMs: number, peer?: Peer): Past {
    const { store, restoration } = this.#parts;
    const past = {
      contacts: this.#contacts.excerpt(wallMs, peer?.tag),
      formerRuns: this.formerRuns,
    };
    const [writtenMs, { hasDroppedAged }] = [restoration.lastWrittenMs, store.eviction];
    if (restoration.isOpen && writtenMs === 0) return past;
    return { ...past, storage: { ends: store.horizon.times, writtenMs, hasDroppedAged } };
  }

  /** Adds the history of the disk, or of a peer with the same time. */
  merge(past: Past, wallMs: number): void {
    this.#contacts.merge(past, wallMs);
    this.#parts.store.horizon.merge(past.storage?.ends ?? noEnds, wallMs);
  }

  /** Whether a peer that has just come up has yet to tell of its storage. */
  isAwaited(nowMs: number): boolean {
    const isNew = (peer: Peer) => nowMs < peer.upSinceMs + protocolLimits.cautionMs;
    return this.#parts.peers.up().some((peer) => isNew(peer) && !hasTold(peer));
  }

  receive(peer: Peer, frame: HistoryFrame, now: Now): void {
    const { wallMs, monotonicMs: arrivedMs } = now;
    const { pausedMs, storage = toldBy(peer).storage } = frame;
    const told = Object.assign(toldBy(peer), { storage, pausedMs, arrivedMs });
    if (frame.storage !== undefined) peer.announcePast(frame);
    if (frame.isAsking) this.#tell(peer, false, now);
    // After a pause, the frame may come before the heartbeat that shows the peer's time.
    const isAhead = (frame.contacts[0]?.atMs ?? 0) > wallMs + protocolLimits.clockDriftMsMax;
    if (!isAhead && sharesTime(peer)) {
      this.merge(frame, wallMs);
      if (hasTold(peer)) Object.assign(told, { mergedMs: arrivedMs, tries: 0 });
      return;
    }
    // If a new peer that is ready has inherited this node's time of a moment ago, and is ahead now,
    // then this node must have slept.
    const partedMs = this.#contacts.partedMs(frame, wallMs) ?? 0;
    const isStranger = peer.clock.sharedUntilMs === 0 && peer.phase === "ready";
    const isSudden = wallMs < partedMs + protocolLimits.downAfterMs;
    peer.clock.sharedAt(partedMs);
    if (isStranger && isSudden && isAhead) this.#parts.stoodStill(peer);
  }

  /** The length of the peer's own recent pause. If it has not told that since `sinceMs`, it is asked. */
  pauseOf(peer: Peer, sinceMs: number, now: Now): number | undefined {
    const { pausedMs, arrivedMs } = toldBy(peer);
    if (arrivedMs >= sinceMs || !peer.hasAnnounced) return pausedMs;
    return void this.#tell(peer, true, now);
  }

  /** Clocks that jump ahead look like a pause here. The report shows peers that theirs have run. */
  resumed(pausedMs: number, nowMs: number): void {
    if (pausedMs <= this.#pause.ms && nowMs < this.#pause.toldUntilMs) return;
    this.#pause = { ms: Math.floor(pausedMs), toldUntilMs: nowMs + protocolLimits.cautionMs };
  }

  /** Shifts the times after `keptMs` as the stamps are shifted in a step of the cluster time. */
  timeMoved(keptMs: number, byMs: number): void {
    const shifted = (ms: number) => (ms > keptMs ? Math.max(1, ms + byMs) : ms);
    this.#contacts.shift(shifted);
    this.#parts.store.horizon.shift(shifted);
  }

  tick(nowMs: number, now: Now): void {
    const { store, peers } = this.#parts;
    let omitsAged = store.eviction.hasDroppedAged;
    if (omitsAged && nowMs >= this.#changedMs + limits.historyRepeatMs) this.#changedMs = nowMs;
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const peer of peers.all()) {
      if (!peer.wasUp || !peer.hasAnnounced) continue;
      if (peer.phase !== "joining") this.#contacts.met(peer.tag, peer.clock.sharedUntilMs);
      const isSilent = peer.state === "down" || (peer.state === "up" && peer.suspicion.suspected);
      if (isSilent && !peer.replaced) this.#contacts.lost(peer.tag);
      if (peer.state !== "up") continue;
      omitsAged ||= toldBy(peer).storage?.hasDroppedAged === true;
      this.#ask(peer, nowMs, now);
    }
    store.trie.omitsAged = omitsAged;
  }

  #ask(peer: Peer, nowMs: number, now: Now): void {
    const told = toldBy(peer);
    if (told.mergedMs >= peer.upSinceMs && told.mergedMs > this.#changedMs) return;
    if (nowMs >= told.askDueMs) {
      const pauseMs = backOffMs(limits.historyRetryMs, told.tries, limits.historyRetryMsMax);
      const budgetMs = told.tries++ === 0 ? nowMs : this.#parts.budget.spend(1, nowMs);
      told.askDueMs = Math.max(nowMs + pauseMs, budgetMs);
      this.#tell(peer, true, now);
    }
    this.dueMs = Math.min(this.dueMs, told.askDueMs);
  }

  #tell(peer: Peer, isAsking: boolean, { wallMs, monotonicMs }: Now): void {
    const pausedMs = monotonicMs < this.#pause.toldUntilMs ? this.#pause.ms : 0;
    const frame = { tag: Tag.history, isAsking, pausedMs, ...this.excerpt(wallMs, peer) };
    this.#parts.outbox.unicast(peer.address, [announcement(), frame]);
  }
}

/** Whether the peer has told of its storage. */
export function hasTold(peer: Peer): boolean {
  return toldBy(peer).storage !== undefined;
}

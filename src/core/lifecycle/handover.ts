import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { mayKnowLess } from "../peer-view.ts";
import { limits as reconcileLimits } from "../reconcile/limits.ts";
import type { Store } from "../store/store.ts";
import { progressOf } from "../stream/peer-progress.ts";
import { limits } from "./limits.ts";
import type { SoleWrites } from "./sole-writes.ts";

/** How a node lingers after a supervisor has told it to stop. */
export interface Linger {
  /** How long at most the node waits for its apps to leave, and looks for a successor. */
  readonly ms: number;
  /** Whether peers are configured, so that a yet unknown node may appear. */
  readonly expectsSuccessor: boolean;
  hasApps(): boolean;
}

export interface HandoverParts extends Uses<"boot" | "peers" | "outbox"> {
  readonly store: Store;
  readonly soleWrites: Pick<SoleWrites, "awaited">;
  isOnDisk(): boolean;
}

/**
 * Decides when a stopping node may leave. Sessions that only it holds would be lost, so it waits
 * for a successor: a ready peer that is staying and has everything that this node has. In a rolling
 * restart all peers may be joining at that moment, with this node as their only source. If all
 * nodes are stopped at once, one of them waits briefly for the first to restart. A node with
 * writes that only it has also waits for members that it cannot reach, unless it has storage.
 *
 * A node may linger before that: its apps get the same signal and have requests to finish, and the
 * pod that replaces it may not have started yet.
 */
export class Handover {
  readonly #parts: HandoverParts;
  readonly #timeoutMs: number;
  dueMs = Number.POSITIVE_INFINITY;
  #begunMs = Number.POSITIVE_INFINITY;
  #loggedMs = Number.NEGATIVE_INFINITY;
  /** The record count of each ready peer when it last grew, and the time of that. */
  readonly #progress = new Map<Peer, { count: number; sinceMs: number }>();
  /** Cleared once the apps have disconnected or the linger time is over. */
  #linger: Linger | undefined;
  #seekUntilMs = Number.NEGATIVE_INFINITY;
  #isOver = false;
  #isLast = false;
  #hasGivenUpWrites = false;

  constructor(parts: HandoverParts, timeoutMs: number) {
    this.#parts = parts;
    this.#timeoutMs = timeoutMs;
  }

  get hasBegun(): boolean {
    return this.#begunMs < Number.POSITIVE_INFINITY;
  }

  begin(nowMs: number, linger?: Linger): void {
    if (this.hasBegun) return;
    this.#linger = linger;
    if (linger?.expectsSuccessor) this.#seekUntilMs = nowMs + linger.ms;
    this.#begunMs = nowMs;
    this.#loggedMs = nowMs + limits.handoverQuietMs - limits.handoverTellMs;
    this.dueMs = nowMs;
  }

  /** Whether nothing prevents leaving any more. This may be revoked when the successor leaves. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Whether this is the node that waits for a successor when all nodes stop at once. */
  get isLast(): boolean {
    return this.#isLast && !this.#isOver;
  }

  tick(nowMs: number): void {
    const { boot, peers, store, outbox } = this.#parts;
    if (nowMs < this.#begunMs) return;
    this.dueMs = nowMs + limits.handoverLookMs;
    if (this.#servesApps(nowMs)) return;
    const others = [...peers.all()];
    this.#isLast = !others.some((peer) => isLeaving(peer) && peer.boot < boot);
    if (this.#holdsWrites(nowMs)) return;
    const sessions = store.backing.unsavedCount();
    if (sessions === 0 || others.some((peer) => isSuccessor(peer, store, nowMs))) {
      this.#isOver = true;
      return;
    }
    const awaited = others.filter((peer) => this.#mayBecomeSuccessor(peer, nowMs));
    const isLate = nowMs >= this.#begunMs + this.#timeoutMs;
    const wasOver = this.#isOver;
    const mayGiveUp = awaited.length === 0 && !store.isCache;
    this.#isOver = isLate || (mayGiveUp && nowMs >= this.#seekUntilMs);
    if (!this.#isOver) this.#logWait(awaited, sessions, nowMs);
    else if (!wasOver) outbox.notify({ event: "sessions_left_behind", sessions });
  }

  /**
   * Whether to keep waiting for members that lack writes of this node. A cache does not, since it
   * counts such writes among its unsaved sessions.
   */
  #holdsWrites(nowMs: number): boolean {
    const { store, soleWrites, outbox, isOnDisk } = this.#parts;
    if (this.#hasGivenUpWrites || store.isCache || isOnDisk()) return false;
    const names = soleWrites.awaited(nowMs)?.map(({ name }) => name);
    if (names === undefined) return false;
    const leftMs = this.#begunMs + this.#timeoutMs - nowMs;
    this.#isOver = false;
    this.#hasGivenUpWrites = leftMs <= 0;
    if (this.#hasGivenUpWrites) outbox.notify({ event: "writes_left_behind", for: names });
    else if (this.#isLogDue(nowMs)) outbox.notify({ event: "holding_writes", for: names, leftMs });
    return !this.#hasGivenUpWrites;
  }

  #servesApps(nowMs: number): boolean {
    const leftMs = this.#begunMs + (this.#linger?.ms ?? 0) - nowMs;
    if (leftMs <= 0 || !this.#linger?.hasApps()) {
      this.#linger = undefined;
      return false;
    }
    if (this.#isLogDue(nowMs)) this.#parts.outbox.notify({ event: "waiting_for_apps", leftMs });
    return true;
  }

  #isLogDue(nowMs: number): boolean {
    if (nowMs < this.#loggedMs + limits.handoverTellMs) return false;
    this.#loggedMs = nowMs;
    return true;
  }

  /**
   * A peer qualifies if it is up, was just heard, or has just gone and may restart. A ready peer
   * whose record count has stopped growing is full or unreachable, so waiting would not help.
   */
  #mayBecomeSuccessor(peer: Peer, nowMs: number): boolean {
    if (!peer.wasUp) return nowMs < peer.enteredMs + protocolLimits.unprovenHeardMs;
    if (peer.state !== "up") return nowMs < peer.lastHeardMs + limits.successorMs;
    if (peer.phase !== "ready") return true;
    const known = this.#progress.get(peer);
    if (known !== undefined && peer.count <= known.count) {
      return nowMs < known.sinceMs + limits.successorStallsMs;
    }
    this.#progress.set(peer, { count: peer.count, sinceMs: nowMs });
    return true;
  }

  #logWait(awaited: readonly Peer[], sessions: number, nowMs: number): void {
    if (!this.#isLogDue(nowMs)) return;
    const to = new Set(awaited.map(({ name, address }) => name || address));
    if (this.#parts.store.isCache) to.add("the backing store");
    this.#parts.outbox.notify({ event: "handing_over", sessions, to: [...to] });
  }
}

/** Sessions of which a peer has only stubs do not count, and neither does a peer that is silent. */
function isSuccessor(peer: Peer, store: Store, nowMs: number): boolean {
  const { state, phase, count, lastHeardMs } = peer;
  if (state !== "up" || phase !== "ready") return false;
  const isThere = nowMs <= lastHeardMs + limits.successorSilentMs;
  if (peer.isBacked && store.backing.hasUnsharedWith(peer.boot)) return false;
  // A peer that has confirmed the stream, and has no gap in any, has the whole backlog.
  if (peer.isBacked) return isThere && peer.isSound && progressOf(peer).state === "awaited";
  if (mayKnowLess(peer)) return false;
  // A stub makes the digests equal, though the peer may have yet to fetch the session from here.
  if (peer.stubs > 0 && store.stubs.size === 0) return false;
  return isThere && count >= (store.recordCount * reconcileLimits.donorSharePercent) / 100;
}

function isLeaving({ state, phase }: Peer): boolean {
  return state === "up" && phase === "leaving";
}

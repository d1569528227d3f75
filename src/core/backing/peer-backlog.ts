import { limits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { Backlog } from "./backlog.ts";
import type { Notice } from "./notice.ts";

/** What a peer's backlog needs of this node. */
export interface Stewardship {
  readonly backlog: Backlog;
  /** This node is to save the record in the peer's place. */
  takeOver(id: string): void;
  /** A write that this node has missed may be in the backing store, and no longer at the peer. */
  invalidate(): void;
}

/**
 * The writes of one peer that it has yet to save. Those that have arrived are pinned until its notice
 * says that they are stored, and are taken over if that does not come.
 *
 * Those that were lost on the way form a gap. While the peer has not saved them it still holds them,
 * so reads ask it (see `Freshness`). Once it has, any record here may be stale. This takes the place
 * of anti-entropy, which cannot compare caches.
 */
export class PeerBacklog {
  notice: Notice | undefined;
  readonly #peer: Peer;
  readonly #node: Stewardship;
  /** For each id, a number of the peer's stream that includes its last write. */
  readonly #pinned = new Map<string, number>();
  /** When the peer has last saved anything, or had nothing to save. */
  #advancedMs = 0;
  #gap: { first: number; last: number; isJudged: boolean } | undefined;
  /** What the last look has seen of the stream. */
  #losses = 0;
  #contiguous = 0;

  constructor(peer: Peer, node: Stewardship) {
    this.#peer = peer;
    this.#node = node;
  }

  get hasGap(): boolean {
    return this.#gap !== undefined;
  }

  /** Whether writes were lost, and the peer has not said since whether they are stored. */
  get isInDoubt(): boolean {
    return this.#gap?.isJudged === false;
  }

  written(id: string, nowMs: number): void {
    if (this.#pinned.size === 0) this.#advancedMs = nowMs;
    const { size } = this.#pinned;
    this.#pinned.set(id, this.#peer.incoming.highest);
    if (this.#pinned.size > size) this.#node.backlog.pin(id);
  }

  /** The peer has the same backing store. */
  onNotice(notice: Notice, nowMs: number): void {
    const { stored } = notice;
    const peer = this.#peer;
    if (stored > (this.notice?.stored ?? 0)) this.#advancedMs = nowMs;
    this.notice = notice;
    for (const [id, sequence] of this.#pinned) {
      if (sequence > stored) continue;
      this.#pinned.delete(id);
      this.#node.backlog.release(id);
    }
    const gap = this.#gap;
    if (gap !== undefined) {
      if (stored >= gap.first) this.#node.invalidate();
      gap.first = Math.max(gap.first, stored + 1);
      gap.isJudged = true;
      if (stored >= gap.last) this.#gap = undefined;
    }
    const isWhole = this.#gap === undefined && this.#lossesNow() === this.#losses;
    if (isWhole && peer.incoming.contiguous >= stored) peer.sync.reached();
  }

  /** `countsLosses`: false while a join is still to bring all that was sent before. */
  tick(countsLosses: boolean, nowMs: number): void {
    const peer = this.#peer;
    const losses = this.#lossesNow();
    if (losses !== this.#losses && countsLosses) this.#lost();
    this.#losses = this.#lossesNow();
    this.#contiguous = peer.incoming.contiguous;
    if (!peer.trusted || nowMs >= this.dueMs) this.#takeOver();
    // A peer without the backing store makes up for a gap by anti-entropy.
    const isCompared = !peer.isBacked && !peer.sync.hasGap;
    if (!peer.trusted || isCompared) this.#giveUpGap();
  }

  /** The peer is forgotten. */
  close(): void {
    this.#takeOver();
    this.#giveUpGap();
  }

  get dueMs(): number {
    if (this.#pinned.size === 0) return Number.POSITIVE_INFINITY;
    return this.#advancedMs + limits.backingTakeoverMs;
  }

  #lossesNow(): number {
    const { sync, heldFrom, incoming } = this.#peer;
    return sync.losses + (heldFrom > Math.max(1, incoming.baseline) ? heldFrom : 0);
  }

  #lost(): void {
    const { sync, own, incoming } = this.#peer;
    const first = Math.min(this.#gap?.first ?? Number.POSITIVE_INFINITY, this.#contiguous + 1);
    this.#gap = { first, last: incoming.highest, isJudged: false };
    sync.lost();
    // Reads ask the peer even if none of its writes has waited for confirmations.
    own.isSynchronous = true;
  }

  #giveUpGap(): void {
    if (this.#gap !== undefined) this.#node.invalidate();
    this.#gap = undefined;
  }

  #takeOver(): void {
    if (this.#pinned.size === 0) return;
    for (const id of this.#pinned.keys()) {
      this.#node.takeOver(id);
      this.#node.backlog.release(id);
    }
    this.#pinned.clear();
  }
}

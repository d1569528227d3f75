import type { Now } from "../../base/now.ts";
import { limits } from "../../protocol/limits.ts";
import { stampTimeOf } from "../../session/stamp.ts";
import type { Peer } from "../membership/peer.ts";
import { streamOf, syncEventsOf } from "../stream/peer-stream.ts";
import type { Backlog } from "./backlog.ts";
import type { Notice } from "./notice.ts";

export interface BacklogOwner {
  readonly backlog: Backlog;
  /** The join has delivered all that the peer saved before this stamp time, which may be 0. */
  coveredTimeOf(peer: Peer): number;
  /** Makes this node save the record in the peer's place. */
  takeOver(id: string): void;
  /** Marks all records stale: a missed write may now exist only in the backing store. */
  invalidate(by?: PeerBacklog): void;
  /** Makes the invalidation by this backlog final, or revokes it. */
  settle(by: PeerBacklog, wasRight: boolean): void;
  /** `isMissed`: this node lacks writes of the lost peer, which others may have yet to save. */
  peerLost(isMissed: boolean): void;
}

/** The stamp time by which all nodes will have taken over the writes of a peer lost now. */
export function takenOverTime({ wallMs }: Now): number {
  return stampTimeOf(wallMs + limits.backingTakeoverMs);
}

/**
 * Tracks the writes that one peer has not yet saved to the backing store. Writes that arrived here
 * are pinned until the peer reports them saved. If no report comes, this node saves them itself.
 *
 * Writes that were lost in transit form a gap. Until the peer has saved them it still holds them,
 * so reads ask it (see `Freshness`). After that, any record here may be stale. This replaces
 * anti-entropy, which cannot compare caches.
 *
 * The peer may also hold missed writes of unreachable nodes, or writes that it gave up sending.
 * These have no sequence numbers, so such a gap is defined by a time: it closes when the peer has
 * saved everything that it held at that time.
 */
export class PeerBacklog {
  notice: Notice | undefined;
  readonly #peer: Peer;
  readonly #node: BacklogOwner;
  /** For each id, a sequence number at or after the peer's last write to it. */
  readonly #pinned = new Map<string, number>();
  /** When the peer has last saved anything, or had nothing to save. */
  #advancedMs = 0;
  #gap: { first: number; last: number } | undefined;
  /** The stamp time at which a time-based gap closes, or 0. */
  #gapTime = 0;
  #isGapChecked = true;
  #isReachable = false;
  #awaitsNotice = false;
  /** Whether the peer has saved anything that the join may not have brought. */
  #hasSavedSinceJoin = false;
  /** The state of the peer's stream at the last check. */
  #losses = 0;
  #contiguous = 0;

  constructor(peer: Peer, node: BacklogOwner) {
    this.#peer = peer;
    this.#node = node;
  }

  get hasGap(): boolean {
    return this.#gap !== undefined || this.#gapTime > 0;
  }

  /** Whether this node may lack writes that the peer has already saved and evicted. */
  get isInDoubt(): boolean {
    const { trusted } = this.#peer;
    const { incoming } = streamOf(this.#peer);
    const { stored = 0, released = 0 } = this.notice ?? {};
    return !this.#isGapChecked || (trusted && incoming.contiguous < Math.max(stored, released));
  }

  /** Opens a time-based gap, which closes when the peer's `savedTime` reaches `time`. */
  mayHoldMissed(time: number): void {
    if (!this.#isReachable) return;
    this.#gapTime = Math.max(this.#gapTime, time);
    this.#isGapChecked = false;
    streamOf(this.#peer).sync.holdsUnsaved();
  }

  /**
   * Marks all records stale, unless the peer's next notice shows that it has saved nothing meanwhile.
   * It then still holds all that this node has missed. Otherwise a stall during an outage of the
   * backing store would lock all users out until that is back.
   */
  invalidateUntilNotice(): void {
    this.#awaitsNotice = true;
    this.#node.invalidate(this);
  }

  #settle(hasSaved: boolean): void {
    if (this.#awaitsNotice) this.#node.settle(this, hasSaved);
    this.#awaitsNotice = false;
  }

  written(id: string, nowMs: number): void {
    if (this.#pinned.size === 0) this.#advancedMs = nowMs;
    const { size } = this.#pinned;
    this.#pinned.set(id, streamOf(this.#peer).incoming.highest);
    if (this.#pinned.size > size) this.#node.backlog.pin(id);
  }

  /**
   * Until this node has reached its backing store, it cannot tell whether the peer uses the same one.
   * The peer's writes then stay pinned, but the peer may have evicted those missed here.
   */
  onNotice(notice: Notice, isSameStore: boolean, nowMs: number): void {
    const { stored, released = 0, savedTime, unsentTime } = notice;
    if (unsentTime > (this.notice?.unsentTime ?? savedTime)) this.mayHoldMissed(unsentTime);
    const peer = this.#peer;
    if (isSameStore && stored > (this.notice?.stored ?? 0)) this.#advancedMs = nowMs;
    const gap = this.#gap;
    const hasMoved = savedTime > (this.notice?.savedTime ?? 0);
    const unpinnedUpTo = Math.max(stored, hasMoved || !this.#isGapChecked ? released : 0);
    const hasSaved = this.#gapTime > 0 && hasMoved;
    const isNews = this.notice !== undefined && (hasMoved || stored > this.notice.stored);
    this.#hasSavedSinceJoin ||=
      isNews || released > stored || savedTime >= this.#node.coveredTimeOf(peer);
    const mayHaveEvicted = hasSaved || (gap !== undefined && unpinnedUpTo >= gap.first);
    // Stale records cannot be served without the backing store, so older saves are then ignored.
    if (mayHaveEvicted && (isSameStore || this.#hasSavedSinceJoin)) this.#node.invalidate();
    const wasIdle =
      this.notice !== undefined && !isNews && released === (this.notice.released ?? 0);
    // Revoking waits until the peer is reachable, since only then does a gap in its stream reveal
    // its later saves.
    if (!isSameStore || !wasIdle) this.#settle(true);
    else if (this.#isReachable) this.#settle(false);
    this.notice = notice;
    this.#isGapChecked = true;
    for (const [id, sequence] of this.#pinned) {
      if (!isSameStore || sequence > stored) continue;
      this.#pinned.delete(id);
      this.#node.backlog.release(id);
    }
    if (gap !== undefined) {
      gap.first = Math.max(gap.first, stored + 1);
      if (stored >= gap.last) this.#gap = undefined;
    }
    if (savedTime >= this.#gapTime) this.#gapTime = 0;
    const isWhole = !this.hasGap && this.#lossesNow() === this.#losses;
    if (isWhole && streamOf(peer).incoming.contiguous >= stored) syncEventsOf(peer).converged();
  }

  /** `countsLosses` is false while the join will still deliver everything sent so far. */
  tick(countsLosses: boolean, now: Now): void {
    const peer = this.#peer;
    const { trusted } = peer;
    const { sync, incoming } = streamOf(peer);
    // A peer without the backing store makes up for a gap by anti-entropy.
    if (this.hasGap && !peer.isBacked && !sync.hasGap) this.#giveUpGap();
    if (this.#lossesNow() !== this.#losses && countsLosses) this.#lost();
    if (!trusted || now.monotonicMs >= this.dueMs) this.#takeOver();
    const wasReachable = this.#isReachable;
    this.#isReachable = trusted;
    if (wasReachable && !trusted) this.#leave();
    else if (!trusted) this.#giveUpGap();
    else if (!wasReachable && countsLosses && (peer.phase !== "joining" || incoming.highest > 0)) {
      this.mayHoldMissed(takenOverTime(now));
    }
    if (this.hasGap) sync.holdsUnsaved();
    this.#losses = this.#lossesNow();
    this.#contiguous = incoming.contiguous;
  }

  /** Call this when the peer is removed from the peer table. */
  close(): void {
    this.#takeOver();
    if (this.#isReachable) this.#leave();
    this.#isReachable = false;
    this.#settle(true);
  }

  get dueMs(): number {
    if (this.#pinned.size === 0) return Number.POSITIVE_INFINITY;
    return this.#advancedMs + limits.backingTakeoverMs;
  }

  #lossesNow(): number {
    const { sync, heldFrom, incoming } = streamOf(this.#peer);
    return sync.losses + (heldFrom > Math.max(1, incoming.baseline) ? heldFrom : 0);
  }

  #lost(): void {
    const last = streamOf(this.#peer).incoming.highest;
    this.#gap = { first: Math.min(this.#gap?.first ?? last, this.#contiguous + 1), last };
    this.#isGapChecked = false;
  }

  #leave(): void {
    const { sync, incoming } = streamOf(this.#peer);
    const isMissed = this.hasGap || sync.mayHaveLeftWrites(this.#contiguous < incoming.highest);
    if (isMissed) this.invalidateUntilNotice();
    if (isMissed || this.#peer.state !== "left") this.#node.peerLost(isMissed);
    this.#closeGap();
  }

  #giveUpGap(): void {
    if (this.hasGap) this.#node.invalidate();
    this.#closeGap();
  }

  #closeGap(): void {
    this.#gap = undefined;
    this.#gapTime = 0;
    this.#isGapChecked = true;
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

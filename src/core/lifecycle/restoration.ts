import type { Now } from "../../base/now.ts";
import type { DeltaCodec } from "../../protocol/delta-codec.ts";
import { limits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import { isNote, latestTime, type SessionDelta } from "../../session/record.ts";
import { restampDelta } from "../../session/restamp.ts";
import type { Sessions } from "../commands/sessions.ts";
import type { Store } from "../store/store.ts";
import { type ClusterTime, isAdoptable, type Written } from "../time/cluster-time.ts";

interface Parts {
  readonly store: Store;
  readonly codec: DeltaCodec;
  readonly clock: HybridClock;
  readonly time: ClusterTime;
  readonly sessions: Pick<Sessions, "arrived">;
  /** Adopts the time of the restored sessions, which is `aheadMs` ahead of this node's. */
  followTime(aheadMs: number, now: Now): void;
}

/**
 * Restores the state that this node had before its restart. The deltas are merged like a peer's, in
 * any order, but each as of the time when it was written: a session that seems expired may have
 * been extended by a delta that is yet to be read. So no record expires until everything has been
 * read.
 *
 * Peers may have destroyed or changed these sessions in the meantime. So while this node is
 * joining, it asks a peer before it answers for any of them.
 */
export class Restoration {
  readonly #parts: Parts;
  #isOpen = false;
  #untilMs = 0;
  #lastMs = 0;
  #deltas = 0;
  #withoutRoom = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The number of live sessions that were dropped because the store was full. */
  get withoutRoom(): number {
    return this.#withoutRoom;
  }

  /** Keeps the node from becoming ready until `end`. The cluster time is unchanged. */
  begin(): void {
    this.#isOpen = true;
  }

  /**
   * Resumes the time that these sessions followed when they were last written. Writes of clients
   * since the start are shifted with it, so call it before `take`.
   */
  resumeTime(last: Written, now: Now): void {
    this.#lastMs = last.wallMs;
    // The errors of a host's clock add up over restarts, and could lead beyond the last stamp.
    const resumedMs = this.#parts.time.since(last, now);
    this.#parts.followTime((isAdoptable(resumedMs) ? resumedMs : last.wallMs) - now.wallMs, now);
  }

  end(): void {
    this.#isOpen = false;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The number of restored deltas. */
  get deltas(): number {
    return this.#deltas;
  }

  /** The latest write time of the blocks read so far, or 0 if there were none. */
  get untilMs(): number {
    return this.#untilMs;
  }

  /** Like `untilMs`, but including the blocks that are yet to be read. */
  get lastWrittenMs(): number {
    return Math.max(this.#lastMs, this.#untilMs);
  }

  /** Merges a block that was written at this time, or only its deletions. Returns false if it is invalid. */
  take(block: Uint8Array, writtenMs: number, now: Now, onlyEnds = false): boolean {
    const all = this.#parts.codec.open(block);
    const deltas = onlyEnds ? all?.filter((delta) => this.#isOfEnd(delta)) : all;
    if (deltas === undefined) return false;
    // The end of a file may have been damaged, so that `resumeTime` was told of an earlier time.
    if (now.wallMs < writtenMs) this.#parts.time.move(writtenMs - now.wallMs);
    const wallMs = Math.max(now.wallMs, writtenMs);
    this.#untilMs = Math.max(this.#untilMs, writtenMs);
    this.#parts.store.prefetch(deltas);
    for (const delta of deltas) {
      const isNews = this.#parts.store.journal.without(() =>
        this.#merge(delta, writtenMs, wallMs, true),
      );
      if (isNews)
        this.#parts.sessions.arrived(delta, delta, { monotonicMs: now.monotonicMs, wallMs });
    }
    this.#deltas += deltas.length;
    return true;
  }

  /** A tombstone learns from the writes before it how long their session could live. */
  #isOfEnd(delta: SessionDelta): boolean {
    if (delta.life?.alive === false) return true;
    const life = this.#parts.store.peek(delta.id)?.life;
    return life?.alive === false && latestTime(delta) < life.stamp.time;
  }

  /**
   * Merges a block that arrives while this node runs. If it is dated in the future, its writer's
   * clock was ahead. Returns the number of its deltas without notes, or undefined if the block is invalid.
   */
  bring(block: Uint8Array, writtenMs: number, now: Now): number | undefined {
    const deltas = this.#parts.codec.open(block);
    const aheadMs = writtenMs - now.wallMs;
    for (const written of deltas ?? []) {
      const delta = aheadMs > limits.timeApartMs ? restampDelta(written, -aheadMs) : written;
      const atMs = Math.min(writtenMs, now.wallMs);
      if (this.#merge(delta, atMs, now.wallMs, false))
        this.#parts.sessions.arrived(delta, delta, now);
    }
    return deltas?.filter(({ id }) => !isNote(id)).length;
  }

  /**
   * Replaying a journal may evict, as the original writes did, since only a later delta shows that a
   * user returned. Without `mayEvict`, a session that does not fit becomes a stub.
   */
  #merge(delta: SessionDelta, writtenMs: number, wallMs: number, mayEvict: boolean): boolean {
    const store = this.#parts.store;
    // Valid stamps are within the clock drift that peers accepted when they were written.
    if (!this.#parts.clock.observe(latestTime(delta), wallMs)) return false;
    if (mayEvict || store.has(delta.id) || store.eviction.admits(delta, writtenMs)) {
      if (delta.life !== undefined || !store.hasStub(delta.id)) {
        const applied = store.apply(delta, writtenMs);
        if (applied?.changed) store.backing.restored(applied.record);
        return applied?.changed === true;
      }
      store.markStubStale(delta);
    } else if (delta.life !== undefined) {
      const isNew = store.eviction.storeAsStub(delta, writtenMs);
      if (delta.life.alive && (isNew !== false || store.hasStub(delta.id))) this.#withoutRoom += 1;
    }
    return false;
  }
}

import { type Lru, lru } from "../../base/lru.ts";
import type { Now } from "../../base/now.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { SessionDelta } from "../../session/record.ts";
import { stampsPerMs, stampWallMs } from "../../session/stamp.ts";
import { leafCount } from "../store/digest/digest-trie.ts";
import { latestOf, type Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { limits } from "./limits.ts";

/** Orders an event after an invalidation that has the same clock reading. */
const justAfterMs = 0.001;

/**
 * Tracks for which ids this node's memory is as current as the backing store. It records when each
 * id was last validated against the store; from then on the stream keeps it up to date. An id is
 * - *valid* if it was validated recently;
 * - *usable* if that was longer ago but no write is known to be lost since. It is validated again
 *   before use, or served as it is if the backing store is unreachable;
 * - otherwise *stale* or unknown, and never served.
 */
export class Validity {
  readonly #store: Store;
  /** Validation times: by row for sessions, and by id for tombstones and misses. */
  #ofRows = new Float64Array(1_024);
  readonly #ofOthers: Lru<string, number>;
  /** Records validated up to `#staleMs` are stale, and those up to `#dueMs` are only usable. */
  #staleMs = 0;
  #dueMs = 0;
  /** The time of the last final invalidation. `#staleMs` also includes the revocable ones. */
  #finalMs = 0;
  readonly #revocableMs = new Map<object, number>();
  /** This node has missed the writes before its start. */
  startedMs = 0;
  /** For each leaf of the trie, the latest stamp time among the records removed from it. */
  readonly #leftTimes = new Float64Array(leafCount);
  /** A counter of removed records, and its value at each leaf's last removal. */
  #left = 0;
  readonly #leftCounts = new Float64Array(leafCount);

  constructor(store: Store, missesMax = 0) {
    this.#store = store;
    this.#ofOthers = lru(Math.max(missesMax, limits.backingMissesMin));
  }

  isValid(id: string): boolean {
    return this.#validatedMs(id) > this.#dueMs;
  }

  isUsable(id: string): boolean {
    return this.#validatedMs(id) > this.#staleMs;
  }

  isStale({ row }: StoredRecord): boolean {
    return row > 0 && !((this.#ofRows[row] ?? 0) > this.#staleMs);
  }

  get staleMs(): number {
    return this.#staleMs;
  }

  /** Marks all records stale, because a write to an unknown record was lost. `by` may revoke that. */
  invalidate(nowMs: number, by?: object): void {
    this.#staleMs = this.mark(nowMs).atMs;
    if (by === undefined) this.#finalMs = this.#staleMs;
    else this.#revocableMs.set(by, this.#staleMs);
    this.expire(this.#staleMs);
  }

  /** Ends a revocable invalidation. If it was right, it becomes final. */
  settle(by: object, wasRight: boolean): void {
    if (wasRight) this.#finalMs = Math.max(this.#finalMs, this.#revocableMs.get(by) ?? 0);
    this.#revocableMs.delete(by);
    this.#staleMs = Math.max(this.#finalMs, ...this.#revocableMs.values());
  }

  /** Requires records that were validated up to this time to be validated again. */
  expire(atMs: number): void {
    this.#dueMs = Math.max(this.#dueMs, atMs + 2 * justAfterMs);
  }

  /** Marks the moment before a request to the backing store; see `validate`. */
  mark(nowMs: number): Mark {
    return { atMs: Math.max(nowMs, this.#dueMs) + justAfterMs, left: this.#left };
  }

  /**
   * Whether a reply and memory together hold all writes. They may not if the record was evicted since
   * the request: its last write may have reached the backing store after the reply.
   */
  isComplete(id: string, mark: Mark): boolean {
    const left = this.#leftCounts[this.#store.leafOf(id)] as number;
    return mark.atMs > this.#staleMs && left <= mark.left;
  }

  /** A later validation stays in force. */
  validate(id: string, atMs: number): void {
    const row = this.#rowOf(id);
    const latestMs = Math.max(atMs, (row > 0 ? this.#ofRows[row] : this.#ofOthers.peek(id)) ?? 0);
    if (row > 0) this.#setRow(row, latestMs);
    else this.#ofOthers.set(id, latestMs);
  }

  /**
   * Marks a whole record from an up-to-date peer as usable, unless this node may have evicted a later
   * state. The peer may have missed that state without knowing it yet.
   */
  inherit(record: StoredRecord): void {
    const { id, leaf } = record;
    if (latestOf(record) < (this.#leftTimes[leaf] as number)) return;
    this.markUsable(id);
  }

  markUsable(id: string): void {
    if (!this.isUsable(id)) this.validate(id, this.#staleMs + justAfterMs);
  }

  /**
   * Returns the time at which a state counts as validated, given that it was complete at stamp time
   * `time`; it may have arrived much later. Returns undefined if this node may lack later writes to
   * the record.
   */
  validationTimeOf(id: string, time: number, { monotonicMs, wallMs }: Now): number | undefined {
    const ageMs = Math.max(0, Math.floor(wallMs - stampWallMs(time)));
    const atMs = this.mark(monotonicMs).atMs - ageMs;
    const hasLeft = time <= (this.#leftTimes[this.#store.leafOf(id)] as number);
    return hasLeft || atMs <= Math.max(this.#staleMs, this.startedMs) ? undefined : atMs;
  }

  /** Handles a merged write. A create or destroy validates the id, as it needs no earlier state. */
  written({ id, row }: StoredRecord, { life, floor }: SessionDelta, now: Now): void {
    if (row > 0 && !this.#ofRows[row]) {
      const missedMs = this.#ofOthers.peek(id);
      if (missedMs !== undefined) this.#setRow(row, missedMs);
    }
    const atMs = life && floor && this.validationTimeOf(id, floor.time, now);
    if (atMs !== undefined) this.validate(id, atMs);
  }

  /**
   * A peer has made a page at this stamp time. Only a write that was in flight to that peer can have
   * made it before, so the page is usable if this node has kept all writes since. If each new page had
   * to be read first, a key could grow faster than its readers catch up.
   */
  pageBegan(id: string, time: number, now: Now): void {
    const sinceTime = time - protocolLimits.underWayMs * stampsPerMs;
    if (this.validationTimeOf(id, sinceTime, now) !== undefined) this.markUsable(id);
  }

  /** Call this when a record leaves its row, whether it is removed or becomes a tombstone. */
  freed(row: number): void {
    if (row < this.#ofRows.length) this.#ofRows[row] = 0;
  }

  /** The record leaves the store. */
  left(record: StoredRecord): void {
    const { id, leaf } = record;
    this.#ofOthers.delete(id);
    this.dropped(leaf);
    this.#leftTimes[leaf] = Math.max(this.#leftTimes[leaf] as number, latestOf(record));
  }

  /** Notes that a record or spilled copy was removed. A reply in flight may lack its writes. */
  dropped(leaf: number): void {
    this.#leftCounts[leaf] = ++this.#left;
  }

  /**
   * A miss that is in use stays known. Every Redis command depends on the record of flushes, which
   * seldom exists, and cannot be read again while its shard is down.
   */
  #validatedMs(id: string): number {
    const row = this.#rowOf(id);
    return (row > 0 ? this.#ofRows[row] : this.#ofOthers.get(id)) ?? 0;
  }

  #rowOf(id: string): number {
    const { records } = this.#store;
    return records.sessions.find(id, records.hashOf(id));
  }

  #setRow(row: number, atMs: number): void {
    if (row >= this.#ofRows.length) {
      const grown = new Float64Array(Math.ceil(1.5 * row));
      grown.set(this.#ofRows);
      this.#ofRows = grown;
    }
    this.#ofRows[row] = atMs;
  }
}

export interface Mark {
  readonly atMs: number;
  readonly left: number;
}

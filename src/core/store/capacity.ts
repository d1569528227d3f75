import { assert } from "../../base/assert.ts";
import { hasLife } from "../../session/record.ts";
import { limits } from "./limits.ts";
import type { PackedSessions } from "./packed-sessions.ts";
import { type StoredRecord, tombstoneBytesMax } from "./stored-record.ts";
import type { Tombstones } from "./tombstones.ts";
import { UseOrder } from "./use-order.ts";

export interface CapacityBounds {
  readonly bytesMax: number;
  readonly countMax: number;
  readonly tombstonesMax: number;
}

/** Memory in bytes, as sessions are charged. */
export interface StoreMemory {
  /** The charge of sessions and tombstones together. */
  readonly chargedBytes: number;
  /** The limit for both together, whatever the other bounds are. Lowering it evicts at once. */
  memoryMax: number;
  /** The present limit for sessions. */
  readonly bytesMax: number;
  readonly countMax: number;
}

/** What the store does for its capacity. */
export interface Leavers {
  read(row: number): StoredRecord;
  /** The record has to leave the store. It is in no order of use any more. */
  evicted(record: StoredRecord, wasProtected: boolean): void;
  /** Whether the record should stay if another one can leave. */
  isPinned(record: StoredRecord): boolean;
  /** The oldest tombstone has to leave. */
  dropTombstone(): void;
}

/** Records that no client here asks for are taken in up to this share of the limits... */
const fullShare = 0.97;
/**
 * ...and evicted ones are fetched again only below this share. The gap keeps a node from going to
 * and fro.
 */
const roomyShare = 0.8;

/**
 * Decides whether there is room for a record. Sessions are bounded by bytes and by count, in a
 * segmented LRU (Karedla, Love and Wherry 1994): a session is on probation until somebody comes back
 * for it, and those on probation leave first, so that a crawler evicts only its own. They keep a share
 * of the room, or no new user could come back.
 *
 * Tombstones have bounds of their own. Both share the memory that there is: tombstones take half of it
 * at most, or what sessions may not take anyway.
 */
export class StoreCapacity implements StoreMemory {
  readonly #bounds: CapacityBounds;
  readonly #leavers: Leavers;
  readonly #packed: Pick<PackedSessions, "isFull">;
  readonly #probation: UseOrder;
  readonly #protected: UseOrder;
  readonly #tombstones: Pick<Tombstones, "size" | "bytes" | "isFull">;
  #memoryMax = Number.POSITIVE_INFINITY;

  constructor(
    bounds: CapacityBounds,
    sessions: Pick<PackedSessions, "rows" | "isFull">,
    tombstones: Pick<Tombstones, "size" | "bytes" | "isFull">,
    leavers: Leavers,
  ) {
    this.#bounds = bounds;
    this.#packed = sessions;
    this.#probation = new UseOrder(sessions.rows, false);
    this.#protected = new UseOrder(sessions.rows, true);
    this.#tombstones = tombstones;
    this.#leavers = leavers;
  }

  get sessions(): number {
    return this.#probation.size + this.#protected.size;
  }

  get tombstones(): number {
    return this.#tombstones.size;
  }

  /** The charge of the sessions. */
  get bytes(): number {
    return this.#probation.bytes + this.#protected.bytes;
  }

  get chargedBytes(): number {
    return this.bytes + this.#tombstones.bytes;
  }

  get memoryMax(): number {
    return this.#memoryMax;
  }

  set memoryMax(bytes: number) {
    this.#memoryMax = bytes;
    this.#makeRoom();
  }

  get countMax(): number {
    return this.#bounds.countMax;
  }

  get bytesMax(): number {
    return Math.min(this.#bounds.bytesMax, this.#memoryMax - this.#tombstones.bytes);
  }

  /**
   * A session was used. The order of use is kept only once the store is half full, since moving a
   * record in it costs as much as finding the record. Earlier uses do not matter by the time it is
   * full.
   */
  used(row: number): void {
    const isHalfFull = this.sessions * 2 > this.#bounds.countMax || this.bytes * 2 > this.bytesMax;
    if (isHalfFull) this.#orderOf(row).use(row);
  }

  /** Somebody has come back for a session. False: it was protected already. */
  protect(row: number): boolean {
    if (this.#protected.has(row)) return false;
    const { bytes } = this.#leavers.read(row);
    this.#probation.remove(row, bytes);
    this.#protected.add(row, bytes);
    return true;
  }

  /** Whether sessions on probation would give way to a protected one. */
  get hasSurplus(): boolean {
    const { size, bytes } = this.#probation;
    const share = limits.probationShare;
    return bytes > this.bytesMax * share || size > this.#bounds.countMax * share;
  }

  /** Makes room for a new or changed record, which was packed where it belongs. */
  put(record: StoredRecord): void {
    if (!record.life.alive && hasLife(record)) {
      record.place = "tombstones";
      this.#makeRoom();
      return;
    }
    const bytes = record.charge;
    const before = record.place === "sessions" ? this.#orderOf(record.row) : undefined;
    const order =
      before === this.#protected || record.hasReturned ? this.#protected : this.#probation;
    // A record whose charge is the same keeps its turn.
    if (order === before && bytes === record.bytes) return;
    this.take(record);
    record.bytes = bytes;
    this.#putSession(record, order);
  }

  /** The session leaves the order of use, and is charged for no longer. */
  take(record: StoredRecord): void {
    if (record.place === "sessions") this.#orderOf(record.row).remove(record.row, record.bytes);
    record.place = "none";
  }

  /** Whether there is room for one more record of this charge; 0: a tombstone. */
  hasRoomFor(bytes: number): boolean {
    return bytes === 0 ? this.#deadLeft >= 1 : bytes <= this.#bytesLeft && this.#countLeft > 0;
  }

  /** The same for several records: each successful call of `takes` reserves a part. */
  get room(): { takes(bytes: number): boolean } {
    let bytesLeft = this.#bytesLeft;
    let countLeft = this.#countLeft;
    let deadLeft = this.#deadLeft;
    const takes = (bytes: number) => {
      if (bytes === 0) return deadLeft-- >= 1;
      if (bytes > bytesLeft || countLeft <= 0) return false;
      bytesLeft -= bytes;
      countLeft -= 1;
      return true;
    };
    return { takes };
  }

  /** Whether there is enough room to fetch evicted records again. */
  get roomy(): boolean {
    const { countMax } = this.#bounds;
    return this.bytes < this.bytesMax * roomyShare && this.sessions < countMax * roomyShare;
  }

  get #bytesLeft(): number {
    return this.bytesMax * fullShare - this.bytes;
  }

  get #countLeft(): number {
    return this.#bounds.countMax * fullShare - this.sessions;
  }

  get #deadLeft(): number {
    const bytesLeft = this.#tombstoneBytesMax - this.#tombstones.bytes;
    return Math.min(this.#bounds.tombstonesMax - this.tombstones, bytesLeft / tombstoneBytesMax);
  }

  get #tombstoneBytesMax(): number {
    return Math.max(this.#memoryMax / 2, this.#memoryMax - this.#bounds.bytesMax);
  }

  #orderOf(row: number): UseOrder {
    return this.#protected.has(row) ? this.#protected : this.#probation;
  }

  #putSession(record: StoredRecord, order: UseOrder): void {
    const { bytesMax } = this;
    if (record.bytes > bytesMax) {
      this.#leavers.evicted(record, order === this.#protected);
      return;
    }
    while (this.bytes + record.bytes > bytesMax) this.#evictOldest();
    record.place = "sessions";
    order.add(record.row, record.bytes);
    // Large sessions have pages of their own, and the number of pages is limited.
    while (this.sessions > this.#bounds.countMax || this.#packed.isFull) {
      this.#evictOldest(record);
    }
  }

  /** Evicts records that have lost their room to the other kind, or to a lower limit. */
  #makeRoom(): void {
    const { tombstonesMax } = this.#bounds;
    const deadBytesMax = this.#tombstoneBytesMax;
    while (
      this.tombstones > tombstonesMax ||
      this.#tombstones.bytes > deadBytesMax ||
      this.#tombstones.isFull
    ) {
      this.#leavers.dropTombstone();
    }
    while (this.bytes > this.bytesMax) this.#evictOldest();
  }

  /**
   * Pinned sessions get another turn. If a segment seems to have no others, the other one gives.
   * `put`: the record that was just put, and is not pinned yet. If it has to go itself, its caller
   * must see that.
   */
  #evictOldest(put?: StoredRecord): void {
    let order = this.#protected.size > 0 && !this.hasSurplus ? this.#protected : this.#probation;
    assert(order.oldest > 0, "without sessions there is room for one");
    const oldestOf = ({ oldest }: UseOrder) =>
      oldest === put?.row ? put : this.#leavers.read(oldest);
    let record = oldestOf(order);
    const skipsMax = Math.min(limits.pinnedSkipsMax, 2 * (this.sessions + limits.pinnedSkipsInRow));
    for (let skips = 1; skips <= skipsMax; skips++) {
      if (!this.#leavers.isPinned(record) && (record !== put || skips === 1)) break;
      order.use(record.row);
      const other = order === this.#protected ? this.#probation : this.#protected;
      if (skips % limits.pinnedSkipsInRow === 0 && other.size > 0) order = other;
      record = oldestOf(order);
    }
    this.take(record);
    this.#leavers.evicted(record, order === this.#protected);
  }
}

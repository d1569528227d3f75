import type { Hash64 } from "../../../session/fingerprint.ts";
import { hasLife } from "../../../session/record.ts";
import type { Counters } from "../../counters.ts";
import { slotOf } from "../expiry/expiry-wheel.ts";
import type { StoredRecord } from "../stored-record.ts";
import type { DigestTrie } from "./digest-trie.ts";
import { noSlot, StubEnds } from "./stub-ends.ts";

/** A placeholder for a record that a node knows of but does not hold. */
export interface Stub {
  readonly idHash: Readonly<Hash64>;
  /** The fingerprint of the last known state, or zero if it is unknown. */
  readonly fingerprint: Readonly<Hash64>;
  /** The expiry slot in which the stub is forgotten; 0: never. */
  readonly endSlot: number;
  /** The memory that the record would be charged, or 0 if the session has ended. */
  readonly bytes: number;
  /** Incremented when the stub takes a new fingerprint from a peer's record. The higher wins. */
  readonly version: number;
}

export const stubVersionMax = 0x7fffffff;

/** The fingerprint of a stub whose record has changed in a way that is not known. */
export const unknownFingerprint: Hash64 = Object.freeze({ high: 0, low: 0 });

export function isUnknown({ fingerprint: { high, low } }: Stub): boolean {
  return high === 0 && low === 0;
}

export function compareHashes(left: Readonly<Hash64>, right: Readonly<Hash64>): number {
  return (left.high >>> 0) - (right.high >>> 0) || (left.low >>> 0) - (right.low >>> 0);
}

/**
 * Whether the stub is of a dropped tombstone. It keeps the digest equal to that of peers which still
 * have the tombstone, and lets logout rules drop a late save. Otherwise the session is simply absent.
 */
export function isDead({ bytes, endSlot }: Pick<Stub, "bytes" | "endSlot">): boolean {
  return bytes === 0 && endSlot > 0;
}

/** 0 means never, so it is the latest. */
export function laterSlot(left: number, right: number): number {
  return left === 0 || right === 0 ? 0 : Math.max(left, right);
}

/** The value in the `end` column of an unused row. */
const free = -1;
const rowsMin = 64;
/** The top bits of the hashed id select a bucket, so the 16 buckets of a leaf are adjacent. */
const bucketBits = 20;
const bucketsPerLeaf = 16;
const columnNames = ["idHigh", "idLow", "high", "low", "end", "bytes", "version", "next"] as const;
type Columns = Readonly<Record<(typeof columnNames)[number], Int32Array>>;

/**
 * The stubs of a full node: one for each record that it evicted or could not admit. A stub counts
 * in the digest like its record, so the digest covers what a node knows, not what it holds.
 * Otherwise anti-entropy would endlessly fetch an evicted record and evict another for it.
 *
 * A stub is identified by its hashed id alone and takes 32 bytes, in columns of integers instead of
 * objects. The rows form a chained hash table, in the order of the trie's leaves.
 */
export class Stubs {
  readonly #trie: DigestTrie;
  readonly #max: number;
  readonly #counters: Counters["store"];
  /** The row of each bucket's first stub plus 1, or 0. It is allocated lazily. */
  #heads = new Int32Array(0);
  #columns = columnsFor(rowsMin);
  /** The head of the free list (row plus 1, or 0 if empty), which is linked through `next`. */
  #free = 0;
  /** Rows from here on were never used. They are numbered from 0, and some hold no stub. */
  rows = 0;
  /** How many rows hold a stub, and how many of those a dead one. */
  #used = 0;
  #dead = 0;
  /** Counts the stubs of evicted records that were new, or whose fingerprint became known again. It only grows. */
  inserted = 0;
  /** The memory that all evicted records would be charged. */
  bytes = 0;
  /** The row of roughly the oldest stub, since rows are filled and dropped in order. */
  #oldest = 0;
  readonly #ends = new StubEnds();
  readonly #deadEnds = new StubEnds();
  /** Dead stubs that expire up to this slot were dropped at the limit, and are now refused. */
  #deadDroppedUpTo = 0;
  #incompleteUntil = 0;

  constructor(trie: DigestTrie, max: number, counters: Counters["store"]) {
    this.#trie = trie;
    this.#max = max;
    this.#counters = counters;
  }

  /** The number of evicted records. */
  get size(): number {
    return this.#used - this.#dead;
  }

  /** Whether no id has a stub, or would have one but for the limit. */
  get isEmpty(): boolean {
    return this.#used === 0 && !this.isIncomplete;
  }

  /** The number of dead stubs; see `isDead`. */
  get dead(): number {
    return this.#dead;
  }

  /** Whether dead stubs were dropped or refused at the limit. */
  get hasDroppedDead(): boolean {
    return this.#deadDroppedUpTo > 0 || this.full;
  }

  /** Dead stubs do not count, since they are dropped to admit others. */
  get full(): boolean {
    return this.size >= this.#max;
  }

  /** True while a live session may have no stub here, so that any unknown id may exist. */
  get isIncomplete(): boolean {
    return this.#incompleteUntil > 0;
  }

  /** Whether the record was evicted. */
  has(idHash: Readonly<Hash64>): boolean {
    const row = this.size > 0 ? this.#find(idHash) : -1;
    return row >= 0 && !this.#isDeadAt(row);
  }

  find(idHash: Readonly<Hash64>): Stub | undefined {
    const row = this.#find(idHash);
    return row < 0 ? undefined : this.#stubAt(row);
  }

  /** Records that a session which expires in `endSlot` (0: never) has no stub here. */
  markIncomplete(endSlot: number): void {
    const untilSlot = endSlot === 0 ? Number.POSITIVE_INFINITY : endSlot;
    this.#incompleteUntil = Math.max(this.#incompleteUntil, untilSlot);
  }

  /**
   * Inserts or replaces a stub, and returns whether the fingerprint changed. A dead stub is
   * discarded if it does not fit.
   */
  put(stub: Stub): boolean {
    const dead = isDead(stub);
    const before = this.find(stub.idHash);
    if (before !== undefined) this.#remove(this.#find(stub.idHash));
    const isRefused = () => dead && (this.full || stub.endSlot <= this.#deadDroppedUpTo);
    if (this.#used >= this.#max && this.#dead > 0 && !isRefused()) this.#dropEarliestDead();
    if (isRefused()) return false;
    if (this.full) this.#dropOldest();
    this.#insert(stub);
    // Once its fingerprint is known again, the record is worth another attempt to fetch it.
    const isNew = before === undefined || isDead(before) || (isUnknown(before) && !isUnknown(stub));
    if (isNew && !dead) this.inserted += 1;
    return compareHashes(before?.fingerprint ?? unknownFingerprint, stub.fingerprint) !== 0;
  }

  /**
   * Merges a peer's stub of a record that is not held here. A known fingerprint wins, then the
   * higher version, then a stub that is not dead, then the greater fingerprint. So the state of a
   * node that holds the record beats older ones, and nodes converge even if none holds it. Returns
   * whether the stub is new here, or undefined if the table is full.
   */
  merge(stub: Stub): boolean | undefined {
    const own = this.find(stub.idHash);
    if (own === undefined) {
      if (isDead(stub)) return this.put(stub);
      if (this.full) {
        this.markIncomplete(stub.endSlot);
        return undefined;
      }
      this.put(stub);
      return true;
    }
    const order = compareHashes(stub.fingerprint, own.fingerprint);
    const aliveness = Number(isDead(own)) - Number(isDead(stub));
    const version = Math.max(own.version, stub.version);
    const endSlot = laterSlot(own.endSlot, stub.endSlot);
    if (order === 0) this.put({ ...own, version, endSlot });
    else if (isUnknown(own)) this.put({ ...stub, version });
    else if (isUnknown(stub)) return false;
    else if ((stub.version - own.version || aliveness || order) > 0) this.put(stub);
    return false;
  }

  /** Returns whether there was a stub of an evicted record. */
  drop(idHash: Readonly<Hash64>): boolean {
    const row = this.#find(idHash);
    if (row < 0) return false;
    const wasEvicted = !this.#isDeadAt(row);
    this.#remove(row);
    return wasEvicted;
  }

  at(row: number): Stub | undefined {
    return this.#columns.end[row] === free ? undefined : this.#stubAt(row);
  }

  evictedAt(row: number): Stub | undefined {
    return this.#isDeadAt(row) ? undefined : this.at(row);
  }

  hasLeaf(leaf: number): boolean {
    if (this.#used === 0) return false;
    const first = leaf * bucketsPerLeaf;
    for (let bucket = first; bucket < first + bucketsPerLeaf; bucket++) {
      if ((this.#heads[bucket] as number) > 0) return true;
    }
    return false;
  }

  ofLeaf(leaf: number): Stub[] {
    const stubs: Stub[] = [];
    if (this.#used === 0) return stubs;
    const first = leaf * bucketsPerLeaf;
    for (let bucket = first; bucket < first + bucketsPerLeaf; bucket++) {
      let row = (this.#heads[bucket] as number) - 1;
      for (; row >= 0; row = (this.#columns.next[row] as number) - 1) stubs.push(this.#stubAt(row));
    }
    return stubs;
  }

  /** Caps the expiry of dead stubs at this slot, after the tombstone retention was lowered. */
  endDeadBy(slot: number): void {
    const { end } = this.#columns;
    for (let row = 0; row < this.rows; row++) {
      if (!this.#isDeadAt(row) || (end[row] as number) <= slot) continue;
      end[row] = slot;
      this.#deadEnds.note(row, slot);
    }
    this.#deadDroppedUpTo = 0;
  }

  /** Removes the stubs that expire up to this slot. */
  sweep(slot: number): void {
    if (slot >= this.#incompleteUntil) this.#incompleteUntil = 0;
    this.#removeUpTo(slot, false);
    this.#removeUpTo(slot, true);
  }

  #removeUpTo(slot: number, dead: boolean): void {
    (dead ? this.#deadEnds : this.#ends).visitDue(slot, (row) => {
      const endSlot = this.#columns.end[row] ?? free;
      if (endSlot <= 0 || this.#isDeadAt(row) !== dead) return noSlot;
      if (endSlot > slot) return endSlot;
      this.#remove(row);
      return noSlot;
    });
  }

  /** Drops a whole expiry slot at once, so that nodes with the same limit keep equal digests. */
  #dropEarliestDead(): void {
    for (const dead = this.#dead; this.#dead === dead;) {
      const slot = this.#deadEnds.earliest;
      this.#deadDroppedUpTo = Math.max(this.#deadDroppedUpTo, slot);
      this.#removeUpTo(slot, true);
    }
  }

  #isDeadAt(row: number): boolean {
    return this.#columns.bytes[row] === 0 && (this.#columns.end[row] as number) > 0;
  }

  #find(idHash: Readonly<Hash64>): number {
    if (this.#used === 0) return -1;
    const { idHigh, idLow, next } = this.#columns;
    let row = (this.#heads[bucketOf(idHash)] as number) - 1;
    while (row >= 0 && (idHigh[row] !== idHash.high || idLow[row] !== idHash.low)) {
      row = (next[row] as number) - 1;
    }
    return row;
  }

  #stubAt(row: number): Stub {
    const { idHigh, idLow, high, low, end, bytes, version } = this.#columns;
    return {
      idHash: { high: idHigh[row] as number, low: idLow[row] as number },
      fingerprint: { high: high[row] as number, low: low[row] as number },
      endSlot: end[row] as number,
      bytes: bytes[row] as number,
      version: version[row] as number,
    };
  }

  #insert(stub: Stub): void {
    if (this.#heads.length === 0) this.#heads = new Int32Array(2 ** bucketBits);
    const { idHash, fingerprint, endSlot } = stub;
    const row = this.#takeRow();
    const bucket = bucketOf(idHash);
    const columns = this.#columns;
    columns.idHigh[row] = idHash.high;
    columns.idLow[row] = idHash.low;
    columns.high[row] = fingerprint.high;
    columns.low[row] = fingerprint.low;
    columns.end[row] = endSlot;
    columns.bytes[row] = stub.bytes;
    columns.version[row] = stub.version;
    columns.next[row] = this.#heads[bucket] as number;
    this.#heads[bucket] = row + 1;
    this.#trie.toggle(leafOf(idHash), fingerprint);
    this.#used += 1;
    this.bytes += stub.bytes;
    if (isDead(stub)) this.#dead += 1;
    if (endSlot > 0) (isDead(stub) ? this.#deadEnds : this.#ends).note(row, endSlot);
  }

  #takeRow(): number {
    if (this.#free > 0) {
      const row = this.#free - 1;
      this.#free = this.#columns.next[row] as number;
      return row;
    }
    if (this.rows === this.#columns.end.length) {
      const larger = columnsFor(this.rows * 2);
      for (const name of columnNames) larger[name].set(this.#columns[name]);
      this.#columns = larger;
    }
    this.rows += 1;
    return this.rows - 1;
  }

  #remove(row: number): void {
    const { idHash, fingerprint, bytes } = this.#stubAt(row);
    const bucket = bucketOf(idHash);
    const { next, end } = this.#columns;
    const after = next[row] as number;
    let before = (this.#heads[bucket] as number) - 1;
    if (before === row) this.#heads[bucket] = after;
    else {
      while ((next[before] as number) - 1 !== row) before = (next[before] as number) - 1;
      next[before] = after;
    }
    this.#trie.toggle(leafOf(idHash), fingerprint);
    if (this.#isDeadAt(row)) this.#dead -= 1;
    end[row] = free;
    next[row] = this.#free;
    this.#free = row + 1;
    this.#used -= 1;
    this.bytes -= bytes;
  }

  /** Until the dropped stub would have expired, any unknown id may be its session. */
  #dropOldest(): void {
    const { end } = this.#columns;
    if (this.#oldest >= this.rows) this.#oldest = 0;
    while (end[this.#oldest] === free) this.#oldest = (this.#oldest + 1) % this.rows;
    this.markIncomplete(end[this.#oldest] as number);
    this.#counters.stubsDropped += 1;
    this.#remove(this.#oldest);
    this.#oldest += 1;
  }
}

function columnsFor(rows: number): Columns {
  return Object.fromEntries(columnNames.map((name) => [name, new Int32Array(rows)])) as Columns;
}

function bucketOf(idHash: Readonly<Hash64>): number {
  return idHash.high >>> (32 - bucketBits);
}

function leafOf(idHash: Readonly<Hash64>): number {
  return idHash.high >>> 16;
}

export function stubOf(record: StoredRecord, forgetAtMs: number, isExpired: boolean): Stub {
  const { idHash, fingerprint, life } = record;
  const dead = isExpired || (!life.alive && hasLife(record));
  const bytes = dead ? 0 : record.charge;
  return { idHash, fingerprint, endSlot: slotOf(forgetAtMs), bytes, version: 0 };
}

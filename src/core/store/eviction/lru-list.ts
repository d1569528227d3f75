import { assert } from "../../../base/assert.ts";
import { Field, type RecordRows } from "../packed/record-rows.ts";

/** `Field.usedBefore` holds the previous row in these low bits, and the list's number above. */
const rowBits = 25;
const rowMask = (1 << rowBits) - 1;
/** A safe integer has room for this rank above a row. */
const rankMax = 2 ** (53 - rowBits) - 1;

export function listNumberOf(rows: RecordRows, row: number): number {
  return rows.get(row, Field.usedBefore) >>> rowBits;
}

/** An LRU list of sessions, linked through their rows, with the memory charged for them. */
export class LruList {
  readonly #rows: RecordRows;
  readonly #listBits: number;
  /** The least recently used row, or 0 if the list is empty. */
  oldest = 0;
  #latest = 0;
  size = 0;
  bytes = 0;

  constructor(rows: RecordRows, number: number) {
    assert(number < 2 ** (32 - rowBits), "the list number fits in a link");
    this.#rows = rows;
    this.#listBits = number << rowBits;
  }

  /** Adds a session as the most recently used. It must not be in a list yet. */
  add(row: number, bytes: number): void {
    assert(row <= rowMask, "the row fits in a link");
    this.size += 1;
    this.bytes += bytes;
    this.#append(row);
  }

  /** `bytes` must be the value that was passed to `add`. */
  remove(row: number, bytes: number): void {
    this.size -= 1;
    this.bytes -= bytes;
    assert(this.size >= 0 && this.bytes >= 0, "what leaves has been added");
    this.#unlink(row);
  }

  use(row: number): void {
    if (row === this.#latest) return;
    this.#unlink(row);
    this.#append(row);
  }

  /** Reorders the list, so that the row with the earliest time is the least recently used. */
  sort(timeOf: (row: number) => number): void {
    const rows = new Uint32Array(this.size);
    for (let row = this.oldest, at = 0; row > 0; row = this.#rows.get(row, Field.usedAfter))
      rows[at++] = row;
    // Memory is read fastest in the order of the rows.
    const keys = new Float64Array(rows.sort()).map(timeOf);
    const first = keys.reduce((least, time) => Math.min(least, time), Number.POSITIVE_INFINITY);
    const span = keys.reduce((most, time) => Math.max(most, time - first), 1);
    // A sort without a comparator is several times faster, so each key holds a rank and its row.
    rows.forEach((row, at) => {
      const rank = Math.floor((((keys[at] as number) - first) / span) * rankMax);
      keys[at] = rank * (rowMask + 1) + row;
    });
    for (const key of keys.sort()) this.use(key & rowMask);
  }

  #append(row: number): void {
    const before = this.#latest;
    this.#rows.set(row, Field.usedBefore, before | this.#listBits);
    this.#rows.set(row, Field.usedAfter, 0);
    if (before === 0) this.oldest = row;
    else this.#rows.set(before, Field.usedAfter, row);
    this.#latest = row;
  }

  #unlink(row: number): void {
    const before = this.#rows.get(row, Field.usedBefore) & rowMask;
    const after = this.#rows.get(row, Field.usedAfter);
    if (before === 0) this.oldest = after;
    else this.#rows.set(before, Field.usedAfter, after);
    if (after === 0) this.#latest = before;
    else this.#rows.set(after, Field.usedBefore, before | this.#listBits);
  }
}

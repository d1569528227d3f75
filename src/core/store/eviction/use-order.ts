import { assert } from "../../../base/assert.ts";
import { Field, type RecordRows } from "../packed/record-rows.ts";

/** The link to a row's predecessor has the number of its order above these bits. */
const rowBits = 25;
const rowMask = (1 << rowBits) - 1;

/** The number of the order that a row is in. */
export function numberOfOrder(rows: RecordRows, row: number): number {
  return rows.get(row, Field.usedBefore) >>> rowBits;
}

/**
 * An LRU list of sessions, least recently used first: a linked list through their rows, with the
 * total memory charged for them.
 */
export class UseOrder {
  readonly #rows: RecordRows;
  readonly #mark: number;
  #oldest = 0;
  #latest = 0;
  #size = 0;
  #bytes = 0;

  constructor(rows: RecordRows, number: number) {
    assert(number < 2 ** (32 - rowBits), "a link has room for the number");
    this.#rows = rows;
    this.#mark = number << rowBits;
  }

  get size(): number {
    return this.#size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** 0: there is none. */
  get oldest(): number {
    return this.#oldest;
  }

  /** Appends a session as the latest. It must not be there yet. */
  add(row: number, bytes: number): void {
    assert(row <= rowMask, "a link has room for the row");
    this.#size += 1;
    this.#bytes += bytes;
    this.#append(row);
  }

  /** `bytes`: the same as when it was added. */
  remove(row: number, bytes: number): void {
    this.#size -= 1;
    this.#bytes -= bytes;
    assert(this.#size >= 0 && this.#bytes >= 0, "what leaves has been added");
    this.#take(row);
  }

  /** Makes a session the latest. */
  use(row: number): void {
    if (row === this.#latest) return;
    this.#take(row);
    this.#append(row);
  }

  #append(row: number): void {
    const before = this.#latest;
    this.#rows.set(row, Field.usedBefore, before | this.#mark);
    this.#rows.set(row, Field.usedAfter, 0);
    if (before === 0) this.#oldest = row;
    else this.#rows.set(before, Field.usedAfter, row);
    this.#latest = row;
  }

  #take(row: number): void {
    const before = this.#rows.get(row, Field.usedBefore) & rowMask;
    const after = this.#rows.get(row, Field.usedAfter);
    if (before === 0) this.#oldest = after;
    else this.#rows.set(before, Field.usedAfter, after);
    if (after === 0) this.#latest = before;
    else this.#rows.set(after, Field.usedBefore, before | this.#mark);
  }
}

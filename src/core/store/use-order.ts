import { assert } from "../../base/assert.ts";
import { Field, type RecordRows } from "./record-rows.ts";

/** Marks the rows of the protected order, in the link to their predecessor. */
const protectedMark = 1 << 31;

/**
 * Sessions in the order of their last use, the oldest first: a linked list through their rows, with
 * the sum of what is charged for them.
 */
export class UseOrder {
  readonly #rows: RecordRows;
  readonly #mark: number;
  #oldest = 0;
  #latest = 0;
  #size = 0;
  #bytes = 0;

  constructor(rows: RecordRows, isProtected: boolean) {
    this.#rows = rows;
    this.#mark = isProtected ? protectedMark : 0;
  }

  /** Whether a row that is in either order is in this one. */
  has(row: number): boolean {
    return (this.#rows.get(row, Field.usedBefore) & protectedMark) === this.#mark;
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
    const before = this.#rows.get(row, Field.usedBefore) & ~protectedMark;
    const after = this.#rows.get(row, Field.usedAfter);
    if (before === 0) this.#oldest = after;
    else this.#rows.set(before, Field.usedAfter, after);
    if (after === 0) this.#latest = before;
    else this.#rows.set(after, Field.usedBefore, before | this.#mark);
  }
}

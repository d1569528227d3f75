import { assert } from "../../../base/assert.ts";

/**
 * The fields of a row. Links are row numbers, and 0 means none.
 *
 * `next`: the next row in the hash bucket. `high`: the upper half of the hashed id. `entry`: the
 * packed record; see record-pages.ts. `usedBefore`, `usedAfter`: LRU links. `slot`: the expiry
 * slot. `slotBefore`, `slotAfter`: links within it. `own`: local state; see packed-sessions.ts.
 */
export const Field = {
  next: 0,
  high: 1,
  entry: 2,
  usedBefore: 3,
  usedAfter: 4,
  slot: 5,
  slotBefore: 6,
  slotAfter: 7,
  own: 8,
} as const;
export type Field = (typeof Field)[keyof typeof Field];
const fieldCount = 9;

const chunkBits = 12;
const rowsPerChunk = 1 << chunkBits;

const noRows = new Int32Array(0);

interface ChunkUse {
  readonly number: number;
  /** The number of its rows in use. */
  count: number;
  /** The head of the chunk's free list, which is linked through `next`, or 0. */
  free: number;
}

/**
 * One row of 32-bit integers for each session, with its positions in the store's data structures.
 * Rows are kept outside the heap in chunks, so that growing copies nothing. A row keeps its number
 * when the packed record moves. Rows are numbered from 1.
 */
export class RecordRows {
  /** A chunk without rows in use has no memory. */
  readonly #chunks: Int32Array[] = [];
  readonly #uses: ChunkUse[] = [];
  /** The chunks that have free rows. Rows are taken from the last. */
  readonly #nonFull: ChunkUse[] = [];
  #spare: ChunkUse | undefined;
  /** The number of rows in use. */
  size = 0;

  get(row: number, field: Field): number {
    const chunk = this.#chunks[row >>> chunkBits] as Int32Array;
    return chunk[(row & (rowsPerChunk - 1)) * fieldCount + field] as number;
  }

  set(row: number, field: Field, value: number): void {
    const chunk = this.#chunks[row >>> chunkBits] as Int32Array;
    chunk[(row & (rowsPerChunk - 1)) * fieldCount + field] = value;
  }

  /** Returns a zeroed row. */
  allocate(): number {
    const use = this.#nonFull.at(-1) ?? this.#addChunk();
    if (this.#chunks[use.number] === noRows) {
      this.#chunks[use.number] = new Int32Array(rowsPerChunk * fieldCount);
    }
    const row = use.free || use.number * rowsPerChunk + use.count;
    if (use.free > 0) {
      use.free = this.get(row, Field.next);
      const first = (row & (rowsPerChunk - 1)) * fieldCount;
      this.#chunks[use.number]?.fill(0, first, first + fieldCount);
    }
    this.size += 1;
    use.count += 1;
    if (use.count === rowsPerChunk) this.#nonFull.pop();
    return row;
  }

  /** The row must already be out of all lists and indexes. */
  free(row: number): void {
    const use = this.#uses[row >>> chunkBits];
    assert(row > 0 && use !== undefined && use.count > 0, "a row is given back once");
    if (use.count === rowsPerChunk) this.#nonFull.push(use);
    this.size -= 1;
    use.count -= 1;
    this.set(row, Field.next, use.free);
    use.free = row;
    if (use.count === 0) this.#empty(use);
  }

  /** The memory of all chunks. */
  get bytes(): number {
    return this.#chunks.reduce((bytes, { byteLength }) => bytes + byteLength, 0);
  }

  #addChunk(): ChunkUse {
    const number = this.#uses.length;
    // Row 0 is reserved, since it means "none".
    const use = { number, count: number === 0 ? 1 : 0, free: 0 };
    this.#chunks.push(noRows);
    this.#uses.push(use);
    this.#nonFull.push(use);
    return use;
  }

  /** The chunk that emptied last keeps its memory, to avoid freeing and allocating repeatedly. */
  #empty(use: ChunkUse): void {
    const spare = this.#spare;
    this.#spare = use;
    if (spare === undefined || spare === use || spare.count > 0) return;
    this.#chunks[spare.number] = noRows;
    spare.free = 0;
  }
}

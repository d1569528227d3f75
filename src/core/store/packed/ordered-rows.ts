import { compareBytes } from "./packed-id.ts";

/** A block that would have more rows is split in two. */
const rowsMax = 512;
/** A block's array grows by this many rows. */
const growthRows = 64;
/** This many rows fit in one CPU cache line. */
const strideRows = 8;
const noText = new Uint8Array(0);

interface Block {
  /** The lower bound of the block's texts. The next block's fence is the exclusive upper one. */
  fence: Uint8Array;
  /** The length of a prefix that all texts of the block share, derived from the fences. */
  shared: number;
  /** Pairs of a row and its short key: the four bytes of its text after the shared prefix. */
  cells: Int32Array;
  length: number;
}

/**
 * A sorted index of rows, by unique byte strings that are stored elsewhere. The rows are kept
 * outside the heap in sorted blocks, so a change costs a binary search and a short shift. Reading a
 * string means a CPU cache miss. So the search, both for the block and within it, compares short
 * keys first, and strings only where the keys are equal (Graefe and Larson 2001, "B-Tree Indexes
 * and CPU Caches").
 */
export class OrderedRows {
  readonly #textOf: (row: number) => Uint8Array;
  /** The first fence is the empty text. */
  readonly #blocks: Block[] = [{ fence: noText, shared: 0, cells: new Int32Array(0), length: 0 }];
  /** The short keys of all fences but the first, after their common `#fencePrefixBytes`. */
  #fenceKeys = new Int32Array(0);
  #fencePrefixBytes = 0;
  size = 0;

  /** `textOf` returns a row's sort key, which need be valid only until the next call. */
  constructor(textOf: (row: number) => Uint8Array) {
    this.#textOf = textOf;
  }

  add(row: number, text: Uint8Array): void {
    this.size += 1;
    let index = this.#indexOf(text);
    if (this.#at(index).length === rowsMax) {
      this.#split(index);
      index = this.#indexOf(text);
    }
    const block = this.#at(index);
    const place = this.#lowerBound(block, text) * 2;
    if (block.length * 2 === block.cells.length) resize(block, block.length + growthRows);
    block.cells.copyWithin(place + 2, place, block.length * 2);
    block.cells[place] = row;
    block.cells[place + 1] = keyOf(text, block.shared);
    block.length += 1;
  }

  /** Removes the row with this text, which must be there. */
  remove(text: Uint8Array): void {
    this.size -= 1;
    const index = this.#indexOf(text);
    const block = this.#at(index);
    const place = this.#lowerBound(block, text) * 2;
    block.cells.copyWithin(place, place + 2, block.length * 2);
    block.length -= 1;
    // Small neighbours are merged, so that a few rows do not occupy many blocks.
    const next = this.#blocks[index + 1];
    if (next !== undefined && joinable(block, next)) this.#join(index);
    else if (index > 0 && block.length === 0) this.#join(index - 1);
  }

  /** The rows from this text on. Nothing may be added or removed meanwhile. */
  *from(text: Uint8Array): Generator<number> {
    let index = this.#indexOf(text);
    let place = this.#lowerBound(this.#at(index), text);
    for (; index < this.#blocks.length; index++) {
      const { cells, length } = this.#at(index);
      for (; place < length; place++) yield cells[place * 2] as number;
      place = 0;
    }
  }

  /** The number of rows before this text. */
  rank(text: Uint8Array): number {
    const index = this.#indexOf(text);
    let rank = this.#lowerBound(this.#at(index), text);
    for (let before = 0; before < index; before++) rank += this.#at(before).length;
    return rank;
  }

  #at(index: number): Block {
    return this.#blocks[index] as Block;
  }

  /** The index of the last block whose fence is at most `text`. */
  #indexOf(text: Uint8Array): number {
    let low = 0;
    let high = this.#blocks.length;
    if (high === 1) return 0;
    const prefixBytes = this.#fencePrefixBytes;
    const side = compareStarts(this.#at(1).fence, text, prefixBytes);
    if (side !== 0) return side > 0 ? 0 : high - 1;
    const key = keyOf(text, prefixBytes);
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      const order = (this.#fenceKeys[middle] as number) - key;
      const isAfter =
        order === 0 ? compareBytes(this.#at(middle).fence, text, prefixBytes) > 0 : order > 0;
      if (isAfter) high = middle;
      else low = middle;
    }
    return low;
  }

  #addFence(index: number): void {
    const { length } = this.#blocks;
    if (length > this.#fenceKeys.length) {
      const keys = new Int32Array(2 * length);
      keys.set(this.#fenceKeys);
      this.#fenceKeys = keys;
    }
    this.#fenceKeys.copyWithin(index + 1, index, length - 1);
    this.#fenceKeys[index] = keyOf(this.#at(index).fence, this.#fencePrefixBytes);
    this.#updateFencePrefix();
  }

  #removeFence(index: number): void {
    this.#fenceKeys.copyWithin(index, index + 1, this.#blocks.length + 1);
    this.#updateFencePrefix();
  }

  /** The common prefix of the first and the last fence is that of all fences. */
  #updateFencePrefix(): void {
    const { length } = this.#blocks;
    if (length === 1) return;
    const prefixBytes = sharedBytes(this.#at(1).fence, this.#at(length - 1).fence);
    if (prefixBytes === this.#fencePrefixBytes) return;
    this.#fencePrefixBytes = prefixBytes;
    for (let index = 1; index < length; index++) {
      this.#fenceKeys[index] = keyOf(this.#at(index).fence, prefixBytes);
    }
  }

  /** The first position in the block whose text is at least `text`. */
  #lowerBound({ cells, length, shared }: Block, text: Uint8Array): number {
    const key = keyOf(text, shared);
    // Unlike the first steps of a binary search, these loads are independent, so their cache misses
    // overlap. They also prefetch what an insertion has to shift.
    let high = length;
    while (high > strideRows && (cells[(high - strideRows) * 2 + 1] as number) > key)
      high -= strideRows;
    let low = Math.max(0, high - strideRows);
    if (cells[low * 2 + 1] === key) low = 0;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const order = (cells[middle * 2 + 1] as number) - key;
      const isBefore =
        order === 0
          ? compareBytes(this.#textOf(cells[middle * 2] as number), text, shared) < 0
          : order < 0;
      if (isBefore) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #split(index: number): void {
    const lower = this.#at(index);
    const half = lower.length / 2;
    const cells = lower.cells.slice(half * 2);
    const fence = this.#textOf(cells[0] as number).slice();
    this.#blocks.splice(index + 1, 0, { fence, shared: lower.shared, cells, length: half });
    resize(lower, half);
    this.#addFence(index + 1);
    this.#updatePrefix(index);
    this.#updatePrefix(index + 1);
  }

  /** Merges the next block into this one. */
  #join(index: number): void {
    const block = this.#at(index);
    const next = this.#at(index + 1);
    const { length } = block;
    resize(block, length + next.length);
    block.cells.set(next.cells.subarray(0, next.length * 2), length * 2);
    block.length += next.length;
    this.#blocks.splice(index + 1, 1);
    this.#removeFence(index + 1);
    // Forces new short keys, since the two blocks may have had different prefix lengths.
    block.shared = -1;
    this.#updatePrefix(index);
  }

  /** Recomputes the block's shared prefix and short keys after one of its fences changed. */
  #updatePrefix(index: number): void {
    const block = this.#at(index);
    const next = this.#blocks[index + 1];
    const shared = next === undefined ? 0 : sharedBytes(block.fence, next.fence);
    // Keys after a shorter prefix stay valid, and new ones would cost a read of each text.
    if (shared === block.shared || (block.shared >= 0 && !hasManyTies(block))) return;
    block.shared = shared;
    const { cells, length } = block;
    for (let place = 0; place < length * 2; place += 2) {
      cells[place + 1] = keyOf(this.#textOf(cells[place] as number), shared);
    }
  }
}

function hasManyTies({ cells, length }: Block): boolean {
  let ties = 0;
  for (let at = 3; at < length * 2; at += 2) if (cells[at] === cells[at - 2]) ties += 1;
  return ties * 16 > length;
}

function joinable({ length }: Block, next: Block): boolean {
  return length === 0 || length + next.length <= rowsMax / 2;
}

/** Reallocates the block for this many rows, and truncates it if necessary. */
function resize(block: Block, rows: number): void {
  const cells = new Int32Array(rows * 2);
  block.length = Math.min(block.length, rows);
  cells.set(block.cells.subarray(0, block.length * 2));
  block.cells = cells;
}

/** Packs four bytes, padded with zeros, into a signed integer that sorts like them. */
function keyOf(text: Uint8Array, at: number): number {
  const [first, second, third, fourth] = [text[at], text[at + 1], text[at + 2], text[at + 3]];
  const key = ((first ?? 0) << 24) | ((second ?? 0) << 16) | ((third ?? 0) << 8) | (fourth ?? 0);
  return key ^ (1 << 31);
}

/** Compares the first `bytes` bytes of a fence and a text, which may be shorter. */
function compareStarts(fence: Uint8Array, text: Uint8Array, bytes: number): number {
  for (let index = 0; index < bytes; index++) {
    const difference = (fence[index] as number) - (text[index] ?? -1);
    if (difference !== 0) return difference;
  }
  return 0;
}

function sharedBytes(text: Uint8Array, other: Uint8Array): number {
  let count = 0;
  while (count < text.length && text[count] === other[count]) count += 1;
  return count;
}

import type { Item } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Order } from "./item-lookup.ts";

/**
 * The members of a sorted set, by score and then by name. They are kept in sorted blocks, so a
 * change costs two binary searches and a short shift, and a rank costs a sum over the blocks.
 */
export class SortedItems implements Order {
  /** No block is empty. */
  readonly #blocks: Item[][];
  length: number;

  /** Takes ownership of the array. */
  constructor(items: Item[] = []) {
    this.#blocks = items.length === 0 ? [] : [items.sort(compareItems)];
    this.length = items.length;
  }

  add(item: Item): void {
    const blocks = this.#blocks;
    const isBefore = (other: Item) => compareItems(other, item) < 0;
    const at = Math.min(this.#blocksBefore(isBefore), blocks.length - 1);
    const block = blocks[at];
    this.length += 1;
    if (block === undefined) {
      blocks.push([item]);
      return;
    }
    block.splice(countBefore(block, isBefore), 0, item);
    if (block.length <= limits.redisSortedBlockMax) return;
    const half = block.length >> 1;
    blocks.splice(at, 1, block.slice(0, half), block.slice(half));
  }

  /** The item must be present. */
  remove(item: Item): void {
    const isBefore = (other: Item) => compareItems(other, item) < 0;
    const at = this.#blocksBefore(isBefore);
    const block = this.#blocks[at] as Item[];
    this.length -= 1;
    if (block.length === 1) this.#blocks.splice(at, 1);
    else block.splice(countBefore(block, isBefore), 1);
  }

  rank(isBefore: (item: Item) => boolean): number {
    const at = this.#blocksBefore(isBefore);
    let rank = countBefore(this.#blocks[at] ?? [], isBefore);
    for (let before = 0; before < at; before++) rank += (this.#blocks[before] as Item[]).length;
    return rank;
  }

  slice(start: number, end: number, isReversed = false): Item[] {
    const items: Item[] = [];
    let first = 0;
    for (const block of this.#blocks) {
      if (first >= end) break;
      const last = Math.min(block.length, end - first);
      for (let at = Math.max(0, start - first); at < last; at++) items.push(block[at] as Item);
      first += block.length;
    }
    return isReversed ? items.reverse() : items;
  }

  #blocksBefore(isBefore: (item: Item) => boolean): number {
    const blocks = this.#blocks;
    return countLeading(blocks.length, (at) => isBefore(blocks[at]?.at(-1) as Item));
  }
}

export function compareItems(one: Item, other: Item): number {
  if (one.score !== other.score) return one.score < other.score ? -1 : 1;
  return one.name < other.name ? -1 : one.name > other.name ? 1 : 0;
}

/** Counts the leading indexes below `length` that pass a test, by binary search. */
export function countLeading(length: number, test: (index: number) => boolean): number {
  let [low, high] = [0, length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (test(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

function countBefore(block: readonly Item[], isBefore: (item: Item) => boolean): number {
  return countLeading(block.length, (at) => isBefore(block[at] as Item));
}

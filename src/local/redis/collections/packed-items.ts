import type { CollectionKind, Item } from "../keyspace/record-layout.ts";
import { emptyText } from "../resp/stored-value.ts";
import type { Order, Snapshot } from "./item-lookup.ts";
import { compareItems, countLeading } from "./sorted-items.ts";

const offsetBytes = 4;
/** An item begins with its score, or with the length of its name. */
const headBytes = { zset: 8, hash: 4, set: 0 } as const;

/** The bytes that an item takes besides its name and value. */
export function packedOverheadOf(kind: CollectionKind): number {
  return offsetBytes + headBytes[kind];
}

/** Some items outside the heap: a table of their offsets, and then the items. It never changes. */
export class PackedItems {
  readonly length: number;
  readonly #kind: CollectionKind;
  readonly #bytes: Buffer;

  /** The members of a sorted set are sorted in place. */
  constructor(kind: CollectionKind, items: Item[]) {
    if (kind === "zset") items.sort(compareItems);
    const sizeOf = ({ name, value }: Item) =>
      headBytes[kind] + name.length + (kind === "hash" ? value.length : 0);
    let at = offsetBytes * (items.length + 1);
    const bytes = Buffer.allocUnsafeSlow(items.reduce((sum, item) => sum + sizeOf(item), at));
    for (const [index, { name, value, score }] of items.entries()) {
      bytes.writeUInt32LE(at, offsetBytes * index);
      if (kind === "zset") at = bytes.writeDoubleLE(score, at);
      else if (kind === "hash") at = bytes.writeUInt32LE(name.length, at);
      at += bytes.write(name, at, "latin1");
      if (kind === "hash") at += bytes.write(value, at, "latin1");
    }
    bytes.writeUInt32LE(at, offsetBytes * items.length);
    this.length = items.length;
    this.#kind = kind;
    this.#bytes = bytes;
  }

  at(index: number): Item {
    const [kind, bytes] = [this.#kind, this.#bytes];
    const head = bytes.readUInt32LE(offsetBytes * index);
    const end = bytes.readUInt32LE(offsetBytes * (index + 1));
    const start = head + headBytes[kind];
    const middle = kind === "hash" ? start + bytes.readUInt32LE(head) : end;
    return {
      name: bytes.toString("latin1", start, middle),
      value: kind === "hash" ? bytes.toString("latin1", middle, end) : emptyText,
      score: kind === "zset" ? bytes.readDoubleLE(head) : 0,
    };
  }
}

/** The items from `start` up to `end` of one sorted list. */
interface Window {
  readonly list: PackedItems;
  start: number;
  end: number;
}

/** The items of several lists. The order of a sorted set is merged from them as it is read. */
export class PackedLists implements Order, Snapshot<Item> {
  readonly length: number;
  readonly #lists: readonly PackedItems[];

  constructor(lists: readonly PackedItems[]) {
    this.#lists = lists;
    this.length = lists.reduce((sum, { length }) => sum + length, 0);
  }

  *[Symbol.iterator](): Iterator<Item> {
    for (const list of this.#lists) for (let at = 0; at < list.length; at++) yield list.at(at);
  }

  rank(isBefore: (item: Item) => boolean): number {
    const rankIn = (list: PackedItems) => countLeading(list.length, (at) => isBefore(list.at(at)));
    return this.#lists.reduce((sum, list) => sum + rankIn(list), 0);
  }

  slice(start: number, end: number, isReversed = false): Snapshot<Item> {
    const length = Math.max(0, end - start);
    const merge = () => this.#merge(isReversed ? end : start, length, isReversed ? -1 : 1);
    return { length, [Symbol.iterator]: merge };
  }

  /** Yields `count` items from the gap before this rank on, upwards or downwards. */
  *#merge(rank: number, count: number, step: 1 | -1): Iterator<Item> {
    if (count === 0) return;
    type Head = { readonly list: PackedItems; readonly at: number; readonly item: Item };
    /** The next item of each list. The one that comes first is last here. */
    const heads: Head[] = [];
    const add = (list: PackedItems, at: number): void => {
      if (at < 0 || at >= list.length) return;
      const item = list.at(at);
      const isLater = (index: number) => step * compareItems((heads[index] as Head).item, item) > 0;
      heads.splice(countLeading(heads.length, isLater), 0, { list, at, item });
    };
    for (const { list, start } of this.#cut(rank)) add(list, step > 0 ? start : start - 1);
    for (let left = count; left > 0; left--) {
      const { list, at, item } = heads.pop() as Head;
      yield item;
      add(list, at + step);
    }
  }

  /** Finds how many of the first `rank` items each list has, as quickselect would. */
  #cut(rank: number): Window[] {
    const all = this.#lists.map((list) => ({ list, start: 0, end: list.length }));
    let [open, low, high] = [all, 0, this.length];
    while (low < rank && rank < high) {
      const widest = open.reduce((one, other) => (widthOf(other) > widthOf(one) ? other : one));
      const pivot = widest.list.at(widest.start + (widthOf(widest) >> 1));
      const counts = open.map(({ list, start, end }) =>
        countLeading(end - start, (at) => compareItems(list.at(start + at), pivot) < 0),
      );
      const pivotRank = counts.reduce((sum, count) => sum + count, low);
      for (const [at, window] of open.entries()) {
        const gap = window.start + (counts[at] as number);
        if (pivotRank >= rank) window.end = gap;
        else window.start = window === widest ? gap + 1 : gap;
      }
      if (pivotRank >= rank) high = pivotRank;
      else low = pivotRank + 1;
      open = open.filter((window) => widthOf(window) > 0);
    }
    if (rank === high) for (const window of open) window.start = window.end;
    return all;
  }
}

function widthOf({ start, end }: Window): number {
  return end - start;
}

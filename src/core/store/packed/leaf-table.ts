import { assert } from "../../../base/assert.ts";
import { leafCount } from "../digest/digest-trie.ts";

/** The top ten bits of the hashed id select one of 1024 shards, which grow separately. */
const shardBits = 10;
const leavesPerShard = leafCount >>> shardBits;

/** The buckets of a shard that never had an item. */
const noHeads = new Uint32Array(leavesPerShard);

/** Accessors for a table's items, which are 32-bit numbers; 0 means none. */
export interface Chain {
  next(item: number): number;
  setNext(item: number, next: number): void;
  /** The upper 32 bits of the item's hashed id. */
  high(item: number): number;
}

/**
 * A chained hash table of numbers, ordered like the leaves of the digest trie. It reuses the hash
 * that the digest needs anyway, and can list the items of a leaf: each leaf has its own buckets, a
 * power of two of them. Shards grow separately, so no write waits for millions to be rehashed.
 */
export class LeafTable {
  readonly #chain: Chain;
  readonly #shards = new Array<Uint32Array>(1 << shardBits).fill(noHeads);
  readonly #counts = new Int32Array(1 << shardBits);

  constructor(chain: Chain) {
    this.#chain = chain;
  }

  /** The first item in the bucket of this hash. */
  first(high: number): number {
    const heads = this.#headsOf(high >>> 16);
    return heads[bucketOf(heads, high)] as number;
  }

  /** The item must not be in the table yet. */
  link(item: number, high: number): void {
    const shard = shardOf(high >>> 16);
    const count = this.#counts[shard] as number;
    const heads = this.#shards[shard] as Uint32Array;
    const fits = heads !== noHeads && count < heads.length;
    this.#counts[shard] = count + 1;
    this.#push(fits ? heads : this.#grow(shard), item, high);
  }

  /** The item must be in the table. */
  unlink(item: number, high: number): void {
    (this.#counts[shardOf(high >>> 16)] as number) -= 1;
    this.replace(item, this.#chain.next(item), high);
  }

  /** Redirects the link that points to `item`, so that it points to `other`. */
  replace(item: number, other: number, high: number): void {
    const chain = this.#chain;
    const heads = this.#headsOf(high >>> 16);
    const bucket = bucketOf(heads, high);
    let before = heads[bucket] as number;
    if (before === item) {
      heads[bucket] = other;
      return;
    }
    for (let next = chain.next(before); next !== item; next = chain.next(before)) {
      assert(next > 0, "an item is in the bucket of its hash");
      before = next;
    }
    chain.setNext(before, other);
  }

  hasLeaf(leaf: number): boolean {
    const heads = this.#headsOf(leaf);
    const perLeaf = heads.length / leavesPerShard;
    const first = (leaf % leavesPerShard) * perLeaf;
    for (let bucket = first; bucket < first + perLeaf; bucket++)
      if (heads[bucket] !== 0) return true;
    return false;
  }

  /** The items of a leaf, in no particular order. */
  ofLeaf(leaf: number): number[] {
    const heads = this.#headsOf(leaf);
    const perLeaf = heads.length / leavesPerShard;
    const first = (leaf % leavesPerShard) * perLeaf;
    const items: number[] = [];
    for (let bucket = first; bucket < first + perLeaf; bucket++) {
      let item = heads[bucket] as number;
      for (; item > 0; item = this.#chain.next(item)) items.push(item);
    }
    return items;
  }

  #headsOf(leaf: number): Uint32Array {
    return this.#shards[shardOf(leaf)] as Uint32Array;
  }

  #push(heads: Uint32Array, item: number, high: number): void {
    const bucket = bucketOf(heads, high);
    this.#chain.setNext(item, heads[bucket] as number);
    heads[bucket] = item;
  }

  #grow(shard: number): Uint32Array {
    const heads = this.#shards[shard] as Uint32Array;
    // Doubling the buckets takes one more bit of the hash, so growth ends when all are used.
    if (shiftOf(heads) === 0) return heads;
    // A snapshot or a join fills the shards in turn, and each gets about as many items as the last.
    const expected = Math.max(leavesPerShard, this.#counts[Math.max(0, shard - 1)] as number);
    const length = heads === noHeads ? 2 ** Math.ceil(Math.log2(expected)) : heads.length * 2;
    const grown = new Uint32Array(length);
    this.#shards[shard] = grown;
    for (const head of heads) {
      for (let item = head; item > 0;) {
        const next = this.#chain.next(item);
        this.#push(grown, item, this.#chain.high(item));
        item = next;
      }
    }
    return grown;
  }
}

function shardOf(leaf: number): number {
  return leaf >>> (16 - shardBits);
}

/** The right shift of the hash's upper half that leaves the bucket index in the low bits. */
function shiftOf(heads: Uint32Array): number {
  return Math.clz32(heads.length) + 1 - shardBits;
}

function bucketOf(heads: Uint32Array, high: number): number {
  return (high >>> shiftOf(heads)) & (heads.length - 1);
}

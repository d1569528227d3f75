import { assert } from "../../../base/assert.ts";
import type { TrieRange } from "../../../protocol/frames.ts";
import type { Hash64 } from "../../../session/fingerprint.ts";

/** The level of the leaves; level 0 is the root. */
export const leafLevel = 4;
export const leafCount = 16 ** leafLevel;
/** The records of a leaf are told apart by four further hex digits of the hashed id. */
export const recordLevel = 8;

/** The index of each level's first node in one flat array. */
const levelOffsets = [0, 1, 17, 273, 4369] as const;
const nodeCount = 69_905;
/** Changes are applied in batches of this size, so that their CPU cache misses overlap. */
const pendingMax = 128;

/**
 * A Merkle tree over all that this node knows: XOR sums of record fingerprints, with radix 16 and
 * five levels, indexed by the first hex digits of the hashed session id. Two nodes compare their
 * roots, then the children of the tree nodes that differ. So the cost grows with the number of
 * differences, not of sessions (Merkle 1987; the incrementally updated XOR sums are Riak's TicTac
 * trees).
 */
export class DigestTrie {
  /** The two halves of each hash are adjacent, so that they share a cache line. */
  readonly #halves = new Int32Array(2 * nodeCount);

  /** Changes that are not in the sums yet: leaf, high, low, leaf, … */
  readonly #pending = new Int32Array(3 * pendingMax);
  #pendingEnd = 0;
  /** The share of aged tombstones in the sum of each leaf. */
  readonly #aged = new Int32Array(2 * leafCount);
  #omitsAged = false;

  /** Whether the sums leave aged tombstones out, because some node does not keep them all. */
  get omitsAged(): boolean {
    return this.#omitsAged;
  }

  set omitsAged(omits: boolean) {
    for (let at = 0; omits !== this.#omitsAged && at < this.#aged.length; at += 2) {
      const [high, low] = [this.#aged[at] as number, this.#aged[at + 1] as number];
      if ((high | low) !== 0) this.toggle(at / 2, { high, low });
    }
    this.#omitsAged = omits;
  }

  /** Notes that a record has become an aged tombstone, or has ceased to be one. */
  toggleAged(leaf: number, fingerprint: Hash64): void {
    (this.#aged[2 * leaf] as number) ^= fingerprint.high;
    (this.#aged[2 * leaf + 1] as number) ^= fingerprint.low;
    if (this.#omitsAged) this.toggle(leaf, fingerprint);
  }

  /** Adds a fingerprint that was absent, or removes one that was present: XOR does both. */
  toggle(leaf: number, fingerprint: Hash64): void {
    assert(leaf >= 0 && leaf < leafCount, "a leaf number is in range");
    const at = this.#pendingEnd;
    this.#pending[at] = leaf;
    this.#pending[at + 1] = fingerprint.high;
    this.#pending[at + 2] = fingerprint.low;
    this.#pendingEnd = at + 3;
    if (this.#pendingEnd === this.#pending.length) this.#applyPending();
  }

  get root(): Hash64 {
    return this.hashOf({ level: 0, prefix: 0 });
  }

  hashOf({ level, prefix }: TrieRange): Hash64 {
    this.#applyPending();
    const at = offsetOf(level, prefix);
    return { high: this.#halves[at] as number, low: this.#halves[at + 1] as number };
  }

  /** The hashes of a node's 16 children: high, low, high, low, … */
  children(level: number, prefix: number): number[] {
    assert(level < leafLevel, "leaves have no children");
    this.#applyPending();
    const first = offsetOf(level + 1, prefix * 16);
    return [...this.#halves.subarray(first, first + 2 * 16)];
  }

  #applyPending(): void {
    const halves = this.#halves;
    const pending = this.#pending;
    for (let level = leafLevel; level >= 0; level--) {
      const first = offsetOf(level, 0);
      const shift = 4 * (leafLevel - level);
      for (let from = 0; from < this.#pendingEnd; from += 3) {
        const at = first + 2 * ((pending[from] as number) >>> shift);
        (halves[at] as number) ^= pending[from + 1] as number;
        (halves[at + 1] as number) ^= pending[from + 2] as number;
      }
    }
    this.#pendingEnd = 0;
  }
}

function offsetOf(level: number, prefix: number): number {
  return 2 * ((levelOffsets[level] as number) + prefix);
}

/** The leaves below a node, or the leaf of a record, as [first, end). */
export function leavesOf(range: TrieRange): { readonly first: number; readonly end: number } {
  if (range.level === recordLevel) {
    const leaf = range.prefix >>> 16;
    return { first: leaf, end: leaf + 1 };
  }
  const width = 16 ** (leafLevel - range.level);
  return { first: range.prefix * width, end: (range.prefix + 1) * width };
}

/** Whether a record in one of the leaves of a range is in the range itself. */
export function isWithin(range: TrieRange, { high }: Pick<Hash64, "high">): boolean {
  return range.level !== recordLevel || high >>> 0 === range.prefix;
}

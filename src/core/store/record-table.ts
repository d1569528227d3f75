import { assert } from "../../base/assert.ts";
import type { Hash64 } from "../../session/fingerprint.ts";
import type { StoredRecord } from "./stored-record.ts";

/** The table has 64 parts, chosen by the first six bits of the hashed id. Each grows by itself. */
const partBits = 6;
const listsInitial = 8;

/**
 * The heads of linked lists through the records. The number of lists is a power of two, and they
 * stand in the order of the hashed ids.
 */
type Heads = (StoredRecord | undefined)[];

/**
 * A hash table of the records with unsent changes, by the hash that the digest needs anyway. Every
 * write passes through it, and mostly it is nearly empty, so it begins small enough to stay in the
 * processor's cache. In a backlog it grows in parts: no write waits until a million records have
 * moved, as it would with one Map.
 */
export class RecordTable {
  readonly #parts: Heads[] = Array.from({ length: 1 << partBits }, () => noHeads(listsInitial));
  readonly #counts = new Int32Array(1 << partBits);

  find(id: string, { high }: Readonly<Hash64>): StoredRecord | undefined {
    const heads = this.#headsOf(high);
    let record = heads[placeOf(heads, high)];
    while (record !== undefined && (record.idHash.high !== high || record.id !== id)) {
      record = record.nextInTable;
    }
    return record;
  }

  /** The record must not be in the table yet. */
  link(record: StoredRecord): void {
    const part = partOf(record.idHash.high);
    const count = this.#counts[part] as number;
    const heads = this.#parts[part] as Heads;
    this.#counts[part] = count + 1;
    push(count < heads.length ? heads : this.#grow(part), record);
  }

  /** The record must be in the table. */
  unlink(record: StoredRecord): void {
    const { high } = record.idHash;
    const heads = this.#headsOf(high);
    const place = placeOf(heads, high);
    let before = heads[place];
    (this.#counts[partOf(high)] as number) -= 1;
    if (before === record) heads[place] = record.nextInTable;
    else {
      while (before !== undefined && before.nextInTable !== record) before = before.nextInTable;
      assert(before !== undefined, "a record hangs in the list of its hash");
      before.nextInTable = record.nextInTable;
    }
    record.nextInTable = undefined;
  }

  /** Whether it has a record of this leaf of the digest trie. */
  hasLeaf(leaf: number): boolean {
    const high = leaf << 16;
    const heads = this.#headsOf(high);
    const last = placeOf(heads, high | 0xffff);
    for (let place = placeOf(heads, high); place <= last; place++) {
      for (let record = heads[place]; record !== undefined; record = record.nextInTable) {
        if (record.leaf === leaf) return true;
      }
    }
    return false;
  }

  #headsOf(high: number): Heads {
    return this.#parts[partOf(high)] as Heads;
  }

  #grow(part: number): Heads {
    const heads = this.#parts[part] as Heads;
    // Twice as many lists need one more bit of the hash, until there is none left.
    if (shiftOf(heads) === 0) return heads;
    const grown = noHeads(heads.length * 2);
    this.#parts[part] = grown;
    for (const head of heads) {
      let record = head;
      while (record !== undefined) {
        const next = record.nextInTable;
        push(grown, record);
        record = next;
      }
    }
    return grown;
  }
}

function partOf(high: number): number {
  return high >>> (32 - partBits);
}

function noHeads(lists: number): Heads {
  return new Array<StoredRecord | undefined>(lists).fill(undefined);
}

/** How far to shift the first half of the hashed id, so that the bits left over select the list. */
function shiftOf(heads: Heads): number {
  return Math.clz32(heads.length) + 1 - partBits;
}

function placeOf(heads: Heads, high: number): number {
  return (high >>> shiftOf(heads)) & (heads.length - 1);
}

function push(heads: Heads, record: StoredRecord): void {
  const place = placeOf(heads, record.idHash.high);
  record.nextInTable = heads[place];
  heads[place] = record;
}

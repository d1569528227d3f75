import type { Hash64 } from "../../session/fingerprint.ts";
import type { StoredRecord } from "./stored-record.ts";

const bitsInitial = 9;

/**
 * The records with unsent changes, by id and by leaf. Every write passes through this hash table, and
 * mostly it is nearly empty, so it is small enough to stay in the processor's cache. It grows in a
 * backlog. Its lists stand in the order of the hashed ids, and link numbers, so that growing touches
 * no record.
 */
export class HeldRecords {
  #heads = new Int32Array(1 << bitsInitial);
  #shift = 32 - bitsInitial;
  /** By number, from 1: the record, the first half of its hash, and the next number in its list. */
  #records: (StoredRecord | undefined)[] = [undefined];
  #highs: number[] = [0];
  #next: number[] = [0];
  /** The first number that was given back; the others follow through `#next`. */
  #free = 0;
  #size = 0;

  find(id: string, { high }: Readonly<Hash64>): StoredRecord | undefined {
    let number = this.#heads[high >>> this.#shift] as number;
    for (; number > 0; number = this.#next[number] as number) {
      const record = this.#highs[number] === high ? this.#records[number] : undefined;
      if (record?.id === id) return record;
    }
    return undefined;
  }

  add(record: StoredRecord): void {
    if (this.#size === this.#heads.length) this.#grow();
    const number = this.#free || this.#records.length;
    if (this.#free > 0) this.#free = this.#next[number] as number;
    this.#records[number] = record;
    this.#highs[number] = record.idHash.high;
    this.#link(number);
    this.#size += 1;
    record.heldAs = number;
  }

  remove(record: StoredRecord): void {
    const next = this.#next;
    const number = record.heldAs;
    const place = (this.#highs[number] as number) >>> this.#shift;
    let before = this.#heads[place] as number;
    if (before === number) this.#heads[place] = next[number] as number;
    else {
      while (next[before] !== number) before = next[before] as number;
      next[before] = next[number] as number;
    }
    this.#records[number] = undefined;
    next[number] = this.#free;
    this.#free = number;
    this.#size -= 1;
    record.heldAs = 0;
    if (this.#size === 0 && this.#shift < 32 - bitsInitial - 3) this.#shrink();
  }

  /** Whether it has a record of this leaf of the digest trie. */
  hasLeaf(leaf: number): boolean {
    const last = ((leaf << 16) | 0xffff) >>> this.#shift;
    for (let place = (leaf << 16) >>> this.#shift; place <= last; place++) {
      let number = this.#heads[place] as number;
      for (; number > 0; number = this.#next[number] as number) {
        if ((this.#highs[number] as number) >>> 16 === leaf) return true;
      }
    }
    return false;
  }

  #link(number: number): void {
    const place = (this.#highs[number] as number) >>> this.#shift;
    this.#next[number] = this.#heads[place] as number;
    this.#heads[place] = number;
  }

  /** All numbers are in use then: there were never more records than lists. */
  #grow(): void {
    this.#shift -= 1;
    this.#heads = new Int32Array(2 * this.#heads.length);
    for (let number = 1; number <= this.#size; number++) this.#link(number);
  }

  #shrink(): void {
    this.#heads = new Int32Array(1 << bitsInitial);
    this.#shift = 32 - bitsInitial;
    this.#records = [undefined];
    this.#highs = [0];
    this.#next = [0];
    this.#free = 0;
  }
}

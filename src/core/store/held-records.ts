import { assert } from "../../base/assert.ts";
import type { Hash64 } from "../../session/fingerprint.ts";
import { LeafTable } from "./leaf-table.ts";
import type { StoredRecord } from "./stored-record.ts";

/** The records with unsent changes, by id and by leaf. Mostly there are few, or none. */
export class HeldRecords {
  /** By number, from 1. */
  readonly #records: (StoredRecord | undefined)[] = [undefined];
  /** The next number in the same list of the table, or among the free numbers. */
  readonly #next: number[] = [0];
  #free = 0;
  #size = 0;
  readonly #table = new LeafTable({
    next: (number) => this.#next[number] as number,
    setNext: (number, next) => {
      this.#next[number] = next;
    },
    high: (number) => (this.#records[number] as StoredRecord).idHash.high,
  });

  find(id: string, { high }: Readonly<Hash64>): StoredRecord | undefined {
    if (this.#size === 0) return undefined;
    for (let number = this.#table.first(high); number > 0; number = this.#next[number] as number) {
      const record = this.#records[number] as StoredRecord;
      if (record.idHash.high === high && record.id === id) return record;
    }
    return undefined;
  }

  /** See `PackedSessions.prefetch`. */
  prefetch(hashes: readonly Readonly<Hash64>[]): void {
    if (this.#records.length === 1) return;
    let sum = 0;
    for (const { high } of hashes) sum |= this.#table.first(high);
    assert(sum >= 0, "numbers are not negative");
  }

  add(record: StoredRecord): void {
    const number = this.#free || this.#records.length;
    if (this.#free > 0) this.#free = this.#next[number] as number;
    this.#records[number] = record;
    this.#table.link(number, record.idHash.high);
    this.#size += 1;
    record.heldAs = number;
  }

  remove(record: StoredRecord): void {
    const number = record.heldAs;
    this.#table.unlink(number, record.idHash.high);
    this.#records[number] = undefined;
    this.#next[number] = this.#free;
    this.#free = number;
    this.#size -= 1;
    record.heldAs = 0;
  }

  hasLeaf(leaf: number): boolean {
    return this.#size > 0 && this.#table.hasLeaf(leaf);
  }
}

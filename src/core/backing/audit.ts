import { leafCount } from "../store/digest-trie.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { limits } from "./limits.ts";

/**
 * Why the whole memory is compared with the backing store:
 * - `joined`: it came from peers, and some of it may be in their backlogs;
 * - `stale`: it may lack writes;
 * - `unstored`: it came from a disk, a file or a node without this backing store, or that has lost writes.
 */
export type AuditReason = "joined" | "stale" | "unstored";

/**
 * Walks through all records, so that each is saved once. That also brings what the backing store has
 * more, and costs a read for a record that is there already. Any record that the walk has not passed
 * may be the only copy.
 */
export class Audit {
  readonly #store: Store;
  readonly #reasons = new Set<AuditReason>();
  #leaf = leafCount;
  /** Unstored tombstones are saved first, since an undone logout is worse than a lost login. */
  #tombstoneLeaf = leafCount;
  /** The rows of records that have come from the backing store meanwhile. */
  readonly #spared = new Set<number>();

  constructor(store: Store) {
    this.#store = store;
  }

  get isOpen(): boolean {
    return this.#reasons.size > 0;
  }

  has(reason: AuditReason): boolean {
    return this.#reasons.has(reason);
  }

  /** The share of the records that is left. */
  get left(): number {
    return 1 - this.#leaf / leafCount;
  }

  begin(reason: AuditReason): void {
    this.#reasons.add(reason);
    this.#leaf = 0;
    if (reason === "unstored") this.#tombstoneLeaf = 0;
  }

  /** Whether the record may be the only copy. */
  isAhead({ leaf, row }: StoredRecord): boolean {
    return leaf >= this.#leaf && !this.#spared.has(row);
  }

  /** Otherwise each miss would add to the backlog, as long as the backing store refuses saves. */
  spare({ row }: StoredRecord): void {
    if (this.isOpen && row > 0) this.#spared.add(row);
  }

  /** The row has another record now, or one with more. Undefined: all may have. */
  doubt(row?: number): void {
    if (row === undefined) this.#spared.clear();
    else this.#spared.delete(row);
  }

  /** Returns the ids for the next round. */
  next(): string[] {
    const ids: string[] = [];
    let bytes = 0;
    while (ids.length < limits.backingAuditPerRound) {
      this.#tombstoneLeaf = this.#store.nextLeaf(this.#tombstoneLeaf, leafCount);
      if (this.#tombstoneLeaf === leafCount) break;
      for (const { id } of this.#store.records.tombstones.ofLeaf(this.#tombstoneLeaf++))
        ids.push(id);
    }
    while (ids.length < limits.backingAuditPerRound && bytes < limits.backingAuditBytesPerRound) {
      this.#leaf = this.#store.nextLeaf(this.#leaf, leafCount);
      if (this.#leaf === leafCount) break;
      for (const record of this.#store.recordsOfLeaf(this.#leaf++)) {
        ids.push(record.id);
        bytes += record.bytes;
      }
    }
    return ids;
  }

  /** All ids that were returned are saved. */
  saved(): void {
    if (this.#leaf < leafCount) return;
    this.#reasons.clear();
    this.#spared.clear();
  }
}

/** The records that one command needs in memory until it has run. */
export interface InUseMarks {
  /** An id that ends with its only slash stands for the group of all ids that begin with it. */
  add(ids: Iterable<string>): void;
  /** True if one of the records was evicted anyway, because the store held nothing else. */
  readonly isBroken: boolean;
  release(): void;
}

/**
 * The records that commands have loaded and not used yet. They are evicted last. Otherwise loading
 * one could evict another, and so could a transaction's own writes: its rest would then fail, or
 * take a key for missing and overwrite what the backing store has.
 */
export class RecordsInUse {
  readonly #counts = new Map<string, number>();
  readonly #all = new Set<{ readonly ids: Set<string>; isBroken: boolean }>();

  has(id: string): boolean {
    return this.#counts.size > 0 && (this.#counts.has(id) || this.#counts.has(groupOf(id)));
  }

  begin(): InUseMarks {
    const ids = new Set<string>();
    const add = (more: Iterable<string>): void => {
      for (const id of more) {
        if (ids.has(id)) continue;
        ids.add(id);
        this.#counts.set(id, (this.#counts.get(id) ?? 0) + 1);
      }
    };
    const release = (): void => {
      for (const id of ids) this.#remove(ids, id);
      this.#all.delete(inUse);
    };
    const inUse = { ids, isBroken: false, add, release };
    this.#all.add(inUse);
    return inUse;
  }

  /** Releases a group that does not fit, or each eviction would search the whole store. */
  evicted(id: string): void {
    if (!this.has(id)) return;
    const group = groupOf(id);
    for (const inUse of this.#all) {
      if (!inUse.ids.has(id) && !inUse.ids.has(group)) continue;
      inUse.isBroken = true;
      this.#remove(inUse.ids, group);
    }
  }

  #remove(ids: Set<string>, id: string): void {
    if (!ids.delete(id)) return;
    const count = (this.#counts.get(id) as number) - 1;
    if (count > 0) this.#counts.set(id, count);
    else this.#counts.delete(id);
  }
}

function groupOf(id: string): string {
  return id.slice(0, id.indexOf("/") + 1) || id;
}

/** Something on the heap from which a long reply is written. */
export interface Source {
  readonly bytes: number;
}

/**
 * A long reply keeps its index in memory even after the cache has dropped it. Clients that read
 * slowly could so keep any number of them, and the oldest are therefore disconnected at a bound.
 */
export class Loans {
  readonly #bytesMax: number;
  readonly #isCached: (source: Source) => boolean;
  /** For each source, oldest first, the functions that disconnect its readers. */
  readonly #readers = new Map<Source, Set<() => void>>();

  constructor(bytesMax: number, isCached: (source: Source) => boolean) {
    this.#bytesMax = bytesMax;
    this.#isCached = isCached;
  }

  /** The memory that only replies still use. */
  get bytes(): number {
    return this.#uncached().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** Returns the function that ends the loan. */
  add(source: Source, disconnect: () => void): () => void {
    const readers = this.#readers.getOrInsert(source, new Set()).add(disconnect);
    this.trim();
    return () => {
      readers.delete(disconnect);
      if (readers.size === 0 && this.#readers.get(source) === readers) this.#readers.delete(source);
    };
  }

  trim(): void {
    let { bytes } = this;
    for (const source of this.#uncached().slice(0, -1)) {
      if (bytes <= this.#bytesMax) return;
      bytes -= source.bytes;
      for (const disconnect of this.#readers.get(source) ?? []) disconnect();
      this.#readers.delete(source);
    }
  }

  #uncached(): Source[] {
    return [...this.#readers.keys()].filter((source) => !this.#isCached(source));
  }
}

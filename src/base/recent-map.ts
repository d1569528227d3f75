/**
 * Keeps at least the latest `countMax` entries, and at most twice as many, by dropping the older of
 * two maps. `BoundedMap` is too slow for each request: in V8, finding the oldest key of a full map
 * of 10 000 entries takes about 10 µs.
 */
export class RecentMap<V> {
  readonly #countMax: number;
  #young = new Map<string, V>();
  #old = new Map<string, V>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  get(key: string): V | undefined {
    return this.#young.get(key) ?? this.#old.get(key);
  }

  set(key: string, value: V): void {
    if (this.#young.size >= this.#countMax && !this.#young.has(key)) {
      this.#old = this.#young;
      this.#young = new Map();
    }
    this.#young.set(key, value);
  }

  delete(key: string): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }
}

import type { Classifier } from "../../../core/store/eviction/eviction-class.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { limits } from "../../limits.ts";
import { keyOfRecord } from "../keyspace/record-layout.ts";
import { patternOf } from "./key-patterns.ts";

export interface EvictedPattern {
  /** See `patternOf`. */
  readonly pattern: string;
  count: number;
  /** The number of these keys that were probably sessions or their indexes. */
  probable: number;
}

/** Counts by pattern the keys that were evicted while in use. Only the operator knows what they are. */
export class EvictedKeys {
  readonly #classify: Classifier;
  readonly #all = new Map<string, EvictedPattern>();

  constructor(classify: Classifier) {
    this.#classify = classify;
  }

  note(record: StoredRecord): void {
    const key = keyOfRecord(record);
    if (key === undefined) return;
    const pattern = patternOf(key);
    const counted = this.#all.get(pattern) ?? this.#add(pattern);
    counted.count += 1;
    if (this.#classify(record) === "probable") counted.probable += 1;
  }

  /** Probable sessions come first, then the most frequent. */
  get patterns(): EvictedPattern[] {
    return [...this.#all.values()].sort(compare);
  }

  /** Clients choose their prefixes, so the table is bounded, and drops its least important pattern. */
  #add(pattern: string): EvictedPattern {
    if (this.#all.size >= limits.evictedPatternsMax) {
      const last = [...this.#all.values()].reduce((a, b) => (compare(a, b) < 0 ? b : a));
      this.#all.delete(last.pattern);
    }
    const counted = { pattern, count: 0, probable: 0 };
    this.#all.set(pattern, counted);
    return counted;
  }
}

function compare(a: EvictedPattern, b: EvictedPattern): number {
  return b.probable - a.probable || b.count - a.count;
}

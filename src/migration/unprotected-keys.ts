import { defaultKindOf, type KeyType, patternOf, treatments } from "../local/redis/key-facts.ts";
import type { InspectedKey } from "./key-inspection.ts";

export interface UnprotectedPattern {
  /** See `patternOf`. */
  readonly pattern: string;
  keys: number;
  /** Whether some of the keys have random ids, as sessions and tokens do. */
  hasRandomIds: boolean;
}

/** Counts the importable keys that a node with default settings would not recognize as sessions. */
export class UnprotectedKeys {
  readonly #all = new Map<string, UnprotectedPattern>();

  add(keys: readonly InspectedKey[]): void {
    for (const { key, type, obstacle } of keys) {
      const kind = defaultKindOf(key, type as KeyType);
      if (obstacle !== undefined || treatments[kind].evicted !== "first") continue;
      const pattern = patternOf(key);
      const counted = this.#all.getOrInsert(pattern, { pattern, keys: 0, hasRandomIds: false });
      counted.keys += 1;
      counted.hasRandomIds ||= kind === "possibleSession";
    }
  }

  /** Patterns with random ids come first, then the most frequent. */
  get patterns(): UnprotectedPattern[] {
    return [...this.#all.values()].sort(
      (a, b) => Number(b.hasRandomIds) - Number(a.hasRandomIds) || b.keys - a.keys,
    );
  }
}

import { limits } from "../limits.ts";
import type { RuleMatch } from "./logout-rules.ts";

export interface DroppedWrite extends RuleMatch {
  count: number;
}

/** Counts the writes that logout rules have dropped, because their clients were told OK. */
export class DroppedWrites {
  readonly #counters: { lateWrites: number };
  readonly #all = new Map<string, DroppedWrite>();

  constructor(counters: { lateWrites: number }) {
    this.#counters = counters;
  }

  note({ rule, keys: given }: RuleMatch): void {
    this.#counters.lateWrites += 1;
    // Clients choose the prefixes, so their length and number are limited.
    const shown = given.slice(-limits.redisDroppedPrefixBytesMax).replace(/[^ -~]/g, "?");
    const hasRoom = this.#all.size < limits.redisDroppedPrefixesMax;
    const keys = hasRoom || this.#all.has(`${rule}=${shown}`) ? shown : "other keys";
    const dropped = this.#all.get(`${rule}=${keys}`) ?? { rule, keys, count: 0 };
    dropped.count += 1;
    this.#all.set(`${rule}=${keys}`, dropped);
  }

  /** The entries are in the order of their first dropped write. */
  get all(): readonly Readonly<DroppedWrite>[] {
    return [...this.#all.values()];
  }
}

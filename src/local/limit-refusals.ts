import type { Excess } from "../core/commands/commands.ts";
import { limits } from "./limits.ts";
import { patternOf } from "./redis/sessions/key-patterns.ts";

/** The requests that one limit has refused, of one command on similar keys. */
export interface LimitRefusal<Reason> {
  readonly reason: Reason;
  readonly command: string;
  /** A pattern that reveals no id, or "" if the keys have no prefix. */
  readonly keys: string;
  /** The size of the latest one, if the limit is not a fixed number. */
  excess: Excess | undefined;
  count: number;
}

/** Counts the requests that exceeded a limit, because their app may still answer with 200. */
export class LimitRefusals<Reason extends string> {
  readonly #all = new Map<string, LimitRefusal<Reason>>();

  note(reason: Reason, command: string, key = "", excess?: Excess): void {
    // Clients choose the prefixes, so their number is limited.
    const pattern = patternOf(key.slice(0, limits.limitRefusalKeyCharsMax));
    const isKnown = this.#all.has(`${reason} ${command} ${pattern}`);
    const hasRoom = isKnown || this.#all.size < limits.limitRefusalPatternsMax;
    const keys = hasRoom && pattern.endsWith("*") ? pattern : "";
    const name = `${reason} ${command} ${keys}`;
    const refusal = this.#all.getOrInsert(name, { reason, command, keys, excess, count: 0 });
    refusal.count += 1;
    refusal.excess = excess;
  }

  /** The entries are in the order of their first refusal. */
  get all(): readonly Readonly<LimitRefusal<Reason>>[] {
    return [...this.#all.values()];
  }
}

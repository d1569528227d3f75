import type { Change } from "../../../src/core/store/change.ts";
import type { LifetimeModel } from "./lifetime-model.ts";
import { hold } from "./violation.ts";

/** Judges the events of one host, through all its restarts, by the store that saw all writes. */
export class EventWatch {
  readonly #model: LifetimeModel;
  readonly #node: number;
  readonly #announced = new Set<string>();

  constructor(model: LifetimeModel, node: number) {
    this.#model = model;
    this.#node = node;
  }

  /** An old disk does not know what was announced since. */
  forget(): void {
    this.#announced.clear();
  }

  /** `isInDoubt`: the key is being written, or a partition may hide its last write from this node. */
  told(key: string, change: Change, nowMs: number, isInDoubt: boolean): void {
    if (change !== "expired" && change !== "destroyed") return;
    const fact = (what: string) => () =>
      `node ${this.#node} announces ${key} as ${change} at ${Math.round(nowMs)}, ${what}`;
    if (isInDoubt) return;
    this.#model.judged.events += 1;
    hold(!this.#model.at(key, nowMs), "announced-ends-are-true", fact("while it lives"));
    hold(!this.#announced.has(`${key} ${change}`), "nothing-is-announced-twice", fact("again"));
    this.#announced.add(`${key} ${change}`);
  }
}

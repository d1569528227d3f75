import { limits } from "../limits.ts";
import { Harm } from "./harm.ts";

/** Selects the counts that have grown recently. The window is long, since some jobs run rarely. */
export class RecentCounts<T extends { readonly count: number }> {
  readonly #seen = new Map<T, Harm>();

  among(all: readonly T[], nowMs: number): T[] {
    const fresh = () => new Harm(limits.refusalWarningMs);
    return all.filter((each) =>
      this.#seen.getOrInsertComputed(each, fresh).lasts(each.count, nowMs),
    );
  }

  /** Whether one of these counts keeps growing, as `among` has seen it. */
  goesOn(some: readonly T[], nowMs: number): boolean {
    return some.some((each) => this.#seen.get(each)?.goesOn(nowMs));
  }
}

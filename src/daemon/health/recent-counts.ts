import { limits } from "../limits.ts";
import { Harm } from "./harm.ts";

/** Selects the counts that have grown recently. The window is long, since some jobs run rarely. */
export class RecentCounts<T extends { readonly count: number }> {
  readonly #seen = new Map<T, { count: number; grewMs: number; harm: Harm }>();

  among(all: readonly T[], nowMs: number): T[] {
    return all.filter((each) => {
      const { count } = each;
      const seen = this.#seen.get(each);
      const grewMs = seen?.count === count ? seen.grewMs : nowMs;
      const harm = (seen?.harm ?? new Harm()).note(count, nowMs);
      this.#seen.set(each, { count, grewMs, harm });
      return nowMs < grewMs + limits.refusalWarningMs;
    });
  }

  /** Whether one of these counts keeps growing, as `among` has seen it. */
  goesOn(some: readonly T[], nowMs: number): boolean {
    return some.some((each) => this.#seen.get(each)?.harm.goesOn(nowMs));
  }
}

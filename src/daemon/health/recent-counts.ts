import { limits } from "../limits.ts";

/** Selects the counts that have grown recently. The window is long, since some jobs run rarely. */
export class RecentCounts<T extends { readonly count: number }> {
  readonly #seen = new Map<T, { count: number; grewMs: number }>();

  among(all: readonly T[], nowMs: number): T[] {
    return all.filter((each) => {
      const { count } = each;
      const seen = this.#seen.get(each);
      const grewMs = seen?.count === count ? seen.grewMs : nowMs;
      this.#seen.set(each, { count, grewMs });
      return nowMs < grewMs + limits.refusalWarningMs;
    });
  }
}

import { limits } from "../limits.ts";

/** Tells which counts have grown lately. That is a long time, since a job may be rare. */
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

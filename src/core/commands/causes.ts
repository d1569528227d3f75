import { limits } from "./limits.ts";

/**
 * Who has ended a session: the app, by its id or by "log out everywhere", or an operator, by a
 * command for some sessions or for all.
 */
export const causes = ["app", "logout_everywhere", "operator", "operator_all", "unknown"] as const;
export type Cause = (typeof causes)[number];

/** The stamp times from `first` to `last` were issued for this cause. */
interface Range {
  readonly first: number;
  last: number;
  readonly cause: Cause;
}

/**
 * Remembers why this boot has issued its stamps. A tombstone names its writer and its time, but has
 * no room for a cause, so the writer is asked for that. Only the exceptions are kept, as ranges of
 * stamp times: an ordinary logout costs nothing, and one range covers any number of sessions.
 */
export class Causes {
  readonly #max: number;
  #ranges: Range[] = [];
  #noted = 0;
  /** A range may have been forgotten that reached up to this stamp time. */
  #forgottenTime = 0;

  constructor(max: number = limits.causeRangesMax) {
    this.#max = max;
  }

  /** `before` is the latest stamp time before `first`, so that adjoining ranges become one. */
  note(first: number, last: number, cause: Cause, before = first - 1): void {
    const newest = this.#ranges[(this.#noted - 1) % this.#max];
    if (newest?.cause === cause && newest.last === before) {
      newest.last = last;
      return;
    }
    const at = this.#noted++ % this.#max;
    this.#forgottenTime = Math.max(this.#forgottenTime, this.#ranges[at]?.last ?? 0);
    this.#ranges[at] = { first, last, cause };
  }

  /** Returns the cause of a stamp of this boot. */
  of(time: number): Cause {
    const range = this.#ranges.find(({ first, last }) => first <= time && time <= last);
    return range?.cause ?? (time > this.#forgottenTime ? "app" : "unknown");
  }

  /** Call it when stamps have been shifted, up to `latestTime`, so that they no longer fit the ranges. */
  restamped(latestTime: number): void {
    if (this.#noted === 0 && this.#forgottenTime === 0) return;
    const lasts = this.#ranges.map(({ last }) => last);
    this.#forgottenTime = Math.max(this.#forgottenTime, latestTime, ...lasts);
    this.#ranges = [];
    this.#noted = 0;
  }
}

import { limits } from "../../protocol/limits.ts";

/** Tells whether a counter goes on growing; what is counted now and then does not last. */
export class Growth {
  #count = 0;
  #sinceMs = Number.POSITIVE_INFINITY;
  #grewMs = Number.NEGATIVE_INFINITY;

  /** To be asked every few seconds. */
  lasts(count: number, nowMs: number): boolean {
    if (count > this.#count) {
      this.#sinceMs = Math.min(this.#sinceMs, nowMs);
      this.#grewMs = nowMs;
    } else if (nowMs >= this.#grewMs + limits.growthPauseMs) {
      this.#sinceMs = Number.POSITIVE_INFINITY;
    }
    this.#count = count;
    return nowMs >= this.#sinceMs + limits.growthMs;
  }
}

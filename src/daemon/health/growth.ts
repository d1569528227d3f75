import { limits } from "../limits.ts";

/** Detects a counter that grows steadily. Occasional increments do not count. */
export class Growth {
  #count = 0;
  #sinceMs = Number.POSITIVE_INFINITY;
  #grewMs = Number.NEGATIVE_INFINITY;

  /** Returns whether the counter has grown for long enough. Call it every few seconds. */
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

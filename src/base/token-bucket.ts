/** Rate limiter: refills `perMs` tokens per millisecond, up to `burst`. It starts full. */
export class TokenBucket {
  #perMs: number;
  #burst: number;
  #tokens: number;
  #atMs = Number.NEGATIVE_INFINITY;

  constructor(perMs = 0, burst = Number.POSITIVE_INFINITY) {
    this.#perMs = perMs;
    this.#burst = burst;
    this.#tokens = burst;
  }

  /** Changes the rate and the size. Saved tokens stay, as far as they fit. */
  resize(perMs: number, burst: number, nowMs: number): void {
    this.#refill(nowMs);
    this.#perMs = perMs;
    this.#burst = burst;
    this.#tokens = Math.min(this.#tokens, burst);
  }

  /** Takes one token, or returns false if there is none. */
  tryTake(nowMs: number): boolean {
    this.#refill(nowMs);
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  isOpen(nowMs: number): boolean {
    this.#refill(nowMs);
    return this.#tokens > 0;
  }

  /**
   * Takes tokens, on credit if there are too few. The bucket is closed until the debt is paid, so
   * the rate holds though a sender never compares sizes.
   */
  take(tokens: number, nowMs: number): void {
    this.#refill(nowMs);
    this.#tokens -= tokens;
  }

  /** When the bucket opens again, or -Infinity if it is open. */
  get dueMs(): number {
    if (this.#tokens > 0) return Number.NEGATIVE_INFINITY;
    return this.#atMs + (1 - this.#tokens) / this.#perMs;
  }

  #refill(nowMs: number): void {
    if (nowMs <= this.#atMs) return;
    const sinceMs = nowMs - this.#atMs;
    this.#atMs = nowMs;
    if (sinceMs === Number.POSITIVE_INFINITY) return;
    this.#tokens = Math.min(this.#burst, this.#tokens + sinceMs * this.#perMs);
  }
}

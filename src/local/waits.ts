import { limits } from "./limits.ts";

/** Counts requests by how long they have waited. */
export class WaitHistogram {
  sumMs = 0;
  readonly #counts = new Float64Array(limits.waitBoundsMs.length + 1);

  /**
   * The reply to a request is due. `startMs`: when it began to wait, by `performance.now()`.
   * Undefined: it did not, so that nearly all reads are counted without a look at the clock.
   */
  end(startMs: number | undefined): void {
    if (startMs === undefined) (this.#counts[0] as number) += 1;
    else this.add(performance.now() - startMs);
  }

  /** Returns a function that ends the wait, and then calls `then`. */
  endBefore(then: () => void, startMs: number = performance.now()): () => void {
    return () => {
      this.end(startMs);
      then();
    };
  }

  add(waitMs: number): void {
    let bucket = 0;
    while (waitMs > (limits.waitBoundsMs[bucket] ?? Number.POSITIVE_INFINITY)) bucket += 1;
    (this.#counts[bucket] as number) += 1;
    this.sumMs += waitMs;
  }

  get count(): number {
    return this.#counts.reduce((sum, count) => sum + count);
  }

  /** How many have waited longer than this bound. */
  countAbove(boundMs: number): number {
    return this.count - (this.buckets[limits.waitBoundsMs.findIndex((ms) => ms >= boundMs)] ?? 0);
  }

  /** For each bound, how many have waited that long at most. */
  get buckets(): number[] {
    let sum = 0;
    return limits.waitBoundsMs.map((_, bucket) => {
      sum += this.#counts[bucket] as number;
      return sum;
    });
  }
}

/**
 * How long the requests of both sockets wait for peers, a lease or the backing store. Each request
 * about named sessions or keys counts once, also if it fails.
 */
export class Waits {
  /** Those that save nothing. A touch is one, or the many that never wait would hide slow saves. */
  readonly reads = new WaitHistogram();
  readonly saves = new WaitHistogram();
  /** Conditional commands, from asking for the lease until it is given back. */
  readonly leases = new WaitHistogram();
}

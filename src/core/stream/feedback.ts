import type { SequenceRange } from "../../protocol/frames.ts";
import { limits } from "./limits.ts";

/** Loss indicates congestion only if it exceeds the baseline by this fraction... */
const excessShareMin = 0.01;
/** ...and by this many standard deviations, since small samples are noisy. */
const excessDeviations = 4;
/** How fast the baseline follows a lower loss rate. */
const baseDecay = 0.5;

/**
 * Estimates one peer's loss rate on this node's stream from its NAKs: the share of sequence numbers
 * that it misses. Only the first request for a number counts, since a lost repair is requested
 * again. First requests come in ascending order, so the highest number so far distinguishes them
 * from repeats.
 */
export class Feedback {
  #askedUpTo = 0;
  #missed = 0;
  #expected = 0;
  /** The baseline: the loss rate that does not depend on the send rate. */
  base = 0;
  #baseUntilMs = Number.POSITIVE_INFINITY;
  /** The peer's loss rate in the last interval. */
  share = 0;
  /** The loss rate before the current trial cut, or undefined if this peer did not cause it. */
  shareBeforeCut: number | undefined;
  /** For how long this has been the only peer with heavy loss. */
  outlierMs = 0;

  get isOutlier(): boolean {
    return this.outlierMs > 0;
  }

  /** Whether it has been an outlier for so long that the operator is told. */
  get lags(): boolean {
    return this.outlierMs >= limits.laggardMs;
  }

  /** Counts the ranges of a NAK. `sequence` is the highest sequence number sent. */
  note(ranges: readonly SequenceRange[], sequence: number): void {
    const before = this.#askedUpTo;
    for (const range of ranges) {
      const last = Math.min(range.first + range.count - 1, sequence);
      this.#missed += Math.max(0, last - Math.max(range.first - 1, before));
      this.#askedUpTo = Math.max(this.#askedUpTo, last);
    }
  }

  /** Computes the loss rate since the last call, given how many datagrams were sent. */
  judge(datagrams: number, nowMs: number): void {
    this.share = datagrams === 0 ? 0 : Math.min(1, this.#missed / datagrams);
    this.#expected = datagrams;
    this.#missed = 0;
    if (nowMs >= this.#baseUntilMs) {
      this.base = 0;
      this.#baseUntilMs = Number.POSITIVE_INFINITY;
    }
    // The baseline ignores random variation, or it would creep below the real loss rate.
    if ((this.base - this.share) * datagrams > this.#margin()) {
      this.base += (this.share - this.base) * baseDecay;
    }
  }

  /** Whether the loss rate is significantly above the baseline. */
  get losesMore(): boolean {
    return (this.share - this.base) * this.#expected > this.#margin();
  }

  #margin(): number {
    const deviation = Math.sqrt(this.#expected * Math.max(this.base, excessShareMin));
    return Math.max(this.#expected * excessShareMin, excessDeviations * deviation);
  }

  /** Sets a temporary baseline, after a rate cut has failed to lower the loss. */
  learnBase(share: number, nowMs: number): void {
    this.base = share;
    this.#baseUntilMs = nowMs + limits.lossBaseMs;
  }
}

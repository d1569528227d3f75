import type { SequenceRange } from "../../protocol/frames.ts";
import { limits } from "./limits.ts";

/** A receiver's loss is a sign only if it exceeds its base by this share of the numbers... */
const excessShareMin = 0.01;
/** ...and by this many standard deviations, since chance makes large shares of few numbers. */
const excessDeviations = 4;
/** How fast the base falls when less is lost. */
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
  #base = 0;
  #baseUntilMs = Number.POSITIVE_INFINITY;
  /** The share of numbers that it missed in the last interval. */
  share = 0;
  /** The peer's loss before the rate cut on trial, or undefined if that cut was not made for it. */
  shareBeforeCut: number | undefined;
  /** Since when it alone has lost much; Infinity: it does not. */
  outlierSinceMs = Number.POSITIVE_INFINITY;
  get isOutlier(): boolean {
    return this.outlierSinceMs < Number.POSITIVE_INFINITY;
  }

  /** It gets no repairs until then, or for longer if it goes on losing. */
  laggardUntilMs = Number.NEGATIVE_INFINITY;
  /** Whether it gets no repairs, and its loss does not count. */
  isLaggard = false;

  /** The peer requests these numbers; `sequence`: the highest that was sent. */
  note(ranges: readonly SequenceRange[], sequence: number): void {
    const before = this.#askedUpTo;
    for (const range of ranges) {
      const last = Math.min(range.first + range.count - 1, sequence);
      this.#missed += Math.max(0, last - Math.max(range.first - 1, before));
      this.#askedUpTo = Math.max(this.#askedUpTo, last);
    }
  }

  /** Judges the time since the last call, in which `datagrams` numbers were sent. */
  judge(datagrams: number, nowMs: number): void {
    this.share = datagrams === 0 ? 0 : Math.min(1, this.#missed / datagrams);
    this.#expected = datagrams;
    this.#missed = 0;
    if (nowMs >= this.#baseUntilMs) {
      this.#base = 0;
      this.#baseUntilMs = Number.POSITIVE_INFINITY;
    }
    // The base follows only what chance does not explain; else it would creep below the real loss.
    if ((this.#base - this.share) * datagrams > this.#margin()) {
      this.#base += (this.share - this.#base) * baseDecay;
    }
  }

  /** The share that it loses at any rate, as far as is known. */
  get base(): number {
    return this.#base;
  }

  /** Whether it loses more than its base, beyond what chance explains. */
  get losesMore(): boolean {
    return (this.share - this.#base) * this.#expected > this.#margin();
  }

  #margin(): number {
    const deviation = Math.sqrt(this.#expected * Math.max(this.#base, excessShareMin));
    return Math.max(this.#expected * excessShareMin, excessDeviations * deviation);
  }

  /** A cut has shown that it loses this share at any rate. That is its base until it expires. */
  learnBase(share: number, nowMs: number): void {
    this.#base = share;
    this.#baseUntilMs = nowMs + limits.lossBaseMs;
  }
}

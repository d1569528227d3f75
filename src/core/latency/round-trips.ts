import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * Measures how long one peer takes to answer. A wait lasts from the first echo request without a
 * reply until a reply to that or a later one, so loss shows as delay.
 */
export class RoundTrips {
  /** The smoothed time in which it confirms writes; undefined: none has waited for it. */
  confirmMs: number | undefined;
  askedMs = Number.NEGATIVE_INFINITY;
  #waitsSinceMs = Number.POSITIVE_INFINITY;
  #isStalled = false;
  readonly #samples: number[] = [];
  /** One write at a time is timed, as in TCP: its last number, and when it was sent. */
  #timed = 0;
  #timedMs = 0;

  /** The round-trip time without outliers, or 0 if it is unknown. */
  get leastMs(): number {
    return this.#samples.length < limits.roundTripSamples ? 0 : Math.min(...this.#samples);
  }

  /** Since when a reply is owed, or Infinity. */
  get waitsSinceMs(): number {
    return this.#waitsSinceMs;
  }

  get isWaiting(): boolean {
    return this.#waitsSinceMs < Number.POSITIVE_INFINITY;
  }

  get isStalled(): boolean {
    return this.#isStalled;
  }

  /** When the next request may be sent. A silent peer gets fewer. */
  get nextMs(): number {
    const pauseMs = Math.min((this.askedMs - this.#waitsSinceMs) / 8, limits.echoEveryMsMax);
    return this.askedMs + Math.max(pauseMs, limits.echoEveryMs);
  }

  asked(nowMs: number): void {
    this.askedMs = nowMs;
    this.#waitsSinceMs = Math.min(this.#waitsSinceMs, nowMs);
  }

  /** Returns the wait that this reply ends, or 0 if that was counted as a stall or is over. */
  replied(sentMs: number, nowMs: number): number {
    if (sentMs < Math.floor(this.#waitsSinceMs) || sentMs > nowMs) return 0;
    const waitMs = this.#isStalled ? 0 : nowMs - this.#waitsSinceMs;
    this.#sample(nowMs - sentMs);
    this.#endWait();
    return waitMs;
  }

  /** Returns true once for a wait that is longer than writes wait, and than `lateMs`. */
  beginsToStall(lateMs: number, nowMs: number): boolean {
    const stallMs = this.#waitsSinceMs + Math.max(lateMs, protocolLimits.barrierMsMax);
    if (this.#isStalled || nowMs < stallMs) return false;
    this.#isStalled = true;
    return true;
  }

  /** A write up to this number waits for confirmations. */
  sent(last: number, nowMs: number): void {
    if (this.#timed === 0) [this.#timed, this.#timedMs] = [last, nowMs];
  }

  /** Returns how long the confirmation took, or 0 if it is not of the timed write. */
  confirmed(last: number, nowMs: number): number {
    if (this.#timed === 0 || last < this.#timed) return 0;
    const sampleMs = nowMs - this.#timedMs;
    this.#timed = 0;
    this.confirmMs = ((this.confirmMs ?? sampleMs) * 7 + sampleMs) / 8;
    // A confirmation may have waited for repairs, so it can only show that the peer is nearer.
    if (sampleMs < this.leastMs) this.#sample(sampleMs);
    return sampleMs;
  }

  /** This node stood still, so what is being timed says nothing about the peer. */
  discard(): void {
    this.#timed = 0;
    if (!this.#isStalled) this.#endWait();
  }

  #sample(ms: number): void {
    if (this.#samples.push(ms) > limits.roundTripSamples) this.#samples.shift();
  }

  #endWait(): void {
    this.#waitsSinceMs = Number.POSITIVE_INFINITY;
    this.#isStalled = false;
  }
}

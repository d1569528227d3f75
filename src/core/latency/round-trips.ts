import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * Measures the response time of one peer. A sample runs from the first unanswered echo request to
 * the reply to that or any later request, so packet loss shows as delay.
 */
export class RoundTrips {
  /** The smoothed time that the peer takes to confirm writes, once there is a sample. */
  confirmMs: number | undefined;
  /** The times of the last sign of trouble, and of the last echo request. */
  doubtedMs = Number.NEGATIVE_INFINITY;
  askedMs = Number.NEGATIVE_INFINITY;
  /** The retry budget allows no request before this. */
  budgetMs = Number.NEGATIVE_INFINITY;
  /** When the oldest unanswered request was sent, or Infinity. */
  waitsSinceMs = Number.POSITIVE_INFINITY;
  #unanswered = 0;
  /** The part of the present wait that was reported as a stall. */
  #stalledMs = 0;
  readonly #samples: number[] = [];
  /** As in TCP, one write at a time is timed: its last sequence number and its send time. */
  #timed = 0;
  #timedMs = 0;
  /** The send time of the last timed write that the peer has confirmed. */
  #confirmedSentMs = Number.NEGATIVE_INFINITY;

  /** The round-trip time without outliers, or 0 if it is unknown. */
  get leastMs(): number {
    return this.#samples.length < limits.roundTripSamples ? 0 : Math.min(...this.#samples);
  }

  get isWaiting(): boolean {
    return this.waitsSinceMs < Number.POSITIVE_INFINITY;
  }

  get isStalled(): boolean {
    return this.#stalledMs > 0;
  }

  /** When the next request may be sent. A silent, distant or slow peer gets fewer. */
  nextMs(isSlow: boolean): number {
    const usualMs = isSlow ? limits.echoEveryMsMax : limits.echoEveryMs;
    const leastMs = this.isWaiting ? limits.echoRetryMs : usualMs;
    const pauseMs = Math.max((this.askedMs - this.waitsSinceMs) / 4, this.leastMs, leastMs);
    return Math.max(this.askedMs + Math.min(pauseMs, limits.echoEveryMsMax), this.#allowedMs());
  }

  asked(nowMs: number): void {
    this.askedMs = nowMs;
    this.#unanswered += 1;
    this.waitsSinceMs = Math.min(this.waitsSinceMs, nowMs);
  }

  /** Returns the delay of a late reply, less what `takeStall` has reported, or 0 if on time. */
  replied(sentMs: number, lateMs: number, nowMs: number): number {
    if (sentMs < Math.floor(this.waitsSinceMs) || sentMs > nowMs) return 0;
    // The time in which a repeat has waited for the budget is not the peer's fault.
    const lostMs = (this.#unanswered - 1) * limits.echoRetryMs;
    const waitMs = Math.min(nowMs - this.waitsSinceMs, nowMs - sentMs + lostMs);
    const restMs = waitMs < lateMs ? 0 : Math.max(0, waitMs - this.#stalledMs);
    this.#sample(nowMs - sentMs);
    this.#endWait();
    return restMs;
  }

  /** Reports a stall once: returns the wait if it exceeds `lateMs` and the write timeout, else 0. */
  takeStall(lateMs: number, nowMs: number): number {
    const waitMs = nowMs - this.waitsSinceMs;
    if (this.isStalled || waitMs < Math.max(lateMs, protocolLimits.barrierMsMax)) return 0;
    if (this.#unanswered < limits.stallEchoesMin) return 0;
    this.#stalledMs = waitMs;
    return waitMs;
  }

  /** Starts timing the write with this sequence number, unless another is being timed. */
  sent(last: number, nowMs: number): void {
    if (this.#timed === 0) [this.#timed, this.#timedMs] = [last, nowMs];
  }

  /** Returns how long the confirmation took, or 0 if it is not of the timed write. */
  confirmed(last: number, nowMs: number): number {
    if (this.#timed === 0 || last < this.#timed) return 0;
    const sampleMs = nowMs - this.#timedMs;
    this.#timed = 0;
    this.#confirmedSentMs = this.#timedMs;
    this.confirmMs = ((this.confirmMs ?? sampleMs) * 7 + sampleMs) / 8;
    // A confirmation may have waited for repairs, so it may only lower the round-trip estimate.
    if (sampleMs < this.leastMs) this.#sample(sampleMs);
    return sampleMs;
  }

  /** Discards the running measurement, which a pause of this node has distorted. */
  discard(pausedMs: number): void {
    this.#timed = 0;
    // A stall from before still counts, unless the peer has had the time to recover.
    if (!this.isStalled || pausedMs >= protocolLimits.heartbeatMs) this.#endWait();
  }

  /**
   * A peer that has confirmed a later write is not busy, so the request was lost. Until the peer
   * counts as cut off it is asked in spite of the budget, which may allow only two requests by then.
   */
  #allowedMs(): number {
    const isLost = this.#confirmedSentMs > this.waitsSinceMs;
    const isUndecided = this.askedMs < this.waitsSinceMs + protocolLimits.leaseMs;
    if (!isLost || !isUndecided) return this.budgetMs;
    return Math.min(this.budgetMs, this.askedMs + limits.echoEveryMsMax);
  }

  #sample(ms: number): void {
    if (this.#samples.push(ms) > limits.roundTripSamples) this.#samples.shift();
  }

  #endWait(): void {
    this.waitsSinceMs = Number.POSITIVE_INFINITY;
    this.#stalledMs = 0;
    this.#unanswered = 0;
  }
}

import { TokenBucket } from "../../base/token-bucket.ts";
import { limits } from "./limits.ts";

/** The traffic since the last `takeSent`, for `RateControl`. */
export interface Sent {
  /** The number of datagrams sent for the first time. */
  readonly datagrams: number;
  /**
   * The speed at which the average byte left. Unlike the mean over the whole time, it is not lowered
   * by a quiet time before or after a burst.
   */
  readonly bytesPerMs: number;
  /** Whether anything waited for the rate limit. */
  readonly limited: boolean;
}

/** The share of the rate for repairs, so that they and new data cannot starve each other. */
const repairShare = 0.5;
/** The share of the repair rate for unusually lossy peers, so that they cannot starve others. */
const outlierShare = 0.05;

/**
 * Limits the rate at which numbered frames leave this node. They all draw on one token bucket, and
 * each unicast copy is charged; repairs also draw on a bucket of their own. Other traffic
 * (heartbeats, NAKs, pings, digests, transfers) is not limited here: it is small or paced by its
 * receiver, and the cluster could not recover without it.
 */
export class Pacer {
  readonly rateMax: number;
  readonly #all = new TokenBucket();
  readonly #repairs = new TokenBucket();
  readonly #outliers = new TokenBucket();
  #rate: number;
  datagrams = 0;
  #bytes = 0;
  /** Speed is measured in windows of `rateWindowMs`. This is the sum of their squared bytes. */
  #squaredBytes = 0;
  #windowBytes = 0;
  #windowEndMs = Number.NEGATIVE_INFINITY;
  #limited = false;
  /** The total time that deltas have waited for the rate limit. */
  limitedMs = 0;
  #waitsSinceMs = Number.POSITIVE_INFINITY;

  /** `rateMax` is the maximum and initial rate, in bytes per second. */
  constructor(rateMax: number) {
    this.rateMax = rateMax;
    this.#rate = rateMax;
    this.#resize(Number.NEGATIVE_INFINITY);
  }

  get rate(): number {
    return this.#rate;
  }

  get rateMin(): number {
    return Math.min(limits.rateBytesPerSecondMin, this.rateMax);
  }

  setRate(rate: number, nowMs: number): void {
    this.#rate = Math.min(this.rateMax, Math.max(this.rateMin, rate));
    this.#resize(nowMs);
  }

  #resize(nowMs: number): void {
    const perMs = this.#rate / 1_000;
    const burst = Math.max(limits.rateBurstBytesMin, perMs * limits.rateBurstMs);
    for (const [bucket, share] of [
      [this.#all, 1],
      [this.#repairs, repairShare],
      [this.#outliers, repairShare * outlierShare],
    ] as const) {
      bucket.resize(perMs * share, burst * share, nowMs);
    }
  }

  mayFlush(nowMs: number): boolean {
    const isOpen = this.#all.isOpen(nowMs);
    if (this.#waitsSinceMs < nowMs) this.limitedMs += nowMs - this.#waitsSinceMs;
    this.#waitsSinceMs = isOpen ? Number.POSITIVE_INFINITY : nowMs;
    if (!isOpen) this.#limited = true;
    return isOpen;
  }

  /** `outlier`: the repair is for an unusually lossy peer. */
  mayRepair(outlier: boolean, nowMs: number): boolean {
    return this.#repairs.isOpen(nowMs) && (!outlier || this.#outliers.isOpen(nowMs));
  }

  /** A datagram was sent for the first time. */
  flushed(bytes: number, nowMs: number): void {
    this.datagrams += 1;
    this.#charge(bytes, nowMs);
  }

  repaired(outlier: boolean, bytes: number, nowMs: number): void {
    if (outlier) this.#outliers.take(bytes, nowMs);
    this.#repairs.take(bytes, nowMs);
    this.#charge(bytes, nowMs);
  }

  #charge(bytes: number, nowMs: number): void {
    if (nowMs >= this.#windowEndMs) {
      this.#closeWindow();
      this.#windowEndMs = nowMs + limits.rateWindowMs;
    }
    this.#windowBytes += bytes;
    this.#all.take(bytes, nowMs);
  }

  #closeWindow(): void {
    this.#bytes += this.#windowBytes;
    this.#squaredBytes += this.#windowBytes ** 2;
    this.#windowBytes = 0;
    this.#windowEndMs = Number.NEGATIVE_INFINITY;
  }

  get dueMs(): number {
    return this.#all.dueMs;
  }

  /** Returns what was sent since the last call. */
  takeSent(): Sent {
    this.#closeWindow();
    const sent = {
      datagrams: this.datagrams,
      bytesPerMs: this.#squaredBytes / Math.max(1, this.#bytes) / limits.rateWindowMs,
      limited: this.#limited,
    };
    this.datagrams = 0;
    this.#bytes = 0;
    this.#squaredBytes = 0;
    this.#limited = false;
    return sent;
  }
}

import type { Now } from "../../base/now.ts";
import type { Prng } from "../../base/prng.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * Schedules heartbeats: twice a second, and at growing intervals after data was sent. A receiver
 * detects the loss of the last datagram only from the sequence number in the next heartbeat. So the
 * first heartbeat follows quickly, and later ones cover its own loss (the ambient and heartbeat
 * SPMs of PGM).
 *
 * Quiet nodes send their regular heartbeats at the same cluster time, so that one wake-up of a
 * receiver serves many. Batches of renewals then cross each other, and the digests that come with
 * them differ. So only every second heartbeat takes a batch, and the one between shows equal digests.
 * Large batches in step would overflow receive buffers, so a busy node sends one with each heartbeat,
 * at jittered times.
 */
export class HeartbeatSchedule {
  readonly #prng: Prng;
  isInStep = true;
  #regularMs = 0;
  #renewalsMs = 0;
  #ladderMs = Number.POSITIVE_INFINITY;
  #rung = 0;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** Resets the interval to its minimum. */
  dataSent(nowMs: number): void {
    this.#rung = 0;
    this.#ladderMs = nowMs + (limits.heartbeatLadderMs[0] ?? protocolLimits.heartbeatMs);
  }

  /** Brings the next heartbeat forward to this time. */
  hurry(byMs: number): void {
    this.#regularMs = Math.min(this.#regularMs, byMs);
  }

  get dueMs(): number {
    return Math.min(this.#regularMs, this.#renewalsMs, this.#ladderMs);
  }

  /** Returns whether a heartbeat is due that takes the deferred renewals, and schedules the next such. */
  takeRenewals(now: Now, isBusy: boolean): boolean {
    const nowMs = now.monotonicMs;
    if (nowMs < this.dueMs) return false;
    if (!isBusy && nowMs < this.#renewalsMs - limits.heartbeatEarlyMs) return false;
    this.isInStep = !isBusy;
    this.#renewalsMs = isBusy
      ? nowMs + protocolLimits.heartbeatMs * (0.9 + 0.2 * this.#prng.fraction())
      : nextMultipleMs(2 * limits.heartbeatStepMs, now);
    this.hurry(nowMs);
    return true;
  }

  sent(now: Now): void {
    const nowMs = now.monotonicMs;
    this.#regularMs = this.isInStep
      ? nextMultipleMs(limits.heartbeatStepMs, now)
      : this.#renewalsMs;
    if (nowMs < this.#ladderMs) return;
    this.#rung += 1;
    const stepMs = limits.heartbeatLadderMs[this.#rung];
    this.#ladderMs = stepMs === undefined ? Number.POSITIVE_INFINITY : nowMs + stepMs;
  }
}

/** Returns the monotonic time at which the cluster time next is a multiple of the step. */
function nextMultipleMs(stepMs: number, { monotonicMs, wallMs }: Now): number {
  const steps = Math.floor((wallMs + limits.heartbeatEarlyMs) / stepMs) + 1;
  return monotonicMs + (steps * stepMs - wallMs);
}

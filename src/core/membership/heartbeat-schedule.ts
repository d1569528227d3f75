import type { Now } from "../../base/now.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * Schedules heartbeats: twice a second, and at growing intervals after data was sent. A receiver
 * detects the loss of the last datagram only from the sequence number in the next heartbeat. So the
 * first heartbeat follows quickly, and later ones cover its own loss (the ambient and heartbeat
 * SPMs of PGM).
 *
 * All nodes send their regular heartbeats at the same cluster time, so that one wake-up of a
 * receiver serves many. Batches of renewals then cross each other, and the digests that come with
 * them differ. So only every second heartbeat takes a batch, and the one between shows equal digests.
 */
export class HeartbeatSchedule {
  #regularMs = 0;
  #renewalsMs = 0;
  #ladderMs = Number.POSITIVE_INFINITY;
  #rung = 0;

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
  takeRenewals(now: Now): boolean {
    const nowMs = now.monotonicMs;
    if (nowMs < Math.max(this.dueMs, this.#renewalsMs - limits.heartbeatEarlyMs)) return false;
    this.#renewalsMs = nextMultipleMs(2 * limits.heartbeatStepMs, now);
    this.hurry(nowMs);
    return true;
  }

  sent(now: Now): void {
    const nowMs = now.monotonicMs;
    this.#regularMs = nextMultipleMs(limits.heartbeatStepMs, now);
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

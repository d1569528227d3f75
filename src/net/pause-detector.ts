import { limits as protocolLimits } from "../protocol/limits.ts";
import { limits } from "./limits.ts";

/**
 * Notices that this process was paused: stopped, starved, collecting garbage, or suspended with its
 * machine, which only the wall clock shows. Any `pauseMsMin` without a look at the clock counts as a
 * pause, so an idle node must wake to look.
 *
 * Looking rarely hides no pause, but makes a late timer seem like one, which costs a question to each
 * peer. So a node looks rarely only while its timers are punctual.
 */
export class PauseDetector {
  #monotonicMs = Number.POSITIVE_INFINITY;
  #wallMs = Number.POSITIVE_INFINITY;
  /** The monotonic clock begins with the process, which has yet to prove punctual. */
  #lateMs = 0;

  /** The monotonic time of the last look. */
  get lookedMs(): number {
    return this.#monotonicMs;
  }

  /** Returns the length of a pause since the last look, or 0. */
  look(monotonicMs: number, wallMs: number): number {
    const passedMs = Math.max(monotonicMs - this.#monotonicMs, wallMs - this.#wallMs);
    this.#monotonicMs = monotonicMs;
    this.#wallMs = wallMs;
    return passedMs >= protocolLimits.pauseMsMin ? passedMs : 0;
  }

  timerFired(lagMs: number, nowMs: number): void {
    if (lagMs > limits.punctualLagMsMax) this.#lateMs = nowMs;
  }

  /** Returns how long the process may sleep until the next look. */
  sleepMsMax(nowMs: number): number {
    return nowMs < this.#lateMs + limits.punctualMs
      ? limits.pauseLookMs
      : limits.pauseLookPunctualMs;
  }
}

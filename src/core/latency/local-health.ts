import { limits } from "./limits.ts";

/**
 * Tells whether this node is late itself, as the local health of Lifeguard does (Dadgar et al. 2018).
 * If its own timers fire late, it is short of CPU, and late answers say little about its peers. It
 * then retries less, and does not start to measure them.
 */
export class LocalHealth {
  /** The time that the node has recently lost, which decays, and when that was computed. */
  #lostMs = 0;
  #atMs = 0;

  /**
   * A timer has fired so late. One long pause counts little, since it is over. Nothing decays during
   * a pause, or a node that hardly runs at all would not count as late.
   */
  lagged(lagMs: number, nowMs: number): void {
    if (lagMs < limits.lagMsMin) return;
    this.#lostMs =
      this.#lostAt(Math.max(this.#atMs, nowMs - lagMs)) + Math.min(lagMs, limits.lagMsMax);
    this.#atMs = nowMs;
  }

  isLate(nowMs: number): boolean {
    return this.#lostMs >= limits.lostMsMax && this.#lostAt(nowMs) >= limits.lostMsMax;
  }

  #lostAt(nowMs: number): number {
    return this.#lostMs * 0.5 ** ((nowMs - this.#atMs) / limits.lostHalfLifeMs);
  }
}

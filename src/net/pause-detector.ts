import { limits } from "../protocol/limits.ts";

/**
 * Notices that this process stood still: stopped, starved, collecting garbage, or suspended with
 * its machine, which only the wall clock shows. It has to look several times within `pauseMsMin`,
 * also while the node is idle.
 */
export class PauseDetector {
  #monotonicMs = Number.POSITIVE_INFINITY;
  #wallMs = Number.POSITIVE_INFINITY;

  /** Returns the length of a pause since the last look, or 0. */
  look(monotonicMs: number, wallMs: number): number {
    const passedMs = Math.max(monotonicMs - this.#monotonicMs, wallMs - this.#wallMs);
    this.#monotonicMs = monotonicMs;
    this.#wallMs = wallMs;
    return passedMs >= limits.pauseMsMin ? passedMs : 0;
  }
}

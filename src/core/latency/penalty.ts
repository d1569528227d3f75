import { limits } from "./limits.ts";

/**
 * A peer's penalty: the accumulated time of its late replies. It decays, as in BGP flap damping
 * (RFC 2439). The next boot of a crashed node inherits it, so a crash loop counts like repeated
 * pauses.
 *
 * Repeated stalls need a lower score than other lateness, because the score decays between them: a
 * peer that keeps pausing would otherwise stay awaited, and hold up the saves of all nodes.
 */
export class Penalty {
  /** The time of the last late reply, and the start of the current series of late replies. */
  lateMs = Number.NEGATIVE_INFINITY;
  #episodeMs = 0;
  /** The score at `lateMs`. */
  #score = 0;
  #isJudged = true;
  /** The first and the last of the stalls that followed each other closely. */
  #firstStallMs = 0;
  #stallMs = Number.NEGATIVE_INFINITY;
  #holdMs: number = limits.holdMs;
  #slowUntilMs = Number.NEGATIVE_INFINITY;

  at(nowMs: number): number {
    return this.#score * 0.5 ** ((nowMs - this.lateMs) / limits.penaltyHalfLifeMs);
  }

  isSlow(nowMs: number): boolean {
    return nowMs < this.#slowUntilMs;
  }

  add(ms: number, isStall: boolean, nowMs: number): void {
    if (nowMs >= this.lateMs + limits.steadyMs) this.#episodeMs = nowMs;
    if (isStall && nowMs >= this.#stallMs + limits.stallMemoryMs) this.#firstStallMs = nowMs;
    if (isStall) this.#stallMs = nowMs;
    this.#score = this.at(nowMs) + Math.min(ms, limits.penaltyMsMax);
    this.lateMs = nowMs;
    this.#isJudged = false;
  }

  /**
   * Compares the score with that of the other peers, if a reply was late since the last call. In a large
   * cluster each node has few writes to notice a slow peer by. So less is enough if another node has
   * reported it, as independent suspicions shorten the timeout in Lifeguard.
   */
  judge(reference: number, isReported: boolean, nowMs: number): void {
    const isConfirmable = isReported && !this.isSlow(nowMs);
    if (this.#isJudged && !isConfirmable) return;
    this.#isJudged = true;
    const usual = limits.referenceFactor * reference;
    // A long fault must not take long to fade.
    this.#score = Math.min(this.#score, usual + 2 * limits.slowPenaltyMs);
    const excess = this.at(nowMs) - usual;
    const isSteady = this.isSlow(nowMs) || this.lateMs >= this.#episodeMs + limits.steadyMs;
    const stallsAgain =
      this.#stallMs === this.lateMs && this.#stallMs >= this.#firstStallMs + limits.steadyMs;
    const isEvident = stallsAgain || (isConfirmable && nowMs < this.lateMs + limits.steadyMs);
    const least = isEvident || this.isSlow(nowMs) ? limits.stallPenaltyMs : limits.slowPenaltyMs;
    if (excess < least || !(isSteady || isEvident)) return;
    if (!this.isSlow(nowMs)) {
      const isRelapse = nowMs < this.#slowUntilMs + limits.relapseMs;
      this.#holdMs = isRelapse ? Math.min(2 * this.#holdMs, limits.holdMsMax) : limits.holdMs;
    }
    this.#slowUntilMs = nowMs + this.#holdMs;
  }
}

import { assert } from "../base/assert.ts";
import { stampsPerMs, stampTimeOf, stampWallMs } from "./stamp.ts";

/**
 * Issues stamp times that only grow, whatever the wall clock does, and that are later than
 * everything seen from peers. Physical time comes in as an argument.
 *
 * A peer whose clock runs ahead would drag all other clocks with it, and its writes would beat all
 * later ones. So `observe` refuses a time that is more than `driftMaxMs` ahead and leaves the clock
 * as it was; the caller drops that peer's writes and reports the difference. Only the future is
 * checked, since an old stamp is merely an old write.
 */
export class HybridClock {
  /** The wall clock moves the time no further than this. Issued and observed stamps still do. */
  ceiling = Number.POSITIVE_INFINITY;
  #time = 0;
  #issuedTime = 0;
  /** Stamp times up to this one were issued before the clock was set back. */
  #usedTime = 0;
  readonly #driftMaxMs: number;

  constructor(driftMaxMs: number) {
    assert(driftMaxMs >= 0, "clock drift limit is not negative");
    this.#driftMaxMs = driftMaxMs;
  }

  /** The next stamp time: greater than every one issued or observed before. */
  issue(wallMs: number): number {
    this.#time = Math.max(this.#time + 1, Math.min(stampTimeOf(wallMs), this.ceiling));
    if (this.#time <= this.#usedTime) this.#time = inUpperHalf(this.#time);
    this.#issuedTime = this.#time;
    return this.#time;
  }

  /** Takes note of a peer's stamp time. False: it is too far ahead and was ignored. */
  observe(time: number, wallMs: number): boolean {
    if (this.isAhead(time, wallMs)) return false;
    if (time > this.#time) this.#time = time;
    return true;
  }

  isAhead(time: number, wallMs: number): boolean {
    return stampWallMs(time) > wallMs + this.#driftMaxMs;
  }

  /**
   * Sets the clock of a node right that had followed another time. If it goes back, the times that
   * were issued meanwhile come again but must not be issued twice. A node does not use the upper
   * half of the counter of a millisecond, so that half is still free then. The clock may go ahead a
   * little instead, if restamped records had to stay behind others.
   */
  setRight(time: number): void {
    this.#usedTime = Math.max(this.#usedTime, this.#time);
    this.#time = time;
    this.#issuedTime = Math.min(this.#issuedTime, time);
  }

  get issuedTime(): number {
    return this.#issuedTime;
  }

  /** The latest time issued or observed. */
  get time(): number {
    return this.#time;
  }
}

/** The first time from this one on whose counter is in the upper half of its millisecond. */
function inUpperHalf(time: number): number {
  const counter = time % stampsPerMs;
  return counter >= stampsPerMs / 2 ? time : time - counter + stampsPerMs / 2;
}

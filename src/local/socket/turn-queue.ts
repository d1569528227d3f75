import { type EventLoop, thisEventLoop } from "./busy-poll.ts";
import { limits } from "./limits.ts";

/**
 * The connections with more to do than one turn allows. They take turns, for a moment at most. Then
 * the event loop goes round, and clients that have asked for little meanwhile are served first. So
 * how long a small request waits does not depend on how many clients ask for much.
 */
export class TurnQueue {
  readonly #loop: EventLoop;
  readonly #ended: () => void;
  readonly #waiting = new Set<() => void>();
  #isDue = false;

  /** `ended` runs after the turns of each round. */
  constructor(loop = thisEventLoop, ended = () => {}) {
    this.#loop = loop;
    this.#ended = ended;
  }

  /** Runs `turn` once, unless it waits already. */
  add(turn: () => void): void {
    this.#waiting.add(turn);
    this.#runSoon();
  }

  delete(turn: () => void): void {
    this.#waiting.delete(turn);
  }

  #runSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    this.#loop.defer(this.#run);
  }

  readonly #run = (): void => {
    this.#isDue = false;
    const endMs = this.#loop.now() + limits.localTurnsMs;
    // A connection that needs another turn after this one gets it when the event loop has come
    // round.
    let left = this.#waiting.size;
    for (const turn of this.#waiting) {
      this.#waiting.delete(turn);
      turn();
      left -= 1;
      if (left === 0 || this.#loop.now() >= endMs) break;
    }
    this.#ended();
    if (this.#waiting.size > 0) this.#runSoon();
  };
}

import { limits } from "./limits.ts";

type Call = (end: () => void) => void;

/**
 * Runs one client's calls by owner in their order, a limited number at a time. A burst of them would
 * otherwise flood the peers or the backing store. Each client has its own turns, so another client's
 * call competes only with the few that run. `localWaitingBytesMax` bounds the calls that wait.
 */
export class OwnerTurns {
  readonly #waiting: Call[] = [];
  #running = 0;

  /** Runs `call` now or later. The call must end its turn once. */
  take(call: Call): void {
    if (this.#running >= limits.ownerCallsPerClientMax) this.#waiting.push(call);
    else {
      this.#running += 1;
      call(this.#passOn);
    }
  }

  readonly #passOn = (): void => {
    const next = this.#waiting.shift();
    if (next === undefined) this.#running -= 1;
    // A call may end at once, and a long row of those would overflow the stack.
    else setImmediate(next, this.#passOn);
  };
}

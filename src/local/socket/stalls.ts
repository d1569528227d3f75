import { limits } from "./limits.ts";

/**
 * Knows what the pauses of this process mean for the requests of one server. A request carries no
 * time, so one that is read after a pause may have waited in the kernel since the pause began.
 *
 * The kernel's queues are empty once the event loop has polled the sockets without accepting a
 * connection. Node accepts only one connection for each poll, so a long queue takes many polls.
 */
export class Stalls {
  /** When the last stall ended. A stall is a pause of at least `localStallMsMin`. */
  endedMs = Number.NEGATIVE_INFINITY;
  /** Since when input may have waited in the kernel, or Infinity if all that input was read. */
  #unreadSinceMs = Number.POSITIVE_INFINITY;
  #pauseEndedMs = Number.NEGATIVE_INFINITY;
  #sleptMs = 0;
  #wasHeld = false;
  /** The turns of the event loop that have to pass until all waiting input was read. */
  #turnsLeft = 0;

  /** `sleptMs` is the part of the pause that the monotonic clock has missed, as in a suspended host. */
  paused(beganMs: number, nowMs: number, sleptMs = 0): void {
    this.#sleptMs = sleptMs + (this.#turnsLeft > 0 ? this.#sleptMs : 0);
    if (nowMs - beganMs + sleptMs >= limits.localStallMsMin) this.endedMs = nowMs;
    this.#pauseEndedMs = nowMs;
    this.#unreadSinceMs = Math.min(this.#unreadSinceMs, beganMs);
    if (this.#turnsLeft === 0) setImmediate(this.#endTurn);
    this.#turnsLeft = turnsWithPoll;
  }

  /** A socket that a supervisor has held is served from now on. Its clients count from this process's start. */
  tookOver(nowMs: number): void {
    this.#wasHeld = true;
    this.paused(processStartMs, nowMs);
  }

  accepted(): void {
    if (this.#turnsLeft > 0) this.#turnsLeft = turnsWithPoll;
  }

  /** The earliest time at which input can have arrived, on a socket that was last read at `readMs`. */
  arrivalOf(readMs: number, nowMs: number): number {
    if (this.#turnsLeft === 0 || readMs >= this.#pauseEndedMs) return nowMs;
    return Math.max(this.#unreadSinceMs, readMs) - this.#sleptMs;
  }

  /** Whether the client of a request that has waited since `sentMs` may have given it up. */
  isOverdue(sentMs: number, nowMs: number): boolean {
    if (sentMs < this.endedMs) return true;
    // A request at a held socket may also have waited for the previous process to stop.
    const wasHeld = this.#wasHeld && sentMs === processStartMs;
    return nowMs - sentMs >= (wasHeld ? limits.localStallMsMin : limits.localOverdueMs);
  }

  readonly #endTurn = (): void => {
    this.#turnsLeft -= 1;
    if (this.#turnsLeft > 0) setImmediate(this.#endTurn);
    else this.#unreadSinceMs = Number.POSITIVE_INFINITY;
  };
}

/** The monotonic clock begins with the process. */
const processStartMs = 0;
/** The present turn may have polled already, so only the next turn is sure to poll. */
const turnsWithPoll = 2;

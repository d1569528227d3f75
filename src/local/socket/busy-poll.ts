import { performance } from "node:perf_hooks";
import { limits } from "./limits.ts";
import type { SocketCounters } from "./socket-counters.ts";

const { busyPollAfter, busyPollRequestsMax } = limits;

/** The time, and a way to run a function once the event loop has come round. */
export interface EventLoop {
  /** Milliseconds of a clock that is never set. */
  now(): number;
  defer(run: () => void): void;
}

export const thisEventLoop: EventLoop = { now: () => performance.now(), defer: setImmediate };

/**
 * Keeps the process awake for a moment after a request, for clients that ask one thing after
 * another. Otherwise the kernel has to wake it for the next request, often on a processor that
 * sleeps as well, and that takes several times as long as serving the request. Like the adaptive
 * polling of Linux's haltpoll governor, it begins only after several requests in quick succession,
 * and the first one that is late ends it. So each such series wastes one window at most. Only the
 * sidecar does this: a client that stays awake as well makes it much slower where both share a
 * core.
 *
 * While it is awake the event loop goes round. So everything else in it is served, and other
 * processes get this processor as from any process that works.
 */
export class BusyPoll {
  readonly #windowMs: number;
  readonly #counters: SocketCounters;
  readonly #loop: EventLoop;
  #arrivedMs = Number.NEGATIVE_INFINITY;
  #servedMs = Number.NEGATIVE_INFINITY;
  /** The number of requests in a row that came within a window. */
  #inTime = 0;
  #polling = false;

  /** `windowMicros`: how long to stay awake for the next request; 0: never. */
  constructor(windowMicros: number, counters: SocketCounters, loop = thisEventLoop) {
    this.#windowMs = windowMicros / 1_000;
    this.#counters = counters;
    this.#loop = loop;
  }

  /** Bytes have arrived. Call it before their requests are served. */
  arrived(): void {
    if (this.#windowMs > 0) this.#arrivedMs = this.#loop.now();
  }

  /**
   * Replies have left; 0: no whole request had come. A client with many requests in flight is still
   * at work on the replies, and a later look finds more requests at once. So then the process
   * sleeps.
   */
  served(count: number): void {
    if (this.#windowMs === 0 || count === 0) return;
    const idleMs = this.#arrivedMs - this.#servedMs;
    if (this.#polling) this.#count(Math.min(idleMs, this.#windowMs));
    // After sleep this includes the time to wake the process, which polling would save.
    const inTimeMs = this.#polling ? this.#windowMs : this.#windowMs * 2;
    const isInTime = idleMs <= inTimeMs && count <= busyPollRequestsMax;
    this.#inTime = isInTime ? this.#inTime + 1 : 0;
    this.#servedMs = this.#loop.now();
    if (this.#polling || this.#inTime < busyPollAfter) return;
    this.#polling = true;
    this.#loop.defer(this.#poll);
  }

  /** No client is left who could ask, so the process may sleep. */
  stop(): void {
    this.#inTime = 0;
  }

  readonly #poll = (): void => {
    const wasEnded = this.#inTime < busyPollAfter;
    if (!wasEnded && this.#loop.now() - this.#servedMs <= this.#windowMs) {
      this.#loop.defer(this.#poll);
      return;
    }
    this.#polling = false;
    if (wasEnded) return;
    this.#inTime = 0;
    this.#counters.busyPollsInVain += 1;
    this.#count(this.#windowMs);
  };

  #count(idleMs: number): void {
    this.#counters.busyPollMicros += Math.round(idleMs * 1_000);
  }
}

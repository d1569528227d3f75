import { setTimeout as delay } from "node:timers/promises";
import { limits } from "./limits.ts";
import type { SessionService } from "./service.ts";

/**
 * Lets commands wait that a node cannot answer only because it has just started. An app that nobody
 * can change takes LOADING for a lost session. The hold ends a few seconds after the start, since a
 * node that stays unready should fail quickly, so that the load balancer tries another server.
 */
export class StartHold {
  readonly #isReady: () => boolean;
  readonly #waiting: (() => void)[] = [];
  /** The ids of those that wait. A later request for one waits too, or it would run first. */
  readonly #waitingIds = new Set<string>();
  #isOver = false;

  constructor(isReady: () => boolean) {
    this.#isReady = isReady;
  }

  /** `searchedMs` tells how long the node has looked for its peers. A long pause sets that back. */
  endAfter(searchedMs: () => number): void {
    const leftMs = this.isOn ? limits.startHoldMs - searchedMs() : 0;
    if (leftMs > 0) setTimeout(() => this.endAfter(searchedMs), leftMs).unref();
    else this.end();
  }

  end(): void {
    this.#isOver = true;
  }

  get isOn(): boolean {
    this.#isOver ||= this.#isReady();
    return !this.#isOver;
  }

  /** Calls `retry` in a moment. */
  later(retry: () => void, ids: readonly string[] = []): void {
    for (const id of ids) this.#waitingIds.add(id);
    if (this.#waiting.push(retry) > 1) return;
    setTimeout(() => {
      this.#waitingIds.clear();
      for (const each of this.#waiting.splice(0)) each();
    }, limits.startRetryMs);
  }

  /** Resolves when the hold is over, or the condition holds. */
  async until(condition: () => boolean): Promise<void> {
    while (this.isOn && !condition()) await delay(limits.startRetryMs, undefined, { ref: false });
  }

  /** Returns the service with waits that are repeated if they fail within `patienceMs`. */
  around(service: SessionService, patienceMs = Number.POSITIVE_INFINITY): SessionService {
    const repeat = <Result>(
      attempt: (done: (result: Result) => void) => void,
      hasFailed: (result: Result) => boolean,
      done: (result: Result) => void,
      ids: readonly string[] = [],
      untilMs = performance.now() + patienceMs,
    ): void => {
      // An attempt that began before the node was ready may fail after that.
      const mayRepeat = this.isOn;
      attempt((result) => {
        const isPatient = (this.isOn || this.#isReady()) && performance.now() < untilMs;
        if (!mayRepeat || !isPatient || !hasFailed(result)) done(result);
        else this.later(() => repeat(attempt, hasFailed, done, ids, untilMs), ids);
      });
    };
    const isBehind = (id: string) => this.#waitingIds.size > 0 && this.#waitingIds.has(id);
    const check: SessionService["check"] = (id, need) =>
      isBehind(id) ? "joining" : service.check(id, need);
    const resolve: SessionService["resolve"] = (ids, need, done) => {
      const isQueued = ids.some(isBehind);
      if (!this.isOn && !isQueued) return service.resolve(ids, need, done);
      const isOfStart = (doubt: Parameters<typeof done>[0]) =>
        doubt !== undefined && doubt !== "cache_stale";
      const ask = () => repeat((ended) => service.resolve(ids, need, ended), isOfStart, done, ids);
      if (isQueued) this.later(ask, ids);
      else ask();
    };
    const lease: SessionService["lease"] = (scopes, done) => {
      if (!this.isOn) return service.lease(scopes, done);
      const isMissing = (given: Parameters<typeof done>[0]) => given === undefined;
      repeat((ended) => service.lease(scopes, ended), isMissing, done);
    };
    const searchOwner: SessionService["searchOwner"] = (query, visit, done) => {
      if (!this.isOn) return service.searchOwner(query, visit, done);
      const isUnknown = (outcome: Parameters<typeof done>[0]) => outcome === "unknown";
      repeat((ended) => service.searchOwner(query, visit, ended), isUnknown, done);
    };
    return { ...service, check, resolve, lease, searchOwner };
  }
}

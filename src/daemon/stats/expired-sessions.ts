import { deadlinesOf, visibleUntilMs } from "../../core/store/expiry/lifetime.ts";
import { hashId } from "../../session/fingerprint.ts";
import { isFixed, type SessionState } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import { stampWallMs } from "../../session/stamp.ts";
import { limits } from "../limits.ts";

/** What is remembered of a session that has expired. */
export interface Expired {
  readonly endedMs: number;
  /** When it was last used, as far as the nodes have told each other; 0: unknown. */
  readonly usedMs: number;
  readonly created: Stamp;
}

/** Per session: a hash of its id, the times of `Expired`, and the two parts of the stamp. */
const columns = 5;

/**
 * Remembers sessions that have expired, whose records are gone then. A destroyed session has a
 * tombstone, and an evicted one a stub. The oldest are forgotten. It takes 40 bytes for each, which
 * the system gives as they are written.
 */
export class ExpiredSessions {
  readonly #max: number;
  #table = new Float64Array(0);
  #noted = 0;
  #forgottenMs = 0;

  constructor(max: number = limits.expiredSessionsMax) {
    this.#max = max;
  }

  get size(): number {
    return Math.min(this.#noted, this.#max);
  }

  /** A session on disk or in the backing store may be found long after it has expired. */
  note(state: SessionState, foundMs: number): void {
    const { id, life, expiry } = state;
    const endedMs = Math.min(visibleUntilMs(deadlinesOf(state)) || foundMs, foundMs);
    if (this.#noted === 0) this.#table = new Float64Array(columns * this.#max);
    const { time, tag } = life.stamp;
    const usedMs = isFixed(expiry)
      ? stampWallMs(expiry.stamp.time)
      : Math.max(0, expiry.idleDeadlineMs - expiry.idleMs);
    const at = columns * (this.#noted % this.#max);
    this.#forgottenMs = Math.max(this.#forgottenMs, this.#table[at + 1] ?? 0);
    this.#table.set([keyOf(id), endedMs, usedMs, time, tag], at);
    this.#noted += 1;
  }

  /** The last one that had this id. */
  find(id: string): Expired | undefined {
    const key = keyOf(id);
    for (let back = 1; back <= this.size; back++) {
      const at = columns * ((this.#noted - back) % this.#max);
      if (this.#table[at] !== key) continue;
      const [endedMs = 0, usedMs = 0, time = 0, tag = 0] = this.#table.subarray(at + 1);
      return { endedMs, usedMs, created: { time, tag } };
    }
    return undefined;
  }

  /** No session that expired after this time has been forgotten. It is 0 until one is. */
  get sinceMs(): number {
    return this.#forgottenMs;
  }
}

/** So many bits of a hash as a number holds exactly. */
function keyOf(id: string): number {
  const { high, low } = hashId({ high: 0, low: 0 }, id);
  return (high >>> 0) * 2 ** 20 + (low >>> 12);
}

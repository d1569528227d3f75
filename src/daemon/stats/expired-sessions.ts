import { deadlinesOf, lastUseMs, visibleUntilMs } from "../../core/store/expiry/lifetime.ts";
import { hashId } from "../../session/fingerprint.ts";
import { isFixed, type SessionState } from "../../session/record.ts";
import { type Stamp, stampWallMs } from "../../session/stamp.ts";
import { limits } from "../limits.ts";

/** The facts that are kept about an expired session. */
export interface Expired {
  readonly endedMs: number;
  /** The time of its last use that this node knows of, or 0 if unknown. */
  readonly usedMs: number;
  readonly created: Stamp;
  /** The tag of the node whose flush ended it at `endedMs`. */
  readonly flushTag?: number;
}

/** Each row holds a hash of the id, the two times of `Expired`, its stamp, and its flush's tag or -1. */
const columns = 6;

/**
 * Remembers recently expired sessions in a ring buffer. Unlike destroyed and evicted sessions, they
 * leave no tombstone or stub. Each takes 48 bytes, which the system commits only when first
 * written.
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
  note(state: SessionState, foundMs: number, flush?: Stamp): void {
    const { id, life, expiry } = state;
    const endedMs = flush ? stampWallMs(flush.time) : expiredMsOf(state, foundMs);
    if (this.#noted === 0) this.#table = new Float64Array(columns * this.#max);
    const { time, tag } = life.stamp;
    const usedMs = isFixed(expiry) ? stampWallMs(expiry.stamp.time) : Math.max(0, lastUseMs(state));
    const at = columns * (this.#noted % this.#max);
    this.#forgottenMs = Math.max(this.#forgottenMs, this.#table[at + 1] ?? 0);
    this.#table.set([keyOf(id), endedMs, usedMs, time, tag, flush?.tag ?? -1], at);
    this.#noted += 1;
  }

  /** Returns the most recently expired session with this id. */
  find(id: string): Expired | undefined {
    const key = keyOf(id);
    for (let back = 1; back <= this.size; back++) {
      const at = columns * ((this.#noted - back) % this.#max);
      if (this.#table[at] !== key) continue;
      const [endedMs = 0, usedMs = 0, time = 0, tag = 0, flushTag = -1] = this.#table.subarray(
        at + 1,
      );
      return { endedMs, usedMs, created: { time, tag }, ...(flushTag >= 0 && { flushTag }) };
    }
    return undefined;
  }

  /** No session that expired after this time has been forgotten. It is 0 until one is. */
  get sinceMs(): number {
    return this.#forgottenMs;
  }
}

export function expiredMsOf(state: SessionState, foundMs: number): number {
  return Math.min(visibleUntilMs(deadlinesOf(state)) || foundMs, foundMs);
}

/** Returns 52 bits of the hash of an id or an owner, which a double holds exactly. */
export function keyOf(id: string): number {
  const { high, low } = hashId({ high: 0, low: 0 }, id);
  return (high >>> 0) * 2 ** 20 + (low >>> 12);
}

import { deadlinesOf, visibleUntilMs } from "../../core/store/expiry/lifetime.ts";
import type { StoredRecord } from "../../core/store/stored-record.ts";
import { flushTimeOf } from "../../local/redis/key-facts.ts";
import type { SessionState } from "../../session/record.ts";
import { type Stamp, stampWallMs } from "../../session/stamp.ts";
import { limits } from "../limits.ts";

/**
 * Tells which flush has ended a key. A flush hides keys, and then frees them by letting them expire, so
 * their records alone look like those of idle sessions.
 */
export class FlushedKeys {
  /** The last flush of each database. */
  readonly #stamps = new Map<number, Stamp>();
  #last: { readonly stamp: Stamp; sessions: number } | undefined;

  /** Takes the record of flushes. */
  changed(state: SessionState | undefined): void {
    for (const { name, stamp } of state?.attributes ?? []) this.#stamps.set(Number(name), stamp);
  }

  flushOf(record: StoredRecord): Stamp | undefined {
    if (this.#stamps.size === 0) return undefined;
    const time = flushTimeOf(record, (database) => this.#stamps.get(database)?.time);
    if (record.life.stamp.time >= time) return undefined;
    const endMs = visibleUntilMs(deadlinesOf(record));
    // A deadline that came with the key's creation is its own TTL, and was not set to free it.
    const mayBeFreed = record.expiry.stamp.time > record.life.stamp.time;
    const leadMs = mayBeFreed ? limits.flushLeadMsMax : 0;
    if (endMs > 0 && endMs <= stampWallMs(time) - leadMs) return undefined;
    return this.#stamps.values().find((stamp) => stamp.time === time);
  }

  countSession(stamp: Stamp): void {
    if (this.#last === undefined || this.#last.stamp.time < stamp.time)
      this.#last = { stamp, sessions: 0 };
    if (this.#last.stamp.time === stamp.time) this.#last.sessions += 1;
  }

  /** The last flush that has ended sessions. */
  get last(): { readonly stamp: Stamp; readonly sessions: number } | undefined {
    return this.#last;
  }
}

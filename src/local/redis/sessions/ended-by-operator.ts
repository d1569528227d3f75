/**
 * Keeps a request that was running during `logout --all` from saving its session back, whatever rule
 * the key has. The tombstone itself shows that the command has guarded the key, so this
 * holds on every node, also after a restart. Only the clients of this node can show that a write is a
 * new one, by finding the key missing first.
 */

import { lru } from "../../../base/lru.ts";
import { reusableMarkName } from "../../../base/stored-names.ts";
import { isEndedAtCutoff } from "../../../session/tombstone.ts";
import type { KeyService } from "../../service.ts";
import { isTombstone, type Slot } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { DroppedWrites } from "./dropped-writes.ts";
import { patternOf } from "./key-patterns.ts";

export class EndedByOperator {
  readonly #keys: KeyService;
  readonly #dropped: DroppedWrites;
  /** For each id that a client has found missing, the stamp time of its tombstone then. */
  readonly #missed = lru<string, number>(limits.redisMissesMax);

  constructor(keys: KeyService, dropped: DroppedWrites) {
    this.#keys = keys;
    this.#dropped = dropped;
  }

  /** Records that a client was told that the key does not exist. */
  missed(slot: Slot): void {
    const time = this.#recentEndOf(slot);
    if (time !== undefined) this.#missed.set(slot.id, time);
  }

  /** Whether a write has to be dropped, which it counts for the operator. */
  drops(slot: Slot): boolean {
    const time = this.#recentEndOf(slot);
    if (time === undefined || this.#missed.peek(slot.id) === time) return false;
    const keys = patternOf(slot.key) || "other keys";
    this.#dropped.note({ rule: "logout --all", keys }, slot.key, undefined);
    return true;
  }

  /** Returns when the command has ended this session, if a request from before may still be running. */
  #recentEndOf({ held }: Slot): number | undefined {
    if (!isTombstone(held)) return undefined;
    const { record } = held;
    if (!isEndedAtCutoff(record) || record.has(reusableMarkName)) return undefined;
    const { time } = record.life.stamp;
    return this.#keys.ageMs(time) <= limits.redisSlowRequestMsMax ? time : undefined;
  }
}

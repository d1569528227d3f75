/**
 * Tells whether a write is a late save: one of a request that began before its session was deleted.
 * logout-rules.ts says which rule a key has, and read-set.ts what the writing client has seen. A write
 * is late in three cases:
 *
 * 1. The key exists, but its client has read an earlier session with that id.
 * 2. The key is gone, and the write has only some fields of a Spring session.
 * 3. The key was deleted, and its client has not seen that; see `ReadSet.isBeforeLogout`. This is the
 *    usual case: a slow request reads its session, another one logs out, and the slow one saves.
 */
import type { Value } from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { type Change, isTombstone, type Slot } from "../keyspace/record-layout.ts";
import type { DroppedWrites } from "./dropped-writes.ts";
import { namesIndex } from "./kinds/key-words.ts";
import { phpLockSuffix } from "./lock-keys.ts";
import { isPartialSpringSave, type LogoutRules } from "./logout-rules.ts";
import type { ReadSet } from "./read-set.ts";

/** The database that is written to, and the client that writes. Every `Call` has both. */
export interface Writer {
  readonly keyspace: Keyspace;
  readonly client: { readonly readSet: ReadSet };
}

interface Lateness {
  /** The time since the logout, if the write may also be a new login. */
  readonly sinceLogoutMs: number | undefined;
}

export class LateSaves {
  readonly #rules: LogoutRules;
  readonly #dropped: DroppedWrites;

  constructor(rules: LogoutRules, dropped: DroppedWrites) {
    this.#rules = rules;
    this.#dropped = dropped;
  }

  /**
   * Whether the write of a string or hash has to be dropped, which it counts for the operator.
   * `content` is the value of a string, or the fields written to a hash.
   */
  drops(writer: Writer, slot: Slot, content?: Value | readonly Change[]): boolean {
    const late = this.#judge(writer, slot, content);
    if (late !== undefined)
      this.#dropped.note(this.#rules.matchOf(slot.key), slot.key, late.sinceLogoutMs);
    return late !== undefined;
  }

  /** Whether `drops` would drop the write. */
  isLate(writer: Writer, slot: Slot, content: Value | readonly Change[]): boolean {
    return this.#judge(writer, slot, content) !== undefined;
  }

  /** Returns undefined if the write is not late. */
  #judge(writer: Writer, slot: Slot, content?: Value | readonly Change[]): Lateness | undefined {
    const { id, key, held, kind } = slot;
    const { keys } = writer.keyspace;
    const { readSet } = writer.client;
    const rules = this.#rules;
    if (readSet.isReplacing(key)) return undefined;
    let logoutTime = isTombstone(held) ? held.record.life.stamp.time : undefined;
    if (held === undefined) logoutTime = keys.droppedTombstoneTime(id);
    let isLate = false;
    // The page after the logout may have started a new session under the same id.
    if (kind !== undefined && held !== undefined)
      isLate = readSet.isOfEarlierLife(key, held.record);
    else if (typeof content === "object" && isPartialSpringSave(content)) {
      isLate = rules.dropsPartialSave(key, logoutTime !== undefined);
    }
    let sinceLogoutMs: number | undefined;
    if (!isLate && logoutTime !== undefined && this.#isBeforeLogout(writer, key, logoutTime)) {
      isLate = true;
      // A write long after the logout is probably a new login, of which `DroppedWrites` warns.
      if (!readSet.holdsOldSession(key)) sinceLogoutMs = keys.nowMs() - stampWallMs(logoutTime);
    }
    return isLate && !rules.isOtherUse(key, content) ? { sinceLogoutMs } : undefined;
  }

  /**
   * A set or list may be an index of sessions that has their prefix, and must get each new login. So
   * a write to one is late only if its own client has read what the logout deleted.
   */
  dropsItems(writer: Writer, slot: Slot): boolean {
    const { key } = slot;
    return (
      writer.client.readSet.hasRead(key) && !namesIndex(key, false) && this.drops(writer, slot)
    );
  }

  /**
   * A PHP request that has reconnected has read nothing on its new connection, and may pass for a new
   * login. But a new login holds the session's lock, so the write is late if that lock was released.
   */
  #isBeforeLogout({ keyspace, client }: Writer, key: string, logoutTime: number): boolean {
    const { readSet } = client;
    if (readSet.isBeforeLogout(key, logoutTime)) return true;
    if (readSet.hasMissed(key) || this.#rules.ruleOf(key) !== "connection") return false;
    return isTombstone(keyspace.locate(key + phpLockSuffix, false).held);
  }
}

/**
 * Most libraries change a session's id by deleting its key and creating another, in either order. The
 * new session would be evicted as early as a crawler's, just when its user has logged in. So when a
 * connection deletes a returning user's session, one new key of the same form inherits its protection
 * from eviction. If requests share the connection, that key may be another visitor's.
 */
import { stringName } from "../../../base/stored-names.ts";
import { limits as sessionLimits } from "../../../session/limits.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import type { KeyService } from "../../service.ts";
import type { Entry } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { patternOf } from "./key-patterns.ts";

type Clock = Pick<KeyService, "nowMs">;

/** Tracks the last key that one connection has created, and the last session that it has deleted. */
export class Succession {
  #begun: string | undefined;
  #ended: { readonly key: string; readonly untilMs: number } | undefined;

  /** A request reads its session first, so a key created before the read belongs to an earlier request. */
  found(key: string): void {
    if (key !== this.#begun) this.#begun = undefined;
  }

  /** Returns a function that takes back what is recorded from now on. */
  checkpoint(): () => void {
    const [begun, ended] = [this.#begun, this.#ended];
    return () => {
      [this.#begun, this.#ended] = [begun, ended];
    };
  }

  /** Records a new key, and returns whether it replaces a session that was just deleted. */
  begins(key: string, clock: Clock): boolean {
    if (this.#ended !== undefined && clock.nowMs() > this.#ended.untilMs) this.#ended = undefined;
    const isHeir = this.#ended !== undefined && isSuccessor(key, this.#ended.key);
    if (isHeir) this.#ended = undefined;
    this.#begun = isHeir ? undefined : key;
    return isHeir;
  }

  /** Records the deletion of a returning user's session. Returns its successor, if that already exists. */
  ends(key: string, clock: Clock): string | undefined {
    const begun = this.#begun;
    this.#begun = undefined;
    if (begun !== undefined && isSuccessor(begun, key)) return begun;
    this.#ended = { key, untilMs: clock.nowMs() + limits.redisSuccessionMs };
    return undefined;
  }
}

function isSuccessor(key: string, old: string): boolean {
  return key.length === old.length && key !== old && patternOf(key) === patternOf(old);
}

/** Whether the key's user has returned after the first visit, if only with this command. */
export function hasUserReturned({ held: { record } }: Entry, clock: Clock): boolean {
  const ageMs = clock.nowMs() - stampWallMs(record.life.stamp.time);
  return record.hasReturned || ageMs >= sessionLimits.oneVisitMs;
}

/** A mark would turn a string without attributes into an empty hash; see `typeOf`. */
export function mayBeMarked({ kind, held }: Entry): boolean {
  return kind !== "string" || held.record.has(stringName);
}

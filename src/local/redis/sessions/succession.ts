/**
 * Most libraries give a session a new id by deleting its key and beginning another, in either order.
 * The new session would be evicted like a crawler's, just when its user has logged in. So a connection
 * that deletes a returning user's session passes its standing on to one key of the same form.
 * On a connection that requests share, that may be another visitor's.
 */
import { limits as protocolLimits } from "../../../protocol/limits.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import type { KeyService } from "../../service.ts";
import { type Entry, stringName } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { patternOf } from "./key-patterns.ts";

type Clock = Pick<KeyService, "nowMs">;

/** What one connection has begun and ended last. */
export class Succession {
  #begun: string | undefined;
  #ended: { readonly key: string; readonly untilMs: number } | undefined;

  /** A request reads its session first, so what was begun before belongs to an earlier request. */
  found(key: string): void {
    if (key !== this.#begun) this.#begun = undefined;
  }

  /** Returns whether the new key succeeds one that has ended. */
  begins(key: string, clock: Clock): boolean {
    if (this.#ended !== undefined && clock.nowMs() > this.#ended.untilMs) this.#ended = undefined;
    const isHeir = this.#ended !== undefined && isSuccessor(key, this.#ended.key);
    if (isHeir) this.#ended = undefined;
    this.#begun = isHeir ? undefined : key;
    return isHeir;
  }

  /** A session with a standing ends. Returns its successor, if that was begun already. */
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

/** Whether somebody has come back for the key, be it only with this command. */
export function hasStanding({ held: { record } }: Entry, clock: Clock): boolean {
  const ageMs = clock.nowMs() - stampWallMs(record.life.stamp.time);
  return record.hasReturned || ageMs >= protocolLimits.oneVisitMs;
}

/** A mark would turn a string without attributes into an empty hash; see `kindOf`. */
export function mayBeMarked({ kind, held }: Entry): boolean {
  return kind !== "string" || held.record.has(stringName);
}

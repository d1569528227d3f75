/**
 * A login gives a session a new id. The old id's tombstone then names its successor, so that a request
 * which has loaded the old id can tell a login from a logout:
 *
 * - A second click on the login adds a successor of its own.
 * - A logout ends the successors too, and removes the marks. An id without a mark counts as logged out.
 *
 * Two nodes may end one id, each unaware of the other. The merge then keeps only the marks of the later
 * tombstone, so each of the two nodes compares both tombstones first; see `crossingOf`. The floor of
 * a whole save that crosses a login removes the marks too, so the node of that save writes them again.
 */
import { lru } from "../../base/lru.ts";
import type { Now } from "../../base/now.ts";
import {
  formerOwnerName,
  ownerMarkPrefix,
  sparedMarkName,
  successorPrefix,
} from "../../base/stored-names.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { SessionDelta } from "../../session/record.ts";
import { compareStamps, stampWallMs } from "../../session/stamp.ts";
import {
  type EndKind,
  successorsIn,
  tombstone,
  unnamedSuccessor,
} from "../../session/tombstone.ts";
import { returnedMark } from "../store/eviction/returning.ts";
import { isVisible } from "../store/expiry/lifetime.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type {
  Ending,
  Lifetime,
  NamedValue,
  Refusal,
  Replacement,
  WriteOutcome,
} from "./commands.ts";
import { limits } from "./limits.ts";
import { isOfOtherOwner } from "./owner-marks.ts";
import type { Sessions } from "./sessions.ts";
import type { Writer } from "./writer.ts";

interface Parts {
  readonly store: Store;
  readonly writer: Writer;
  readonly sessions: Sessions;
}

/** What two nodes have written to one id at the same time. */
export interface Crossing {
  readonly id: string;
  /** The successors that either node has named. */
  readonly successors: readonly string[];
  /** Whether one of the two has ended the id without a successor. */
  readonly isLogout: boolean;
}

export class Replacements {
  readonly #store: Store;
  readonly #writer: Writer;
  readonly #sessions: Sessions;
  /** The stamp times of recent logouts on this node. Once a save has crossed it, a tombstone no longer shows its kind. */
  readonly #logouts = lru<string, number>(limits.logoutsRememberedMax);

  constructor({ store, writer, sessions }: Parts) {
    this.#store = store;
    this.#writer = writer;
    this.#sessions = sessions;
  }

  /** Starts a session and ends the one that it replaces, or does neither. */
  replace(
    id: string,
    values: readonly NamedValue[],
    lifetime: Lifetime,
    replacement: Replacement,
    now: Now,
    ending: Ending = {},
  ): WriteOutcome {
    const { oldId } = replacement;
    const refusal = this.#refusalOf(replacement, values, now);
    if (refusal !== undefined) return { applied: false, stamp: undefined, refusal };
    // Only a returning user's session was loaded, and its successor keeps the protection from eviction.
    const wasLoaded = replacement.loadedTime > 0;
    const marked = wasLoaded ? [returnedMark, ...values] : values;
    const outcome = this.#sessions.create(id, marked, lifetime, now);
    if (outcome.refusal !== undefined || id === oldId) return outcome;
    const successor = this.#fitsMark(id) ? id : unnamedSuccessor;
    const earlier = this.#marksOf(oldId);
    // A request that has not loaded the id may be anybody's, so no logout with that id concerns its session.
    if (wasLoaded && earlier.length > 0) this.#mark(oldId, [successor, ...earlier], now);
    else this.#sessions.destroy(oldId, now, { ...ending, ...this.#kindOf(oldId, [successor]) });
    const [source, target] = [this.#store.peek(oldId), this.#store.peek(id)];
    if (source?.dirtySince !== undefined && target !== undefined)
      this.#writer.hooks.movedTogether(source, target);
    return outcome;
  }

  /** Ends a session, or all that have succeeded it. */
  logOut(id: string, now: Now, ending: Ending = {}): WriteOutcome {
    this.#endAll(this.successorsOf(id), now);
    const outcome =
      this.#marksOf(id).length === 0
        ? this.#sessions.destroy(id, now, ending)
        : { ...this.#mark(id, [], now), applied: false };
    if (outcome.stamp !== undefined) this.#logouts.set(id, outcome.stamp.time);
    return outcome;
  }

  /**
   * Call this if "log out everywhere" spares a session. After a change of the password, the id from before
   * it must not pass for a second click. Only a session that has replaced another needs the mark.
   */
  spared(id: string, { wallMs }: Now): void {
    const record = this.#store.peek(id);
    if (
      record === undefined ||
      !isVisible(record, wallMs) ||
      !record.has(returnedMark.name) ||
      record.has(sparedMarkName)
    )
      return;
    const stamp = this.#writer.stamp(wallMs);
    const attributes = [{ name: sparedMarkName, stamp, value: undefined }];
    const marked = { id, life: undefined, floor: undefined, attributes, expiry: undefined };
    this.#writer.write(marked, wallMs, stamp, record);
  }

  /** The ids that have replaced this one, directly or through others. */
  successorsOf(id: string): string[] {
    const ids = new Set([id]);
    for (const each of ids) {
      for (const next of this.#marksOf(each))
        if (next !== unnamedSuccessor && ids.size <= limits.successorsFollowedMax) ids.add(next);
    }
    return [...ids].slice(1);
  }

  /** How long ago a login has replaced an id. Undefined if none has, or if its sessions have ended too. */
  replacedAgoMs(id: string, now: Now): number | undefined {
    const marks = this.#marksOf(id);
    if (marks.length === 0) return undefined;
    // A cache may not hold a successor, and a read does not wait to load it.
    const mayLive = (each: string) => {
      const record = this.#store.peek(each);
      return record === undefined || isVisible(record, now.wallMs);
    };
    if (!marks.includes(unnamedSuccessor) && !this.successorsOf(id).some(mayLive)) return undefined;
    const endedMs = stampWallMs(this.#store.peek(id)?.life.stamp.time ?? 0);
    return Math.max(0, Math.floor(now.wallMs - endedMs));
  }

  /** Call this before a peer's tombstone is merged into `held`, and pass the result to `resolve` afterwards. */
  crossingOf(held: StoredRecord, delta: SessionDelta): Crossing | undefined {
    const { id, life, attributes } = delta;
    if (life?.alive !== false) return undefined;
    const isOwnLogout = this.#logouts.peek(id) === held.life.stamp.time;
    if (held.floor.tag !== this.#writer.tag && !isOwnLogout) return undefined;
    const apartMs = Math.abs(stampWallMs(life.stamp.time) - stampWallMs(held.floor.time));
    if (apartMs > protocolLimits.underWayMs) return undefined;
    const [ours, theirs] = [marksOf(held), successorsIn(attributes)];
    if (ours.length === 0 && theirs.length === 0) return undefined;
    const isLogout =
      isOwnLogout ||
      (theirs.length === 0 && hasOwnFloor(delta)) ||
      (ours.length === 0 && hasOwnFloor(held));
    return { id, successors: [...ours, ...theirs], isLogout };
  }

  /** A logout holds against the login that has crossed it. Otherwise the tombstone names all successors. */
  resolve({ id, successors, isLogout }: Crossing, now: Now): void {
    if (this.#store.peek(id)?.life.alive !== false) return;
    const kept = this.#marksOf(id);
    if (isLogout) {
      const named = successors.filter((each) => each !== unnamedSuccessor);
      this.#endAll(new Set(named.flatMap((each) => [each, ...this.successorsOf(each)])), now);
      if (kept.length > 0) this.#mark(id, [], now);
      return;
    }
    // Both nodes must keep the same successors if there are too many, or each would answer the other.
    const all = [...successors, ...kept].sort();
    if (toMark(all).some((each) => !kept.includes(each))) this.#mark(id, all, now);
  }

  #refusalOf(
    { oldId, needs, ifMark, ifStamp }: Replacement,
    values: readonly NamedValue[],
    now: Now,
  ): Refusal | undefined {
    if (needs === "nothing") return undefined;
    const isOther = (record: StoredRecord) =>
      ifMark !== undefined && isOfOtherOwner(record, values, [ifMark]);
    const old = this.#store.peek(oldId);
    if (old !== undefined && isVisible(old, now.wallMs)) {
      if (isOther(old)) return "other_owner";
      return ifStamp && compareStamps(ifStamp, old.newest) !== 0 ? "changed" : undefined;
    }
    if (needs === "session" || this.#marksOf(oldId).length === 0) return "ended";
    if (needs === "noLogout") return undefined;
    // The request has loaded a user who then logged out by a save, so the successor is of a later login.
    const hasLoadedUser = ifMark !== undefined && ifMark !== ownerMarkPrefix;
    if (hasLoadedUser && old?.has(formerOwnerName)) return "other_owner";
    const heirs = this.#heirsOf(oldId, now);
    const isSpared = (id: string) => this.#store.peek(id)?.has(sparedMarkName);
    if (heirs.length === 0 || this.successorsOf(oldId).some(isSpared)) return "ended";
    return heirs.some(isOther) ? "other_owner" : undefined;
  }

  /** The successors that are live. */
  #heirsOf(id: string, { wallMs }: Now): StoredRecord[] {
    return this.successorsOf(id).flatMap((each) => {
      const record = this.#store.peek(each);
      return record !== undefined && isVisible(record, wallMs) ? record : [];
    });
  }

  /** A successor may still be on its way, and is then ended when it arrives. */
  #endAll(ids: Iterable<string>, now: Now): void {
    for (const id of ids) {
      if (this.#marksOf(id).length > 0) this.#mark(id, [], now);
      else this.#sessions.destroy(id, now);
    }
  }

  #marksOf(id: string): string[] {
    const record = this.#store.peek(id);
    return record === undefined ? [] : marksOf(record);
  }

  /** Writes a tombstone again. A mark that is later than its tombstone would look like a missed create. */
  #mark(id: string, successors: readonly string[], { wallMs }: Now): WriteOutcome {
    const stamp = this.#writer.stamp(wallMs);
    this.#writer.deletions += 1;
    const end = tombstone(id, stamp, this.#kindOf(id, successors));
    return this.#writer.write(end, wallMs, stamp);
  }

  #kindOf(id: string, successors: readonly string[]): EndKind {
    const record = successors.length > 0 ? this.#store.peek(id) : undefined;
    const marks = [formerOwnerName, sparedMarkName].filter((name) => record?.has(name));
    return { successors: toMark(successors), marks };
  }

  #fitsMark(id: string): boolean {
    const bytes = successorPrefix.length + this.#store.records.sessions.utf8Of(id).length;
    return bytes <= protocolLimits.attributeNameBytesMax;
  }
}

function marksOf(record: StoredRecord): string[] {
  return record.life.alive ? [] : successorsIn(record.inPlace(successorPrefix));
}

/** Whether this is a tombstone as its writer made it. The floor of a save that has crossed it removes its marks. */
function hasOwnFloor({ life, floor }: Pick<SessionDelta, "life" | "floor">): boolean {
  return life?.alive === false && floor !== undefined && compareStamps(floor, life.stamp) === 0;
}

/** The first successors that a tombstone has room for. A named one takes the place of the unnamed one. */
function toMark(successors: readonly string[]): readonly string[] {
  const named = [...new Set(successors)].filter((each) => each !== unnamedSuccessor);
  return named.length > 0 ? named.slice(0, limits.successorMarksMax) : successors.slice(0, 1);
}

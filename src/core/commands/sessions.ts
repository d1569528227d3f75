import type { Now } from "../../base/now.ts";
import { ownerName, reusableMarkName, sparedMarkName } from "../../base/stored-names.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits as sessionLimits } from "../../session/limits.ts";
import {
  type Attribute,
  type Expiry,
  isFixed,
  isNote,
  names,
  type SessionDelta,
  type Value,
} from "../../session/record.ts";
import { compareStamps, type Stamp, stampTimeOf, stampWallMs } from "../../session/stamp.ts";
import { type EndKind, isYielding, tombstone, yielding } from "../../session/tombstone.ts";
import {
  isInFirstVisit,
  isOfLaterVisit,
  lateDestroyStamp,
  releaseStamp,
  visitStamp,
} from "../../session/write-stamps.ts";
import type { Counters } from "../counters.ts";
import {
  classify,
  type Effect,
  isDue,
  type RecordEdit,
  type RenewalParts,
} from "../renewals/classify.ts";
import { returnedMark } from "../store/eviction/returning.ts";
import { deadlinesOf, expiresAtMs, isBefore, isVisible } from "../store/expiry/lifetime.ts";
import type { OlderCopies } from "../store/expiry/older-copies.ts";
import { latestOf, type Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { ClusterTime } from "../time/cluster-time.ts";
import type {
  DestroyedAll,
  Ending,
  Lifetime,
  ListPage,
  ListQuery,
  NamedValue,
  PackedView,
  PatchTerms,
  Refusal,
  SessionView,
  Update,
  WriteOutcome,
} from "./commands.ts";
import { Backdating, revivalOf } from "./conditional-writes.ts";
import { limits } from "./limits.ts";
import { listSessions } from "./list-sessions.ts";
import { expiryAt, isNeededByPeers, nextExpiry, touchOf } from "./next-expiry.ts";
import { isOfOtherOwner } from "./owner-marks.ts";
import type { Arrived, HeldBefore, PendingDestroys } from "./pending-destroys.ts";
import { isKept, type Size, sessionBytesMaxOf, sizeAfter, sizeOf } from "./session-size.ts";
import { shedRemovals } from "./shed-removals.ts";
import type { Writer } from "./writer.ts";

export interface SessionsOptions {
  readonly idleMsDefault: number;
  readonly absoluteMsDefault: number;
  /** The size limit of one session, if the operator has lowered it. A small store has a lower one. */
  readonly sessionBytesMax?: number;
}

interface Parts extends RenewalParts {
  readonly store: Store;
  readonly writer: Writer;
  readonly olderCopies: OlderCopies;
  readonly counters: Counters;
  readonly time: Pick<ClusterTime, "onMachine">;
  readonly pendingDestroys: PendingDestroys;
  mayBeBehind(): boolean;
}

/** The outcome when the session exists and nothing needs to be sent now. */
const onlyUsed: WriteOutcome = { applied: true, stamp: undefined, refusal: undefined };
const nothingWritten: WriteOutcome = { applied: false, stamp: undefined, refusal: undefined };
const sparedMark = { name: sparedMarkName, value: undefined };
const use: RecordEdit = { keeps: "all", attributes: [], mayRenew: true, isSliding: true };

/** Turns the commands on sessions into deltas for the `Writer`. No command blocks. */
export class Sessions {
  readonly pendingDestroys: PendingDestroys;
  readonly #options: SessionsOptions;
  readonly #parts: Parts;
  readonly #store: Store;
  readonly #writer: Writer;

  constructor(options: SessionsOptions, parts: Parts) {
    this.pendingDestroys = parts.pendingDestroys;
    this.#options = options;
    this.#parts = parts;
    this.#store = parts.store;
    this.#writer = parts.writer;
  }

  get(id: string, { wallMs }: Now): SessionView | undefined {
    const record = this.#visible(id, wallMs);
    if (record === undefined) return undefined;
    const { attributes, newest: stamp } = record;
    return { attributes, stamp, expiresAtMs: this.#expiresAtMs(record) };
  }

  /**
   * Like `get`, but without copying. `readsBack`: the client may read a session within the request
   * that created it, so an early read does not prove that the user has returned.
   */
  read(id: string, now: Now, readsBack = false): PackedView | undefined {
    let found = this.#store.open(id);
    if (found === undefined || !found.record.isAlive || !isBefore(now.wallMs, found.record)) {
      return undefined;
    }
    const { lifeTime, latestTime, newestTag } = found.record;
    if (isInFirstVisit(latestTime, lifeTime)) {
      this.visited(id, { time: lifeTime, tag: newestTag }, readsBack, now);
      found = this.#store.open(id) ?? found;
    }
    const { record, ownDeadlineMs } = found;
    return { record, expiresAtMs: this.#parts.time.onMachine(expiresAtMs(record, ownDeadlineMs)) };
  }

  /**
   * Records that a user has returned to a session whose stamps show only one visit. Peers get the
   * unchanged expiry, stamped just after the first visit so that it loses to every real change.
   */
  visited(
    id: string,
    begun: Stamp,
    readsBack: boolean,
    { wallMs }: Now,
    held?: StoredRecord,
  ): void {
    const { tag } = this.#writer;
    const ageMs = wallMs - stampWallMs(begun.time);
    if (ageMs < limits.returnToldAfterMs) {
      if (!readsBack || begun.tag !== tag || ageMs >= sessionLimits.oneVisitMs)
        this.#store.protect(id);
      return;
    }
    // Peers already protect their copies of a loaded record, so no write needs to be saved.
    if (this.#store.isCache && !this.#store.protect(id)) return;
    const record = held ?? this.#store.peek(id);
    if (record === undefined || this.#store.isPartial(id)) return;
    const { renewals } = this.#parts;
    if (renewals.of(record) !== undefined) return;
    const stamp = visitStamp(begun, tag);
    const expiry = { ...record.expiry, stamp };
    if (renewals.noteReturn(record, expiry)) return void this.#store.protect(id);
    const { ownDeadlineMs } = record;
    this.#writer.write(touchOf(id, expiry), wallMs, stamp, record);
    record.ownDeadlineMs = ownDeadlineMs;
    if (record.place === "sessions") this.#store.records.sessions.noteUse(record);
  }

  create(
    id: string,
    attributes: RecordEdit["attributes"],
    lifetime: Lifetime,
    { wallMs }: Now,
  ): WriteOutcome {
    if (this.#visible(id, wallMs) !== undefined) return refused("exists");
    return this.#start(id, attributes, lifetime, wallMs);
  }

  set(id: string, attributes: readonly NamedValue[], lifetime: Lifetime, now: Now): WriteOutcome {
    const { wallMs } = now;
    const held = this.#store.find(id);
    // Only `create` starts a session whose id was destroyed: a slow request cannot undo a logout.
    if (held?.place === "tombstones" && !held.has(reusableMarkName)) return nothingWritten;
    if (held === undefined || !isVisible(held, wallMs)) {
      return this.#start(id, attributes, lifetime, wallMs);
    }
    const edit = { keeps: "owner", attributes, mayRenew: true, isSliding: true } as const;
    const next = nextExpiry(held, lifetime.idleMs, held.life.stamp, wallMs);
    const effect = this.#classify(held, edit, next, now);
    if (effect === "saved")
      return this.#replace(held, withOwnerOf(held, attributes), lifetime, wallMs);
    const { newest } = held;
    if (effect === "touched") this.#touch(held, lifetime.idleMs, this.#writer.stamp(wallMs), now);
    return { applied: true, stamp: newest, refusal: undefined };
  }

  /** Replaces the attributes and the owner of a live session, and never starts one. */
  update(
    id: string,
    attributes: readonly NamedValue[],
    lifetime: Lifetime,
    { ifMark }: Update,
    { wallMs }: Now,
  ): WriteOutcome {
    const record = this.#visible(id, wallMs);
    if (record === undefined) return nothingWritten;
    if (ifMark !== undefined && isOfOtherOwner(record, attributes, [ifMark]))
      return refused("other_owner");
    // A login's save follows its new id at once, and must keep the id's marks, such as its protection from eviction.
    const marks = [returnedMark, sparedMark].filter(({ name }) => record.has(name));
    return this.#replace(record, [...marks, ...attributes], lifetime, wallMs);
  }

  patch(
    id: string,
    set: readonly NamedValue[],
    unset: readonly string[],
    now: Now,
    { ifStamp, touch = true }: PatchTerms = {},
  ): WriteOutcome {
    const { wallMs } = now;
    const record = this.#visible(id, wallMs);
    if (record === undefined) return nothingWritten;
    if (ifStamp !== undefined && compareStamps(ifStamp, record.newest) !== 0) {
      return refused("changed");
    }
    if (isOfOtherOwner(record, set, unset)) return refused("other_owner");
    const present = this.#writer.stamp(wallMs);
    const early = this.#writer.backdating(id, present, wallMs);
    const stamp = early?.ofPatch(record.newest) ?? present;
    const attributes: Attribute[] = stamped(set, stamp);
    for (const name of unset) {
      // A record gets the protection from eviction by unsetting `returnedMark`.
      const isRemoved = record.attribute(name) !== undefined || name === returnedMark.name;
      if (isRemoved) attributes.push({ name, stamp, value: undefined });
    }
    const after = sizeAfter(record, attributes);
    const refusal = attributes.length > 0 ? this.#refusalOf(id, after, record) : undefined;
    if (refusal !== undefined) return refusal;
    const floor = shedRemovals(record, attributes, present.tag, wallMs, this.#parts.mayBeBehind);
    if (floor === undefined && after.removals > limits.recentRemovalsMax) {
      // The markers are too recent for a floor. A replace drops them, but beats concurrent writes.
      const merged = new Map([...record.attributes, ...attributes].map((one) => [one.name, one]));
      const kept = [...merged.values()].filter(isKept);
      return this.#replace(record, kept, touch ? unchangedLifetime : undefined, wallMs);
    }
    if (attributes.length === 0)
      return touch ? this.#touch(record, undefined, present, now) : onlyUsed;
    const next = touch ? nextExpiry(record, undefined, present, wallMs) : undefined;
    const expiry = this.#used(record, next, wallMs);
    const delta = { id, life: undefined, floor, attributes, expiry };
    this.#writer.write(delta, wallMs, floor ?? present, record);
    return { applied: true, stamp, refusal: undefined };
  }

  touch(id: string, idleMs: number | undefined, now: Now): WriteOutcome {
    const record = this.#visible(id, now.wallMs);
    if (record === undefined) return nothingWritten;
    return this.#touch(record, idleMs, this.#writer.stamp(now.wallMs), now);
  }

  /**
   * Leaves a tombstone if the session is here, or if a partial record or a stub shows that it may be
   * elsewhere. An unknown id leaves none; if its session arrives later, it is ended then.
   */
  destroy(id: string, now: Now, ending: Ending = {}): WriteOutcome {
    const { wallMs } = now;
    const held = this.#store.find(id);
    const visible = held !== undefined && isVisible(held, wallMs);
    if (!visible) this.pendingDestroys.endSession(id, ending, now, this.#writer.cause);
    // The earlier destroy may still be in flight, so this client must wait for peers too.
    if (
      held?.place === "tombstones" &&
      held.life.stamp.time > stampTimeOf(wallMs - protocolLimits.underWayMs)
    ) {
      this.#writer.saves += 1;
      this.#writer.writes += 1;
      if (held.life.stamp.tag !== this.#writer.tag)
        this.#writer.hooks.changed(held, held.life.stamp);
    }
    const isKnown =
      held === undefined ? this.#store.hasStub(id) || this.#store.lostEnds.has(id) : !held.hasEnded;
    if (!isKnown) return nothingWritten;
    let stamp = this.#writer.stamp(wallMs);
    if (ending.isBackdated && visible) stamp = releaseStamp(latestOf(held), stamp.tag);
    else this.#writer.deletions += 1;
    const endedMs = Math.min(wallMs, stampWallMs(stamp.time));
    const mayBeBrief = ending.isMinor && !ending.isLasting && held !== undefined;
    let end = tombstone(
      id,
      stamp,
      ending,
      mayBeBrief ? this.#parts.olderCopies.termFor(held, endedMs) : 0,
    );
    if (ending.mayYield && visible && (this.#writer.condition ?? "existence") !== "existence") {
      const early = new Backdating(this.#store, id, stamp, wallMs);
      const { floor, attributes } = early.ofDeletion(held);
      end = yielding({ ...end, attributes }, floor, early.ofExpiry);
    }
    return { ...this.#writer.write(end, wallMs, stamp), applied: visible };
  }

  /** Ends a record that began before the cutoff. The tombstone loses against any later life of its id. */
  destroyAsOf(record: StoredRecord, cutoff: number, kind: EndKind, { wallMs }: Now): void {
    const stamp = { time: cutoff, tag: this.#writer.tag };
    // Several nodes may end the record. With its writer's tag, a late floor could erase the backdated
    // attributes of a conditional create that has followed another node's tombstone.
    const end = { ...tombstone(record.id, stamp, kind), floor: { time: cutoff, tag: 0 } };
    this.#writer.deletions += 1;
    this.#writer.write(end, wallMs, stamp, record);
  }

  /**
   * Call it when `delta` has brought news of a session from a peer, a disk or the backing store. It
   * revives a key whose deletion yielded, and ends a session that a client here has destroyed before
   * it arrived. `PendingDestroys` tells that race.
   */
  arrived(session: Arrived, delta: SessionDelta, now: Now, held?: HeldBefore): void {
    const { id } = session;
    // Only a part of the record is here. The session is judged when its life arrives.
    if (session.life === undefined) return;
    // The delta may be the plain write to which a conditional deletion yields.
    if (isYielding(session.life)) this.#revive(id, now.wallMs);
    const retentionMs = this.#store.tombstoneRetentionMs;
    const cause = this.pendingDestroys.ends(session, delta, now, retentionMs);
    if (cause === undefined) return;
    const present = this.#writer.stamp(now.wallMs);
    // A tombstone with the present time would also end a later life of this id.
    const backdatedMs = this.pendingDestroys.backdatedMs(id, held, now, retentionMs);
    const stamp =
      backdatedMs === undefined
        ? present
        : lateDestroyStamp(session.life.stamp, backdatedMs, present);
    this.#writer.write(tombstone(id, stamp), now.wallMs, stamp);
    if (cause !== "app") this.#writer.causes.note(stamp.time, stamp.time, cause);
    if (!isNote(id)) this.#parts.counters.store.endedOnArrival += 1;
  }

  /**
   * Moves a session with all it holds to another id, so that an attacker who knows the old id
   * (session fixation) has nothing. Both ids change by one stamp and are sent together.
   */
  rotate(id: string, newId: string, { wallMs }: Now): WriteOutcome {
    const record = this.#visible(id, wallMs);
    if (record === undefined) return nothingWritten;
    if (id === newId || this.#visible(newId, wallMs) !== undefined) return refused("exists");
    const kept = record.attributes.filter(isKept);
    const { expiry } = record;
    const { absoluteDeadlineMs } = record.life;
    const stamp = this.#writer.stamp(wallMs);
    // `protect` returns false if the session was already protected.
    if (isOfLaterVisit(stamp, record.life.stamp) || !this.#store.protect(id)) {
      kept.push({ ...returnedMark, stamp });
    }
    const moved: SessionDelta = {
      id: newId,
      life: { stamp, alive: true, absoluteDeadlineMs },
      floor: stamp,
      attributes: kept.map(({ name, value }) => ({ name, stamp, value })),
      expiry: isFixed(expiry) ? { ...expiry, stamp } : expiryAt(stamp, expiry.idleMs, wallMs),
    };
    const refusal = this.#refusalOf(newId, sizeOf(moved.attributes));
    if (refusal !== undefined) return refusal;
    this.#writer.deletions += 1;
    this.#writer.write(tombstone(id, stamp), wallMs, stamp, record);
    const outcome = this.#writer.write(moved, wallMs, stamp);
    const target = this.#store.peek(newId);
    if (target !== undefined) this.#writer.hooks.movedTogether(record, target);
    return outcome;
  }

  /**
   * Ends all sessions of an owner but one: "log out everywhere". Sessions that were started before
   * and have yet to arrive are ended when they do. Sessions that this node has evicted are left to
   * `OwnerSearch`, and the result says if there may be any. One call ends a bounded number of sessions.
   */
  destroyAll(owner: Value, except: string | undefined, now: Now): DestroyedAll {
    return this.#writer.because("logout_everywhere", now, () =>
      this.#destroyAll(owner, except, now),
    );
  }

  #destroyAll(owner: Value, except: string | undefined, now: Now): DestroyedAll {
    const { wallMs } = now;
    const ids: string[] = [];
    let more = false;
    for (const id of this.#store.live.ids("", "", owner)) {
      more = ids.length >= limits.destroyAllPerTurnMax;
      if (more) break;
      if (id !== except && this.#visible(id, wallMs) !== undefined) ids.push(id);
    }
    let last: Stamp | undefined;
    for (const id of ids) {
      last = this.#writer.stamp(wallMs);
      this.#writer.write(tombstone(id, last), wallMs, last);
    }
    this.#writer.deletions += ids.length;
    this.pendingDestroys.endOwner(owner, except, now, this.#writer.cause);
    return { count: ids.length, stamp: last, complete: !this.#store.isIncomplete, more };
  }

  list(query: ListQuery, { wallMs }: Now): ListPage {
    return listSessions(this.#store, query, wallMs, (record) => this.#expiresAtMs(record));
  }

  /** The present size limit of one session. */
  get sessionBytesMax(): number {
    const { memory, isCache } = this.#store;
    const { sessionBytesMax = protocolLimits.sessionBytesMax } = this.#options;
    return Math.min(sessionBytesMax, sessionBytesMaxOf(memory.bytesMax, isCache));
  }

  /**
   * `held` is the session before the write. One that is above a lowered limit may still shrink, since
   * some logouts only remove the user from the session.
   */
  #refusalOf(
    id: string,
    { attributes, bytes }: Size,
    held?: StoredRecord,
  ): WriteOutcome | undefined {
    const { attributesPerSessionMax, smallRecordBytesMax } = protocolLimits;
    if (id.length === 0) return refused("bad_id");
    if (attributes > attributesPerSessionMax) {
      const excess = { size: attributes, limit: attributesPerSessionMax };
      return { ...refused("too_many_attributes"), excess };
    }
    if (bytes <= smallRecordBytesMax) return undefined;
    const limit = this.sessionBytesMax;
    if (bytes <= limit) return undefined;
    const isShrunk = held !== undefined && bytes < sizeOf(held.inPlace()).bytes;
    if (isShrunk && bytes <= protocolLimits.sessionBytesMax) return undefined;
    return { ...refused("too_large"), excess: { size: bytes, limit } };
  }

  #revive(id: string, wallMs: number): void {
    const record = this.#store.peek(id);
    const revival = record && revivalOf(record, this.#options.absoluteMsDefault);
    if (revival === undefined) return;
    this.#writer.conditionally("values", () =>
      this.#writer.write(revival, wallMs, this.#writer.stamp(wallMs), record),
    );
  }

  #expiresAtMs(record: StoredRecord): number {
    return this.#parts.time.onMachine(expiresAtMs(deadlinesOf(record), record.ownDeadlineMs));
  }

  #visible(id: string, wallMs: number): StoredRecord | undefined {
    const record = this.#store.find(id);
    return record !== undefined && isVisible(record, wallMs) ? record : undefined;
  }

  #start(
    id: string,
    values: RecordEdit["attributes"],
    lifetime: Lifetime,
    wallMs: number,
  ): WriteOutcome {
    const stamp = this.#writer.stamp(wallMs);
    const attributes = stamped(values, stamp);
    const refusal = this.#refusalOf(id, sizeOf(attributes));
    if (refusal !== undefined) return refusal;
    // A link or a quota that is given a lifetime has to last that long, even if nobody uses it.
    const idleMs = lifetime.idleMs ?? (lifetime.absoluteMs ? 0 : this.#options.idleMsDefault);
    const absoluteMs = lifetime.absoluteMs ?? this.#options.absoluteMsDefault;
    const absoluteDeadlineMs = absoluteMs === 0 ? 0 : Math.floor(wallMs) + absoluteMs;
    const delta: SessionDelta = {
      id,
      life: { stamp, alive: true, absoluteDeadlineMs },
      floor: stamp,
      attributes,
      expiry: expiryAt(stamp, idleMs, wallMs),
    };
    return this.#writer.write(delta, wallMs, stamp);
  }

  /** Without a `lifetime`, the idle timeout does not restart. */
  #replace(
    record: StoredRecord,
    values: RecordEdit["attributes"],
    lifetime: Lifetime | undefined,
    wallMs: number,
  ): WriteOutcome {
    const stamp = this.#writer.stamp(wallMs);
    const attributes = stamped(values, stamp);
    const refusal = this.#refusalOf(record.id, sizeOf(attributes), record);
    if (refusal !== undefined) return refusal;
    const next = lifetime && nextExpiry(record, lifetime.idleMs, stamp, wallMs);
    const expiry = this.#used(record, next, wallMs);
    const delta = { id: record.id, life: undefined, floor: stamp, attributes, expiry };
    return this.#writer.write(delta, wallMs, stamp, record);
  }

  #touch(record: StoredRecord, idleMs: number | undefined, stamp: Stamp, now: Now): WriteOutcome {
    const expiry = nextExpiry(record, idleMs, stamp, now.wallMs);
    const effect = this.#classify(record, use, expiry, now);
    if (!isDue(effect)) return onlyUsed;
    return this.#writer.write(touchOf(record.id, expiry), now.wallMs, stamp, record, effect);
  }

  /** Classifies an edit, and extends the local deadline if nothing is sent now. */
  #classify(record: StoredRecord, edit: RecordEdit, next: Expiry | undefined, now: Now): Effect {
    const expiry = next && isNeededByPeers(record, next) ? next : undefined;
    const effect = classify(this.#parts, record, edit, expiry, now);
    if (next !== undefined && !isDue(effect)) this.#noteUse(record, next, now.wallMs);
    return effect;
  }

  /** Returns the expiry that a save must carry, or extends only the local deadline. */
  #used(record: StoredRecord, next: Expiry | undefined, wallMs: number): Expiry | undefined {
    if (next === undefined || isNeededByPeers(record, next)) return next;
    this.#noteUse(record, next, wallMs);
    return undefined;
  }

  #noteUse(record: StoredRecord, { idleMs }: Expiry, wallMs: number): void {
    const timeoutMs = idleMs && Math.min(Math.floor(wallMs) + idleMs, Number.MAX_SAFE_INTEGER);
    record.ownDeadlineMs = Math.max(record.ownDeadlineMs ?? 0, timeoutMs);
    this.#store.records.sessions.noteUse(record);
  }
}

const unchangedLifetime: Lifetime = { idleMs: undefined, absoluteMs: undefined };

/** A `set` changes the owner only if it names one. */
function withOwnerOf(record: StoredRecord, values: readonly NamedValue[]): readonly NamedValue[] {
  const value = record.attribute(ownerName)?.value;
  return value === undefined || names(values, ownerName)
    ? values
    : [...values, { name: ownerName, value }];
}

function refused(refusal: Refusal): WriteOutcome {
  return { applied: false, stamp: undefined, refusal };
}

function stamped(values: RecordEdit["attributes"], stamp: Stamp): Attribute[] {
  return values.map(({ name, value }) => ({ name, stamp, value }));
}

import type { Now } from "../../base/now.ts";
import { ownerName, reusableMarkName } from "../../base/stored-names.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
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
import { earliestTime } from "../../session/restamp.ts";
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
import type { Discovery } from "../membership/discovery.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import { mayKnowMore } from "../peer-view.ts";
import type { Partitions } from "../reconcile/partitions.ts";
import {
  classify,
  type Effect,
  isDue,
  type RecordEdit,
  type RenewalParts,
} from "../renewals/classify.ts";
import { isUse } from "../store/change.ts";
import { returnedMark } from "../store/eviction/returning.ts";
import {
  deadlinesOf,
  endsTooEarly,
  expiresAtMs,
  isBefore,
  isVisible,
} from "../store/expiry/lifetime.ts";
import type { OlderCopies } from "../store/expiry/older-copies.ts";
import { latestOf, type Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { type Cause, Causes } from "./causes.ts";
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
import { type Arrived, type HeldBefore, PendingDestroys } from "./pending-destroys.ts";
import { isKept, type Size, sessionBytesMaxOf, sizeAfter, sizeOf } from "./session-size.ts";
import { shedRemovals } from "./shed-removals.ts";

/**
 * What a command under a lease depends on: the values of its keys, or only that they exist. A
 * `transaction` depends on the values of several keys, and its writes reach a peer together.
 */
export type Condition = "values" | "existence" | "transaction";

export interface SessionsOptions {
  /** The tag of this boot in stamps. */
  readonly tag: number;
  readonly idleMsDefault: number;
  readonly absoluteMsDefault: number;
  /** The configured size limit of one session. A small store has a lower one. */
  readonly sessionBytesMax: number;
}

interface Parts extends RenewalParts {
  readonly store: Store;
  readonly olderCopies: OlderCopies;
  readonly clock: HybridClock;
  readonly counters: Counters;
  readonly partitions: Pick<Partitions, "wasPartitioned">;
  readonly peers: Pick<PeerTable, "up">;
  readonly discovery: Pick<Discovery, "unreachable">;
  readonly hooks: SessionHooks;
}

/** The outcome when the session exists and nothing needs to be sent now. */
const onlyUsed: WriteOutcome = { applied: true, stamp: undefined, refusal: undefined };
const nothingWritten: WriteOutcome = { applied: false, stamp: undefined, refusal: undefined };
const use: RecordEdit = { keeps: "all", attributes: [], mayRenew: true, isSliding: true };

export interface SessionHooks {
  /** A write is about to be merged into this record. */
  willChange(record: StoredRecord, delta: SessionDelta): void;
  /** A write is to be sent to the peers. */
  changed(record: StoredRecord, stamp: Stamp, delta?: SessionDelta): void;
  /** One command has changed both records, and no peer must learn of one without the other. */
  movedTogether(source: StoredRecord, target: StoredRecord): void;
  /** Converts a time to the machine's clock, which may differ from the cluster's, for clients. */
  toMachineTime(wallMs: number): number;
  /** Whether a member may have writes that this node lacks for more than a moment. */
  mayBeBehind(): boolean;
}

/**
 * Executes the commands of this node's clients. Each write gets one stamp, is merged into the store
 * like a delta from a peer, and is then queued for sending. No command blocks.
 */
export class Sessions {
  /** Counts writes other than touches, so that a caller can tell whether it made one. */
  saves = 0;
  /** Counts the deletions that may be logouts, which are all but the releases of locks. */
  deletions = 0;
  /** Counts all writes that are to be sent in this turn. */
  writes = 0;
  readonly pendingDestroys: PendingDestroys;
  readonly causes = new Causes();
  readonly #options: SessionsOptions;
  readonly #store: Store;
  readonly #olderCopies: OlderCopies;
  readonly #clock: HybridClock;
  readonly #counters: Counters;
  readonly #renewalParts: RenewalParts;
  readonly #peers: Parts["peers"];
  readonly #discovery: Parts["discovery"];
  readonly #hooks: SessionHooks;
  #condition: Condition | undefined;
  #cause: Cause = "app";
  /** The first record that the running transaction has written. */
  #firstOfTransaction: StoredRecord | undefined;

  constructor(options: SessionsOptions, parts: Parts) {
    this.#options = options;
    this.#store = parts.store;
    this.#olderCopies = parts.olderCopies;
    this.#clock = parts.clock;
    this.#counters = parts.counters;
    this.#renewalParts = parts;
    this.#peers = parts.peers;
    this.#discovery = parts.discovery;
    this.#hooks = parts.hooks;
    this.pendingDestroys = new PendingDestroys(
      options.tag,
      parts.partitions,
      parts.counters,
      (id) => parts.store.records.hashOf(id),
    );
  }

  /** Runs a command that holds a lease, so that plain writes which it has not seen win. */
  conditionally<T>(condition: Condition, run: () => T): T {
    const outer = this.#condition;
    this.#condition = condition;
    try {
      return run();
    } finally {
      this.#condition = outer;
      if (outer === undefined) this.#firstOfTransaction = undefined;
    }
  }

  /** Runs commands, and records their cause for `sessioncast why`. Of nested calls, the outermost counts. */
  because<T>(cause: Cause, { wallMs }: Now, run: () => T): T {
    if (this.#cause !== "app") return run();
    const before = this.#clock.time;
    this.#cause = cause;
    try {
      return run();
    } finally {
      this.#cause = "app";
      const [first, last] = [Math.max(before + 1, stampTimeOf(wallMs)), this.#clock.time];
      if (last >= first) this.causes.note(first, last, cause, before);
    }
  }

  /** Call it when a step of the cluster time has shifted stamps. */
  restamped(): void {
    this.causes.restamped(this.#clock.time);
  }

  /** Returns the backdated stamps for a write, or undefined outside a conditional command. */
  backdating(id: string, present: Stamp, wallMs: number, begins = false): Backdating | undefined {
    return this.#condition && new Backdating(this.#store, id, present, wallMs, begins);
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
    return { record, expiresAtMs: this.#hooks.toMachineTime(expiresAtMs(record, ownDeadlineMs)) };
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
    const { tag } = this.#options;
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
    const { renewals } = this.#renewalParts;
    if (renewals.of(record) !== undefined) return;
    const stamp = visitStamp(begun, tag);
    const expiry = { ...record.expiry, stamp };
    this.#counters.store.returnsTold += 1;
    if (renewals.noteReturn(record, expiry)) return void this.#store.protect(id);
    const { ownDeadlineMs } = record;
    this.write(touchOf(id, expiry), wallMs, stamp, record);
    record.ownDeadlineMs = ownDeadlineMs;
    if (record.place === "sessions") this.#store.records.sessions.noteUse(record);
  }

  create(
    id: string,
    attributes: readonly NamedValue[],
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
    if (effect === "touched") this.#touch(held, lifetime.idleMs, this.stamp(wallMs), now);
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
    // A login's save follows its new id at once, and must keep the id's protection from eviction.
    const values = record.has(returnedMark.name) ? [returnedMark, ...attributes] : attributes;
    return this.#replace(record, values, lifetime, wallMs);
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
    const present = this.stamp(wallMs);
    const early = this.backdating(id, present, wallMs);
    const stamp = early?.ofPatch(record.newest) ?? present;
    const attributes: Attribute[] = stamped(set, stamp);
    for (const name of unset) {
      // The session stores for Node pass eviction protection to a new id by unsetting `returnedMark`.
      const isRemoved = record.attribute(name) !== undefined || name === returnedMark.name;
      if (isRemoved) attributes.push({ name, stamp, value: undefined });
    }
    const after = sizeAfter(record, attributes);
    const refusal = attributes.length > 0 ? this.#refusalOf(id, after, record) : undefined;
    if (refusal !== undefined) return refusal;
    const floor = shedRemovals(record, attributes, present.tag, wallMs, this.#hooks.mayBeBehind);
    if (floor === undefined && after.removals > limits.recentRemovalsMax) {
      // The markers are too recent for a floor. A replace drops them, but beats concurrent writes.
      const kept = overlay(record.attributes, attributes).filter(isKept);
      return this.#replace(record, kept, touch ? unchangedLifetime : undefined, wallMs);
    }
    if (attributes.length === 0)
      return touch ? this.#touch(record, undefined, present, now) : onlyUsed;
    const next = touch ? nextExpiry(record, undefined, present, wallMs) : undefined;
    const expiry = this.#used(record, next, wallMs);
    const delta = { id, life: undefined, floor, attributes, expiry };
    this.write(delta, wallMs, floor ?? present, record);
    return { applied: true, stamp, refusal: undefined };
  }

  touch(id: string, idleMs: number | undefined, now: Now): WriteOutcome {
    const record = this.#visible(id, now.wallMs);
    return record ? this.#touch(record, idleMs, this.stamp(now.wallMs), now) : nothingWritten;
  }

  /** Counts the idle timeout from a use that was `agoMs` ago, unless a later one is known. */
  touchLate(id: string, agoMs: number, { wallMs }: Now): WriteOutcome {
    const record = this.#visible(id, wallMs);
    if (record === undefined) return nothingWritten;
    const { renewals } = this.#renewalParts;
    const [stamp, usedMs] = [this.stamp(wallMs), wallMs - agoMs];
    const next = nextExpiry(record, undefined, stamp, usedMs);
    const held = renewals.of(record)?.expiry ?? record.expiry;
    if (next === undefined || !endsTooEarly(held, next)) return onlyUsed;
    // The renewal is stamped as of the use, so it loses against one that a peer has deferred since.
    if (!renewals.extend(record, next, usedMs)) {
      return this.write(touchOf(id, next), wallMs, stamp, record);
    }
    this.#noteUse(record, next, usedMs);
    return onlyUsed;
  }

  /**
   * Leaves a tombstone if the session is here, or if a partial record or a stub shows that it may be
   * elsewhere. An unknown id leaves none; if its session arrives later, it is ended then.
   */
  destroy(id: string, now: Now, ending: Ending = {}): WriteOutcome {
    const { wallMs } = now;
    const held = this.#store.find(id);
    const visible = held !== undefined && isVisible(held, wallMs);
    if (!visible) this.pendingDestroys.endSession(id, ending, now, this.#cause);
    // The earlier destroy may still be in flight, so this client must wait for peers too.
    if (
      held?.place === "tombstones" &&
      held.life.stamp.time > stampTimeOf(wallMs - protocolLimits.underWayMs)
    ) {
      this.saves += 1;
      this.writes += 1;
      if (held.life.stamp.tag !== this.#options.tag) this.#hooks.changed(held, held.life.stamp);
    }
    const isKnown =
      held === undefined ? this.#store.hasStub(id) || this.#store.lostEnds.has(id) : !held.hasEnded;
    if (!isKnown) return nothingWritten;
    let stamp = this.stamp(wallMs);
    if (ending.isBackdated && visible) stamp = releaseStamp(latestOf(held), stamp.tag);
    else this.deletions += 1;
    const endedMs = Math.min(wallMs, stampWallMs(stamp.time));
    const mayBeBrief = ending.isMinor && !ending.isLasting && held !== undefined;
    let end = tombstone(
      id,
      stamp,
      ending,
      mayBeBrief ? this.#olderCopies.termFor(held, endedMs) : 0,
    );
    if (ending.mayYield && visible && this.#condition && this.#condition !== "existence") {
      const early = new Backdating(this.#store, id, stamp, wallMs);
      const { floor, attributes } = early.ofDeletion(held);
      end = yielding({ ...end, attributes }, floor, early.ofExpiry);
    }
    return { ...this.write(end, wallMs, stamp), applied: visible };
  }

  /**
   * Keeps writes before a coming cutoff, until `adoptCutoff` or a peer's stamp moves the clock past it.
   * So the cutoff never falls within a command. Returns false if a later stamp was issued already.
   */
  expectCutoff(time: number): boolean {
    this.#clock.ceiling = time - limits.stampsBeforeCutoff;
    return this.#clock.issuedTime < time;
  }

  /**
   * Makes each write from now on later than a cutoff for `destroyAsOf`, which may be a peer's. Returns
   * false if that stamp time is too far ahead.
   */
  adoptCutoff(time: number, { wallMs }: Now): boolean {
    this.#clock.ceiling = Number.POSITIVE_INFINITY;
    if (!this.#clock.observe(time, wallMs)) return false;
    this.causes.note(time, time, "operator_all");
    return true;
  }

  /** Ends a record that began before the cutoff. The tombstone loses against any later life of its id. */
  destroyAsOf(record: StoredRecord, cutoff: number, kind: EndKind, { wallMs }: Now): void {
    const stamp = { time: cutoff, tag: this.#options.tag };
    // Several nodes may end the record. With its writer's tag, a late floor could erase the backdated
    // attributes of a conditional create that has followed another node's tombstone.
    const end = { ...tombstone(record.id, stamp, kind), floor: { time: cutoff, tag: 0 } };
    this.deletions += 1;
    this.write(end, wallMs, stamp, record);
  }

  get mayBeBehind(): boolean {
    for (const peer of this.#peers.up()) if (mayKnowMore(peer)) return true;
    return this.#discovery.unreachable().length > 0;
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
    const present = this.stamp(now.wallMs);
    // A tombstone with the present time would also end a later life of this id.
    const backdatedMs = this.pendingDestroys.backdatedMs(id, held, now, retentionMs);
    const stamp =
      backdatedMs === undefined
        ? present
        : lateDestroyStamp(session.life.stamp, backdatedMs, present);
    this.write(tombstone(id, stamp), now.wallMs, stamp);
    if (cause !== "app") this.causes.note(stamp.time, stamp.time, cause);
    if (!isNote(id)) this.#counters.store.endedOnArrival += 1;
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
    const stamp = this.stamp(wallMs);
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
    this.deletions += 1;
    this.write(tombstone(id, stamp), wallMs, stamp, record);
    const outcome = this.write(moved, wallMs, stamp);
    const target = this.#store.peek(newId);
    if (target !== undefined) this.#hooks.movedTogether(record, target);
    return outcome;
  }

  /**
   * Ends all sessions of an owner but one: "log out everywhere". Sessions that were started before
   * and have yet to arrive are ended when they do. Sessions that this node has evicted are left to
   * `OwnerSearch`, and the result says if there may be any. One call ends a bounded number of sessions.
   */
  destroyAll(owner: Value, except: string | undefined, now: Now): DestroyedAll {
    return this.because("logout_everywhere", now, () => this.#destroyAll(owner, except, now));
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
      last = this.stamp(wallMs);
      this.write(tombstone(id, last), wallMs, last);
    }
    this.deletions += ids.length;
    this.pendingDestroys.endOwner(owner, except, now, this.#cause);
    return { count: ids.length, stamp: last, complete: !this.#store.isIncomplete, more };
  }

  list(query: ListQuery, { wallMs }: Now): ListPage {
    return listSessions(this.#store, query, wallMs, (record) => this.#expiresAtMs(record));
  }

  /** The present size limit of one session. */
  get sessionBytesMax(): number {
    const { memory, isCache } = this.#store;
    return Math.min(this.#options.sessionBytesMax, sessionBytesMaxOf(memory.bytesMax, isCache));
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
    this.conditionally("values", () => this.write(revival, wallMs, this.stamp(wallMs), record));
  }

  #expiresAtMs(record: StoredRecord): number {
    return this.#hooks.toMachineTime(expiresAtMs(deadlinesOf(record), record.ownDeadlineMs));
  }

  #visible(id: string, wallMs: number): StoredRecord | undefined {
    const record = this.#store.find(id);
    if (record === undefined || !isVisible(record, wallMs)) return undefined;
    return record;
  }

  #start(
    id: string,
    values: readonly NamedValue[],
    lifetime: Lifetime,
    wallMs: number,
  ): WriteOutcome {
    const stamp = this.stamp(wallMs);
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
    return this.write(delta, wallMs, stamp);
  }

  /** Without a `lifetime`, the idle timeout does not restart. */
  #replace(
    record: StoredRecord,
    values: RecordEdit["attributes"],
    lifetime: Lifetime | undefined,
    wallMs: number,
  ): WriteOutcome {
    const stamp = this.stamp(wallMs);
    const attributes = stamped(values, stamp);
    const refusal = this.#refusalOf(record.id, sizeOf(attributes), record);
    if (refusal !== undefined) return refusal;
    const next = lifetime && nextExpiry(record, lifetime.idleMs, stamp, wallMs);
    const expiry = this.#used(record, next, wallMs);
    const delta = { id: record.id, life: undefined, floor: stamp, attributes, expiry };
    return this.write(delta, wallMs, stamp, record);
  }

  #touch(record: StoredRecord, idleMs: number | undefined, stamp: Stamp, now: Now): WriteOutcome {
    const expiry = nextExpiry(record, idleMs, stamp, now.wallMs);
    const effect = this.#classify(record, use, expiry, now);
    if (!isDue(effect)) return onlyUsed;
    return this.write(touchOf(record.id, expiry), now.wallMs, stamp, record, effect);
  }

  /** Classifies an edit, and extends the local deadline if nothing is sent now. */
  #classify(record: StoredRecord, edit: RecordEdit, next: Expiry | undefined, now: Now): Effect {
    const expiry = next && isNeededByPeers(record, next) ? next : undefined;
    const effect = classify(this.#renewalParts, record, edit, expiry, now);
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

  /**
   * Merges a write, and queues all changes from `stamp` on for sending. `held` saves a lookup. With
   * `hidden`, no client can see any copy of the record, so its expiry is not remembered.
   */
  write(
    delta: SessionDelta,
    wallMs: number,
    stamp: Stamp,
    held?: StoredRecord,
    effect: Effect | "hidden" = isUse(delta) ? "touched" : "saved",
  ): WriteOutcome {
    if (delta.life?.alive === true) this.pendingDestroys.cancel(delta.id);
    this.writes += 1;
    if (effect === "saved") this.saves += 1;
    if (held !== undefined) this.#hooks.willChange(held, delta);
    const found = held && this.#store.records.isCurrent(held) ? held : this.#store.find(delta.id);
    const marked = effect === "hidden" ? delta : this.#olderCopies.markWrite(found, delta, wallMs);
    const applied = this.#store.apply(marked, wallMs, found);
    // A session that ends the moment it starts is not worth keeping.
    if (applied === undefined) return { applied: true, stamp, refusal: undefined };
    const { record } = applied;
    if (record.dirtySince === undefined) {
      record.queuedTime = stampTimeOf(wallMs);
      this.#store.records.cacheWrite(record, marked.attributes);
    }
    if (this.#condition !== undefined) record.noteBackdated(delta);
    this.#hooks.changed(record, stamp, delta);
    if (this.#condition === "transaction") {
      this.#firstOfTransaction ??= record;
      const first = this.#firstOfTransaction;
      if (first !== record) this.#hooks.movedTogether(first, record);
    }
    return { applied: true, stamp, refusal: undefined };
  }

  /** Resends a record, whoever wrote it. An old create is omitted, since peers would refuse it. */
  resend(id: string, { wallMs }: Now): void {
    const held = this.#store.peek(id);
    if (held === undefined) return;
    if (held.dirtySince === undefined) held.queuedTime = stampTimeOf(wallMs);
    const oldTime = stampTimeOf(wallMs - this.#store.tombstoneRetentionMs / 2);
    const time = held.life.stamp.time < oldTime ? oldTime : earliestTime(held);
    this.#hooks.changed(held, { time, tag: this.#options.tag });
  }

  stamp(wallMs: number): Stamp {
    return { time: this.#clock.issue(wallMs), tag: this.#options.tag };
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

/** The attributes once `changes` are merged over `held`. */
function overlay(held: readonly Attribute[], changes: readonly Attribute[]): Attribute[] {
  const after = [...held];
  for (const change of changes) {
    const index = after.findIndex((attribute) => attribute.name === change.name);
    if (index < 0) after.push(change);
    else after[index] = change;
  }
  return after;
}

import type { Now } from "../../base/now.ts";
import { type Attribute, type Expiry, hasLife, type SessionDelta } from "../../session/record.ts";
import { type Stamp, stampWallMs } from "../../session/stamp.ts";
import { isYielding, tombstone } from "../../session/tombstone.ts";
import {
  concurrentFloor,
  isConcurrentFloor,
  isInFirstVisit,
  ownStampAfter,
  releaseStamp,
} from "../../session/write-stamps.ts";
import {
  classify,
  type Effect,
  isDue,
  type RecordEdit,
  type RenewalParts,
} from "../renewals/classify.ts";
import { deadlinesOf, expiresAtMs, isVisible } from "../store/expiry/lifetime.ts";
import { latestOf, type Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { ClusterTime } from "../time/cluster-time.ts";
import { type Backdating, isErased } from "./conditional-writes.ts";
import { touchOf } from "./next-expiry.ts";
import { isKept } from "./session-size.ts";
import type { Sessions } from "./sessions.ts";
import { shedRemovals } from "./shed-removals.ts";
import type { Writer } from "./writer.ts";

interface Parts extends RenewalParts {
  readonly store: Store;
  readonly writer: Writer;
  readonly sessions: Pick<Sessions, "visited">;
  readonly time: ClusterTime;
  mayBeBehind(): boolean;
}

/** A record together with its pending renewal. It is valid until that record is written. */
export interface Held {
  readonly record: StoredRecord;
  /** False if the record was destroyed or has expired, or if its create has not arrived. */
  readonly isVisible: boolean;
  /** The expiry time on the host's clock, or 0 for never. */
  readonly expiresAtMs: number;
  /** Deferred access times, which clients see in place of those in the record. */
  readonly access?: readonly Attribute[] | undefined;
}

/**
 * How an unused record is removed. `hidden` expires it without a trace, which is safe only if no
 * client can see its older copies either, as with flushed keys.
 */
export type Discard = "tombstone" | "expiry" | "hidden";

/** One write to one record. The caller has checked its size. */
export interface Edit extends RecordEdit {
  /** Whether the edit creates the record, replacing any tombstone. */
  readonly begins: boolean;
  /**
   * Which other attributes survive. `concurrent` keeps only recent writes of peers that are still in
   * flight, so that a record created on two nodes at once gets the attributes of both.
   */
  readonly keeps: "all" | "concurrent" | "none";
  /** The exact expiry time on the host's clock. 0 means never; undefined keeps the current one. */
  readonly expiresAtMs: number | undefined;
  /** Whether the configured absolute lifetime does not apply. */
  readonly isUnlimited?: true;
  /** Whether it makes a page to which nothing has linked, so that a backing store has no more of it. */
  readonly isNewPage?: true;
  /** Whether readers use the stamp as a timestamp, so that it must not be backdated. */
  readonly isTimed?: true;
  /** Whether it ends other records, and so may be a logout. */
  readonly isDeletion?: true;
  /** Whether readers notice a change only by the times of the attributes' stamps. */
  readonly movesTimes?: true;
}

/**
 * The primitive commands on which Redis keys are built. Unlike in `Sessions`, a record has a fixed
 * deadline and no idle timeout. No release applies a touch window to such a deadline, so the record
 * expires at the same moment on all nodes, and using it does not extend it.
 */
export class KeyCommands {
  readonly #store: Store;
  readonly #writer: Writer;
  readonly #parts: Parts;
  readonly #absoluteMs: number;

  constructor(parts: Parts, absoluteMs: number) {
    this.#store = parts.store;
    this.#writer = parts.writer;
    this.#parts = parts;
    this.#absoluteMs = absoluteMs;
  }

  machineMs({ wallMs }: Now): number {
    return this.#parts.time.onMachine(Math.floor(wallMs));
  }

  /** `isUse`: whether the lookup updates the LRU order. */
  lookUp(id: string, isUse: boolean, now: Now, mayBeStale = false): Held | undefined {
    const record = isUse ? this.#store.find(id) : this.#store.peek(id);
    if (record === undefined || (!mayBeStale && this.#store.backing.isStale(record)))
      return undefined;
    const isThere = isVisible(record, now.wallMs) && !isErased(record);
    const begun = record.life.stamp;
    if (isUse && isThere && isInFirstVisit(latestOf(record), begun.time)) {
      this.#parts.sessions.visited(id, begun, true, now, record);
    }
    const renewal = this.#parts.renewals.of(record);
    const ownMs = Math.max(record.ownDeadlineMs ?? 0, renewal?.expiry?.idleDeadlineMs ?? 0);
    const endMs = expiresAtMs(deadlinesOf(record), ownMs);
    return {
      record,
      isVisible: isThere,
      expiresAtMs: this.#parts.time.onMachine(endMs),
      access: renewal?.access,
    };
  }

  /** Returns the record's latest stamp after the edit. `held` is a fresh result of `lookUp`. */
  edit(id: string, held: Held | undefined, edit: Edit, now: Now): Stamp {
    const { wallMs } = now;
    const record = held?.record;
    // Skips one stamp: its time may equal the floor's, which is reserved for conditional writes.
    if (edit.keeps === "concurrent") this.#writer.stamp(wallMs);
    const stamp = this.#writer.stamp(wallMs);
    const expiry = this.#expiry(edit.expiresAtMs, stamp, now);
    let effect: Effect | undefined;
    if (held !== undefined && !edit.begins) {
      const judged = held.isVisible ? edit : { ...edit, mayRenew: false };
      effect = classify(this.#parts, held.record, judged, expiry, now);
      if (!isDue(effect)) return held.record.newest;
    }
    const attributes = edit.attributes.map(({ name, value }) => ({ name, stamp, value }));
    const absoluteMs = edit.isUnlimited ? 0 : this.#absoluteMs;
    const absoluteDeadlineMs = absoluteMs === 0 ? 0 : Math.floor(wallMs) + absoluteMs;
    const life = edit.begins ? { stamp, alive: true, absoluteDeadlineMs } : undefined;
    let floor: Stamp | undefined;
    let since = stamp;
    if (edit.keeps === "none") floor = stamp;
    else if (edit.keeps === "concurrent") {
      const isHeld = record !== undefined && hasLife(record);
      const lastTime = isHeld ? lastTimeOf(record) : this.#store.expiredTime(id);
      floor = concurrentFloor(lastTime, wallMs);
    } else if (record !== undefined) {
      floor = shedRemovals(record, attributes, stamp.tag, wallMs, this.#parts.mayBeBehind);
      since = floor ?? stamp;
    }
    let delta: SessionDelta = { id, life, floor, attributes, expiry };
    const early = !edit.isTimed && this.#writer.backdating(id, stamp, wallMs, edit.begins);
    if (early) delta = backdated(delta, stamp, early, record, edit);
    this.#writer.write(delta, wallMs, since, record, effect);
    if (edit.isDeletion) this.#writer.deletions += 1;
    if (edit.isNewPage) this.#store.backing.markWhole(id);
    return stamp;
  }

  /** Applies the edit only if it can be deferred or skipped. Returns whether it was applied. */
  renew({ record, isVisible }: Held, edit: Edit, now: Now): boolean {
    if (edit.begins || !isVisible) return false;
    const expiry = this.#expiry(edit.expiresAtMs, this.#writer.stamp(now.wallMs), now);
    return !isDue(classify(this.#parts, record, edit, expiry, now));
  }

  /** Whether every node has the content of this record, and so all that was written with it. */
  isOnAllPeers({ record }: Held, now: Now): boolean {
    return this.#parts.replication.isOnAllPeers(record, now.monotonicMs);
  }

  /** Retention counts from a tombstone's stamp, and must not run out before peers receive it. */
  mayBackdateEnd({ record }: Held, { wallMs }: Now): boolean {
    return wallMs - stampWallMs(latestOf(record)) < this.#store.tombstoneRetentionMs / 2;
  }

  /** Removes an unused record. The stamp is backdated, so that a create in flight wins. */
  discard({ record }: Held, by: Discard, { wallMs }: Now): void {
    const { id } = record;
    const stamp = releaseStamp(latestOf(record), this.#writer.stamp(wallMs).tag);
    const expiry = { stamp, idleMs: 0, idleDeadlineMs: Math.floor(wallMs) };
    const end = by === "tombstone" ? tombstone(id, stamp, { isMinor: true }) : touchOf(id, expiry);
    this.#writer.write(end, wallMs, stamp, record, by === "hidden" ? by : undefined);
  }

  #expiry(machineMs: number | undefined, stamp: Stamp, now: Now): Expiry | undefined {
    if (machineMs === undefined) return undefined;
    const endMs = machineMs - (this.machineMs(now) - Math.floor(now.wallMs));
    const idleDeadlineMs = machineMs === 0 ? 0 : Math.min(endMs, Number.MAX_SAFE_INTEGER);
    return { stamp, idleMs: 0, idleDeadlineMs };
  }
}

/** The floor time that clears the record, but keeps writes that raced with a yielding deletion. */
function lastTimeOf(record: StoredRecord): number {
  return isYielding(record.life) && !record.some(isKept) ? record.floor.time : latestOf(record);
}

/** Backdates every component of a conditional write that has the stamp `present`. */
function backdated(
  delta: SessionDelta,
  present: Stamp,
  early: Backdating,
  held: StoredRecord | undefined,
  { movesTimes }: Edit,
): SessionDelta {
  const isOfThisTurn = held !== undefined && held.life.stamp.time >= (held.dirtySince ?? Infinity);
  const whole = delta.floor === present ? early.ofWhole : undefined;
  const floor = whole ?? delta.floor;
  const attributes = delta.attributes.map((each) => {
    if (each.stamp !== present) return each;
    const stamp = whole ?? early.ofAttribute(each.name, floor);
    return { ...each, stamp: movesTimes ? ownStampAfter(stamp, present) : stamp };
  });
  // A concurrent create of a collection sets "no TTL", which must not override the first TTL.
  const isFirstTtl = isOfThisTurn && isConcurrentFloor(held.floor) && delta.attributes.length === 0;
  const expiry = delta.expiry && { ...delta.expiry, stamp: isFirstTtl ? present : early.ofExpiry };
  return { ...delta, floor, attributes, expiry };
}

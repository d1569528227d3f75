import {
  type Attribute,
  type Expiry,
  hasLife,
  names,
  type SessionDelta,
} from "../../session/record.ts";
import { compareStamps, type Stamp } from "../../session/stamp.ts";
import { renewalStamp } from "../../session/write-stamps.ts";
import type { Counters } from "../counters.ts";
import { idleEndMs, isVisible } from "../store/expiry/lifetime.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { OutgoingStream } from "../stream/outgoing-stream.ts";
import { limits } from "./limits.ts";

/** The changes of a renewal: the expiry of a record, attributes with access times, or both. */
export interface Renewal {
  readonly expiry?: Expiry | undefined;
  readonly access?: readonly Attribute[] | undefined;
}

interface Deferred extends Renewal {
  /** The create stamp of the renewed session, since a new session may reuse the id. */
  readonly begun: Stamp;
}

interface Parts {
  /** The tag in this node's stamps. */
  readonly tag: number;
  readonly store: Store;
  readonly counters: Counters;
  readonly stream: OutgoingStream;
  /** Whether deferring is enabled, and the node is ready and not stopping. */
  defersRenewals(): boolean;
  /** A renewal was merged into this record. */
  renewed(record: StoredRecord, delta: SessionDelta): void;
}

/** Whether enough lifetime is left for a renewal to be deferred. */
export function isFarFromEnd(leftMs: number, ttlMs: number): boolean {
  return leftMs >= Math.max(limits.renewalLeftMsMin, ttlMs / 2);
}

/**
 * Batches renewals, the writes that only extend a session's lifetime, and sends them within a second,
 * with a heartbeat, which wakes the peers anyway. Until then they stay outside the store. So the
 * digests of all nodes stay equal, and the disk or backing store also gets them in one batch. A session
 * that is renewed several times meanwhile, as by the requests of one page, is merged and sent once.
 *
 * A peer does not know of a deferred renewal, and its clock may be behind, yet its next write must
 * win. So a renewal is stamped as early as possible: further in the past than clocks can differ, or
 * directly after the stamp that it replaces.
 */
export class Renewals {
  readonly #parts: Parts;
  #deferred = new Map<string, Deferred>();
  /** How many of the oldest renewals belong to the batch that is being sent. */
  #dueCount = 0;
  #isSuspended = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** False during a send backlog: the stream coalesces writes, but renewals would pile up. */
  get isOpen(): boolean {
    const { stream, defersRenewals } = this.#parts;
    return !this.#isSuspended && !stream.hasLeftovers && defersRenewals();
  }

  get size(): number {
    return this.#deferred.size;
  }

  /** Whether the batch is large, or peers need it soon to tell returning users from those to evict. */
  get isBusy(): boolean {
    return this.size > (this.#parts.store.eviction.hasEvicted ? 0 : limits.renewalsInStepMax);
  }

  get isFull(): boolean {
    return this.#deferred.size >= limits.renewalBatchMax;
  }

  /** Whether `sendSlice` has work. */
  get hasDue(): boolean {
    return this.isFull || (this.#dueCount > 0 && !this.#parts.stream.hasLeftovers);
  }

  /** Runs commands without deferring, because a client waits for their replication. */
  suspend<T>(run: () => T): T {
    const wasSuspended = this.#isSuspended;
    this.#isSuspended = true;
    try {
      return run();
    } finally {
      this.#isSuspended = wasSuspended;
    }
  }

  /** Returns a live record's deferred renewal, without what later writes have replaced. */
  of(record: StoredRecord): Renewal | undefined {
    const deferred = this.#deferred.size > 0 ? this.#deferred.get(record.id) : undefined;
    if (deferred === undefined || !isOfLife(deferred, record)) return undefined;
    const { expiry, access } = deferred;
    return {
      expiry: expiry && isLater(expiry, record.expiry) ? expiry : undefined,
      access: access?.filter((each) => isLater(each, record.attribute(each.name))),
    };
  }

  /** Defers a later deadline. Returns false if it must be written now. */
  extend(record: StoredRecord, next: Expiry, wallMs: number): boolean {
    const { idleMs, idleDeadlineMs } = next;
    const nextEndMs = idleEndMs(next);
    const leftMs = idleEndMs(record.expiry) - wallMs;
    if (!this.isOpen || !isFarFromEnd(leftMs, nextEndMs - wallMs)) return false;
    const before = this.of(record);
    if (nextEndMs < idleEndMs(before?.expiry ?? record.expiry)) return false;
    const stamp = renewalStamp(record.expiry.stamp, record.life.stamp, this.#parts.tag, wallMs);
    if (stamp === undefined) return false;
    this.#defer(record, { stamp, idleMs, idleDeadlineMs }, before?.access);
    return true;
  }

  /** Defers new values of attributes that the record has. Returns false if they have to be written. */
  access(
    record: StoredRecord,
    times: readonly Pick<Attribute, "name" | "value">[],
    wallMs: number,
  ): boolean {
    if (!this.isOpen) return false;
    const access: Attribute[] = [];
    for (const { name, value } of times) {
      const held = record.attribute(name);
      const stamp = held && renewalStamp(held.stamp, record.life.stamp, this.#parts.tag, wallMs);
      if (stamp === undefined || value === undefined) return false;
      access.push({ name, stamp, value });
    }
    const before = this.of(record);
    for (const each of before?.access ?? []) if (!names(access, each.name)) access.push(each);
    this.#defer(record, before?.expiry, access);
    return true;
  }

  /** Returns a function that rolls back this id's later renewals. It is valid for this turn. */
  checkpoint(id: string): () => void {
    const before = this.#deferred.get(id);
    return () => {
      if (before === undefined) this.#deferred.delete(id);
      else this.#deferred.set(id, before);
    };
  }

  /** Defers the touch of `Sessions.visited`. Returns false if it must be written now. */
  noteReturn(record: StoredRecord, expiry: Expiry): boolean {
    if (!this.isOpen) return false;
    this.#defer(record, expiry, undefined);
    return true;
  }

  /** Makes all that is deferred so far due. What a send backlog has left of the last batch waits no longer. */
  beginBatch(wallMs: number): void {
    if (this.#dueCount > 0) this.#sendOldest(this.#dueCount, wallMs);
    this.#dueCount = this.#deferred.size;
  }

  /** Merges the oldest of the renewals that are due, and gives them to the stream. */
  sendSlice(wallMs: number): void {
    const count = this.isFull ? this.#deferred.size : this.#dueCount;
    if (count > 0) this.#sendOldest(Math.min(count, limits.renewalSliceMax), wallMs);
  }

  /** Merges all that is deferred, and gives it to the stream. */
  flush(wallMs: number): void {
    if (this.#deferred.size > 0) this.#sendOldest(this.#deferred.size, wallMs);
  }

  #sendOldest(count: number, wallMs: number): void {
    let left = count;
    for (const [id, deferred] of this.#deferred) {
      if (left-- === 0) break;
      this.#deferred.delete(id);
      const { expiry, access } = deferred;
      const attributes = access ?? [];
      const delta = { id, life: undefined, floor: undefined, attributes, expiry };
      if (!this.#merge(delta, deferred, wallMs)) continue;
      this.#parts.counters.stream.renewalsSent += 1;
      this.#parts.stream.send(delta);
    }
    this.#dueCount = Math.max(0, this.#dueCount - count);
    // In V8, a long-lived Map's discarded tables would keep their entries alive until a major GC.
    if (this.#deferred.size === 0) this.#deferred = new Map();
  }

  #defer({ id, life }: StoredRecord, expiry: Renewal["expiry"], access: Renewal["access"]): void {
    this.#parts.counters.stream.renewalsDeferred += 1;
    this.#deferred.set(id, { begun: life.stamp, expiry, access });
  }

  /** Returns whether peers need the delta. They do even if this node has evicted the record. */
  #merge(delta: SessionDelta, deferred: Deferred, wallMs: number): boolean {
    const { store, renewed } = this.#parts;
    const held = store.peek(delta.id);
    if (held === undefined && store.hasStub(delta.id)) {
      store.markStubStale(delta);
      return true;
    }
    const isOver = held && hasLife(held) && !(isOfLife(deferred, held) && isVisible(held, wallMs));
    if (isOver) return false;
    const ownDeadlineMs = held?.ownDeadlineMs;
    const { record, changed } = store.apply(delta, wallMs, held) ?? {};
    if (record === undefined || !changed) return false;
    record.ownDeadlineMs = ownDeadlineMs;
    if (record.place === "sessions") store.records.sessions.noteUse(record);
    renewed(record, delta);
    return true;
  }
}

function isOfLife({ begun }: Deferred, { life }: StoredRecord): boolean {
  return compareStamps(begun, life.stamp) === 0;
}

function isLater(renewed: { stamp: Stamp }, held: { stamp: Stamp } | undefined): boolean {
  return held !== undefined && compareStamps(renewed.stamp, held.stamp) > 0;
}

import { lru } from "../../base/lru.ts";
import { ownerName } from "../../base/stored-names.ts";
import type { Content, DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import type { BootId } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Hash64, HashKey } from "../../session/fingerprint.ts";
import { keptFromMs } from "../../session/keep-mark.ts";
import { mergeHead } from "../../session/merge.ts";
import {
  hasLife,
  isNote,
  latestTime,
  type SessionDelta,
  type SessionState,
  valueBytesOf,
} from "../../session/record.ts";
import { type Correction, earliestTime, restamp } from "../../session/restamp.ts";
import { compareStamps, stampTimeOf, stampWallMs } from "../../session/stamp.ts";
import type { Counters } from "../counters.ts";
import { changeOf, isUse, mayChangeOwner, type Observer, type OwnerObserver } from "./change.ts";
import { DigestTrie } from "./digest/digest-trie.ts";
import { isDead, laterSlot, Stubs, unknownFingerprint } from "./digest/stubs.ts";
import { type CapacityBounds, StoreCapacity, type StoreMemory } from "./eviction/capacity.ts";
import { cachePolicy, type EvictionPolicy } from "./eviction/policy.ts";
import { RecordsInUse } from "./eviction/records-in-use.ts";
import type { Segment } from "./eviction/segments.ts";
import { StubPolicy } from "./eviction/stub-policy.ts";
import { ExpiryQueue } from "./expiry/expiry-queue.ts";
import { currentSlot, isPast, slotOf } from "./expiry/expiry-wheel.ts";
import { Horizon } from "./expiry/horizon.ts";
import { latestEndMs } from "./expiry/lifetime.ts";
import { Journal } from "./journal.ts";
import { limits } from "./limits.ts";
import { LiveSessions, type OriginOf, ownerOf } from "./packed/live-sessions.ts";
import { Records } from "./packed/records.ts";
import { StoredRecord } from "./stored-record.ts";

export interface StoreOptions extends CapacityBounds {
  readonly hashKey: HashKey;
  readonly tombstoneRetentionMs: number;
  readonly stubsMax: number;
  readonly originOf?: OriginOf;
}

/** A record that has left the store, and is kept until a backing store has it. */
export interface Spilled {
  readonly leaf: number;
  readonly idHash: Readonly<Hash64>;
  state: SessionState;
}

/** The store's interface to the backing store whose cache it is; see core/backing/. */
export interface StoreBacking {
  readonly backlog: {
    readonly size: number;
    spilled(id: string): SessionState | undefined;
    spilledOf(leaf: number): readonly Spilled[];
  };
  /** Whether the record has changes that may not be stored, and should not be evicted. */
  isPinned(record: StoredRecord): boolean;
  /** Called before a record is removed from memory. No stub of it is kept. */
  leaving(record: StoredRecord): void;
  freed(row: number): void;
  /** Whether the backing store may have a newer state, so that clients must not see this one. */
  isStale(record: StoredRecord): boolean;
  /** Lets clients see a new record before the backing store was asked for its id. */
  markWhole(id: string): void;
  /** Called for a record that was read from a disk or an imported file. */
  restored(record: StoredRecord): void;
  /** About how many records may be in the memory of nodes only. */
  unsavedCount(): number;
  /** Whether the peer may lack some unsaved records, or not know that they need saving. */
  hasUnsharedWith(peer: BootId): boolean;
}

export interface StoreHooks {
  /** A record was evicted, and at most a stub of it is left. */
  evicted(id: string): void;
  backing(): StoreBacking;
}

/**
 * All sessions that this node knows. Live ones are limited by memory and by count; see
 * `StoreCapacity`. Destroyed ones remain as tombstones, with their own limits, or a late update
 * would revive them. `eviction` decides what is left of a record that does not fit. Every change
 * updates the digest.
 */
export class Store {
  readonly isCache: boolean;
  readonly eviction: EvictionPolicy;
  readonly trie = new DigestTrie();
  readonly horizon = new Horizon();
  readonly stubs: Stubs;
  readonly live: LiveSessions;
  readonly records: Records;
  readonly #capacity: StoreCapacity;
  readonly #expiryQueue: ExpiryQueue;
  readonly journal = new Journal();
  readonly inUse = new RecordsInUse();
  /** When evicted records end that no peer had, or 0 for never. A disk may still have them. */
  readonly lostEnds = lru<string, number>(limits.lostEndsMax);
  readonly #hooks: StoreHooks;
  readonly #expiredTimes = lru<string, number>(limits.shortLivesMax);
  /** Without an observer, reporting changes costs nothing. */
  #observer: Observer | undefined;
  #ownerObserver: OwnerObserver | undefined;
  #isLoading = false;
  #changedTime = Number.POSITIVE_INFINITY;
  #forgottenTime = 0;
  /** The time of the last merge or sweep. */
  #wallMs = 0;

  constructor(options: StoreOptions, codec: DeltaCodec, counters: Counters, hooks: StoreHooks) {
    this.#hooks = hooks;
    this.records = new Records(codec, options.hashKey, this.trie);
    const { sessions, tombstones } = this.records;
    this.live = new LiveSessions(sessions, options.originOf);
    this.#expiryQueue = new ExpiryQueue(this.records, options.tombstoneRetentionMs);
    this.stubs = new Stubs(this.trie, options.stubsMax, counters.store);
    this.#capacity = new StoreCapacity(options, sessions, tombstones, {
      read: (row) => this.records.read(row),
      evicted: (record, from) => this.#evicted(record, from),
      isPinned: (record) => this.backing.isPinned(record),
      isInUse: (record) => this.inUse.has(record.id),
      hasOldExpired: () =>
        isPast(
          keptFromMs(this.records.oldestTombstone("expired")) + this.tombstoneRetentionMs,
          this.#wallMs,
        ),
      dropTombstone: (among, put) => this.#dropTombstone(this.records.oldestTombstone(among), put),
    });
    this.isCache = options.isCache === true;
    this.eviction = this.isCache
      ? cachePolicy(counters)
      : new StubPolicy({
          records: this.records,
          stubs: this.stubs,
          capacity: this.#capacity,
          expiryQueue: this.#expiryQueue,
          horizon: this.horizon,
          counters: counters.store,
        });
  }

  get backing(): StoreBacking {
    return this.#hooks.backing();
  }

  /** Sets the observer. Changes of notes are reported as `touched`, only to invalidate caches. */
  observe(observer: Observer): void {
    this.#observer = (id, change, state, end) =>
      isNote(id) ? observer(id, "touched") : observer(id, change, state, end);
  }

  observeOwners(observer: OwnerObserver): void {
    this.#ownerObserver = observer;
  }

  /** How long clients see a tombstone. It may be kept for longer; see `Tombstones`. */
  get tombstoneRetentionMs(): number {
    return this.#expiryQueue.retentionMs;
  }

  /** Changes how long tombstones are kept, including those that are there already. */
  retainTombstones(retentionMs: number, wallMs: number): void {
    const isLess = retentionMs < this.#expiryQueue.retentionMs;
    this.#expiryQueue.retentionMs = retentionMs;
    if (isLess) this.#expiryQueue.loweredMs = wallMs;
    if (isLess) this.stubs.endDeadBy(slotOf(wallMs + retentionMs));
    else this.#reviewAged(wallMs);
  }

  /** Makes aged tombstones young again, after the retention has grown or the time has gone back. */
  #reviewAged(wallMs: number): void {
    if (this.records.tombstones.agedSize === 0) return;
    for (const record of this.records.tombstones.all()) {
      if (record.place !== "aged" || this.#expiryQueue.isAged(record, wallMs)) continue;
      this.#repackTombstone(this.records.current(record), wallMs);
    }
  }

  #repackTombstone(record: StoredRecord, wallMs: number): void {
    record.detach();
    this.records.mergeWhole(record);
    this.records.packTombstone(record, this.#expiryQueue.isAged(record, wallMs));
  }

  /** The latest stamp time in any record that has left this store, and that peers may still have. */
  get forgottenTime(): number {
    return this.#forgottenTime;
  }

  /** The record of a session, dead or alive. This counts as a use; see `StoreCapacity.used`. */
  find(id: string): StoredRecord | undefined {
    const record = this.peek(id);
    if (record !== undefined && record.row > 0) this.#capacity.used(record.row);
    return record;
  }

  /** Like `find`, without counting as a use. */
  peek(id: string): StoredRecord | undefined {
    return this.records.find(id);
  }

  /** Opens a session for reading in place, unless it was destroyed. This counts as a use. */
  open(id: string): { record: RecordReader; ownDeadlineMs: number | undefined } | undefined {
    const { sessions } = this.records;
    const row = sessions.find(id, this.records.hashOf(id));
    if (row === 0) return undefined;
    this.#capacity.used(row);
    const record = sessions.open(row);
    return { record, ownDeadlineMs: sessions.ownDeadlineMs(row, record.idleDeadlineMs) };
  }

  /** Promotes a session whose user has returned. Returns false if it was promoted already. */
  protect(id: string): boolean {
    const row = this.records.sessions.find(id, this.records.hashOf(id));
    return row > 0 && this.#capacity.protect(row);
  }

  /** Whether there is a record, dead or alive. This does not count as a use. */
  has(id: string): boolean {
    return this.records.has(id);
  }

  /** Whether there is only an expired record or aged tombstone. A peer may have a live record. */
  hasExpired(id: string): boolean {
    return this.records.tombstones.hasExpired(id, this.records.hashOf(id));
  }

  /** Like `has`, but ignores an expired record, since a peer may have renewed it. */
  knows(id: string): boolean {
    return this.has(id) && !this.hasExpired(id);
  }

  /**
   * Whether only peers can tell if the session exists: it has a stub, some stub was dropped, or an
   * update arrived before its create.
   */
  needsFetch(id: string): boolean {
    if (!this.isIncomplete) return false;
    if (this.has(id)) return this.isPartial(id);
    return this.stubs.isIncomplete || this.stubs.has(this.records.hashOf(id));
  }

  /** Whether the record is held, but peers may have its create or a later state. */
  isPartial(id: string): boolean {
    const { sessions } = this.records;
    const row = sessions.partialCount > 0 ? sessions.find(id, this.records.hashOf(id)) : 0;
    return row > 0 && sessions.isPart(row);
  }

  /** Whether a tombstone has attributes that were written after the deletion. */
  isUpdatedAfterEnd(id: string): boolean {
    const ended = this.records.tombstones.find(id, this.records.hashOf(id));
    if (ended?.life.alive !== false || ended.count === 0) return false;
    // Removal marks that the deletion itself wrote do not count.
    return ended.some((each) => valueBytesOf(each) >= 0 || each.stamp.time > ended.life.stamp.time);
  }

  /** Whether there may be sessions that this node does not hold, whatever their ids. */
  get isIncomplete(): boolean {
    return this.stubs.size > 0 || this.stubs.isIncomplete || this.records.sessions.partialCount > 0;
  }

  /** Whether the session was evicted, so that there is only a stub of it. */
  hasStub(id: string): boolean {
    return this.stubs.size > 0 && !this.has(id) && this.stubs.has(this.records.hashOf(id));
  }

  /** The stamp time of a deletion of which only a stub is left, rounded up to an expiry slot. */
  droppedTombstoneTime(id: string): number | undefined {
    const stub = this.stubs.dead > 0 ? this.stubs.find(this.records.hashOf(id)) : undefined;
    if (stub === undefined || !isDead(stub)) return undefined;
    const deletedMs = stub.endSlot * protocolLimits.expirySlotMs - this.tombstoneRetentionMs;
    // A stub that outlasts the retention is that of an expired record.
    if (deletedMs > this.#wallMs + 2 * protocolLimits.expirySlotMs) return undefined;
    return stampTimeOf(Math.max(0, deletedMs));
  }

  /**
   * The time of the last write to a short-lived record that has expired here, or 0. A peer whose
   * clock is behind still holds that record, and would merge it into a new one of the same id.
   */
  expiredTime(id: string): number {
    return this.#expiredTimes.peek(id) ?? 0;
  }

  /** Records that no peer has the session. A partial record stays, but no longer causes fetches. */
  nobodyHas(id: string): void {
    this.records.settle(id);
    if (!this.hasStub(id)) return;
    const idHash = this.records.hashOf(id);
    this.lostEnds.set(id, (this.stubs.find(idHash)?.endSlot ?? 0) * protocolLimits.expirySlotMs);
    this.stubs.drop(idHash);
  }

  /**
   * Merges a delta from a client or a peer; the record replaces any stub of the session. `found` is
   * the record if the caller has looked it up; it is looked up again if anything has changed since.
   * Returns the record and whether it changed, or undefined if it has expired and was not stored.
   */
  apply(
    delta: SessionDelta,
    wallMs: number,
    found?: StoredRecord,
  ): { record: StoredRecord; changed: boolean } | undefined {
    this.#wallMs = wallMs;
    const isCurrent = found !== undefined && this.records.isCurrent(found);
    const held = isCurrent ? found : this.find(delta.id);
    const record = held ?? new StoredRecord(delta.id, this.records.hashOf(delta.id));
    const { expiry, floor } = record;
    // To observers an expired record has ended, and a renewal from a peer creates it again.
    const life = record.place === "expired" ? { ...record.life, alive: false } : record.life;
    const difference = { high: 0, low: 0 };
    let merged = mergeHead(record, delta, record.idHash, difference);
    // Observers get the attributes that a session had before it was destroyed.
    const before = life.alive && !record.life.alive ? record.attributes : undefined;
    if (this.records.merge(record, merged === "nothing", delta.attributes, difference))
      merged = "content";
    // A keep mark does not count as content, so only the fingerprint reveals it.
    else if (merged === "nothing" && (difference.high | difference.low) !== 0) merged = "use";
    const changed = merged !== "nothing";
    let wasStub = false;
    if (held === undefined) {
      if (!changed || isPast(this.#forgetAtMs(record, delta), wallMs)) {
        this.#forgottenTime = Math.max(this.#forgottenTime, latestTime(delta));
        return undefined;
      }
      wasStub = this.stubs.drop(record.idHash);
      record.gaveUp = wasStub || this.stubs.isIncomplete;
    }
    if (!changed) return { record, changed };
    // The journal gets an old copy as a tombstone, so it stays ended if a load misses the earlier tombstone.
    const isOldCopy = delta.life?.alive && !record.life.alive;
    this.journal.changed(isOldCopy ? { ...delta, life: record.life, floor: record.floor } : delta);
    this.trie.toggle(record.leaf, difference);
    if (record.expiry !== expiry) record.ownDeadlineMs = undefined;
    // The sweep reports when a live record expires. One that arrives expired is never reported.
    const isExpired = !life.alive && this.#expiryQueue.isKeptExpired(record, wallMs);
    this.#pack(record, life.alive, mayChangeOwner(delta));
    // The renewal of an idle timeout cannot change a record's origin, which takes several scans to tell.
    const isRenewal = merged === "use" && expiry.idleMs > 0 && record.expiry.idleMs > 0;
    if (life.alive && record.life.alive && !isRenewal) this.live.changed(record);
    const completesPart = held !== undefined && life.stamp.time === 0 && record.life.alive;
    if (completesPart && isPast(this.#expiryQueue.forgetAtMs(record), wallMs)) {
      // The part was a late write to a session that has expired. A sweep would announce that again.
      this.#unlink(record);
      return undefined;
    }
    if (merged === "content" && !this.#isLoading) {
      this.#changedTime = Math.min(this.#changedTime, record.newest.time);
    }
    if (isExpired) this.#keepExpired(record);
    else {
      if (record.row > 0) {
        if (life.stamp.time === 0) this.records.sessions.setPart(record.row, !hasLife(record));
        this.#expiryQueue.schedule(record, wallMs);
      }
      // A record that replaces its stub is not new to observers, so only a destroy is reported.
      const isDestroyed = hasLife(record) && !record.life.alive;
      const change = wasStub ? isDestroyed && "destroyed" : changeOf(record, merged, life);
      if (this.#isLoading && life.stamp.time === 0) this.#observer?.(record.id, "touched");
      else if (change === "destroyed") {
        const ended = new StoredRecord(record.id, record.idHash);
        Object.assign(ended, { life, floor, expiry, attributes: before ?? [] });
        this.#observer?.(record.id, change, ended, record.life);
      } else if (change) this.#observer?.(record.id, change, record);
    }
    this.#capacity.put(record, this.#isLoading);
    this.records.compact();
    return { record, changed };
  }

  /** Like `apply`, for a live session that is packed already, and of which nothing is here. */
  insert(record: StoredRecord, content: Content, wallMs: number): void {
    this.#wallMs = wallMs;
    this.records.packSession(record, content);
    this.live.add(record);
    this.#changedTime = Math.min(this.#changedTime, record.newest.time);
    this.#expiryQueue.schedule(record, wallMs);
    this.#observer?.(record.id, "created", record);
    this.#capacity.put(record);
  }

  /** A lower bound of `newest` over all records whose content changed since `takeChangedTime`. */
  get changedTime(): number {
    return this.#changedTime;
  }

  takeChangedTime(): number {
    const time = this.#changedTime;
    this.#changedTime = Number.POSITIVE_INFINITY;
    return time;
  }

  /** Like `apply`, for a record from the backing store, which observers do not see as created. */
  load(whole: SessionDelta, wallMs: number): ReturnType<Store["apply"]> {
    this.#isLoading = true;
    const applied = this.apply(whole, wallMs);
    this.#isLoading = false;
    return applied;
  }

  /** When to remove a record that was merged with this delta, but is not packed yet. */
  #forgetAtMs(record: StoredRecord, delta: SessionDelta): number {
    if (hasLife(record)) return this.#expiryQueue.forgetAtMs(record);
    const { id, life, floor, expiry } = record;
    const attributes = [...record.attributes, ...delta.attributes];
    return this.#expiryQueue.forgetAtMs({ id, life, floor, expiry, attributes });
  }

  /** Packs a merged record as a session or a tombstone, and updates the live index. */
  #pack(record: StoredRecord, wasAlive: boolean, mayHaveNewOwner: boolean): void {
    const { alive } = record.life;
    const last = wasAlive && (mayHaveNewOwner || !alive) ? record.attribute(ownerName) : undefined;
    const lastOwner = last?.value;
    const stays = last !== undefined && compareStamps(last.stamp, record.floor) >= 0;
    const hasNewOwner =
      alive &&
      wasAlive &&
      mayHaveNewOwner &&
      (this.records.mergedOwner ?? (stays ? last : undefined))?.value !== lastOwner;
    if (hasNewOwner && last !== undefined)
      this.#ownerObserver?.disowned(record, last, this.records.mergedOwner?.stamp ?? record.floor);
    if (wasAlive && !alive) this.live.remove(record, lastOwner);
    else if (hasNewOwner) this.live.disown(record, lastOwner);
    if (alive || !hasLife(record)) this.records.packSession(record);
    else {
      if (record.row > 0) this.#freeRow(record);
      this.records.packTombstone(record, this.#expiryQueue.isAged(record, this.#wallMs));
    }
    if (alive && !wasAlive) this.live.add(record);
    else if (hasNewOwner) this.live.own(record);
  }

  /** Moves an expired session to the tombstones. The caller must enforce their limits. */
  #keepExpired(record: StoredRecord): void {
    const isSession = this.#capacity.isSession(record);
    record.detach();
    this.live.remove(record, ownerOf(record));
    this.#freeRow(record);
    this.records.packExpired(record, isSession);
  }

  #freeRow(record: StoredRecord): void {
    this.backing.freed(record.row);
    this.#expiryQueue.remove(record.row);
    this.#capacity.remove(record);
    this.records.sessions.remove(record);
  }

  /**
   * Shifts stamps after a step of the cluster time; see session/restamp.ts. Returns the number of
   * changed records, and the latest stamp time in the store afterwards.
   */
  restamp(correction: Correction, wallMs: number): { records: number; latestTime: number } {
    let records = 0;
    let latest = 0;
    const revived: string[] = [];
    for (const record of this.records.all()) {
      if (latestOf(record) > correction.keptTime) {
        records += 1;
        this.#restamp(record, correction, wallMs);
      }
      latest = Math.max(latest, latestOf(record));
      if (record.place === "expired" && !this.#expiryQueue.isKeptExpired(record, wallMs))
        revived.push(record.id);
    }
    for (const id of revived) this.#unexpire(id, wallMs);
    this.#reviewAged(wallMs);
    this.#forgottenTime = Math.min(this.#forgottenTime, stampTimeOf(wallMs));
    return { records, latestTime: latest };
  }

  #restamp(record: StoredRecord, correction: Correction, wallMs: number): void {
    this.trie.toggle(record.leaf, record.fingerprint);
    record.detach();
    restamp(record, correction);
    this.trie.toggle(record.leaf, record.fingerprint);
    record.ownDeadlineMs = undefined;
    if (record.dirtySince !== undefined) record.dirtySince = earliestTime(record);
    record.queuedTime = Math.min(record.queuedTime, latestOf(record));
    if (record.place === "expired") {
      this.records.tombstones.remove(record);
      this.records.packExpired(record, this.#capacity.isSession(record));
      return;
    }
    // The iteration would meet a tombstone again if it moved to a later table.
    this.records.mergeWhole(record);
    if (record.hasEnded) this.records.packTombstone(record, record.place === "aged");
    else {
      this.records.packSession(record);
      this.#expiryQueue.schedule(record, wallMs);
    }
    this.#observer?.(record.id, "touched");
  }

  /** Revives a record that had expired only because the clock was wrong. */
  #unexpire(id: string, wallMs: number): void {
    const record = this.peek(id);
    if (record === undefined) return;
    record.detach();
    this.records.mergeWhole(record);
    this.#pack(record, false, false);
    this.#expiryQueue.schedule(record, wallMs);
    this.#observer?.(id, "created", record);
    this.#capacity.put(record);
  }

  isLock(record: StoredRecord): boolean {
    return this.#capacity.classify(record) === "lock";
  }

  /** The free capacity; see `StoreCapacity.room`. */
  get room(): { takes(bytes: number): boolean } {
    return this.#capacity.room;
  }

  get memory(): StoreMemory {
    return this.#capacity;
  }

  /** Whether enough capacity is free to fetch evicted records again. */
  get canRefill(): boolean {
    return this.#capacity.canRefill;
  }

  /** Applies a delta to a stub: its fingerprint becomes unknown, and its expiry may be extended. */
  markStubStale(delta: SessionDelta): void {
    const idHash = this.records.hashOf(delta.id);
    const stub = this.stubs.find(idHash);
    if (stub === undefined) return;
    const endMs = latestEndMs(delta);
    const endSlot = endMs === undefined ? stub.endSlot : laterSlot(stub.endSlot, slotOf(endMs));
    this.stubs.put({ ...stub, fingerprint: unknownFingerprint, endSlot });
    this.#observer?.(delta.id, isUse(delta) ? "touched" : "changed");
  }

  /** Removes one batch of the records that expired by `untilMs`. Repeat it while `isSweeping`. */
  sweep(wallMs: number, untilMs = wallMs): void {
    this.#wallMs = wallMs;
    this.stubs.sweep(currentSlot(untilMs));
    for (const record of this.#expiryQueue.past(wallMs, untilMs)) this.#forget(record, untilMs);
    if (this.#capacity.enforcedBy === "store") this.#capacity.enforceLimits();
    this.records.compact();
  }

  /** Like `sweep`, for tombstones and expired records only. Repeat it while `tombstones.behind`. */
  sweepEnded(untilMs: number): void {
    for (const record of this.#expiryQueue.pastEnded(untilMs)) this.#forget(record, untilMs);
    this.records.compact();
  }

  /** Whether expired records remain, which other nodes may have removed already. */
  get isSweeping(): boolean {
    return this.#expiryQueue.behind;
  }

  /** The first leaf in [from, end) with records, spilled records or stubs; otherwise `end`. */
  nextLeaf(from: number, end: number): number {
    let leaf = from;
    while (leaf < end && !this.records.hasLeaf(leaf) && !this.stubs.hasLeaf(leaf)) {
      if (this.backing.backlog.spilledOf(leaf).length) break;
      leaf += 1;
    }
    return leaf;
  }

  leafOf(id: string): number {
    return this.records.hashOf(id).high >>> 16;
  }

  /** The number of records in the digest. */
  get recordCount(): number {
    const omitted = this.trie.omitsAged ? this.records.tombstones.agedSize : 0;
    return this.#capacity.sessions + this.#capacity.tombstones - omitted;
  }

  get tombstoneCount(): number {
    return this.#capacity.tombstones;
  }

  get bytes(): number {
    return this.#capacity.bytes;
  }

  #dropTombstone(oldest: StoredRecord, put: StoredRecord | undefined): void {
    const record = put?.id === oldest.id ? put : oldest;
    record.isDropped = true;
    this.eviction.dropping(record);
    this.#removeEarly(record);
  }

  #forget(record: StoredRecord, wallMs: number): void {
    if (record.life.alive && !record.hasEnded) {
      const { time } = record.newest;
      if (stampWallMs(time) > wallMs - limits.shortLifeMs) this.#expiredTimes.set(record.id, time);
      this.#observer?.(record.id, "expired", record);
    }
    if (isPast(this.#expiryQueue.forgetAtMs(record), wallMs)) this.#unlink(record);
    else if (record.hasEnded) this.#repackTombstone(record, wallMs);
    else this.#keepExpired(record);
  }

  #evicted(record: StoredRecord, from: Segment): void {
    this.inUse.evicted(record.id);
    this.eviction.evicting(record, from);
    if (!this.isCache && record.life.alive) this.#ownerObserver?.evicted(record, this.#wallMs);
    this.#observer?.(record.id, "evicted");
    this.#hooks.evicted(record.id);
    this.#removeEarly(record);
  }

  #removeEarly(record: StoredRecord): void {
    const { place } = record;
    this.#unlink(record);
    this.eviction.removed(record, place);
  }

  #unlink(record: StoredRecord): void {
    this.#forgottenTime = Math.max(this.#forgottenTime, latestOf(record));
    record.detach();
    this.backing.leaving(record);
    this.trie.toggle(record.leaf, record.fingerprint);
    if (record.life.alive && record.row > 0) this.live.remove(record, ownerOf(record));
    if (record.row > 0) this.#freeRow(record);
    else this.records.tombstones.remove(record);
    this.records.gone(record);
  }
}

/** The latest stamp time in the record. */
export function latestOf({ newest, expiry }: StoredRecord): number {
  return Math.max(newest.time, expiry.stamp.time);
}

import type { Edit, Held } from "../../../core/commands/key-commands.ts";
import { returnedMark } from "../../../core/store/eviction/returning.ts";
import { attributeBytes, type StoredRecord } from "../../../core/store/stored-record.ts";
import type { RecordReader } from "../../../protocol/delta-codec.ts";
import { limits } from "../../../protocol/limits.ts";
import { copyOf, type Value } from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import type { KeyService, SessionService } from "../../service.ts";
import type { Indexes } from "../collections/indexes.ts";
import { chainOf, linksOf, ownerIdName, ownerIdValue } from "../collections/pages.ts";
import type { Oversize, Refusal } from "../execution/refusals.ts";
import { limits as redisLimits } from "../limits.ts";
import { accessNamesOf } from "../sessions/access-times.ts";
import type { DroppedWrites } from "../sessions/dropped-writes.ts";
import type { KeyUses } from "../sessions/key-uses.ts";
import { isKeyRing } from "../sessions/list-uses.ts";
import {
  hasLapsed,
  isLock,
  isLockLike,
  isRenewedLock,
  mayHaveKeepAlive,
  phpLockSuffix,
} from "../sessions/lock-keys.ts";
import { isLockField, isPartialSpringSave, type LogoutRules } from "../sessions/logout-rules.ts";
import type { ReadSet } from "../sessions/read-set.ts";
import {
  hasSessionSizeLimit,
  isCreatedSession,
  isIndexName,
  isLockKey,
  isNewSession,
  isProbableSession,
} from "../sessions/session-signs.ts";
import { hasUserReturned, mayBeMarked } from "../sessions/succession.ts";
import type { Flushes } from "./flushes.ts";
import type { GarbageCollector } from "./garbage-collector.ts";
import { bytesOfKey, idOf, isPlain, parseId, treePrefix } from "./key-ids.ts";
import { listValue } from "./list-value.ts";
import {
  attributesOf,
  type Change,
  type CollectionKind,
  databaseMark,
  type Entry,
  isCollection,
  isMarked,
  isNodeSession,
  keepAliveMark,
  keyName,
  kindNames,
  kindOf,
  lockMark,
  type Slot,
  stringName,
  valueIn,
} from "./record-layout.ts";
import { emptyText, headerBytesOf, rawOf, storedValue } from "./stored-value.ts";

/** All databases of a server share these. */
export interface KeyspaceParts {
  readonly service: SessionService;
  readonly flushes: Flushes;
  readonly garbage: GarbageCollector;
  readonly indexes: Indexes;
  readonly rules: LogoutRules;
  readonly dropped: DroppedWrites;
  readonly uses: KeyUses;
  readonly locks: { isKeptAlive(id: string): boolean };
  /** Whether writes do not wait for peers. */
  readonly isLocal: boolean;
  /** Whether all numbers name one database. */
  readonly isShared: boolean;
  /** Whether the commands are those of a script. */
  readonly isScripted?: boolean;
}

export interface StringWrite {
  readonly value: Value;
  /** The expiry time in milliseconds since 1970. 0 means never, and undefined keeps the old one. */
  readonly expiresAtMs: number | undefined;
  /** Whether it cannot be a save of an old session, as with NX. No logout rule applies then. */
  readonly isNew?: boolean;
  /** Whether it takes the lock of a request; see held-locks.ts. */
  readonly hasKeepAlive?: boolean;
}

export interface CollectionWrite {
  readonly begins: boolean;
  /** See `StringWrite`. */
  readonly isNew: boolean;
  /** Whether some of its items lie in other records. */
  readonly hasPages: boolean;
  readonly readSet: ReadSet;
}

/**
 * Maps the keys of one database to records; see key-ids.ts. Releases with one database stored each
 * key under its plain id, without a database number. Such a record is visible in all databases, and
 * is updated in place until it ends. With the setting for one shared database (`isShared`), new
 * keys get that form, too.
 *
 * A session of a Node app has a plain id as well. It belongs to database 0, where clients reach it only
 * by its name: no listing shows it, and no flush ends or hides it.
 */
export class Keyspace {
  readonly database: number;
  readonly keys: KeyService;
  readonly indexes: Indexes;
  readonly #parts: KeyspaceParts;
  #scripted: Keyspace | undefined;

  constructor(database: number, parts: KeyspaceParts) {
    this.database = database;
    this.keys = parts.service.keys;
    this.indexes = parts.indexes;
    this.#parts = parts;
  }

  /** Returns a view of this database over other records, or with other ways to write them. */
  over(keys: KeyService, destroy = this.#parts.service.destroy): Keyspace {
    const service = { ...this.#parts.service, keys, destroy };
    return new Keyspace(this.database, { ...this.#parts, service });
  }

  /** The view of this database that scripts use. */
  get scripted(): Keyspace {
    this.#scripted ??= new Keyspace(this.database, { ...this.#parts, isScripted: true });
    return this.#scripted;
  }

  /** Returns the ids of the records that may hold these keys. */
  idsOf(keys: readonly string[]): readonly string[] {
    if (this.database === 0 && keys.every(isPlain)) return keys;
    return keys.flatMap((key) => {
      const id = idOf(this.database, key);
      if (id === key || !isPlain(key)) return [id];
      // A key that is there under its own id does not cost a read of the backing store.
      const isOwn = this.#parts.service.backing && this.#slot(key, id, false).kind !== undefined;
      return isOwn ? [id] : [id, key];
    });
  }

  /** `isUse` says whether the lookup counts as a use for eviction. */
  locate(key: string, isUse = true): Slot {
    const own = this.#slot(key, idOf(this.database, key), isUse);
    if (own.kind !== undefined || own.id === key || !isPlain(key)) return own;
    const plain = this.#slot(key, key, false);
    if (plain.kind === undefined || plain.held === undefined) return own;
    const isOfFirstDatabase = isMarked(plain.held.record) || this.isNodeSession(plain.held.record);
    return isOfFirstDatabase ? own : this.#slot(key, key, isUse);
  }

  isNodeSession(record: StoredRecord): boolean {
    return isNodeSession(record, this.#parts.isShared) && isPlain(record.id);
  }

  /** Looks up a record of any database by its id, which then stands for the key. */
  slotAt(id: string): Slot {
    return this.#slot(id, id, false, parseId(id)?.database);
  }

  belongsToSessions(key: string): boolean {
    return this.#parts.rules.belongsToSessions(key);
  }

  mayBeLarge(key: string): boolean {
    return hasSessionSizeLimit(key, this.#parts.rules);
  }

  /** Checks the size of a string, or of one record of a collection. */
  oversizeOf(key: string, size: number): Oversize | undefined {
    if (size <= limits.smallRecordBytesMax) return undefined;
    const isSession = this.mayBeLarge(key);
    const limit = isSession ? this.keys.sessionBytesMax() : limits.smallRecordBytesMax;
    return size > limit ? { key, isSession, size, limit } : undefined;
  }

  refusalOfString(key: string, value: Value): Refusal | Oversize | undefined {
    const string = { name: stringName, value };
    return this.oversizeOfWrite(key, string, () => this.find(key)?.held) ?? refusalOf(key);
  }

  /**
   * Like `oversizeOf`, for a value that replaces the one in `holder`. A session that is above a lowered
   * limit may still shrink, since some logouts only remove the user from the session. It may also be
   * written unchanged, which is how some libraries renew it.
   */
  oversizeOfWrite(
    key: string,
    change: Change,
    holder: () => Held | undefined,
  ): Oversize | undefined {
    const oversize = this.oversizeOf(key, attributeBytes(change));
    const record = oversize?.isSession ? holder()?.record : undefined;
    const old = record?.attribute(change.name);
    if (record === undefined || old === undefined) return oversize;
    return attributeBytes(change) < attributeBytes(old) || record.holds([change])
      ? undefined
      : oversize;
  }

  /** Whether a logout rule keeps the key from coming back. */
  isProtected(key: string): boolean {
    return this.#parts.rules.isProtected(key);
  }

  isSessionLock(key: string): boolean {
    return this.#parts.rules.isSessionLock(key);
  }

  /** Returns a lock if memory has it with this token, and from the node with this tag if one is given. */
  heldLock(key: string, token: string, tag?: number): Held | undefined {
    const held = this.keys.lookUp(idOf(this.database, key), false, true);
    if (!held?.isVisible || rawOf(valueIn(held.record, stringName) ?? emptyText) !== token)
      return undefined;
    return tag === undefined || tag === held.record.life.stamp.tag ? held : undefined;
  }

  /** This is safe even if memory is stale, since the tombstone loses against a later holder. */
  releaseLock(key: string, token: string, tag?: number): boolean {
    const held = this.heldLock(key, token, tag);
    if (held === undefined || !isLock(held.record) || !this.keys.mayBackdateEnd(held)) return false;
    this.#parts.service.destroy(held.record.id, {
      isConfirmed: true,
      isMinor: true,
      isBackdated: true,
    });
    return true;
  }

  /** Unlike the renewal of a session, this is sent at once. */
  renewLock(held: Held, ttlMs: number | undefined, attributes: readonly Change[] = []): void {
    const expiresAtMs = ttlMs === undefined ? undefined : this.keys.nowMs() + ttlMs;
    this.keys.edit(held.record.id, held, { begins: false, keeps: "all", attributes, expiresAtMs });
  }

  /** Whether the key is the session of this lock, and the lock has ended or another holder may have saved. */
  hasLostLock(key: string, lockKey: string, token: string): boolean {
    // The lock protects only its session.
    if (key === lockKey || key !== this.#parts.rules.sessionOfLock(lockKey)) return false;
    const lock = this.heldLock(lockKey, token)?.record;
    // The lock was released or has expired, or another request has taken it.
    if (lock === undefined) return true;
    // After a stall this node has asked its peers for the session, but not for the lock. So only the
    // session can show that another request has had the lock meanwhile.
    const id = idOf(this.database, key);
    const session = this.keys.lookUp(id, false)?.record;
    // If the backing store has failed, this node has asked nobody, and any request may have saved.
    if (session === undefined) return this.#parts.service.backing?.isUsable(id) === false;
    // No other request can have taken a lock that has not lapsed.
    if (!hasLapsed(lock, this.keys)) return false;
    const saved = (session.attribute(stringName) ?? session.life).stamp;
    const locked = lock.life.stamp;
    // Another node has saved the session since the lock was taken.
    return saved.tag !== locked.tag && saved.time > locked.time;
  }

  /**
   * A session lock that has lapsed is free, unless this node is itself only late with the keep-alive.
   * `GET` uses `locateString` first, and so still shows the holder its token.
   */
  exists(slot: Slot): slot is Entry {
    if (slot.kind === undefined || slot.held === undefined) return false;
    if (mayHaveKeepAlive(slot.key) && hasLapsed(slot.held.record, this.keys))
      return this.#parts.locks.isKeptAlive(slot.id);
    return !isCollection(slot.kind) || this.indexes.hasItems(this.keys, slot.held, slot.kind);
  }

  find(key: string): Entry | undefined {
    const slot = this.locate(key);
    return this.exists(slot) ? slot : undefined;
  }

  /**
   * Finds a string without copying it. The reader stands at its attribute until the next command.
   * If this returns undefined, the caller has to use `find`.
   */
  locateString(key: string, id: string, readSet: ReadSet): RecordReader | undefined {
    const flushTime = this.#parts.flushes.timeOf(this.database);
    const record = this.#parts.service.read(id, true)?.record;
    if (record === undefined || record.lifeTime < flushTime) return undefined;
    for (let left = record.count; left > 0; left--) {
      record.next();
      if (record.valueBytes < 0 || !record.isNamed(stringName)) continue;
      // A list has an array here.
      if (headerBytesOf(record.bytes[record.valueAt] as number) === 0) return undefined;
      readSet.read(key, record.lifeTime, record.floorTime);
      return record;
    }
    return undefined;
  }

  /** Sets a key of any type to a string. A write that a logout rule drops counts as a success. */
  setString(slot: Slot, write: StringWrite, readSet: ReadSet): Refusal | Oversize | undefined {
    const { key, held } = slot;
    const string = { name: stringName, value: write.value };
    const refusal = this.refusalOfString(key, write.value);
    if (refusal !== undefined) return refusal;
    const begins = !this.exists(slot);
    // PHP stores an empty session when it has found none, which may just be on its way from a peer.
    // Without an attribute it removes nothing, and a tombstone stays. Not so under `pool`: Gitea reads
    // its empty session back, and cannot log in without it.
    const isBlank =
      write.value === emptyText &&
      !write.isNew &&
      readSet.hasMissed(key) &&
      !readSet.isReplacing(key) &&
      !(isTombstone(held) && this.#parts.rules.ruleOf(key) === "pool");
    if (isBlank && (!begins || isTombstone(held))) return undefined;
    if (!write.isNew && this.#isLate(slot, readSet, write.value)) return undefined;
    if (slot.kind !== "string") this.#destroyChain(slot);
    const attributes: Change[] = isBlank ? [] : [string];
    // A counter leaves the TTL as it is.
    const isSet = !isBlank && write.expiresAtMs !== undefined;
    const takesLock = begins
      ? isSet && this.#takesLock(slot, attributes, write.isNew)
      : isRenewedLock(slot, write.value);
    if (takesLock || this.#isCreatedSession(slot, write, begins)) attributes.push(lockMark);
    if (write.hasKeepAlive) attributes.push(keepAliveMark);
    if (write.isNew && write.expiresAtMs === undefined) this.#parts.uses.note(key, "counted");
    const isHeir = begins
      ? !isBlank && readSet.succession.begins(key, this.keys)
      : held?.record.has(returnedMark.name);
    if (isHeir) attributes.push(returnedMark);
    // A lock that is taken over gets a new life, which the release of the old one cannot end.
    const isTakenOver = !begins && held?.record.has(lockMark.name) && this.isSessionLock(key);
    const stamp = this.keys.edit(slot.id, held, {
      begins: begins || isTakenOver === true,
      keeps: isBlank ? "concurrent" : "none",
      attributes: this.#withMark(slot, attributes),
      expiresAtMs: write.expiresAtMs ?? (begins ? 0 : undefined),
      mayRenew: true,
    });
    readSet.wrote(key, stamp.time);
    return undefined;
  }

  /** Creates a list, or replaces its items and keeps its TTL. Without items it is deleted. */
  setList(slot: Slot, items: readonly Value[], readSet: ReadSet): Refusal | undefined {
    if (this.#isLateItem(slot, readSet)) return undefined;
    if (items.length === 0) return void this.delete(slot.key, readSet);
    const begins = !this.exists(slot);
    const refusal = begins ? refusalOf(slot.key) : undefined;
    if (refusal !== undefined) return refusal;
    this.#destroyChain(slot);
    const attributes = [
      { name: kindNames.list, value: emptyText },
      { name: stringName, value: listValue(items) },
    ];
    const lifeTime = begins ? undefined : slot.held.record.life.stamp.time;
    const stamp = this.keys.edit(slot.id, slot.held, {
      begins,
      keeps: "none",
      attributes: this.#withMark(slot, attributes),
      expiresAtMs: begins ? 0 : undefined,
      ...(isKeyRing(slot.key, rawOf(items[0] ?? "")) && { isUnlimited: true }),
    });
    readSet.wroteItems(slot.key, lifeTime ?? stamp.time);
    return undefined;
  }

  /** Writes to the top record of a collection. Returns `late` if a logout rule drops the write. */
  change(
    slot: Slot,
    kind: CollectionKind,
    changes: Change[],
    { begins, isNew, hasPages, readSet }: CollectionWrite,
  ): Refusal | "late" | undefined {
    const { key, id, held } = slot;
    const maybeSession = kind === "hash";
    const isLocking = changes.length === 1 && isLockField(key, changes[0]?.name ?? "");
    const refusal = begins ? refusalOf(key) : undefined;
    if (refusal !== undefined) return refusal;
    if (!isNew && !isLocking) {
      const isLate = maybeSession
        ? this.#isLate(slot, readSet, begins ? changes : undefined)
        : this.#isLateItem(slot, readSet);
      if (isLate) return "late";
      if (!begins && held !== undefined) readSet.wroteItems(key, held.record.life.stamp.time);
    }
    if (!begins) {
      if (changes.length === 0) return undefined;
      // The mark is a removal marker, and would otherwise be dropped with the oldest ones.
      if (held !== undefined && isMarked(held.record)) changes.push(databaseMark);
      this.keys.edit(id, held, {
        begins,
        keeps: "all",
        attributes: changes,
        expiresAtMs: undefined,
        mayRenew: !hasPages,
        accessNames: kind === "hash" && held ? accessNamesOf(held, changes, this.keys) : undefined,
      });
      return undefined;
    }
    // Fields that slow requests wrote on other nodes after a logout must not reappear.
    const isAfterLogout = maybeSession && isTombstone(held) && this.#parts.rules.isReused(key);
    const keeps: Edit["keeps"] = slot.kind === kind ? "all" : isAfterLogout ? "none" : "concurrent";
    if (this.#takesLock(slot, changes, isNew)) changes.push(lockMark);
    if (maybeSession && readSet.succession.begins(key, this.keys)) changes.push(returnedMark);
    const attributes = this.#withMark(slot, changes);
    const stamp = this.keys.edit(id, held, { begins, keeps, attributes, expiresAtMs: 0 });
    if (!isLocking) readSet.wroteItems(key, stamp.time);
    return undefined;
  }

  /**
   * Called after items were removed. An empty collection keeps its record for a while, since a
   * tombstone would also delete an item that another node is adding.
   */
  mayBeEmpty(key: string): void {
    const slot = this.locate(key);
    if (slot.kind === undefined || this.exists(slot)) return;
    // A logout rule would take a tombstone for a logout.
    const { rules } = this.#parts;
    const isRuled = slot.kind === "hash" ? rules.ruleOf(key) !== "off" : rules.isReused(key);
    this.#parts.garbage.emptied(slot.id, isRuled ? "expiry" : "tombstone");
  }

  /** `expiresAtMs` is in milliseconds since 1970, and 0 means never. */
  expire({ id, held }: Entry, expiresAtMs: number): void {
    const edit = { begins: false, keeps: "all", attributes: [], expiresAtMs } as const;
    const chain = chainOf(this.keys, held);
    this.keys.edit(id, held, { ...edit, mayRenew: chain.length === 0 });
    for (const page of chain) this.keys.edit(page, this.keys.lookUp(page, true), edit);
  }

  /** Returns whether the key existed. With `isRenamed`, subscribers get no event. */
  delete(key: string, readSet: ReadSet, isRenamed = false): boolean {
    const slot = this.locate(key);
    const isThere = this.exists(slot);
    readSet.deleted(key);
    if (isThere && isLockKey(key, slot.held.record, this.#parts.rules))
      this.#parts.uses.note(key, "locked");
    if (isThere && !isRenamed) this.#bequeath(slot, readSet);
    // The holder of a lapsed lock is told that it has released it.
    const existed = isThere || slot.kind === "string";
    // A record that a flush hides may be a session of the native socket, and must stay.
    if (slot.kind !== undefined || !slot.held?.isVisible) this.#destroy(slot, isRenamed);
    if (slot.kind === undefined || this.database === 0) return existed;
    const other = this.locate(key);
    if (other.kind !== undefined) this.#destroy(other, isRenamed);
    else if (slot.id === key && other.id !== key && this.isProtected(key)) {
      // The next write looks for the tombstone under the id of this database.
      const edit = { begins: true, keeps: "none", attributes: [], expiresAtMs: 0 } as const;
      this.keys.edit(other.id, other.held, edit);
      this.#destroy(other, true);
    }
    return existed;
  }

  /** Renames a key that has no chain, and replaces the target. Its trees are not moved. */
  rename(source: Entry, newKey: string, readSet: ReadSet): Refusal | undefined {
    const refusal = refusalOf(newKey);
    if (refusal !== undefined) return refusal;
    const trees = linksOf(source.held.record);
    const content = contentOf(source.held);
    if (mayBeMarked(source) && hasUserReturned(source, this.keys)) content.push(returnedMark);
    const target = this.locate(newKey);
    this.#destroyChain(target);
    this.keys.edit(target.id, target.held, {
      begins: true,
      keeps: "none",
      attributes: this.#withMark(target, content),
      expiresAtMs: source.held.expiresAtMs,
    });
    for (const tree of trees) {
      const attributes = [{ name: ownerIdName, value: ownerIdValue(target.id) }];
      const edit = { begins: false, keeps: "all", attributes, expiresAtMs: undefined } as const;
      this.keys.edit(treePrefix + tree, undefined, edit);
    }
    this.delete(source.key, readSet, true);
    return undefined;
  }

  /** Passes the eviction protection of a deleted session on to its successor; see succession.ts. */
  #bequeath(ending: Entry, { succession }: ReadSet): void {
    if (!this.#isSession(ending) || !hasUserReturned(ending, this.keys)) return;
    const key = succession.ends(ending.key, this.keys);
    const heir = key === undefined ? undefined : this.locate(key, false);
    if (heir === undefined || !this.exists(heir) || !mayBeMarked(heir)) return;
    const edit = { begins: false, keeps: "all", expiresAtMs: undefined } as const;
    this.keys.edit(heir.id, heir.held, { ...edit, attributes: [returnedMark] });
  }

  /** Whether the key is a session by its name, or probably one by its behaviour. */
  #isSession({ key, held, kind }: Slot): boolean {
    const { rules } = this.#parts;
    if (rules.isSession(key)) return true;
    if (kind === undefined || held === undefined) return false;
    return isCreatedSession(key, held.record, rules) || isProbableSession(key, held.record, rules);
  }

  /** Whether the write creates a session with NX, or saves such a session, which keeps its mark. */
  #isCreatedSession({ key, held }: Slot, write: StringWrite, begins: boolean): boolean {
    const { rules } = this.#parts;
    if (!begins) return held !== undefined && isCreatedSession(key, held.record, rules);
    if (!write.isNew || !write.expiresAtMs) return false;
    const string = { name: stringName, value: write.value };
    return isNewSession(key, string, write.expiresAtMs - this.keys.nowMs(), rules);
  }

  #slot(key: string, id: string, isUse: boolean, database = this.database): Slot {
    const flushTime = this.#parts.flushes.timeOf(database);
    const held = this.keys.lookUp(id, isUse);
    const isThere =
      held?.isVisible === true &&
      (held.record.life.stamp.time >= flushTime || this.isNodeSession(held.record));
    return { key, id, held, kind: isThere ? kindOf(held.record) : undefined };
  }

  /** Libraries create a lock with NX or in a script. */
  #takesLock(slot: Slot, content: readonly Change[], isNew = false): boolean {
    const { isScripted, rules } = this.#parts;
    return (isNew || isScripted === true) && isLockLike(slot, content, rules);
  }

  /** Adds the attribute that identifies the database or the key of a new or replaced record. */
  #withMark({ key, id }: Slot, attributes: Change[]): Change[] {
    if (id === key) {
      if (this.database === 0 && !this.#parts.isShared) attributes.push(databaseMark);
    } else if (parseId(id)?.key === undefined) {
      attributes.push({ name: keyName, value: storedValue(bytesOfKey(key)) });
    }
    return attributes;
  }

  /**
   * Whether a write comes from a request that began before a logout; see logout-rules.ts. `content` is
   * the value of a string, or the fields of a new hash.
   */
  #isLate(slot: Slot, readSet: ReadSet, content?: Value | readonly Change[]): boolean {
    const { id, key, held, kind } = slot;
    const { service, rules, dropped, uses } = this.#parts;
    if (readSet.isReplacing(key)) return false;
    let logoutTime = isTombstone(held) ? held.record.life.stamp.time : undefined;
    if (held === undefined) logoutTime = service.keys.droppedTombstoneTime(id);
    let isLate = false;
    if (kind !== undefined && held !== undefined)
      isLate = readSet.isOfEarlierLife(key, held.record);
    else if (typeof content === "object" && isPartialSpringSave(content)) {
      isLate = rules.dropsPartialSave(key, logoutTime !== undefined);
    }
    let sinceLogoutMs: number | undefined;
    if (!isLate && logoutTime !== undefined && this.#isBeforeLogout(key, logoutTime, readSet)) {
      isLate = content === undefined || !rules.isOtherUse(key, content);
      if (!readSet.isStale(key)) sinceLogoutMs = service.keys.nowMs() - stampWallMs(logoutTime);
    }
    if (isLate) dropped.note(rules.matchOf(key), key, sinceLogoutMs);
    else if (isTombstone(held)) {
      const sinceMs = service.keys.nowMs() - stampWallMs(held.record.life.stamp.time);
      const isRecent = sinceMs <= redisLimits.redisSlowRequestMsMax;
      uses.revived(key, isRecent && readSet.lastUses.isUnsaved(key));
    }
    return isLate;
  }

  /** A PHP request that has reconnected no longer shows what it has read, but a new login has its lock. */
  #isBeforeLogout(key: string, logoutTime: number, readSet: ReadSet): boolean {
    if (readSet.isBeforeLogout(key, logoutTime)) return true;
    if (readSet.hasMissed(key) || this.#parts.rules.ruleOf(key) !== "connection") return false;
    return isTombstone(this.locate(key + phpLockSuffix, false).held);
  }

  /**
   * A set or list may be an index of sessions that has their prefix, and must get each new login. So
   * a write to one is late only if its own client has read what the logout deleted.
   */
  #isLateItem(slot: Slot, readSet: ReadSet): boolean {
    return readSet.hasRead(slot.key) && !isIndexName(slot.key, true) && this.#isLate(slot, readSet);
  }

  #destroy(slot: Slot, isRenamed: boolean): void {
    const { service, isLocal, rules } = this.#parts;
    this.#destroyChain(slot);
    // A guess must not displace real logouts.
    const isMinor = !rules.isSession(slot.key);
    const isConfirmed = !isLocal || !rules.isProtected(slot.key);
    const isLasting = this.#isSession(slot);
    const mayYield = isRevivable(slot) && !isLasting && !this.isSessionLock(slot.key);
    service.destroy(slot.id, { isConfirmed, isMinor, isLasting, isRenamed, mayYield });
  }

  #destroyChain({ held, kind }: Slot): void {
    if (held === undefined || kind === undefined) return;
    for (const id of chainOf(this.keys, held)) this.#parts.service.destroy(id, { isMinor: true });
  }
}

function isTombstone(held: Held | undefined): held is Held {
  return held?.record.place === "tombstones";
}

/** Whether a plain write to the key has all that is needed to create it again. */
function isRevivable({ kind, held }: Slot): boolean {
  if (kind !== "hash" || held === undefined) return kind === "string";
  return linksOf(held.record).length === 0 && !held.record.has(keyName);
}

function contentOf(held: Held): Change[] {
  const isContent = ({ name, value }: Change) => value !== undefined && name !== keyName;
  return attributesOf(held).filter(isContent).map(copyOf);
}

function refusalOf(key: string): Refusal | undefined {
  const max = limits.redisKeyBytesMax;
  return 3 * key.length > max && bytesOfKey(key).length > max ? "keyInvalid" : undefined;
}

import { keyName, kindNames, ownerIdName, stringName } from "../../../base/stored-names.ts";
import type { Ending } from "../../../core/commands/commands.ts";
import type { Edit, Held } from "../../../core/commands/key-commands.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import type { RecordReader } from "../../../protocol/delta-codec.ts";
import { limits } from "../../../protocol/limits.ts";
import { copyOf, type Value } from "../../../session/record.ts";
import type { Stamp } from "../../../session/stamp.ts";
import type { KeyService, SessionService } from "../../service.ts";
import type { Refusal } from "../resp/refusals.ts";
import { emptyText, headerBytesOf, storedValue } from "../resp/stored-value.ts";
import type { Flushes } from "./flushes.ts";
import { bytesOfKey, idOf, isPlain, parseId, treePrefix } from "./key-ids.ts";
import { chainOf, linksOf, ownerIdValue } from "./pages.ts";
import {
  attributesOf,
  type Change,
  type CollectionKind,
  databaseMark,
  type Entry,
  isCollection,
  isMarked,
  isNodeSession,
  type Slot,
  typeOf,
} from "./record-layout.ts";

/** Tells whether a collection has any field or member, in its own record or in a page. */
export interface ItemFinder {
  hasItems(keys: KeyService, top: Held, kind: CollectionKind): boolean;
}

/**
 * All databases of a server share these. A key with a live record can be gone for two reasons that
 * the record does not show, so the folders above supply `items` and `locks`.
 */
export interface KeyspaceParts {
  readonly service: SessionService;
  readonly flushes: Flushes;
  readonly items: ItemFinder;
  readonly locks: { isAbandoned(entry: Entry): boolean };
  /** Whether all numbers name one database. */
  readonly isShared: boolean;
}

export interface StringWrite {
  readonly value: Value;
  /** The expiry time in milliseconds since 1970. 0 means never, and undefined keeps the old one. */
  readonly expiresAtMs: number | undefined;
}

/** Says how a string that is not dropped is stored. */
export interface StringVerdict {
  /** The attributes to store beside the value. No client sees them. */
  readonly marks: readonly Change[];
  /** Whether the empty value is left out, so that it replaces no value that is on its way here. */
  readonly isBlank: boolean;
  /** Whether an existing key is created anew, so that a deletion of the old one cannot end it. */
  readonly isTakeover: boolean;
}

/** A write to the top record of a collection. */
export interface CollectionWrite {
  readonly slot: Slot;
  readonly kind: CollectionKind;
  readonly changes: readonly Change[];
  /** Whether the key has no items yet. */
  readonly begins: boolean;
  /** Whether some of its items lie in other records. */
  readonly hasPages: boolean;
}

/** Says how a write to a collection that is not dropped is stored. */
export interface CollectionVerdict {
  /** The attributes to store beside the items of a new key. No client sees them. */
  readonly marks: readonly Change[];
  /** Whether a new key also removes the items that other nodes have written since its deletion. */
  readonly startsEmpty: boolean;
  /** The fields that only hold a time of access, and so need not reach peers at once. */
  readonly accessNames: readonly string[] | undefined;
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
  readonly #parts: KeyspaceParts;

  constructor(database: number, parts: KeyspaceParts) {
    this.database = database;
    this.keys = parts.service.keys;
    this.#parts = parts;
  }

  /** Returns a view of this database over other records, or with other ways to write them. */
  over(keys: KeyService, destroy = this.#parts.service.destroy): Keyspace {
    const service = { ...this.#parts.service, keys, destroy };
    return new Keyspace(this.database, { ...this.#parts, service });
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

  exists(slot: Slot): slot is Entry {
    if (!isLive(slot) || this.#parts.locks.isAbandoned(slot)) return false;
    return !isCollection(slot.kind) || this.#parts.items.hasItems(this.keys, slot.held, slot.kind);
  }

  find(key: string): Entry | undefined {
    const slot = this.locate(key);
    return this.exists(slot) ? slot : undefined;
  }

  /**
   * Finds a string without copying it, even if it is an abandoned lock. The reader stands at the
   * string's attribute until the next command. If this returns undefined, the caller has to use `find`.
   */
  locateString(id: string): RecordReader | undefined {
    const flushTime = this.#parts.flushes.timeOf(this.database);
    const record = this.#parts.service.read(id, true)?.record;
    if (record === undefined || record.lifeTime < flushTime) return undefined;
    for (let left = record.count; left > 0; left--) {
      record.next();
      if (record.valueBytes < 0 || !record.isNamed(stringName)) continue;
      // A list has an array here.
      return headerBytesOf(record.bytes[record.valueAt] as number) === 0 ? undefined : record;
    }
    return undefined;
  }

  /** Sets a key of any type to a string. `begins` says whether the key does not exist yet. */
  setString(slot: Slot, begins: boolean, write: StringWrite, verdict: StringVerdict): Stamp {
    const { marks, isBlank, isTakeover } = verdict;
    if (slot.kind !== "string") this.#destroyChain(slot);
    const attributes: Change[] = isBlank ? [] : [{ name: stringName, value: write.value }];
    for (const mark of marks) attributes.push(mark);
    return this.keys.edit(slot.id, slot.held, {
      begins: begins || isTakeover,
      keeps: isBlank ? "concurrent" : "none",
      attributes: this.#withIdentity(slot, attributes),
      expiresAtMs: write.expiresAtMs ?? (begins ? 0 : undefined),
      mayRenew: true,
    });
  }

  /**
   * Creates a list, or replaces its items and keeps its TTL. Returns the stamp time at which the list
   * was created. `isUnlimited` exempts it from the node's limits on the lifetime of sessions.
   */
  setList(slot: Slot, value: Value, isUnlimited: boolean): number {
    const lifeTime = this.exists(slot) ? slot.held.record.life.stamp.time : undefined;
    const begins = lifeTime === undefined;
    this.#destroyChain(slot);
    const attributes = [
      { name: kindNames.list, value: emptyText },
      { name: stringName, value },
    ];
    const stamp = this.keys.edit(slot.id, slot.held, {
      begins,
      keeps: "none",
      attributes: this.#withIdentity(slot, attributes),
      expiresAtMs: begins ? 0 : undefined,
      ...(isUnlimited && { isUnlimited }),
    });
    return lifeTime ?? stamp.time;
  }

  /** Writes to the top record of a collection. Returns the stamp time at which the key was created. */
  setItems(write: CollectionWrite, verdict: CollectionVerdict): number {
    const { slot, kind, changes, begins, hasPages } = write;
    const { id, held } = slot;
    if (begins || held === undefined) {
      const replaced: Edit["keeps"] = verdict.startsEmpty ? "none" : "concurrent";
      const keeps = slot.kind === kind ? "all" : replaced;
      const attributes = this.#withIdentity(slot, [...changes, ...verdict.marks]);
      return this.keys.edit(id, held, { begins, keeps, attributes, expiresAtMs: 0 }).time;
    }
    const lifeTime = held.record.life.stamp.time;
    if (changes.length === 0) return lifeTime;
    this.keys.edit(id, held, {
      begins,
      keeps: "all",
      // The mark is a removal marker, and would otherwise be dropped with the oldest ones.
      attributes: isMarked(held.record) ? [...changes, databaseMark] : changes,
      expiresAtMs: undefined,
      mayRenew: !hasPages,
      accessNames: verdict.accessNames,
    });
    return lifeTime;
  }

  /** Adds marks to a record, and gives it a TTL if one is given. Peers get this at once. */
  mark(held: Held, marks: readonly Change[], ttlMs?: number): void {
    const expiresAtMs = ttlMs === undefined ? undefined : this.keys.nowMs() + ttlMs;
    const edit = { begins: false, keeps: "all", attributes: marks, expiresAtMs } as const;
    this.keys.edit(held.record.id, held, edit);
  }

  /** `expiresAtMs` is in milliseconds since 1970, and 0 means never. */
  expire({ id, held }: Entry, expiresAtMs: number): void {
    const chain = chainOf(this.keys, held);
    const mayRenew = chain.length === 0;
    const edit = { begins: false, keeps: "all", attributes: [], expiresAtMs, mayRenew } as const;
    this.keys.edit(id, held, edit);
    for (const page of chain) this.keys.edit(page, this.keys.lookUp(page, true), edit);
  }

  /** Ends the record in this slot. */
  destroy(slot: Slot, ending: Ending): void {
    this.#destroyChain(slot);
    this.#parts.service.destroy(slot.id, ending);
  }

  /** Leaves a tombstone in a slot that has no live record. */
  leaveTombstone(slot: Slot, ending: Ending): void {
    const edit = { begins: true, keeps: "none", attributes: [], expiresAtMs: 0 } as const;
    this.keys.edit(slot.id, slot.held, edit);
    this.destroy(slot, ending);
  }

  /** Replaces a key with the content of one that has no chain. The new key takes over the trees. */
  copy(source: Entry, newKey: string, marks: readonly Change[]): void {
    const trees = linksOf(source.held.record);
    const content = [...contentOf(source.held), ...marks];
    const target = this.locate(newKey);
    this.#destroyChain(target);
    this.keys.edit(target.id, target.held, {
      begins: true,
      keeps: "none",
      attributes: this.#withIdentity(target, content),
      expiresAtMs: source.held.expiresAtMs,
    });
    for (const tree of trees) {
      const attributes = [{ name: ownerIdName, value: ownerIdValue(target.id) }];
      const edit = { begins: false, keeps: "all", attributes, expiresAtMs: undefined } as const;
      this.keys.edit(treePrefix + tree, undefined, edit);
    }
  }

  #slot(key: string, id: string, isUse: boolean, database = this.database): Slot {
    const flushTime = this.#parts.flushes.timeOf(database);
    const held = this.keys.lookUp(id, isUse);
    const isThere =
      held?.isVisible === true &&
      (held.record.life.stamp.time >= flushTime || this.isNodeSession(held.record));
    return { key, id, held, kind: isThere ? typeOf(held.record) : undefined };
  }

  /** Adds the attribute that identifies the database or the key of a new or replaced record. */
  #withIdentity({ key, id }: Slot, attributes: Change[]): Change[] {
    if (id === key) {
      if (this.database === 0 && !this.#parts.isShared) attributes.push(databaseMark);
    } else if (parseId(id)?.key === undefined) {
      attributes.push({ name: keyName, value: storedValue(bytesOfKey(key)) });
    }
    return attributes;
  }

  #destroyChain({ held, kind }: Slot): void {
    if (held === undefined || kind === undefined) return;
    for (const id of chainOf(this.keys, held)) this.#parts.service.destroy(id, { isMinor: true });
  }
}

function isLive(slot: Slot): slot is Entry {
  return slot.kind !== undefined && slot.held !== undefined;
}

function contentOf(held: Held): Change[] {
  const isContent = ({ name, value }: Change) => value !== undefined && name !== keyName;
  return attributesOf(held).filter(isContent).map(copyOf);
}

/** Refuses a key that is too long to be created. */
export function refusalOfKey(key: string): Refusal | undefined {
  const max = limits.redisKeyBytesMax;
  return 3 * key.length > max && bytesOfKey(key).length > max ? "keyInvalid" : undefined;
}

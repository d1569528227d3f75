/** Defines the attributes of a key's record. LAYOUT.md describes them for readers of the files. */
import {
  databaseMarkName,
  hashedPrefix,
  keepAliveEndMarkName,
  keepAliveMarkName,
  keyName,
  kindNames,
  lockMarkName,
  memberPrefix,
  ownerName,
  reservedPrefix,
  stringName,
} from "../../../base/stored-names.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { limits } from "../../../protocol/limits.ts";
import { type Attribute, isFixed, type Value, valueBytesOf } from "../../../session/record.ts";
import { floatOf } from "../resp/numbers.ts";
import { emptyText, headerBytesOf, rawOf, storedValue } from "../resp/stored-value.ts";
import { bytesOfKey, hashOf, isPlain, isShortText, keyOfBytes, parseId } from "./key-ids.ts";

export type CollectionKind = "hash" | "set" | "zset";
export type KeyType = "string" | "list" | CollectionKind;

export interface Change {
  readonly name: string;
  readonly value: Value | undefined;
}

/** A field or member. */
export interface Item {
  /** A byte string. */
  readonly name: string;
  /** This is empty except in a hash. */
  readonly value: Value;
  /** This is 0 except in a sorted set. */
  readonly score: number;
}

/** The record in which a key is stored, or would be created. */
export interface Slot {
  readonly key: string;
  readonly id: string;
  readonly held: Held | undefined;
  /** The type of the record, even of an empty collection, or undefined if it is not live. */
  readonly kind: KeyType | undefined;
}

/** A key that exists. */
export interface Entry extends Slot {
  readonly held: Held;
  readonly kind: KeyType;
}

export function isTombstone(held: Held | undefined): held is Held {
  return held?.record.place === "tombstones";
}

/** A mark is a removed attribute, so no client of any release sees it. */
export const databaseMark: Change = { name: databaseMarkName, value: undefined };
export const lockMark: Change = { name: lockMarkName, value: undefined };
export const keepAliveMark: Change = { name: keepAliveMarkName, value: undefined };
export const keepAliveEndMark: Change = { name: keepAliveEndMarkName, value: undefined };

/**
 * A record that never had attributes is an empty string. Two nodes may concurrently create a key
 * with different types. So that all agree, the precedence is fixed: list, string, set, sorted set, hash.
 */
export function typeOf(record: StoredRecord): KeyType {
  return record.memoized(readType);
}

function readType(record: StoredRecord): KeyType {
  let kind: KeyType | undefined;
  let others = record.count;
  for (const attribute of record.peekAll(reservedPrefix)) {
    const { name } = attribute;
    if (name === keyName) others -= 1;
    if (valueBytesOf(attribute) < 0) continue;
    if (name === kindNames.list) return "list";
    if (name === stringName) kind = "string";
    else if (name === kindNames.set && kind !== "string") kind = "set";
    else if (name === kindNames.zset) kind ??= "zset";
  }
  return kind ?? (others > 1 || (others === 1 && !isMarked(record)) ? "hash" : "string");
}

/** Whether a key of this type has fields or members, which may lie in pages. */
export function isCollection(kind: KeyType | undefined): kind is CollectionKind {
  return kind === "hash" || kind === "set" || kind === "zset";
}

/** Whether this is the top record of a set or a sorted set. */
export function isSet(record: StoredRecord): boolean {
  return record.has(kindNames.set) || record.has(kindNames.zset);
}

export function isMarked(record: StoredRecord): boolean {
  const mark = record.peek(databaseMark.name);
  return mark !== undefined && mark.value === undefined;
}

/** Whether the record has an owner or a value of a type that Redis lacks. */
export function isNative(record: StoredRecord): boolean {
  return record.some(({ name, value }) => {
    if (value === undefined) return false;
    return name === ownerName || headerBytesOf(value.charCodeAt(0)) === 0;
  });
}

/**
 * Whether a record with a plain id is a session of the Node stores or the Node client. A hash of texts
 * that has no mark and never expires may be either, and counts as a key, so that no Redis client loses
 * its data. In a shared database, so does such a hash that only `sessions.absoluteMs` may have limited.
 */
export function isNodeSession(record: StoredRecord, isShared: boolean): boolean {
  if (isMarked(record) || record.has(stringName) || isSet(record)) return false;
  const { expiry, life } = record;
  if (expiry.idleMs > 0) return true;
  if (isFixed(expiry)) return false;
  return isNative(record) || (!isShared && life.absoluteDeadlineMs > 0);
}

/** The attributes as clients see them. They are valid until the store changes. */
export function attributesOf({ record, access }: Held): Attribute[] {
  const attributes = record.inPlace();
  if (access === undefined) return attributes;
  return attributes.map((each) => access.find(({ name }) => name === each.name) ?? each);
}

export function valueIn(record: StoredRecord, name: string): Value | undefined {
  return record.peek(name)?.value;
}

export function textIn(record: StoredRecord, name: string): string | undefined {
  const value = valueIn(record, name);
  return value && keyOfBytes(rawOf(value));
}

/** Returns the Redis key that a record holds, or undefined if the record is a page. */
export function keyOfRecord(record: StoredRecord): string | undefined {
  const { id } = record;
  const own = parseId(id);
  if (own !== undefined) return own.key ?? textIn(record, keyName);
  return isPlain(id) ? id : undefined;
}

export function stringOf({ held, kind }: Entry): Value | undefined {
  return kind === "string" ? (valueIn(held.record, stringName) ?? emptyText) : undefined;
}

/** Returns the attribute name for a field or member, which is given as a byte string. */
export function nameOfItem(kind: CollectionKind, item: string): string {
  const name = kind === "hash" ? keyOfBytes(item) : memberPrefix + item;
  const isOwn = name.startsWith(reservedPrefix) || name === databaseMark.name;
  return isOwn || !isShortText(name, limits.attributeNameBytesMax)
    ? hashedPrefix + hashOf(item)
    : name;
}

export function isItem(kind: KeyType, attribute: Change): boolean {
  if (valueBytesOf(attribute) < 0) return false;
  const { name } = attribute;
  if (name === ownerName) return false;
  if (name.startsWith(reservedPrefix)) return name.startsWith(hashedPrefix);
  return kind === "hash" || name.startsWith(memberPrefix);
}

export function holdsItems(kind: KeyType, record: StoredRecord): boolean {
  return record.countValues((attribute) => isItem(kind, attribute), 1) > 0;
}

/** Returns the value to store in an item's attribute. */
export function packItem(name: string, item: string, value: Value): Value {
  return name.startsWith(hashedPrefix)
    ? storedValue(`${item.length}:${item}${rawOf(value)}`)
    : value;
}

export function scoreOf(value: Value): number {
  return floatOf(rawOf(value)) ?? 0;
}

/** `isItem` must hold for the attribute. */
export function itemOf(kind: CollectionKind, attribute: Attribute): Item {
  const [name, value] = unpackItem(kind, attribute.name, attribute.value ?? emptyText);
  if (kind === "hash") return { name, value, score: 0 };
  return { name, value: emptyText, score: kind === "zset" ? scoreOf(value) : 0 };
}

/** Whether `itemOf` would return this name. It copies the value only if the name is stored there. */
export function isItemNamed(kind: CollectionKind, attribute: Change, item: string): boolean {
  const { name } = attribute;
  if (name.startsWith(hashedPrefix))
    return unpackItem(kind, name, attribute.value ?? emptyText)[0] === item;
  if (kind === "hash") return bytesOfKey(name) === item;
  return name.length === memberPrefix.length + item.length && name.endsWith(item);
}

export function unpackItem(kind: CollectionKind, name: string, packed: Value): [string, Value] {
  if (!name.startsWith(hashedPrefix)) {
    return [kind === "hash" ? bytesOfKey(name) : name.slice(memberPrefix.length), packed];
  }
  const raw = rawOf(packed);
  const start = raw.indexOf(":") + 1;
  const end = start + Number.parseInt(raw, 10);
  return [raw.slice(start, end), storedValue(raw.slice(end))];
}

/** What a record's stamps and values show of its use. Only record-kinds.ts draws conclusions from them. */
import {
  holderName,
  keyName,
  memberPrefix,
  ownerMarkPrefix,
  ownerName,
  reservedPrefix,
  storeMarkName,
  stringName,
} from "../../../../base/stored-names.ts";
import { returnedMark } from "../../../../core/store/eviction/returning.ts";
import type { StoredRecord } from "../../../../core/store/stored-record.ts";
import { type Attribute, isFixed, valueBytesOf } from "../../../../session/record.ts";
import { stampWallMs } from "../../../../session/stamp.ts";
import { isAfterVisit } from "../../../../session/write-stamps.ts";
import { type Change, databaseMark, lockMark } from "../../keyspace/record-layout.ts";
import { limits } from "../../limits.ts";
import { emptyText, rawOf } from "../../resp/stored-value.ts";
import { namesLock, namesLogin } from "./key-words.ts";
import { nameBeforeId } from "./random-ids.ts";

/** What a lock or a one-time marker holds: nothing, a number, a word or a token, perhaps as JSON or PHP. */
const plainToken = /^[\w.:|+/=@ ";-]*$/;
const number = /^[\d.e+-]+$/;
/** 128 bits in base64url, as tower-sessions has them. Such an id may begin like a word. */
const towerId = /^(?=.*[A-Z])[\w-]{21}[AQgw]$/;

/** The TTL that was last set, or 0 if there is none. */
function ttlMsOf({ expiry }: StoredRecord): number {
  return isFixed(expiry) ? expiry.idleDeadlineMs - stampWallMs(expiry.stamp.time) : 0;
}

/**
 * Whether a long TTL was renewed after the first visit, and the record is no counter. A cache entry is
 * mostly written once, after a miss.
 */
export function isRenewedLikeSession(record: StoredRecord): boolean {
  const { life, expiry } = record;
  if (ttlMsOf(record) < limits.redisSessionTtlMsMin) return false;
  // A mere read stamps the expiry exactly one visit after the start; see `Sessions.visited`.
  const isRenewed = isAfterVisit(expiry.stamp, life.stamp) || record.has(returnedMark.name);
  return isRenewed && !isCounter(record);
}

/** A rate limiter changes its numbers at each renewal. A session that holds only a user's id does not. */
function isCounter(record: StoredRecord): boolean {
  const isChanging = !isAfterVisit(record.expiry.stamp, record.newest);
  return isChanging && !record.some(isText);
}

function isText(attribute: Attribute): boolean {
  const bytes = valueBytesOf(attribute);
  if (bytes < 0 || attribute.name === keyName) return false;
  return bytes > limits.redisCounterBytesMax || !number.test(rawOf(attribute.value ?? ""));
}

/** Whether a string that is created with NX has the form of tower-sessions: a bare id, and more than a token. */
export function isBareSession(key: string, string: Change, ttlMs: number): boolean {
  if (ttlMs < limits.redisSessionTtlMsMin || !isBareId(key) || namesLock(key)) return false;
  const bytes = valueBytesOf(string);
  if (bytes <= limits.redisMarkerBytesMax) return false;
  return bytes > limits.redisBareIdCharsMax || !plainToken.test(rawOf(string.value ?? emptyText));
}

/** Such a session has the mark of a lock, also after later saves. */
export function holdsBareSession(key: string, record: StoredRecord): boolean {
  const string = record.has(lockMark.name) ? record.attribute(stringName) : undefined;
  return string !== undefined && isBareSession(key, string, ttlMsOf(record));
}

function isBareId(key: string): boolean {
  if (key.length > limits.redisBareIdCharsMax || !/^[\w+/=-]+$/.test(key)) return false;
  const name = nameBeforeId(key);
  return name === "" || (name !== undefined && towerId.test(key));
}

/** Returns "" if the record has no members. An index lists only sessions, so one member is enough. */
export function firstMemberOf(record: StoredRecord): string {
  let member = "";
  record.some(({ name }) => {
    if (name.startsWith(memberPrefix)) member = name.slice(memberPrefix.length);
    // A name that is neither internal nor a member's is the field of a hash.
    return member !== "" || !(name === databaseMark.name || name.startsWith(reservedPrefix));
  });
  return member;
}

export function isNodeLock(record: StoredRecord): boolean {
  const { expiry, life, count } = record;
  return (
    expiry.idleMs === 0 && life.absoluteDeadlineMs > 0 && count === 1 && record.has(holderName)
  );
}

/** Whether a Node app has named the record's user, or a store for Node has written the record. */
export function isDeclaredSession(record: StoredRecord): boolean {
  if (record.has(storeMarkName) || record.has(ownerName) || record.has("cookie")) return true;
  return record.some(({ name }) => name.startsWith(ownerMarkPrefix));
}

/** Whether a Node app's record is named for a thing, as `product:<id>` is, and has no word for a login. */
export function isOfThing(record: StoredRecord): boolean {
  const name = nameBeforeId(record.id);
  if (!name || namesLogin(name.slice(0, -1))) return false;
  return !record.some((attribute) => namesLogin(attribute.name));
}

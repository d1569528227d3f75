/**
 * Guesses which keys are sessions or their indexes if no library or rule covers them. A guess decides
 * what is evicted, how large a key may be and how long a deletion is remembered. It drops a write only
 * on the operator's word; see ended-by-operator.ts.
 */

import { keyName, memberPrefix, reservedPrefix, stringName } from "../../../base/stored-names.ts";
import { returnedMark } from "../../../core/store/eviction/returning.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { type Attribute, isFixed, valueBytesOf } from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import { isAfterVisit } from "../../../session/write-stamps.ts";
import { type Change, databaseMark, isSet, lockMark } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { emptyText, rawOf } from "../resp/stored-value.ts";
import { afterName, importNotePrefix, longIdAt, randomIdAt } from "./key-patterns.ts";
import { noWords, phpId, phpIdCharsMin } from "./libraries.ts";
import { isLock } from "./lock-keys.ts";
import type { LogoutRules } from "./logout-rules.ts";

const otherUses = new RegExp(`cache|(?<![bc])lock|limit|throttl|^${importNotePrefix}`, "i");
const indexNames = /sessions|session[_:.-]?(?:ids|index|keys)|user[_:.-]?sess|(?<![a-z])sids\b/i;
const sessionsInCache = /cache.{0,64}sess/i;
/** Some random ids do not look random, and those of PHP may have commas. */
const finalId = new RegExp(`^(?:${phpId})$|[A-Za-z\\d]{${limits.redisPlainIdCharsMin}}$`);
/** What a lock or a one-time marker holds: nothing, a number, a word or a token, perhaps as JSON or PHP. */
const plainToken = /^[\w.:|+/=@ ";-]*$/;
/** 128 bits in base64url. Some of these ids do not look random, or begin like a word. */
const base64Id = new RegExp(`^${noWords}(?=.*[A-Z])[\\w-]{21}[AQgw]$`);
const number = /^[\d.e+-]+$/;

/** Session ids are random. Caches and rate limiters hash their keys too, but often name their purpose. */
export function mayNameSession(key: string): boolean {
  const at = randomIdAt(key);
  if (at < 0) return false;
  const head = key.slice(0, at);
  return !otherUses.test(head) || sessionsInCache.test(head);
}

/**
 * Whether a key may be as large as a session. A refused save loses a user's changes, so anything like an
 * id is enough. Other keys stay small, since each large write delays the saves of all users.
 */
export function hasSessionSizeLimit(key: string, rules: LogoutRules): boolean {
  if (rules.belongsToSessions(key)) return true;
  if (rules.isOff(key)) return false;
  if (mayNameSession(key)) return true;
  const hasId = randomIdAt(key) >= 0 || finalId.test(key.slice(-phpIdCharsMin));
  return hasId && (!/cache/i.test(key) || sessionsInCache.test(key));
}

/** Whether a key that is created with NX is a session, as those of tower-sessions are, and no lock. */
export function isNewSession(
  key: string,
  string: Change,
  ttlMs: number,
  rules: LogoutRules,
): boolean {
  if (ttlMs < limits.redisSessionTtlMsMin || !isBareId(key) || /lock|mutex/i.test(key))
    return false;
  const bytes = valueBytesOf(string);
  if (bytes <= limits.redisMarkerBytesMax) return false;
  const isShort = bytes <= limits.redisBareIdCharsMax;
  return !(isShort && plainToken.test(rawOf(string.value ?? emptyText))) && !rules.isOff(key);
}

/** Whether the whole key is a random id. */
function isBareId(key: string): boolean {
  if (key.length > limits.redisBareIdCharsMax || !/^[\w+/=-]+$/.test(key)) return false;
  return base64Id.test(key) || (randomIdAt(key) === 0 && afterName(key, 0) === 0);
}

/** Whether the record is such a session. It has the mark of a lock, as in earlier releases. */
export function isCreatedSession(key: string, record: StoredRecord, rules: LogoutRules): boolean {
  const string = record.has(lockMark.name) ? record.attribute(stringName) : undefined;
  return string !== undefined && isNewSession(key, string, ttlMsOf(record), rules);
}

/** Whether the record was created like a lock, and is no session. */
export function isLockKey(key: string, record: StoredRecord, rules: LogoutRules): boolean {
  return isLock(record) && !isCreatedSession(key, record, rules);
}

/** The TTL that was last set, or 0 if there is none. */
function ttlMsOf({ expiry }: StoredRecord): number {
  return isFixed(expiry) ? expiry.idleDeadlineMs - stampWallMs(expiry.stamp.time) : 0;
}

/**
 * Whether a string or hash with a random id has had a long TTL renewed after its first visit. A cache
 * entry is mostly written once, after a miss. The stamps show this, so all nodes agree.
 */
export function isProbableSession(key: string, record: StoredRecord, rules: LogoutRules): boolean {
  const { life, expiry } = record;
  if (ttlMsOf(record) < limits.redisSessionTtlMsMin) return false;
  // A mere read stamps the expiry exactly one visit after the start; see `Sessions.visited`.
  const isRenewed = isAfterVisit(expiry.stamp, life.stamp);
  if (!isRenewed && !record.has(returnedMark.name)) return false;
  if (isLockKey(key, record, rules) || isSet(record)) return false;
  return mayNameSession(key) && !isCounter(record) && !rules.isOff(key);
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

/** Whether a collection, or a page of one, probably lists sessions, as for "log out everywhere". */
export function isProbableIndex(key: string, record: StoredRecord, rules: LogoutRules): boolean {
  const member = firstMemberOf(record);
  // A member without a prefix could be the id of anything.
  const listsSessions = /[:._]/.test(member) && rules.belongsToSessions(member);
  return (listsSessions || isIndexName(key, member !== "" || isSet(record))) && !rules.isOff(key);
}

/** Whether a list probably serves logins. One without a TTL is no cache entry, and may be a key ring. */
export function isProbableList(key: string, record: StoredRecord, rules: LogoutRules): boolean {
  return (!isFixed(record.expiry) || isIndexName(key, true)) && !rules.isOff(key);
}

/**
 * A hash such as `sessions:<id>` is not an index but a session, which any crawler can create. A short id
 * may well be a user's.
 */
export function isIndexName(key: string, isOfSet: boolean): boolean {
  return indexNames.test(key) && (isOfSet || /sessions$/i.test(key) || longIdAt(key) < 0);
}

/** Returns "" if the record has no members. An index lists only sessions, so one member is enough. */
function firstMemberOf(record: StoredRecord): string {
  let member = "";
  record.some(({ name }) => {
    if (name.startsWith(memberPrefix)) member = name.slice(memberPrefix.length);
    return member !== "" || !isOwnName(name);
  });
  return member;
}

/** A name that is neither internal nor a member's is a hash field. */
function isOwnName(name: string): boolean {
  return name === databaseMark.name || name.startsWith(reservedPrefix);
}

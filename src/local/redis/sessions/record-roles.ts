/** Tells what a record is to its app, which decides how `logout --all` treats it. */

import { looksRandom } from "../../../base/random-text.ts";
import {
  keyName,
  kindNames,
  ownerMarkPrefix,
  ownerName,
  storeMarkName,
} from "../../../base/stored-names.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { type Attribute, isFixed } from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import { lockIdPrefix } from "../../protocol/messages.ts";
import { flushesId, isPageId } from "../keyspace/key-ids.ts";
import { listIn } from "../keyspace/list-value.ts";
import { limits } from "../limits.ts";
import { rawOf } from "../resp/stored-value.ts";
import { isKey, isNativeLock, keyOfRecord } from "./eviction-classes.ts";
import { importNotePrefix } from "./key-patterns.ts";
import { noWords } from "./libraries.ts";
import { isKeyRing } from "./list-uses.ts";
import type { LogoutRules } from "./logout-rules.ts";
import { isOfRedisClient } from "./record-origins.ts";
import { isLockKey, mayNameSession } from "./session-signs.ts";

/**
 * - `kept`: a held lock, a record of sessioncast itself, or the data-protection keys of ASP.NET Core.
 * - `session`: a session of a known library, of a logout rule, or of the Node client.
 * - `probable`: another key of Redis with a name like that of a session.
 * - `other`: anything else, such as a cache entry or a counter.
 */
export type Role = "kept" | "session" | "probable" | "other";

const lockName = /(?<![bc])lock|mutex/i;
const lockWord = /(?:^|[:_.-])(?:lock|mutex)s?(?:$|[:_.-])/i;
const loginName = /sess|token|auth|login|ticket|(?<![a-z])sid(?![a-z])/i;
const userName =
  /user|uid|account|member|customer|identity|principal|role|admin|mail|csrf|passport|logged|jwt|claims|^sub$/i;
/** An attribute with such a name may hold a whole session. */
const opaqueName = /^(?:data|payload|state)$/i;
/** A random id may contain `_` and `-`, so these end a prefix only before a UUID. */
const prefixedId = /^(.+)(?::[^:]+|[_-][\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})$/i;
/** Some random ids change their class of characters less often than `mayNameSession` demands. */
const finalId = new RegExp(`(?<![\\w-])${noWords}[\\w-]{${limits.redisPlainIdCharsMin},}$`);
const longWords = new RegExp(`[A-Za-z\\d]{${limits.redisRandomIdCharsMin},}`, "g");
/** The holder of a lock is a number, a word or a token, perhaps as JSON or PHP. */
const holderText = /^[\w.:|+/=@ ";-]*$/;

export function roleOf(record: StoredRecord, rules: LogoutRules): Role {
  const { id } = record;
  // The pages of a large key are collected once the key has ended.
  if (id === flushesId || isPageId(id)) return "kept";
  const key = keyOfRecord(record) ?? id;
  // The notes of an import keep a later import from bringing the sessions back.
  if (key.startsWith(importNotePrefix)) return "kept";
  if (!isOfRedisClient(record)) return roleOfNative(record, rules);
  if (isHeldLock(key, record, rules)) return "kept";
  if (rules.isSession(key)) return "session";
  if (record.has(kindNames.list) && isKeyRing(key, rawOf(listIn(record, 1)[0] ?? "")))
    return "kept";
  return hasSessionName(key, rules) ? "probable" : "other";
}

function roleOfNative(record: StoredRecord, rules: LogoutRules): Role {
  const { id } = record;
  // A token may have the form of a lock, if its one attribute happens to have that name.
  if (isNativeLock(record) && (id.startsWith(lockIdPrefix) || !hasSessionName(id, rules)))
    return "kept";
  if (record.some(isOfSession) || rules.isSession(id)) return "session";
  return hasSessionName(id, rules) && !isOfOtherUse(record) ? "session" : "other";
}

/** Whether a record with a random id is named for something else, as `product:<id>` is, and names no user. */
function isOfOtherUse(record: StoredRecord): boolean {
  const [, prefix] = prefixedId.exec(record.id) ?? [];
  const namesLogin = (text: string) => loginName.test(text) || userName.test(text);
  if (prefix === undefined || namesLogin(prefix)) return false;
  return !record.some(({ name }) => namesLogin(name) || opaqueName.test(name));
}

/** Whether the attribute is an owner, or was written by a store for Node. */
function isOfSession({ name }: Attribute): boolean {
  if (name === ownerName || name === "cookie") return true;
  return name === storeMarkName || name.startsWith(ownerMarkPrefix);
}

function hasSessionName(key: string, rules: LogoutRules): boolean {
  if (rules.isOff(key)) return false;
  if (mayNameSession(key)) return true;
  const [id = ""] = finalId.exec(key) ?? [];
  return looksRandom(id, limits.redisRandomIdMixesMin - 1) && !/cache/i.test(key);
}

/** Small sessions and tokens are created with NX or in a script too, and then have the mark of a lock. */
function isHeldLock(key: string, record: StoredRecord, rules: LogoutRules): boolean {
  if (!isKey(record) || !isLockKey(key, record, rules)) return false;
  if (rules.isSessionLock(key)) return true;
  if (lockWord.test(key)) return true;
  if (rules.isSession(key)) return false;
  const name = withoutIds(key);
  if (lockName.test(name)) return true;
  const { expiry } = record;
  const ttlMs = isFixed(expiry) ? expiry.idleDeadlineMs - stampWallMs(expiry.stamp.time) : 0;
  const isLasting = ttlMs > limits.redisHeldLockTtlMsMax;
  if (!hasSessionName(key, rules)) return !(isLasting && loginName.test(name));
  if (isLasting || loginName.test(name)) return false;
  if (isFixed(expiry) && ttlMs < limits.redisSessionTtlMsMin) return true;
  return !record.some((each) => each.name !== keyName && !holderText.test(rawOf(each.value ?? "")));
}

/** A random id may contain any word by chance. Only a `Lock` at its end is taken for a part of the name. */
function withoutIds(key: string): string {
  return key.replace(longWords, (word) => {
    if (!looksRandom(word, limits.redisRandomIdMixesMin)) return word;
    return word.endsWith("Lock") ? "Lock" : "";
  });
}

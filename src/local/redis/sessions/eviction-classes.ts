/** Derives a record's eviction class from the layout that its socket wrote; see redis/LAYOUT.md. */

import { importMarkPrefix } from "../../../base/import-marks.ts";
import {
  holderName,
  keyName,
  kindNames,
  ownerIdName,
  reservedPrefix,
  stringName,
} from "../../../base/stored-names.ts";
import type { Classifier, EvictionClass } from "../../../core/store/eviction/eviction-class.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { isFixed } from "../../../session/record.ts";
import { Glob } from "../keyspace/glob.ts";
import {
  chainMark,
  databaseCount,
  flushesId,
  isPlain,
  keyOfBytes,
  pagePrefix,
  parseId,
  treePrefix,
} from "../keyspace/key-ids.ts";
import { listIn } from "../keyspace/list-value.ts";
import { databaseMark, isSet, valueIn } from "../keyspace/record-layout.ts";
import { rawOf } from "../resp/stored-value.ts";
import { isKeyRing } from "./list-uses.ts";
import { isLock } from "./lock-keys.ts";
import { LogoutRules } from "./logout-rules.ts";
import {
  isCreatedSession,
  isProbableIndex,
  isProbableList,
  isProbableSession,
} from "./session-signs.ts";

/** `evictLast` has patterns of keys and ids in the syntax of `KEYS`. */
export function classifier(options: {
  readonly logoutRules: readonly string[];
  readonly evictLast: readonly string[];
}): Classifier {
  const rules = new LogoutRules(options.logoutRules);
  const named = options.evictLast.map((pattern) => new Glob(pattern));
  const isNamed = (key: string) => named.length > 0 && named.some((glob) => glob.matches(key));

  function ofKey(record: StoredRecord, key: string, database: number): EvictionClass {
    if (isNamed(key) || key.startsWith(importMarkPrefix)) return "kept";
    if (isCreatedSession(key, record, rules)) return "session";
    if (isLock(record)) return "lock";
    const isList = record.has(kindNames.list);
    if (isList && isKeyRing(key, rawOf(listIn(record, 1)[0] ?? ""))) return "kept";
    // A set is an index of sessions. It may never be read until a user logs out everywhere.
    if (rules.belongsToSessions(key)) return isSet(record) ? "kept" : "session";
    const isProbable =
      isProbableSession(key, record, rules) ||
      (isList && isProbableList(key, record, rules)) ||
      (!record.has(stringName) && isProbableIndex(key, record, rules));
    return isProbable ? "probable" : database % databaseCount;
  }

  /** `id` is the id of the page's key. Pages of sessions, indexes and earlier releases lack it. */
  function ofPage(page: StoredRecord, id: string | undefined): EvictionClass {
    if (id === undefined) return "kept";
    const { database, key = "" } = parseId(id) ?? { database: 0, key: id };
    if (isNamed(key) || rules.belongsToSessions(key)) return "kept";
    return isProbableIndex(key, page, rules) ? "probable" : database % databaseCount;
  }

  return (record) => {
    const { id } = record;
    if (id.startsWith(reservedPrefix)) {
      const own = parseId(id);
      if (own !== undefined)
        return ofKey(record, own.key ?? textIn(record, keyName) ?? "", own.database);
      if (id === flushesId) return "kept";
      if (id.startsWith(pagePrefix) || id.startsWith(treePrefix)) {
        return ofPage(record, textIn(record, ownerIdName));
      }
    }
    if (isKey(record)) {
      const chainAt = id.indexOf(chainMark);
      return chainAt < 0 ? ofKey(record, id, 0) : ofPage(record, id.slice(0, chainAt));
    }
    if (isNamed(id)) return "kept";
    return isNativeLock(record) ? "lock" : "session";
  };
}

/** Returns the Redis key that a record holds, or undefined if the record is a page. */
export function keyOfRecord(record: StoredRecord): string | undefined {
  const { id } = record;
  const own = parseId(id);
  if (own !== undefined) return own.key ?? textIn(record, keyName);
  return isPlain(id) ? id : undefined;
}

/** If the databases are shared, a hash without a TTL cannot be told from a native session. */
export function isKey(record: StoredRecord): boolean {
  const { expiry } = record;
  if (expiry.idleMs > 0) return false;
  return (
    isFixed(expiry) || record.has(databaseMark.name) || record.has(stringName) || isSet(record)
  );
}

export function isNativeLock(record: StoredRecord): boolean {
  const { expiry, life, count } = record;
  return (
    expiry.idleMs === 0 && life.absoluteDeadlineMs > 0 && count === 1 && record.has(holderName)
  );
}

function textIn(record: StoredRecord, name: string): string | undefined {
  const value = valueIn(record, name);
  return value && keyOfBytes(rawOf(value));
}

/** Tells the store what a record is, from the forms in which both sockets write; see redis/LAYOUT.md. */
import type { Classifier, EvictionClass } from "../core/store/eviction-class.ts";
import type { StoredRecord } from "../core/store/stored-record.ts";
import { isFixed } from "../session/record.ts";
import { limits } from "./limits.ts";
import { holderName } from "./native/atomic-commands.ts";
import { Glob } from "./redis/glob.ts";
import {
  chainMark,
  databaseCount,
  flushesId,
  keyOfBytes,
  pagePrefix,
  parseId,
  reservedPrefix,
  treePrefix,
} from "./redis/key-ids.ts";
import { LogoutRules } from "./redis/logout-rules.ts";
import { ownerIdName } from "./redis/pages.ts";
import {
  databaseMark,
  keyName,
  kindNames,
  lockMark,
  stringName,
  valueIn,
} from "./redis/record-layout.ts";
import { rawOf } from "./redis/stored-value.ts";

/** `evictLast`: patterns of keys and ids, as `KEYS` takes them. */
export function classifier(options: {
  readonly logoutRules: readonly string[];
  readonly evictLast: readonly string[];
}): Classifier {
  const rules = new LogoutRules(options.logoutRules);
  const named = options.evictLast.map((pattern) => new Glob(pattern));
  const isNamed = (key: string) => named.length > 0 && named.some((glob) => glob.matches(key));

  function ofKey(record: StoredRecord, key: string, database: number): EvictionClass {
    if (isNamed(key)) return "kept";
    if (record.has(lockMark.name) && record.charge <= limits.lockBytesMax) return "lock";
    if (!rules.belongsToSessions(key)) return database % databaseCount;
    // A set is an index of sessions, which nobody may read before "log out everywhere".
    return record.has(kindNames.set) || record.has(kindNames.zset) ? "kept" : "session";
  }

  /** `id`: that of its key. A page without it is of a session or an index, or of an earlier release. */
  function ofPage(id: string | undefined): EvictionClass {
    if (id === undefined) return "kept";
    const { database, key = "" } = parseId(id) ?? { database: 0, key: id };
    return isNamed(key) || rules.belongsToSessions(key) ? "kept" : database % databaseCount;
  }

  return (record) => {
    const { id } = record;
    if (id.startsWith(reservedPrefix)) {
      const own = parseId(id);
      if (own !== undefined)
        return ofKey(record, own.key ?? textIn(record, keyName) ?? "", own.database);
      if (id === flushesId) return "kept";
      if (id.startsWith(pagePrefix) || id.startsWith(treePrefix)) {
        return ofPage(textIn(record, ownerIdName));
      }
    }
    if (isKey(record)) {
      const chainAt = id.indexOf(chainMark);
      return chainAt < 0 ? ofKey(record, id, 0) : ofPage(id.slice(0, chainAt));
    }
    if (isNamed(id)) return "kept";
    return isNativeLock(record) ? "lock" : "session";
  };
}

/** Where all databases are one, nothing tells a hash without a TTL from a native session. */
function isKey(record: StoredRecord): boolean {
  const { expiry } = record;
  if (expiry.idleMs > 0) return false;
  return (
    isFixed(expiry) ||
    record.has(databaseMark.name) ||
    record.has(stringName) ||
    record.has(kindNames.set) ||
    record.has(kindNames.zset)
  );
}

function isNativeLock(record: StoredRecord): boolean {
  const { expiry, life, count } = record;
  return (
    expiry.idleMs === 0 && life.absoluteDeadlineMs > 0 && count === 1 && record.has(holderName)
  );
}

function textIn(record: StoredRecord, name: string): string | undefined {
  const value = valueIn(record, name);
  return value && keyOfBytes(rawOf(value));
}

/** Tells which socket has written a record, from its layout; see redis/LAYOUT.md. */
import { importNotePrefix } from "../../../base/import-marks.ts";
import { storeMarkName, stringName } from "../../../base/stored-names.ts";
import { Origin } from "../../../core/store/packed/live-sessions.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { isFixed } from "../../../session/record.ts";
import { isPlain, parseId } from "../keyspace/key-ids.ts";
import { databaseMark, isSet, keyOfRecord } from "../keyspace/record-layout.ts";
import { emptyText } from "../resp/stored-value.ts";

/** If the databases are shared, a hash without a TTL cannot be told from a native session. */
function isKey(record: StoredRecord): boolean {
  const { expiry } = record;
  if (expiry.idleMs > 0) return false;
  return (
    isFixed(expiry) || record.has(databaseMark.name) || record.has(stringName) || isSet(record)
  );
}

/** Whether a store for Node has written the record, or the Node client has given it its lifetime. */
export function isOfNodeApp(record: StoredRecord): boolean {
  return parseId(record.id) === undefined && (!isKey(record) || record.has(storeMarkName));
}

/** Whether a record is a key of a Redis client, or a part of one. */
export function isOfRedisClient(record: StoredRecord): boolean {
  if (!isPlain(record.id)) return true;
  return !record.has(storeMarkName) && (isKey(record) || record.has(stringName));
}

/**
 * Whether an import keeps its state in this record, which so is a key, but no session. `record` is
 * needed only for a long key, whose id is a hash.
 */
export function isOfImport(id: string, record: () => StoredRecord | undefined): boolean {
  const own = parseId(id);
  if (own === undefined) return id.startsWith(importNotePrefix);
  const held = own.key === undefined ? record() : undefined;
  return (held ? keyOfRecord(held) : own.key)?.startsWith(importNotePrefix) === true;
}

/** Express and Fastify keep the cookie in each session, and their stores know their own by it. */
export function originOf(record: StoredRecord): Origin {
  if (isOfImport(record.id, () => record)) return Origin.import;
  if (isOfRedisClient(record)) return Origin.redisClient;
  const prefix = record.peek(storeMarkName)?.value;
  const isUnprefixed = prefix === undefined ? record.has("cookie") : prefix === emptyText;
  return isUnprefixed ? Origin.unprefixedStore : Origin.other;
}

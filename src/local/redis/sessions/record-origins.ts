import { storeMarkName, stringName } from "../../../base/stored-names.ts";
import { Origin } from "../../../core/store/packed/live-sessions.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { isPlain, parseId } from "../keyspace/key-ids.ts";
import { isKey, keyOfRecord } from "./eviction-classes.ts";
import { importNotePrefix } from "./key-patterns.ts";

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

/** The empty text in MessagePack. */
const emptyPrefix = "\xa0";

/** Express and Fastify keep the cookie in each session, and their stores know their own by it. */
export function originOf(record: StoredRecord): Origin {
  if (isOfImport(record.id, () => record)) return Origin.import;
  if (isOfRedisClient(record)) return Origin.redisClient;
  const prefix = record.attribute(storeMarkName)?.value;
  const isUnprefixed = prefix === undefined ? record.has("cookie") : prefix === emptyPrefix;
  return isUnprefixed ? Origin.unprefixedStore : Origin.other;
}

import { Origin } from "../../../core/store/packed/live-sessions.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { isPlain } from "../keyspace/key-ids.ts";
import { stringName } from "../keyspace/record-layout.ts";
import { isKey } from "./eviction-classes.ts";

/** A store for Node sets this attribute, also in an imported session that it has taken over. */
export const storeMarkName = "sessioncast.prefix";

/** Whether a record is a key of a Redis client, or a part of one. */
export function isOfRedisClient(record: StoredRecord): boolean {
  if (!isPlain(record.id)) return true;
  return !record.has(storeMarkName) && (isKey(record) || record.has(stringName));
}

/** The empty text in MessagePack. */
const emptyPrefix = "\xa0";

/** Express and Fastify keep the cookie in each session, and their stores know their own by it. */
export function originOf(record: StoredRecord): Origin {
  if (isOfRedisClient(record)) return Origin.redisClient;
  const prefix = record.attribute(storeMarkName)?.value;
  const isUnprefixed = prefix === undefined ? record.has("cookie") : prefix === emptyPrefix;
  return isUnprefixed ? Origin.unprefixedStore : Origin.other;
}

/**
 * What the rest of the program may know of Redis keys: what a key is, and what it costs. Outside
 * local/, only this file and command-facts.ts may be imported, and server/redis-server.ts by the daemon
 * that starts it. A program that imports one name from here loads all that this file imports.
 */
import type { Kind } from "./keyspace/record-layout.ts";
import { isKeyRing } from "./sessions/list-uses.ts";
import { LogoutRules } from "./sessions/logout-rules.ts";
import { hasSessionSizeLimit, isIndexName } from "./sessions/session-signs.ts";

export { flushTimeOf } from "./keyspace/flushes.ts";
export { Glob } from "./keyspace/glob.ts";
export { KeyCost } from "./keyspace/key-cost.ts";
export { databaseCount, flushesId, idOf, isPageId, isPlain, parseId } from "./keyspace/key-ids.ts";
export { nodeSessionType } from "./keyspace/key-listing.ts";
export { fitsList } from "./keyspace/list-value.ts";
export type { Kind } from "./keyspace/record-layout.ts";
export { limits as redisLimits } from "./limits.ts";
export { refusals } from "./resp/refusals.ts";
export type { Cause, RedisLimit, RefusedCommand } from "./server/refused-commands.ts";
export type { DroppedWrite } from "./sessions/dropped-writes.ts";
export { EvictedKeys, type EvictedPattern } from "./sessions/evicted-keys.ts";
export { classifier, keyOfRecord } from "./sessions/eviction-classes.ts";
export { javaNumberOf } from "./sessions/java-numbers.ts";
export { importNotePrefix, patternOf, prefixOf, randomIdAt } from "./sessions/key-patterns.ts";
export { type KeyFindings, KeySurvey } from "./sessions/key-survey.ts";
export {
  betterAuthPrefix,
  libraries,
  type SessionLibrary,
  springKeys,
} from "./sessions/libraries.ts";
export { isKeyRing, isQueueName } from "./sessions/list-uses.ts";
export { LogoutRules, settingOf } from "./sessions/logout-rules.ts";
export { isOfImport, originOf } from "./sessions/record-origins.ts";
export { mayNameSession } from "./sessions/session-signs.ts";

const defaultRules = new LogoutRules();

/** Whether a sidecar with default settings lets this key grow as large as a session. */
export function mayBeLargeByName(key: string): boolean {
  return hasSessionSizeLimit(key, defaultRules);
}

/** Whether a sidecar with default settings can tell from the name alone that the key is no cache entry. */
export function isKeptByName(key: string, kind: Kind): boolean {
  if (defaultRules.belongsToSessions(key)) return true;
  if (kind !== "string" && isIndexName(key, kind !== "hash")) return true;
  return kind === "list" && isKeyRing(key, "");
}
export { type Role, roleOf } from "./sessions/record-roles.ts";

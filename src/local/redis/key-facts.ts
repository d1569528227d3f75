/**
 * What the rest of the program may know of Redis keys: what a key is, and what it costs. Outside
 * local/, only this file and command-facts.ts may be imported, and server/redis-server.ts by the daemon
 * that starts it. A program that imports one name from here loads all that this file imports.
 */
import type { KeyType } from "./keyspace/record-layout.ts";
import { kindOfName, type RecordKind } from "./sessions/kinds/record-kinds.ts";
import { LogoutRules } from "./sessions/logout-rules.ts";

export { flushTimeOf } from "./keyspace/flushes.ts";
export { Glob } from "./keyspace/glob.ts";
export { KeyCost } from "./keyspace/key-cost.ts";
export { databaseCount, flushesId, idOf, isPageId, isPlain, parseId } from "./keyspace/key-ids.ts";
export { nodeSessionType } from "./keyspace/key-listing.ts";
export { fitsList } from "./keyspace/list-value.ts";
export { childOf } from "./keyspace/pages.ts";
export { type KeyType, keyOfRecord } from "./keyspace/record-layout.ts";
export { limits as redisLimits } from "./limits.ts";
export { refusals } from "./resp/refusals.ts";
export type { Cause, RedisLimit, RefusedCommand } from "./server/refused-commands.ts";
export type { DroppedWrite } from "./sessions/dropped-writes.ts";
export { EvictedKeys, type EvictedPattern } from "./sessions/evicted-keys.ts";
export { classifier } from "./sessions/eviction-classes.ts";
export { javaNumberOf } from "./sessions/java-numbers.ts";
export { patternOf, prefixOf } from "./sessions/key-patterns.ts";
export { type KeyFindings, KeySurvey } from "./sessions/key-survey.ts";
export { isKeyRing, isQueueName } from "./sessions/kinds/key-words.ts";
export { randomIdAt } from "./sessions/kinds/random-ids.ts";
export { kindOf, kindOfName, treatments } from "./sessions/kinds/record-kinds.ts";
export {
  betterAuthPrefix,
  libraries,
  type SessionLibrary,
  springKeys,
} from "./sessions/libraries.ts";
export { LogoutRules, settingOf } from "./sessions/logout-rules.ts";
export { isOfImport, originOf } from "./sessions/record-origins.ts";

const defaultRules = new LogoutRules();

/** Says what a sidecar with default settings takes a key for, for a command that asks no sidecar. */
export function defaultKindOf(key: string, type?: KeyType): RecordKind {
  return kindOfName(key, defaultRules, type);
}

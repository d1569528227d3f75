/** Recognizes the session locks of phpredis and CodeIgniter, which belong to one request. */
import type { Keyspace } from "../keyspace/keyspace.ts";
import { limits } from "../limits.ts";
import { phpId } from "./libraries.ts";
import { codeIgniterLockSuffix, mayHaveKeepAlive, phpLockSuffix } from "./lock-keys.ts";
import type { LogoutRules } from "./logout-rules.ts";
import { namesWorker } from "./php-workers.ts";

/** A lock that is only `possible` begins as `unconfirmed`; see lock-state.ts. */
export type Certainty = "certain" | "possible";

const endsWithPhpId = new RegExp(`(?:${phpId})${phpLockSuffix}$`);
/** An app may choose other ids than PHP does, but names of jobs fit this too. */
const endsWithAnyId = new RegExp(`[\\w,-]{16}${phpLockSuffix}$`);

export function isCodeIgniterLock(rules: LogoutRules, key: string): boolean {
  return key.startsWith("ci_session:") && rules.isSessionLock(key);
}

/** Tells how surely a key is a session lock of phpredis, or returns undefined if it is none. */
export function phpLockOf(
  keyspace: Keyspace,
  rules: LogoutRules,
  key: string,
  token: string,
): Certainty | undefined {
  // phpredis names a lock after its session, with this suffix.
  if (!key.endsWith(phpLockSuffix)) return undefined;
  // Nothing else uses the default prefix of phpredis.
  if (key.startsWith("PHPREDIS_SESSION:")) return "certain";
  // Under a site's own prefix, the lock of a job may look the same, and must outlast its connection.
  if (!hasTwoSigns(rules, key, token)) return undefined;
  // The session that the lock is named after exists.
  if (keyspace.locate(rules.sessionOfLock(key), false).kind === "string") return "certain";
  // A new session is not stored yet. If the lock is a session's, its client reads that session next.
  return "possible";
}

/** The three signs are a session id in the key, a logout rule for it, and a token that names a worker. */
function hasTwoSigns(rules: LogoutRules, key: string, token: string): boolean {
  const isOfWorker = namesWorker(token);
  const endsWithId = isOfWorker ? endsWithAnyId : endsWithPhpId;
  const hasId = key.length <= limits.redisLibraryKeyCharsMax && endsWithId.test(key);
  return [hasId, rules.isSessionLock(key), isOfWorker].filter(Boolean).length >= 2;
}

/** Returns the key that the lock of this session would have, or undefined if it is no session of PHP. */
export function lockOfPhpSession(key: string): string | undefined {
  if (mayHaveKeepAlive(key) || key.length > limits.redisLibraryKeyCharsMax) return undefined;
  if (key.startsWith("ci_session:")) return key + codeIgniterLockSuffix;
  return endsWithAnyId.test(key + phpLockSuffix) ? key + phpLockSuffix : undefined;
}

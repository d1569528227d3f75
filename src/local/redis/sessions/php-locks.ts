/** Recognizes the session locks of phpredis and CodeIgniter, which belong to one request. */
import type { Keyspace } from "../keyspace/keyspace.ts";
import { limits } from "../limits.ts";
import { phpId } from "./libraries.ts";
import { phpLockSuffix } from "./lock-keys.ts";

const endsWithPhpId = new RegExp(`(?:${phpId})${phpLockSuffix}$`);
/** An app may choose other ids than PHP does, but names of jobs fit this too. */
const endsWithAnyId = new RegExp(`[\\w,-]{16}${phpLockSuffix}$`);

export function isCodeIgniterLock(keyspace: Keyspace, key: string): boolean {
  return key.startsWith("ci_session:") && keyspace.isSessionLock(key);
}

/**
 * Tells whether a key is the lock of phpredis, which is named after its session. Under a site's own
 * prefix, a job's key may look the same. So it takes two of three signs: an id, a logout rule, and the
 * token of phpredis up to 6.3. It is only `possible` until that session is stored or its client reads it.
 */
export function phpLockOf(
  keyspace: Keyspace,
  key: string,
  token: string,
): "certain" | "possible" | undefined {
  if (!key.endsWith(phpLockSuffix)) return undefined;
  if (key.startsWith("PHPREDIS_SESSION:")) return "certain";
  const isOfWorker = workerOf(token) !== undefined;
  const endsWithId = isOfWorker ? endsWithAnyId : endsWithPhpId;
  const hasId = key.length <= limits.redisLibraryKeyCharsMax && endsWithId.test(key);
  const signs = [hasId, keyspace.isSessionLock(key), isOfWorker];
  if (signs.filter(Boolean).length < 2) return undefined;
  return keyspace.locate(sessionOfPhpLock(key), false).kind === "string" ? "certain" : "possible";
}

export function sessionOfPhpLock(key: string): string {
  return key.slice(0, -phpLockSuffix.length);
}

/** Up to version 6.3, phpredis makes its token of the host's name and the id of its process. */
export function workerOf(token: string): { host: string; pid: number } | undefined {
  const at = token.lastIndexOf("|");
  const pid = token.slice(at + 1);
  if (at < 0 || !/^[1-9]\d{0,8}$/.test(pid)) return undefined;
  return { host: token.slice(0, at), pid: Number(pid) };
}

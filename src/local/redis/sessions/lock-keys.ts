/** Redis has no lock type, so a lock is recognized by how it is written, and then marked. */

import { measureBytes, type StoredRecord } from "../../../core/store/stored-record.ts";
import { isKeepMark } from "../../../session/keep-mark.ts";
import type { Value } from "../../../session/record.ts";
import { limits } from "../../limits.ts";
import {
  type Change,
  lockMark,
  type Slot,
  stringName,
  valueIn,
} from "../keyspace/record-layout.ts";
import type { LogoutRules } from "./logout-rules.ts";

/** Django also creates sessions with NX, and some libraries name a lock after its session. */
export function isLockLike(
  { id, key }: Slot,
  content: readonly Change[],
  rules: LogoutRules,
): boolean {
  if (measureBytes({ id, attributes: content }) > limits.lockBytesMax) return false;
  return !rules.belongsToSessions(key) || /lock/i.test(key);
}

export function isLock(record: StoredRecord): boolean {
  if (!record.has(lockMark.name)) return false;
  if (record.charge <= limits.lockBytesMax) return true;
  const attributes = record.inPlace().filter((each) => !isKeepMark(each));
  return measureBytes({ id: record.id, attributes }) <= limits.lockBytesMax;
}

/** Redlock extends a lock by setting the same value again. */
export function isRenewedLock({ held }: Slot, value: Value): boolean {
  return held?.record.has(lockMark.name) === true && valueIn(held.record, stringName) === value;
}

/** Under a prefix of the site's own, the token shows phpredis: it is the host's name and a process id. */
export function isPhpLock(key: string, token: string): boolean {
  return key.endsWith("_LOCK") && (key.startsWith("PHPREDIS_SESSION:") || /\|\d+$/.test(token));
}

/** Whether one request uses the lock's connection. A pool may close one while its lock is in use. */
export function isRequestLock(key: string, token: string): boolean {
  return isPhpLock(key, token) || key.startsWith("ci_session:");
}

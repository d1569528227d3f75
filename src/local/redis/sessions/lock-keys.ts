/** Redis has no lock type, so a lock is recognized by how it is written, and then marked. */

import { measureBytes, type StoredRecord } from "../../../core/store/stored-record.ts";
import { isKeepMark } from "../../../session/keep-mark.ts";
import type { Value } from "../../../session/record.ts";
import { limits as localLimits } from "../../limits.ts";
import type { KeyService } from "../../service.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import {
  type Change,
  leaseMark,
  lockMark,
  type Slot,
  stringName,
  unleasedMark,
  valueIn,
} from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { phpId } from "./libraries.ts";
import type { LogoutRules } from "./logout-rules.ts";

/** Django also creates sessions with NX, and some libraries name a lock after its session. */
export function isLockLike(
  { id, key }: Slot,
  content: readonly Change[],
  rules: LogoutRules,
): boolean {
  if (measureBytes({ id, attributes: content }) > localLimits.lockBytesMax) return false;
  return !rules.belongsToSessions(key) || /lock/i.test(key);
}

export function isLock(record: StoredRecord): boolean {
  if (!record.has(lockMark.name)) return false;
  if (record.charge <= localLimits.lockBytesMax) return true;
  const attributes = record.inPlace().filter((each) => !isKeepMark(each) && !isLeaseMark(each));
  return measureBytes({ id: record.id, attributes }) <= localLimits.lockBytesMax;
}

function isLeaseMark({ name }: Change): boolean {
  return name === leaseMark.name || name === unleasedMark.name;
}

/** Redlock extends a lock by setting the same value again. */
export function isRenewedLock({ held }: Slot, value: Value): boolean {
  return held?.record.has(lockMark.name) === true && valueIn(held.record, stringName) === value;
}

/** The time since the lease of a lock was begun or renewed, or undefined if it has none. */
export function leaseAgeMs(record: StoredRecord, keys: KeyService): number | undefined {
  const mark = record.attribute(leaseMark.name);
  if (mark === undefined || record.has(unleasedMark.name)) return undefined;
  // A conditional write backdates its attributes, but not the start of the record.
  return keys.ageMs(Math.max(mark.stamp.time, record.life.stamp.time));
}

export function hasLapsed(record: StoredRecord, keys: KeyService): boolean {
  return (leaseAgeMs(record, keys) ?? 0) > limits.redisLockLeaseMs;
}

const phpLockSuffix = "_LOCK";
const endsWithPhpId = new RegExp(`(?:${phpId})${phpLockSuffix}$`);

/** Whether the key is named like a lock of phpredis or CodeIgniter. Every lookup runs this test. */
export function mayBeLeased(key: string): boolean {
  return key.endsWith(phpLockSuffix) || key.endsWith(":lock");
}

export function isCodeIgniterLock(keyspace: Keyspace, key: string): boolean {
  return key.startsWith("ci_session:") && keyspace.isSessionLock(key);
}

/**
 * Tells whether a key is the lock of phpredis, which is named after its session. Under a prefix that no
 * logout rule covers, a job's key may look the same. It is then only `possible`, if it has the token
 * of phpredis up to version 6.3, until that session is stored or its client reads it.
 */
export function phpLockOf(
  keyspace: Keyspace,
  key: string,
  token: string,
): "certain" | "possible" | undefined {
  if (!key.endsWith(phpLockSuffix)) return undefined;
  if (key.startsWith("PHPREDIS_SESSION:")) return "certain";
  const hasId = key.length <= limits.redisLibraryKeyCharsMax && endsWithPhpId.test(key);
  const isRuled = keyspace.isSessionLock(key);
  if (hasId && isRuled) return "certain";
  if (!(hasId || isRuled) || workerOf(token) === undefined) return undefined;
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

/** Redis has no lock type, so a lock is recognized by how it is written, and then marked. */

import { stringName } from "../../../base/stored-names.ts";
import { measureBytes, type StoredRecord } from "../../../core/store/stored-record.ts";
import { isKeepMark } from "../../../session/keep-mark.ts";
import type { Value } from "../../../session/record.ts";
import { limits as localLimits } from "../../limits.ts";
import type { KeyService } from "../../service.ts";
import {
  type Change,
  keepAliveEndMark,
  keepAliveMark,
  lockMark,
  type Slot,
  valueIn,
} from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";

/** Whether a new key would be small enough for a lock. */
export function fitsLock({ id }: Slot, content: readonly Change[]): boolean {
  return measureBytes({ id, attributes: content }) <= localLimits.lockBytesMax;
}

export function isLock(record: StoredRecord): boolean {
  if (!record.has(lockMark.name)) return false;
  if (record.charge <= localLimits.lockBytesMax) return true;
  const attributes = record.inPlace().filter((each) => !isKeepMark(each) && !isKeepAliveMark(each));
  return measureBytes({ id: record.id, attributes }) <= localLimits.lockBytesMax;
}

function isKeepAliveMark({ name }: Change): boolean {
  return name === keepAliveMark.name || name === keepAliveEndMark.name;
}

/** Redlock extends a lock by setting the same value again. */
export function isRenewedLock({ held }: Slot, value: Value): boolean {
  return held?.record.has(lockMark.name) === true && valueIn(held.record, stringName) === value;
}

/** The time since the last keep-alive of a lock, or undefined if the lock lasts for its TTL. */
export function keepAliveAgeMs(record: StoredRecord, keys: KeyService): number | undefined {
  const mark = record.attribute(keepAliveMark.name);
  if (mark === undefined || record.has(keepAliveEndMark.name)) return undefined;
  // A conditional write backdates its attributes, but not the start of the record.
  return keys.ageMs(Math.max(mark.stamp.time, record.life.stamp.time));
}

export function hasLapsed(record: StoredRecord, keys: KeyService): boolean {
  return (keepAliveAgeMs(record, keys) ?? 0) > limits.redisLockKeepAliveTimeoutMs;
}

export const phpLockSuffix = "_LOCK";
export const codeIgniterLockSuffix = ":lock";

/** Whether the key is named like a lock of phpredis or CodeIgniter. Every lookup runs this test. */
export function mayHaveKeepAlive(key: string): boolean {
  return key.endsWith(phpLockSuffix) || key.endsWith(codeIgniterLockSuffix);
}

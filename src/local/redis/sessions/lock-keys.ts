/** Redis has no type for locks. So they are told by how they are written, and get a mark. */
import { measureBytes, type StoredRecord } from "../../../core/store/stored-record.ts";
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

/** Django begins sessions with NX, too. Some libraries name a lock after its session. */
export function isLockLike(
  { id, key }: Slot,
  content: readonly Change[],
  rules: LogoutRules,
): boolean {
  if (measureBytes({ id, attributes: content }) > limits.lockBytesMax) return false;
  return !rules.belongsToSessions(key) || /lock/i.test(key);
}

export function isLock(record: StoredRecord): boolean {
  return record.has(lockMark.name) && record.charge <= limits.lockBytesMax;
}

/** Redlock extends a lock by setting the same value again. */
export function isRenewedLock({ held }: Slot, value: Value): boolean {
  return held?.record.has(lockMark.name) === true && valueIn(held.record, stringName) === value;
}

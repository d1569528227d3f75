import { type Attribute, names } from "../../session/record.ts";
import { compareStamps, type Stamp } from "../../session/stamp.ts";
import { settledTime } from "../../session/write-stamps.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { limits } from "./limits.ts";

/**
 * Returns a floor that drops the oldest markers of removed attributes once too many have piled up,
 * and adds the attributes that must survive it to `changes`. These get the stamp of the floor,
 * which is old enough to lose against every concurrent write. Writes on the other side of a
 * partition may be older still, so during a partition this is put off for as long as possible.
 */
export function shedRemovals(
  record: StoredRecord,
  changes: Attribute[],
  tag: number,
  wallMs: number,
  mayBeBehind: () => boolean,
): Stamp | undefined {
  const count = record.totals.removals;
  if (changes.length === 0 || count <= limits.removalsPerSessionMax) return undefined;
  if (count < limits.recentRemovalsMax && mayBeBehind()) return undefined;
  const times = new Float64Array(record.removalTimes()).sort();
  const wanted = times[times.length - (limits.removalsPerSessionMax >> 1)] as number;
  const floor = { time: Math.min(wanted + 1, settledTime(wallMs)), tag };
  // A floor that drops few markers is not worth sending the record again.
  if (floor.time <= (times[limits.removalsPerSessionMax >> 2] as number)) return undefined;
  for (const { name, stamp, value } of record.attributes) {
    const isDropped = compareStamps(stamp, floor) < 0 && !names(changes, name);
    if (isDropped && value !== undefined) changes.push({ name, stamp: floor, value });
  }
  return floor;
}

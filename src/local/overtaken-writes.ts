/**
 * Keeps a write that its client may have given up from erasing newer ones:
 *
 * 1. A sidecar stalls, and a save waits in its socket until the app times out.
 * 2. The user goes on at another server, and saves twice.
 * 3. The sidecar wakes. The old save would get the present time as its stamp, and erase both.
 *
 * So an _overdue_ write, which has waited that long (socket/stalls.ts), is refused if it is _overtaken_:
 * it would replace a value that another node has changed meanwhile. It is not enough to look for a closed
 * connection, since many clients keep theirs after a timeout.
 *
 * Each protocol says which of its writes replace values. Those that may be logouts always run.
 */
import { hashedPrefix, overflowName, reservedPrefix, stringName } from "../base/stored-names.ts";
import type { StoredRecord } from "../core/store/stored-record.ts";
import type { Attribute } from "../session/record.ts";
import type { Stamp } from "../session/stamp.ts";

/** Whether another node has made this stamp while the write has waited. */
export type IsNewer = (stamp: Stamp) => boolean;

type Written = Pick<Attribute, "name" | "value">;

/** Whether an attribute holds something of the app. Our own, such as a session's end, change at mere renewals. */
export function isAppValue(name: string): boolean {
  if (!name.startsWith(reservedPrefix)) return true;
  return name === stringName || name === overflowName || name.startsWith(hashedPrefix);
}

/** Whether another node has deleted the record. */
export function isDeletedMeanwhile(record: StoredRecord, isNewer: IsNewer): boolean {
  return record.place === "tombstones" && isNewer(record.life.stamp);
}

/** Whether another node has given one of these attributes another value, or has removed it. */
export function replacesNewerPart(
  record: StoredRecord,
  written: readonly Written[],
  isNewer: IsNewer,
): boolean {
  return written.some(({ name, value }) => {
    const held = isAppValue(name) ? record.attribute(name) : undefined;
    return held !== undefined && isNewer(held.stamp) && held.value !== value;
  });
}

/** Whether a write that leaves only these attributes would undo a change of another node. */
export function replacesNewerWhole(
  record: StoredRecord,
  written: readonly Written[],
  isNewer: IsNewer,
): boolean {
  const values = new Map(written.map(({ name, value }) => [name, value]));
  const isUndone = ({ name, stamp, value }: Attribute): boolean =>
    isAppValue(name) && isNewer(stamp) && value !== values.get(name);
  if (record.some(isUndone)) return true;
  // A whole save leaves no trace of the attributes that it has removed, but for its floor.
  return isNewer(record.floor) && written.some(({ name }) => isAppValue(name) && !record.has(name));
}

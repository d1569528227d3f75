/** Finds and releases a session lock by its token, in this node's memory. */
import { stringName } from "../../../base/stored-names.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import { idOf } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { valueIn } from "../keyspace/record-layout.ts";
import { emptyText, rawOf } from "../resp/stored-value.ts";
import { isLock } from "./lock-keys.ts";

export interface LockName {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly token: string;
  /** If this is given, the lock must have been taken on the node with this tag. */
  readonly tag?: number;
}

export function storedLock({ keyspace, key, token, tag }: LockName): Held | undefined {
  const held = keyspace.keys.lookUp(idOf(keyspace.database, key), false, true);
  if (!held?.isVisible || rawOf(valueIn(held.record, stringName) ?? emptyText) !== token)
    return undefined;
  return tag === undefined || tag === held.record.life.stamp.tag ? held : undefined;
}

/** This is safe even if memory is stale, since the tombstone loses against a later holder. */
export function releaseLock(lock: LockName): boolean {
  const { keyspace, key } = lock;
  const held = storedLock(lock);
  if (held === undefined || !isLock(held.record) || !keyspace.keys.mayBackdateEnd(held))
    return false;
  const ending = { isConfirmed: true, isMinor: true, isBackdated: true };
  keyspace.destroy({ key, id: held.record.id, held, kind: "string" }, ending);
  return true;
}

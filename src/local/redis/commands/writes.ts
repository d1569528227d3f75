/**
 * Commands write and delete keys through these functions. Each checks the limits, asks sessions/ for a
 * verdict, and tells keyspace/ what to write. A write that is dropped counts as a success.
 */

import { stringName } from "../../../base/stored-names.ts";
import type { Value } from "../../../session/record.ts";
import type { Call } from "../call/command.ts";
import type { Collection } from "../collections/collection.ts";
import { refusalOfKey } from "../keyspace/keyspace.ts";
import { firstItemOf, type Items, listValue } from "../keyspace/list-value.ts";
import type { Entry, Slot } from "../keyspace/record-layout.ts";
import type { Oversize, Refusal } from "../resp/refusals.ts";
import { isKeyRing } from "../sessions/kinds/key-words.ts";
import { lockRequestOf, mayAskForLock } from "../sessions/lock-requests.ts";
import { noteSeen } from "../sessions/lost-locks.ts";
import type { StringRequest } from "../sessions/write-judge.ts";
import { pastMs } from "./expiry-option.ts";
import { isOvertakenUnderLock } from "./overtaken-commands.ts";

type Outcome = Refusal | Oversize | undefined;

/** Sets a key of any type to a string, which may be a session or the lock of one. */
export function writeString(call: Call, slot: Slot, write: StringRequest): Outcome {
  const { client, command, keyspace } = call;
  const { lostLocks } = call.sessions;
  const { key } = slot;
  if (write.expiresAtMs === pastMs) return void deleteKey(call, key);
  if (mayAskForLock(key, write)) return takeLock(call, slot, write);
  const isSave = command.isWholeSave !== undefined && !write.isNew;
  if (isSave && lostLocks.refuses(client, keyspace, slot, write.value)) return "lockLost";
  if (isSave && isOvertakenUnderLock(call)) return "lockLost";
  const refusal = storeString(call, slot, write);
  if (refusal === undefined) noteSeen(client, keyspace, key);
  return refusal;
}

export function refusalOfString({ keyspace, keyLimits }: Call, key: string, value: Value): Outcome {
  const string = { name: stringName, value };
  return (
    keyLimits.oversizeOfWrite(key, string, () => keyspace.find(key)?.held) ?? refusalOfKey(key)
  );
}

function storeString(call: Call, slot: Slot, write: StringRequest): Outcome {
  const { client, keyspace, sessions } = call;
  const refusal = refusalOfString(call, slot.key, write.value);
  if (refusal !== undefined) return refusal;
  const begins = !keyspace.exists(slot);
  const verdict = sessions.judge.ofString(call, slot, begins, write);
  if (verdict === "dropped") return undefined;
  const stamp = keyspace.setString(slot, begins, write, verdict);
  client.readSet.wrote(slot.key, stamp.time);
  return undefined;
}

function takeLock(call: Call, slot: Slot, asked: StringRequest): Outcome {
  const { client, keyspace, sessions } = call;
  const request = lockRequestOf(keyspace, sessions.rules, slot, asked);
  const refusal = storeString(call, slot, request?.write ?? asked);
  if (request === undefined || refusal !== undefined) return refusal;
  const lock = request.granted();
  sessions.locks.add(lock, client.takenLock);
  client.takenLock = lock;
  client.awaitsGrant = true;
  return undefined;
}

/** Creates a list, or replaces its items. Without items it is deleted. */
export function writeList(call: Call, slot: Slot, items: Items): Refusal | undefined {
  const { client, keyspace, sessions } = call;
  const { key } = slot;
  if (sessions.judge.dropsList(call, slot)) return undefined;
  if (items.count === 0) return void deleteKey(call, key);
  const refusal = keyspace.exists(slot) ? undefined : refusalOfKey(key);
  if (refusal !== undefined) return refusal;
  const value = listValue(items);
  const lifeTime = keyspace.setList(slot, value, isKeyRing(key, firstItemOf({ value })));
  client.readSet.wroteItems(key, lifeTime);
  return undefined;
}

/** Writes all changes of a collection or none. For `isNew`, see `StringRequest`. */
export function writeCollection(call: Call, items: Collection, isNew: boolean): Outcome {
  const { judge } = call.sessions;
  const write = items.refusal === undefined ? items.pendingWrite() : undefined;
  if (write === undefined) return items.refusal;
  const refusal = write.begins ? refusalOfKey(write.slot.key) : undefined;
  if (refusal !== undefined) return refusal;
  const verdict = judge.ofCollection(call, write, isNew);
  if (verdict === "dropped") return undefined;
  const lifeTime = items.commit(write, verdict, call.client.inUse);
  judge.wroteCollection(call, write, isNew, lifeTime);
  if (!items.hasAdded) collectIfEmpty(call, write.slot.key);
  return undefined;
}

/** Like `writeCollection`, but it replies with a refusal, and returns false then. */
export function commit(call: Call, items: Collection, isNew = false): boolean {
  const refusal = writeCollection(call, items, isNew);
  if (refusal !== undefined) call.reply.refuse(refusal);
  return refusal === undefined;
}

/**
 * An empty collection keeps its record for a while, since a tombstone would also delete an item that
 * another node is adding.
 */
function collectIfEmpty({ keyspace, garbage, sessions }: Call, key: string): void {
  const slot = keyspace.locate(key);
  if (slot.kind === undefined || keyspace.exists(slot)) return;
  garbage.emptied(slot.id, sessions.judge.ofEmptied(slot));
}

/** Returns whether the key existed. With `isRenamed`, subscribers get no event. */
export function deleteKey(call: Call, key: string, isRenamed = false): boolean {
  const { client, keyspace } = call;
  const { judge, rules } = call.sessions;
  const slot = keyspace.locate(key);
  const exists = keyspace.exists(slot);
  client.readSet.deleted(key);
  if (exists) judge.deleting(call, slot, isRenamed);
  // The holder of a lapsed lock is told that it has released it.
  const existed = exists || slot.kind === "string";
  // A record that a flush hides may be a session of the native socket, and must stay.
  if (slot.kind !== undefined || !slot.held?.isVisible)
    keyspace.destroy(slot, judge.ofDeletion(slot, isRenamed));
  if (slot.kind === undefined || keyspace.database === 0) return existed;
  // Outside database 0, the key may have a second record under its plain id; see `Keyspace`.
  const other = keyspace.locate(key);
  if (other.kind !== undefined) keyspace.destroy(other, judge.ofDeletion(other, isRenamed));
  // The next write looks for the tombstone under the id of this database.
  else if (slot.id === key && other.id !== key && rules.isProtected(key))
    keyspace.leaveTombstone(other, judge.ofDeletion(other, true));
  return existed;
}

/** Renames a key that has no chain of pages, and replaces the target. */
export function renameKey(call: Call, source: Entry, newKey: string): Refusal | undefined {
  const { keyspace, sessions } = call;
  const refusal = refusalOfKey(newKey);
  if (refusal !== undefined) return refusal;
  keyspace.copy(source, newKey, sessions.judge.ofRename(keyspace, source));
  deleteKey(call, source.key, true);
  return undefined;
}

/** Finds the key of a command, and notes what its client is told of it. */
import { type Call, keyOf, mayWait, type Run } from "../call/command.ts";
import { Collection } from "../collections/collection.ts";
import type { CollectionKind, Entry, KeyType, Slot } from "../keyspace/record-layout.ts";
import { isLockField } from "../sessions/logout-rules.ts";

/**
 * Looks up a key for a command that reads. `kind` is the type whose content the reply shows, if it
 * shows any. Reads have to come here, since logout rules judge a write by what its client was told.
 */
export function findFor(call: Call, key: string, kind?: KeyType): Entry | undefined {
  const slot = call.keyspace.locate(key);
  const found = call.keyspace.exists(slot) ? slot : undefined;
  noteRead(call, slot, found !== undefined, kind);
  return found;
}

function noteRead({ client, sessions }: Call, slot: Slot, exists: boolean, kind?: KeyType): void {
  const { key } = slot;
  const record = slot.held?.record;
  if (record?.place === "tombstones") sessions.endedByOperator.missed(slot);
  if (record === undefined || !exists) client.readSet.missed(key);
  else if (slot.kind !== kind) client.readSet.found(key, record);
  else client.readSet.read(key, record.life.stamp.time, record.floor.time);
}

export type RunOn = (call: Call, items: Collection) => void;

/** Makes a command that reads a collection of this kind, which may be missing. */
export function reading(kind: CollectionKind, run: RunOn): Run {
  return on(kind, true, run);
}

/** Makes a command that writes a collection. Unlike a read, it tells its client of no logout. */
export function writing(kind: CollectionKind, run: RunOn): Run {
  return on(kind, false, run);
}

function on(kind: CollectionKind, isRead: boolean, run: RunOn): Run {
  return (call) => {
    const { args, keyspace, reply } = call;
    const slot = keyspace.locate(keyOf(call));
    const exists = keyspace.exists(slot);
    if (exists && slot.kind !== kind) return reply.refuse("wrongType");
    const isOfSession = isRead && !(args.count === 3 && isLockField(slot.key, args.raw(2)));
    if (isOfSession) noteRead(call, slot, exists, kind);
    run(call, new Collection(call, slot, kind, exists, mayWait(call)));
  };
}

/** Says which overdue commands are refused; see local/overtaken-writes.ts. */
import { stringName } from "../../../base/stored-names.ts";
import type { Value } from "../../../session/record.ts";
import { type IsNewer, isDeletedMeanwhile, replacesNewerWhole } from "../../overtaken-writes.ts";
import { deletesKeys, type Queued, queuedOf } from "../call/atomic-steps.ts";
import { type Call, isConditional, keysOf } from "../call/command.ts";
import { Collection } from "../collections/collection.ts";
import { idOf } from "../keyspace/key-ids.ts";
import { type Change, nameOfItem, packItem, type Slot } from "../keyspace/record-layout.ts";
import type { Arguments } from "../resp/arguments.ts";
import { isAccessTime } from "../sessions/access-times.ts";
import { isEmptySession } from "../sessions/empty-sessions.ts";

/** A client's own command, or one of its transaction. */
type Write = Pick<Queued, "command" | "args" | "keyspace">;

const noKeys: ReadonlySet<string> = new Set();

/** Whether a command outside a transaction has to be refused. It may throw `PageMissing`. */
export function isOvertaken(call: Call): boolean {
  if (call.command.replaces === undefined || isSaveUnderLock(call)) return false;
  return replacesNewer(call, call, noKeys);
}

/**
 * The same for the save of a session whose lock the client has taken, also in a script. It is refused as
 * for a lost lock, since PHP takes that error for a failed save, and ends its request at any other.
 */
export function isOvertakenUnderLock(call: Call): boolean {
  return isSaveUnderLock(call) && replacesNewer(call, call, noKeys);
}

function isSaveUnderLock({ command, client, keys }: Call): boolean {
  const sessionKey = client.takenLock?.sessionKey;
  const savesString = command.isWholeSave !== undefined && command.replaces !== "fields";
  return savesString && sessionKey !== undefined && sessionKey === keys[0];
}

/** Whether a transaction has to be refused as a whole. Its pages must be loaded. */
export function hasOvertakenCommand(exec: Call): boolean {
  if (!exec.ids.some((id) => newerThanRequest(exec, id) !== undefined)) return false;
  const deleted = new Set<string>();
  for (const queued of queuedOf(exec)) {
    if (deletesKeys(queued.command)) for (const id of queued.ids) deleted.add(id);
    else if (replacesNewer(exec, queued, deleted)) return true;
  }
  return false;
}

/** Returns undefined unless the client's current command is overdue. */
function newerThanRequest({ client, service }: Call, id: string): IsNewer | undefined {
  const { connection } = client;
  const sentMs = connection.arrivals.sentMsFor(id);
  if (!connection.isOverdue(sentMs)) return undefined;
  return (stamp) => service.isOfPeerSince(stamp, sentMs);
}

/** `deleted` has the ids of the keys that the transaction deletes before this write. */
function replacesNewer(call: Call, write: Write, deleted: ReadonlySet<string>): boolean {
  const { command, args, keyspace } = write;
  const { replaces } = command;
  if (replaces === undefined) return false;
  const keys = write === call ? call.keys : keysOf(command, args);
  return keys.some((key, index) => {
    const id = idOf(keyspace.database, key);
    const isNewer = newerThanRequest(call, id);
    if (isNewer === undefined || isConditional(command, args)) return false;
    const content =
      replaces === "fields" ? fieldsOf(args) : valueAt(args, replaces.valueAt + 2 * index);
    if (content === undefined) return false;
    // Without the backing store, this node cannot rule out a newer value.
    if (call.service.backing?.isUsable(id) === false) return true;
    const slot = keyspace.locate(key, false);
    if (slot.held === undefined) return false;
    const { record } = slot.held;
    if (slot.kind === undefined) {
      const writer = { keyspace, client: call.client };
      const isDropped = !deleted.has(id) && call.sessions.lateSaves.isLate(writer, slot, content);
      return !isDropped && isDeletedMeanwhile(record, isNewer);
    }
    if (typeof content === "string")
      return replacesNewerWhole(record, [{ name: stringName, value: content }], isNewer);
    // A transaction that deletes a hash and then writes it replaces all its fields.
    if (deleted.has(id) && replacesNewerWhole(record, content, isNewer)) return true;
    return slot.kind === "hash" && replacesNewerField(call, write, slot, isNewer);
  });
}

/** Returns undefined if the value empties a session, or is missing from a malformed command. */
function valueAt(args: Arguments, index: number): Value | undefined {
  const value = index < args.count ? args.value(index) : undefined;
  return value === undefined || isEmptySession(value) ? undefined : value;
}

function pairsOf(args: Arguments): [field: string, value: Value][] {
  const pairs: [string, Value][] = [];
  for (let index = 2; index + 1 < args.count; index += 2)
    pairs.push([args.raw(index), args.value(index + 1)]);
  return pairs;
}

/** Returns the fields as they are stored, or undefined if they only renew their session. */
function fieldsOf(args: Arguments): readonly Change[] | undefined {
  const pairs = pairsOf(args);
  if (pairs.every(([field]) => isAccessTime(field))) return undefined;
  return pairs.map(([field, value]) => {
    const name = nameOfItem("hash", field);
    return { name, value: packItem(name, field, value) };
  });
}

function replacesNewerField(
  { indexes, keyLimits }: Call,
  { args, keyspace }: Write,
  slot: Slot,
  isNewer: IsNewer,
): boolean {
  const hash = new Collection({ keyspace, indexes, keyLimits }, slot, "hash", true);
  return pairsOf(args).some(
    ([field, value]) =>
      !isAccessTime(field) && isNewer(hash.stampOf(field)) && hash.get(field) !== value,
  );
}

/**
 * A transaction or script can neither wait in its middle nor take a write back. So before its first
 * write it checks that every page that it may use is in memory, and marks those as in use until it ends.
 * The commands of a transaction say which pages those are. A script may use any page of its keys.
 */

import type { Held } from "../../../core/commands/key-commands.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { PageMissing, Paths, pageGroupsOf } from "../keyspace/pages.ts";
import { type CollectionKind, isCollection, nameOfItem } from "../keyspace/record-layout.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { Refusal } from "../resp/refusals.ts";
import { type Call, type Command, isWrite, keysOf, markInUse, mayWait } from "./command.ts";

export interface Queued {
  readonly command: Command;
  readonly args: Arguments;
  /** The database that the transaction has selected at this point. */
  readonly keyspace: Keyspace;
  /** The ids of the records that may hold its keys. */
  readonly ids: readonly string[];
}

/** A collection with pages, as it is before the first write. */
interface Paged {
  readonly held: Held;
  readonly kind: CollectionKind;
}

/** A command needs an index of a key, or as a script only that no page is missing. */
type KeyNeed = NonNullable<Command["index"]> | "pages";

/** Lists the commands of the client's transaction. */
export function* queuedOf({
  client,
  databases,
  runner,
}: Pick<Call, "client" | "databases" | "runner">): Generator<Queued> {
  let keyspace = databases.get(client.database);
  for (const args of client.transaction?.queue ?? []) {
    const command = runner.find(args) as Command;
    if (command.name === "select") keyspace = databases.get(args.integer(1) ?? -1) ?? keyspace;
    yield { command, args, keyspace, ids: keyspace.idsOf(keysOf(command, args)) };
  }
}

/** Throws an obstacle unless all commands of the transaction can run. */
export function prepareTransaction(call: Call): void {
  const { keyspace } = call;
  requireKeys(call);
  /** The ids under which each collection may be found at this point of the transaction. */
  const found = new Map<string, readonly Paged[]>();
  for (const id of call.ids) {
    const paged = pagedAt(keyspace, id);
    if (paged !== undefined) found.set(id, [paged]);
  }
  if (found.size === 0) return;
  const paths = new Paths(keyspace.keys);
  const needs = new Map<Paged, KeyNeed>();
  for (const { command, args, ids } of queuedOf(call)) {
    const used = new Set(ids.flatMap((id) => found.get(id) ?? []));
    for (const paged of used) {
      if (command.index !== undefined || command.keyCountAt !== undefined) {
        const before = needs.get(paged) ?? "pages";
        needs.set(paged, before === "items" ? before : (command.index ?? before));
      } else if (command.movesKey) paths.addChain(paged.held);
      else paths.add(paged.held, namesOf(command, args, paged.kind));
    }
    if (deletesKeys(command)) for (const id of ids) found.delete(id);
    else if (command.movesKey || command.keyCountAt) for (const id of ids) found.set(id, [...used]);
  }
  markInUse(call, paths.ids);
  if (paths.missing.length > 0) throw new PageMissing(paths.missing);
  for (const [paged, need] of needs) requireAll(call, paged, need);
}

/** The same for a script whose first write is `write`. */
export function prepareScript(script: Call, write: Call): void {
  requireKeys(script);
  // A key that has lost a page can still be deleted.
  const deleted = new Set(deletesKeys(write.command) ? write.ids : []);
  for (const id of new Set(script.ids)) {
    const paged = deleted.has(id) ? undefined : pagedAt(script.keyspace, id);
    if (paged !== undefined) requireAll(script, paged, "pages");
  }
}

/** Returns why a command of the transaction would be refused in the node's present state. */
export function refusalOfQueued(exec: Call): Refusal | undefined {
  const { backing } = exec.service;
  const isAboutAll = (command: Command) => command.isAboutAll === true;
  if (!exec.service.knowsAll() && hasQueuedWrite(exec, isAboutAll)) return "stillJoining";
  if (!backing?.refuses(false)) return undefined;
  const isRefused = ({ access }: Command) => backing.refuses(access === "remove");
  return hasQueuedWrite(exec, isRefused) ? "backlogFull" : undefined;
}

/** Whether the transaction has a command that may write, and that passes the test. */
function hasQueuedWrite(call: Call, test: (command: Command) => boolean): boolean {
  for (const { command } of queuedOf(call)) {
    const isWritingScript = command.keyCountAt !== undefined && !command.name.endsWith("_ro");
    if ((isWrite(command) || isWritingScript) && test(command)) return true;
  }
  return false;
}

/** Returns the ids that were evicted although the command had loaded them. */
export function lostIds({ client, keyspace, ids }: Call): readonly string[] {
  return client.inUse?.isBroken ? ids.filter((id) => keyspace.keys.isEvicted(id)) : [];
}

function requireKeys(call: Call): void {
  markInUse(call, call.ids);
  const lost = lostIds(call);
  if (lost.length > 0) throw new PageMissing(lost);
}

function requireAll(call: Call, { held, kind }: Paged, need: KeyNeed): void {
  const { indexes } = call;
  const { keys } = call.keyspace;
  markInUse(call, pageGroupsOf(keys, held));
  // The search for a missing page reads the whole key, whereas most scripts use a few items.
  if (need === "pages" && keys.holdsAll()) return;
  indexes.complete(held, kind, { hasContent: need === "items", mayWait: mayWait(call) });
}

function pagedAt(keyspace: Keyspace, id: string): Paged | undefined {
  const { held, kind } = keyspace.slotAt(id);
  if (held === undefined || !isCollection(kind)) return;
  return pageGroupsOf(keyspace.keys, held).length > 0 ? { held, kind } : undefined;
}

export function deletesKeys({ name }: Command): boolean {
  return name === "del" || name === "unlink";
}

function* namesOf({ items }: Command, args: Arguments, kind: CollectionKind): Generator<string> {
  const [first, step] = items?.(args) ?? [args.count, 1];
  for (let at = first; at < args.count; at += step) yield nameOfItem(kind, args.raw(at));
}

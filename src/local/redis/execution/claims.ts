/**
 * Apps claim a job, a token or a first visit by the count that `ZREM`, `SADD` or `DEL` returns. So a
 * command needs a lease if that count would not be 0. It finds that out before it writes.
 */
import type { Condition } from "../../../core/commands/sessions.ts";
import type { LeaseScope } from "../../../core/leases/lease-scope.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Collection } from "../collections/collection.ts";
import type { Arguments } from "../resp/arguments.ts";
import { type Call, type Command, commit } from "./command.ts";
import { LeaseNeeded } from "./lease-needed.ts";

/**
 * Demands a lease before a write whose count clients take as a claim. Sessions are exempt: a logout
 * must not wait for a coordinator, and no library relies on its count. So are their locks, since
 * only the holder deletes one.
 */
export function claim({ keys, keyspace, mayClaim }: Call): void {
  const isExempt = (key: string) => keyspace.isProtected(key) || keyspace.isSessionLock(key);
  if (!mayClaim && !keys.every(isExempt)) throw new LeaseNeeded();
}

/** The count of `DEL` is the same before and after a concurrent write, so that one may be deleted. */
export function conditionOf({ command, keys }: Call): Condition {
  if (command.lease === "forCount" && command.access === "remove") return "existence";
  // `EXEC` names no keys, and neither need a script.
  return keys.length === 1 ? "values" : "transaction";
}

/** Claims the keys that a command deletes, if any of them exists. */
export function claimKeys(call: Call): void {
  const { keys, keyspace, mayClaim } = call;
  if (!mayClaim && keys.some((key) => keyspace.find(key) !== undefined)) claim(call);
}

/** Writes the changes of a collection, and replies with the number of items added or removed. */
export function commitCounted(call: Call, items: Collection, count: number): void {
  if (count > 0) claim(call);
  if (commit(call, items)) call.reply.integer(count);
}

/** A claim leases only its fields or members, so that nodes do not queue on a shared set. */
export function scopesOf(
  command: Command,
  args: Arguments,
  ids: readonly string[],
): readonly LeaseScope[] {
  const list = command.list?.(args);
  if (list?.writtenTo === undefined || args.count > limits.leaseSlotsMax) return ids;
  const scopes: LeaseScope[] = [];
  const first = list.first + (list.writtenTo === "zset" ? list.step - 1 : 0);
  for (let index = first; index < args.count; index += list.step) {
    for (const id of ids) scopes.push({ id, item: args.raw(index) });
  }
  return scopes.length > 0 ? scopes : ids;
}

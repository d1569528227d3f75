/**
 * Apps claim a job, a token or a first visit by the count that `ZREM`, `SADD` or `DEL` returns. So a
 * command needs a lease if that count would not be 0. It finds that out before it writes, and throws
 * `LeaseNeeded`. The runner takes the lease, and runs it again.
 */
import type { LeaseScope } from "../../core/consistency/lease-scope.ts";
import { limits } from "../../protocol/limits.ts";
import type { Arguments } from "./arguments.ts";
import type { Call, Command } from "./command.ts";

/** It is no `Error`, since it is thrown often and a stack trace is costly. */
export class LeaseNeeded {
  /** The records that the lease has to cover beside those that the command names. */
  readonly ids: readonly string[];

  constructor(ids: readonly string[] = []) {
    this.ids = ids;
  }
}

/**
 * Call it before a write of which the reply says that this client was the one to make it. Sessions
 * are exempt: a logout must not wait for a coordinator, and no library relies on its count.
 */
export function claim({ keys, keyspace, mayClaim }: Call): void {
  if (!mayClaim && !keys.every((key) => keyspace.isProtected(key))) throw new LeaseNeeded();
}

/** The same for a command that ends its keys, if there are any. */
export function claimKeys(call: Call): void {
  const { keys, keyspace, mayClaim } = call;
  if (!mayClaim && keys.some((key) => keyspace.find(key) !== undefined)) claim(call);
}

/** What a claim leases: only its fields or members, so that nodes do not queue on a shared set. */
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

/**
 * Lettuce and ioredis send all commands of an app server over one connection. If each conditional
 * command waited for its own lease, each would cost a round trip. So one lease covers those that
 * have arrived, and they run in order. Holding several leases could deadlock with another node.
 */
import type { LeaseScope } from "../../../core/leases/lease-scope.ts";
import { limits } from "../../../protocol/limits.ts";
import type { SharedLease } from "../call/client-state.ts";
import { type Call, type Command, isConditional, keysOf } from "../call/command.ts";
import { findCommand } from "../commands/command-table.ts";
import type { Arguments } from "../resp/arguments.ts";

/** A wrong guess does no harm: a command that the lease does not cover takes its own. */
export function planLease(call: Call): Pick<SharedLease, "scopes" | "followers"> {
  const { client, keyspace } = call;
  const upcoming = client.slices === undefined ? client.input.upcoming : [];
  const scopes = [...scopesOf(call.command, call.args, call.ids)];
  let followers = 0;
  /** The ids of the transaction that is open at this point. */
  let queued: string[] | undefined;
  for (const [index, args] of upcoming.entries()) {
    const command = findCommand(args);
    if (command === undefined || command.lease === "endsSharing") break;
    if (command.name === "multi") queued = [];
    if (args.count < Math.abs(command.arity)) break;
    if (queued === undefined && command.lease !== "forCount" && !isConditional(command, args))
      continue;
    const named = keyspace.idsOf(keysOf(command, args));
    if (queued !== undefined && command.name !== "exec") {
      queued = queued.concat(named);
      continue;
    }
    const needed = queued ?? scopesOf(command, args, named);
    if (scopes.length + needed.length > limits.leaseSlotsMax) break;
    scopes.push(...needed);
    followers = index + 1;
    queued = undefined;
  }
  return { scopes, followers };
}

export function covers({ lease, scopes }: SharedLease, { command, args, ids }: Call): boolean {
  const isLeased = (needed: LeaseScope) => scopes.some((leased) => includes(leased, needed));
  return scopesOf(command, args, ids).every(isLeased) && lease.isValid();
}

function includes(leased: LeaseScope, needed: LeaseScope): boolean {
  if (typeof needed === "string") return leased === needed;
  if (typeof leased === "string") return leased === needed.id;
  return leased.id === needed.id && leased.item === needed.item;
}

/** A claim leases only its fields or members, so that nodes do not queue on a shared set. */
function scopesOf(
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

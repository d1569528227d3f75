/**
 * Lettuce and ioredis send all commands of an app server over one connection. If each conditional
 * command waited for its own lease, they would take turns. So one lease covers those that are there
 * already, and they run in their order when it comes. Several leases at a time could deadlock with
 * those of another node.
 */
import { limits } from "../../protocol/limits.ts";
import type { SharedLease } from "./client-state.ts";
import { type Call, keysOf } from "./command.ts";
import { findCommand } from "./command-table.ts";
import { isConditional } from "./conditional-commands.ts";

/** The ids to lease, and how many commands follow up to the last one that needs them. */
export interface LeasePlan {
  readonly ids: readonly string[];
  readonly followers: number;
}

/** A wrong guess does no harm: a command that the lease does not cover takes its own. */
export function planLease({ client, ids: own, keyspace }: Call): LeasePlan {
  const upcoming = client.slices === undefined ? client.input.upcoming : [];
  const ids = new Set(own);
  let followers = 0;
  /** The ids of the transaction that is open at this point. */
  let queued: string[] | undefined;
  for (const [index, args] of upcoming.entries()) {
    const command = findCommand(args);
    if (command === undefined || endsPlan.has(command.name)) break;
    if (command.name === "multi") queued = [];
    if (queued === undefined && !isConditional(command, args)) continue;
    const named = keyspace.idsOf(keysOf(command, args));
    if (queued !== undefined && command.name !== "exec") {
      queued = queued.concat(named);
      continue;
    }
    const needed = queued ?? named;
    if (ids.size + needed.length > limits.leaseSlotsMax) break;
    for (const id of needed) ids.add(id);
    followers = index + 1;
    queued = undefined;
  }
  return { ids: followers === 0 ? own : [...ids], followers };
}

/** After these, it is hard to tell which records a command means. */
const endsPlan: ReadonlySet<string> = new Set(["select", "reset", "discard", "watch"]);

export function covers({ lease, ids }: SharedLease, call: Call): boolean {
  return call.ids.every((id) => ids.includes(id)) && lease.isValid();
}

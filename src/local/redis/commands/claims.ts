/**
 * Apps claim a job, a token or a first visit by the count that `ZREM`, `SADD` or `DEL` returns. So a
 * command needs a lease if that count would not be 0. It finds that out before it writes.
 */
import type { Call } from "../call/command.ts";
import { LeaseNeeded } from "../call/lease-needed.ts";
import type { Collection } from "../collections/collection.ts";
import { commit } from "./writes.ts";

/**
 * Demands a lease before a write whose count clients take as a claim. Sessions are exempt: a logout
 * must not wait for a coordinator, and no library relies on its count. So are their locks, since
 * only the holder deletes one.
 */
export function claim({ keys, sessions: { rules }, mayClaim }: Call): void {
  const isExempt = (key: string) => rules.isProtected(key) || rules.isSessionLock(key);
  if (!mayClaim && !keys.every(isExempt)) throw new LeaseNeeded();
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

import { allKeys, type Call, type Command } from "../command.ts";
import { idOf } from "../key-ids.ts";
import type { Keyspace } from "../keyspace.ts";
import { walkPages } from "../pages.ts";

/** Changes with each write to a key, also to its TTL or to one of its pages, and with its end. */
function versionOf(keyspace: Keyspace, key: string): string {
  const slot = keyspace.locate(key);
  const { held } = slot;
  if (held === undefined) return "";
  if (slot.kind === undefined) {
    return held.record.place === "tombstones" ? `deleted ${held.record.life.stamp.time}` : "";
  }
  let sum = BigInt(held.expiresAtMs) + BigInt(held.record.floor.time);
  for (const page of walkPages(keyspace.keys, held)) {
    for (const { stamp } of page?.record.inPlace() ?? []) sum += BigInt(stamp.time);
  }
  return String(sum);
}

function isChanged({ client }: Call): boolean {
  for (const { keyspace, key, version } of client.watched.values()) {
    if (versionOf(keyspace, key) !== version) return true;
  }
  return false;
}

/** Runs the queued commands in one turn, so that no other client comes in between. */
function exec(call: Call): void {
  const { client, reply, runQueued } = call;
  const { transaction } = client;
  client.transaction = undefined;
  const isStale = isChanged(call);
  client.watched.clear();
  if (transaction === undefined) reply.refuse("withoutMulti");
  else if (transaction.isBroken) reply.refuse("transactionAborted");
  else if (isStale) reply.nullArray();
  else {
    reply.array(transaction.queue.length);
    for (const args of transaction.queue) {
      reply.command = args;
      runQueued(args, client);
    }
  }
}

export const transactionCommands: readonly Command[] = [
  {
    name: "multi",
    arity: 1,
    isNotQueued: true,
    run: ({ client, reply }) => {
      if (client.transaction !== undefined) return reply.refuse("nestedMulti");
      client.transaction = { queue: [], bytes: 0, isBroken: false };
      reply.ok();
    },
  },
  { name: "exec", arity: 1, isNotQueued: true, run: exec },
  {
    name: "discard",
    arity: 1,
    isNotQueued: true,
    run: ({ client, reply }) => {
      if (client.transaction === undefined) {
        return reply.refuse("withoutMulti", "ERR DISCARD without MULTI");
      }
      client.transaction = undefined;
      client.watched.clear();
      reply.ok();
    },
  },
  {
    name: "watch",
    arity: -2,
    keys: allKeys,
    isNotQueued: true,
    run: ({ client, keys, keyspace, reply }) => {
      if (client.transaction !== undefined) return reply.refuse("watchInMulti");
      for (const key of keys) {
        const id = idOf(keyspace.database, key);
        if (client.watched.has(id)) continue;
        client.watched.set(id, { keyspace, key, version: versionOf(keyspace, key) });
      }
      reply.ok();
    },
  },
  {
    name: "unwatch",
    arity: 1,
    run: ({ client, reply }) => {
      client.watched.clear();
      reply.ok();
    },
  },
];

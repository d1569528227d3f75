import { compareStamps } from "../../../session/stamp.ts";
import { allKeys, type Call, type Command } from "../command.ts";

/** Whether a key that the client watches was written since. */
function isChanged({ client, keyspace }: Call): boolean {
  for (const [key, before] of client.watched) {
    const now = keyspace.find(key)?.stamp;
    if (now === undefined || before === undefined) {
      if (now !== before) return true;
    } else if (compareStamps(now, before) !== 0) return true;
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
        if (!client.watched.has(key)) client.watched.set(key, keyspace.find(key)?.stamp);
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

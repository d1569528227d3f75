import { isKeepMark } from "../../../session/keep-mark.ts";
import { prepareTransaction, refusalOfQueued } from "../call/atomic-steps.ts";
import {
  allKeys,
  type Call,
  type Command,
  controlsClient,
  hasCapacityForNames,
  mayWait,
  type Run,
} from "../call/command.ts";
import type { IndexNeed } from "../collections/indexes.ts";
import type { Index } from "../collections/item-lookup.ts";
import { idOf } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { childrenOf } from "../keyspace/pages.ts";
import { attributesOf, isCollection, type Slot } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { hasOvertakenCommand } from "./overtaken-commands.ts";

/** Returns undefined if the key has no pages. */
function indexOf(
  { indexes, service: { keys } }: Call,
  { held, kind }: Slot,
  need: IndexNeed,
): Index | undefined {
  if (held === undefined || !isCollection(kind)) return undefined;
  return childrenOf(keys, held).length > 0 ? indexes.present(held, kind, need) : undefined;
}

/** Returns a text that changes when the key, its TTL or a page is written, and when it ends. */
function versionOf(call: Call, keyspace: Keyspace, key: string, canWait: boolean): string {
  const slot = keyspace.locate(key);
  const { held } = slot;
  if (held === undefined) return "";
  if (slot.kind === undefined) {
    return held.record.place === "tombstones" ? `deleted ${held.record.life.stamp.time}` : "";
  }
  let sum = BigInt(held.expiresAtMs) + BigInt(held.record.floor.time);
  for (const each of attributesOf(held)) {
    if (!isKeepMark(each)) sum += BigInt(each.stamp.time) + BigInt(each.stamp.tag);
  }
  sum += BigInt(indexOf(call, slot, { hasContent: false, mayWait: canWait })?.stampSum ?? 0);
  return String(sum);
}

function isChanged(call: Call): boolean {
  for (const { keyspace, key, version } of call.client.watched.values()) {
    if (versionOf(call, keyspace, key, false) !== version) return true;
  }
  return false;
}

/** Runs the queued commands in one turn, so that no other client comes in between. */
function exec(call: Call): void {
  const { client, reply, runner } = call;
  const { transaction } = client;
  if (transaction === undefined) {
    reply.refuse("withoutMulti");
    return;
  }
  const refusal = refusalOfQueued(call);
  if (!transaction.isBroken && refusal === undefined) prepareTransaction(call);
  const isOvertaken = !transaction.isBroken && refusal === undefined && hasOvertakenCommand(call);
  client.transaction = undefined;
  const isStale = isChanged(call);
  client.watched.clear();
  if (transaction.isBroken) reply.refuse("transactionAborted");
  else if (refusal !== undefined) reply.refuse(refusal);
  else if (isStale) reply.nullArray();
  else if (isOvertaken) reply.refuse("writeOvertaken");
  else {
    reply.array(transaction.queue.length);
    client.readSet.atOnce(() => {
      for (const args of transaction.queue) {
        reply.command = args;
        runner.runQueued(args, client);
      }
    });
  }
}

const multi: Run = ({ client, reply }) => {
  if (client.transaction !== undefined) return reply.refuse("nestedMulti");
  client.transaction = { queue: [], bytes: 0, isBroken: false };
  reply.ok();
};

const discard: Run = ({ client, reply }) => {
  if (client.transaction === undefined) {
    return reply.refuse("withoutMulti", "ERR DISCARD without MULTI");
  }
  client.transaction = undefined;
  client.watched.clear();
  reply.ok();
};

const watch: Run = (call) => {
  const { client, keys, keyspace, reply } = call;
  if (client.transaction !== undefined) return reply.refuse("watchInMulti");
  if (client.watched.size === 0) client.watchedBytes = 0;
  const added = keys.filter((key) => !client.watched.has(idOf(keyspace.database, key)));
  if (!hasCapacityForNames(call, client.watchedBytes, added)) return;
  for (const key of added) {
    const id = idOf(keyspace.database, key);
    if (client.watched.has(id)) continue;
    client.watched.set(id, {
      keyspace,
      key,
      version: versionOf(call, keyspace, key, mayWait(call)),
    });
    client.watchedBytes += key.length + limits.redisNameBytes;
  }
  reply.ok();
};

const unwatch: Run = ({ client, reply }) => {
  client.watched.clear();
  reply.ok();
};

const controlsTransaction = { ...controlsClient, isNotQueued: true } as const;
const watchesKeys = { access: "read", keys: allKeys, lease: "endsSharing" } as const;

export const transactionCommands: readonly Command[] = [
  { name: "multi", arity: 1, ...controlsTransaction, run: multi },
  { name: "exec", arity: 1, ...controlsTransaction, lease: "always", run: exec },
  { name: "discard", arity: 1, ...controlsTransaction, lease: "endsSharing", run: discard },
  { name: "watch", arity: -2, ...controlsTransaction, ...watchesKeys, run: watch },
  { name: "unwatch", arity: 1, ...controlsClient, run: unwatch },
];

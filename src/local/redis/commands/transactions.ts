import type { IndexedItems } from "../collections/indexed-items.ts";
import type { IndexNeed } from "../collections/indexes.ts";
import { childrenOf } from "../collections/pages.ts";
import {
  allKeys,
  type Call,
  type Command,
  controlsClient,
  type Run,
} from "../execution/command.ts";
import { idOf, keyOfBytes } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { attributesOf, type Slot } from "../keyspace/record-layout.ts";
import type { Arguments } from "../resp/arguments.ts";

/** Returns undefined if the key has no pages. */
function indexOf(
  { keys, indexes }: Keyspace,
  { held, kind }: Slot,
  need: IndexNeed,
): IndexedItems | undefined {
  if (held === undefined || kind === undefined || kind === "string") return undefined;
  return childrenOf(keys, held).length > 0 ? indexes.present(held, kind, need) : undefined;
}

/** Returns a text that changes when the key, its TTL or a page is written, and when it ends. */
function versionOf(keyspace: Keyspace, key: string, mayWait: boolean): string {
  const slot = keyspace.locate(key);
  const { held } = slot;
  if (held === undefined) return "";
  if (slot.kind === undefined) {
    return held.record.place === "tombstones" ? `deleted ${held.record.life.stamp.time}` : "";
  }
  let sum = BigInt(held.expiresAtMs) + BigInt(held.record.floor.time);
  for (const { stamp } of attributesOf(held)) sum += BigInt(stamp.time) + BigInt(stamp.tag);
  sum += BigInt(indexOf(keyspace, slot, { hasContent: false, mayWait })?.stampSum ?? 0);
  return String(sum);
}

function isChanged({ client }: Call): boolean {
  for (const { keyspace, key, version } of client.watched.values()) {
    if (versionOf(keyspace, key, false) !== version) return true;
  }
  return false;
}

/**
 * Throws `IndexPending` while the transaction can still wait. It does so once for each command,
 * since an index that does not fit the cache may be gone again by the time the lease is granted.
 */
function prepareIndexes({ client: { transaction }, keyspace, runner }: Call): void {
  while (transaction !== undefined && transaction.prepared < transaction.queue.length) {
    const args = transaction.queue[transaction.prepared++] as Arguments;
    const index = runner.find(args)?.index;
    if (index === undefined) continue;
    const slot = keyspace.locate(keyOfBytes(args.raw(1)));
    indexOf(keyspace, slot, { hasContent: index === "items", mayWait: true });
  }
}

/** Runs the queued commands in one turn, so that no other client comes in between. */
function exec(call: Call): void {
  prepareIndexes(call);
  const { client, reply, runner } = call;
  const { transaction } = client;
  client.transaction = undefined;
  const isStale = isChanged(call);
  client.watched.clear();
  if (transaction === undefined) reply.refuse("withoutMulti");
  else if (transaction.isBroken) reply.refuse("transactionAborted");
  else if (isStale) reply.nullArray();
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
  client.transaction = { queue: [], bytes: 0, isBroken: false, prepared: 0 };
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

const watch: Run = ({ client, keys, keyspace, reply }) => {
  if (client.transaction !== undefined) return reply.refuse("watchInMulti");
  for (const key of keys) {
    const id = idOf(keyspace.database, key);
    if (client.watched.has(id)) continue;
    client.watched.set(id, { keyspace, key, version: versionOf(keyspace, key, true) });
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

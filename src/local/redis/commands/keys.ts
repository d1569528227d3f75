import {
  allKeys,
  type Call,
  type Command,
  keyOf,
  listOfKeys,
  type Run,
  readsKey,
  replyOk,
  updatesKey,
} from "../call/command.ts";
import { Collection } from "../collections/collection.ts";
import { chainOf } from "../keyspace/pages.ts";
import { type Entry, isCollection, isNative } from "../keyspace/record-layout.ts";
import { scoreText } from "../resp/numbers.ts";
import type { Oversize, Refusal } from "../resp/refusals.ts";
import { storedValue } from "../resp/stored-value.ts";
import { claimKeys } from "./claims.ts";
import { listingCommands } from "./listings.ts";
import { findFor } from "./reads.ts";
import { deleteKey, renameKey, writeCollection } from "./writes.ts";

function del(call: Call): void {
  claimKeys(call);
  call.reply.integer(call.keys.filter((key) => deleteKey(call, key)).length);
}

function exists(call: Call): void {
  call.reply.integer(call.keys.filter((key) => findFor(call, key) !== undefined).length);
}

function type(call: Call): void {
  call.reply.status(findFor(call, keyOf(call))?.kind ?? "none");
}

const encodings = { string: "raw", hash: "hashtable", set: "hashtable", zset: "skiplist" } as const;

/** The encoding `msgpack` tells tools that Redis commands cannot copy this key faithfully. */
const object: Run = (call) => {
  const { args, reply } = call;
  if (args.word(1) !== "ENCODING") return reply.refuse("unknownSubcommand");
  const found = findFor(call, keyOf(call));
  if (found === undefined) reply.null();
  else if (found.kind === "list") reply.bulk("quicklist");
  else reply.bulk(isNative(found.held.record) ? "msgpack" : encodings[found.kind]);
};

/** The page ids of a chain contain its key, so a chained set is renamed by copying its members. */
function move(call: Call, source: Entry, newKey: string): Refusal | Oversize | undefined {
  const { keyspace } = call;
  const { key, kind, held } = source;
  if (!isCollection(kind) || chainOf(keyspace.keys, held).length === 0) {
    return renameKey(call, source, newKey);
  }
  const members = new Collection(call, source, kind, true).all();
  deleteKey(call, newKey, true);
  const target = new Collection(call, keyspace.locate(newKey), kind, false);
  for (const { name, score } of members) {
    target.put(name, kind === "zset" ? storedValue(scoreText(score)) : undefined);
  }
  const refusal = writeCollection(call, target, true);
  if (refusal !== undefined) return refusal;
  if (held.expiresAtMs > 0) keyspace.expire(keyspace.find(newKey) as Entry, held.expiresAtMs);
  deleteKey(call, key, true);
  return undefined;
}

function rename(isOnlyNew: boolean): Run {
  return (call) => {
    const { keys, keyspace, reply } = call;
    const [key, newKey] = keys as [string, string];
    const found = keyspace.find(key);
    if (found === undefined) return reply.refuse("noSuchKey");
    if (!isOnlyNew && call.sessions.judge.dropsRenameTo(keyspace.locate(newKey))) {
      deleteKey(call, key, true);
      return reply.ok();
    }
    const isTaken = isOnlyNew && keyspace.find(newKey) !== undefined;
    const refusal = isTaken || key === newKey ? undefined : move(call, found, newKey);
    if (refusal !== undefined || !isOnlyNew) replyOk(call, refusal);
    else reply.integer(isTaken ? 0 : 1);
  };
}

function flush(isAll: boolean): Run {
  return (call) => {
    const { args, client, databases, reply } = call;
    const isValid = args.count === 1 || (args.count === 2 && /^A?SYNC$/.test(args.word(1)));
    if (!isValid) return reply.refuse("syntax");
    databases.flush(isAll ? undefined : client.database, client.name);
    reply.ok();
  };
}

const renamesKey = { ...updatesKey, keys: [1, 2, 1], movesKey: true } as const;
const manyKeys = { keys: allKeys, list: listOfKeys };

export const keyCommands: readonly Command[] = [
  { name: "del", arity: -2, access: "remove", lease: "forCount", ...manyKeys, run: del },
  { name: "unlink", arity: -2, access: "remove", lease: "forCount", ...manyKeys, run: del },
  { name: "exists", arity: -2, access: "read", ...manyKeys, run: exists },
  { name: "touch", arity: -2, access: "read", ...manyKeys, run: exists },
  { name: "type", arity: 2, ...readsKey, run: type },
  {
    name: "object",
    arity: 3,
    access: "read",
    subcommands: ["encoding"],
    keys: [2, 2, 1],
    run: object,
  },
  { name: "rename", arity: 3, ...renamesKey, run: rename(false) },
  { name: "renamenx", arity: 3, ...renamesKey, run: rename(true) },
  ...listingCommands,
  { name: "flushdb", arity: -1, access: "remove", isAboutAll: true, run: flush(false) },
  { name: "flushall", arity: -1, access: "remove", isAboutAll: true, run: flush(true) },
];

import { limits as commandsLimits } from "../../../core/commands/limits.ts";
import { limits as frameLimits } from "../../protocol/limits.ts";
import { Collection } from "../collections/collection.ts";
import { chainOf } from "../collections/pages.ts";
import { claimKeys } from "../execution/claims.ts";
import {
  allKeys,
  type Call,
  type Command,
  findFor,
  keyOf,
  listOfKeys,
  oneKey,
  type Run,
  replyOk,
} from "../execution/command.ts";
import type { Refusal } from "../execution/refusals.ts";
import { replyEach, runSlices } from "../execution/slices.ts";
import { Glob } from "../keyspace/glob.ts";
import { allKeysLike, estimateKeys, type KeyQuery, listKeys } from "../keyspace/key-listing.ts";
import { type Entry, isNative } from "../keyspace/record-layout.ts";
import { storedValue } from "../keyspace/stored-value.ts";
import { limits } from "../limits.ts";
import { scoreText } from "../resp/numbers.ts";
import type { Slices } from "../server/client-state.ts";

function del(call: Call): void {
  const { client, keys, keyspace, reply } = call;
  claimKeys(call);
  reply.integer(keys.filter((key) => keyspace.delete(key, client.readSet)).length);
}

function exists(call: Call): void {
  call.reply.integer(call.keys.filter((key) => findFor(call, key) !== undefined).length);
}

function type(call: Call): void {
  call.reply.status(call.keyspace.find(keyOf(call))?.kind ?? "none");
}

const encodings = { string: "raw", hash: "hashtable", set: "hashtable", zset: "skiplist" } as const;

/** The encoding `msgpack` tells tools that a copy by commands of Redis would not be the same. */
const object: Run = (call) => {
  const { args, keyspace, reply } = call;
  if (args.word(1) !== "ENCODING") return reply.refuse("unknownSubcommand");
  const found = keyspace.find(keyOf(call));
  if (found === undefined) reply.null();
  else reply.bulk(isNative(found.held.record) ? "msgpack" : encodings[found.kind]);
};

/** The ids of a chain of pages hold its key, so its members are copied. */
function move({ client, keyspace }: Call, source: Entry, newKey: string): Refusal | undefined {
  const { key, kind, held } = source;
  if (kind === "string" || chainOf(keyspace.keys, held).length === 0) {
    return keyspace.rename(source, newKey, client.readSet);
  }
  const members = new Collection(keyspace, source, kind, true).all();
  keyspace.delete(newKey, client.readSet, true);
  const target = new Collection(keyspace, keyspace.locate(newKey), kind, false);
  for (const { name, score } of members) {
    target.put(name, kind === "zset" ? storedValue(scoreText(score)) : undefined);
  }
  const refusal = target.commit(client.readSet, true);
  if (refusal !== undefined) return refusal;
  if (held.expiresAtMs > 0) keyspace.expire(keyspace.find(newKey) as Entry, held.expiresAtMs);
  keyspace.delete(key, client.readSet, true);
  return undefined;
}

function rename(isOnlyNew: boolean): Run {
  return (call) => {
    const { keys, keyspace, reply } = call;
    const [key, newKey] = keys as [string, string];
    const found = keyspace.find(key);
    if (found === undefined) return reply.refuse("noSuchKey");
    const isTaken = isOnlyNew && keyspace.find(newKey) !== undefined;
    const refusal = isTaken || key === newKey ? undefined : move(call, found, newKey);
    if (refusal !== undefined || !isOnlyNew) replyOk(call, refusal);
    else reply.integer(isTaken ? 0 : 1);
  };
}

/** Reads the cursor of SCAN or a relative and the options behind it, or refuses the command. */
export function readScan(
  { args, reply }: Call,
  at: number,
): (KeyQuery & { cursor: number }) | undefined {
  const cursor = args.integer(at);
  if (cursor === undefined || cursor < 0) return void reply.refuse("syntax", "ERR invalid cursor");
  const scan = { cursor, glob: new Glob("*"), count: 10, type: undefined as string | undefined };
  for (let index = at + 1; index < args.count; index += 2) {
    const word = index + 1 < args.count ? args.word(index) : "";
    const count = word === "COUNT" ? args.integer(index + 1) : 0;
    if (count === undefined) return void reply.refuse("notInteger");
    if (word === "MATCH") scan.glob = new Glob(args.raw(index + 1));
    else if (word === "TYPE" && at === 1) scan.type = args.raw(index + 1).toLowerCase();
    else if (count > 0) scan.count = Math.min(count, frameLimits.listPageMax);
    else return void reply.refuse("syntax");
  }
  return scan;
}

export function replyKeys(call: Call, keys: readonly string[]): void {
  call.reply.array(keys.length);
  replyEach(call, keys, (key) => call.reply.bulk(key));
}

const scan: Run = (call) => {
  const { cursors, keyspace, reply } = call;
  const query = readScan(call, 1);
  if (query === undefined) return;
  const position = cursors.find(query.cursor);
  if (position === undefined) return reply.refuse("cursorUnknown");
  const page = listKeys(keyspace, query, position);
  reply.array(2);
  reply.bulk(String(cursors.keep(page.position)));
  replyKeys(call, page.keys);
};

function* keysLike({ args, keyspace, reply }: Call): Slices {
  const found = reply.fork();
  let count = 0;
  for (const { keys, position } of allKeysLike(keyspace, new Glob(args.raw(1)))) {
    count += keys.length;
    if (count > limits.redisKeysMax) return reply.refuse("keysTooMany");
    for (const key of keys) found.bulk(key);
    if (position !== "") yield found.position;
  }
  reply.array(count);
  reply.append(found.written());
}

function* size({ keyspace, reply, service }: Call): Slices {
  if (service.count() > commandsLimits.listScanMax) return reply.integer(estimateKeys(keyspace));
  let count = 0;
  for (const { keys, position } of allKeysLike(keyspace, new Glob("*"))) {
    count += keys.length;
    if (position !== "") yield 0;
  }
  reply.integer(count);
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

export const keyCommands: readonly Command[] = [
  { name: "del", arity: -2, keys: allKeys, isCounting: true, list: listOfKeys, run: del },
  { name: "unlink", arity: -2, keys: allKeys, isCounting: true, list: listOfKeys, run: del },
  { name: "exists", arity: -2, keys: allKeys, list: listOfKeys, run: exists },
  { name: "touch", arity: -2, keys: allKeys, list: listOfKeys, run: exists },
  { name: "type", arity: 2, keys: oneKey, run: type },
  { name: "object", arity: 3, subcommands: ["encoding"], keys: [2, 2, 1], run: object },
  { name: "rename", arity: 3, keys: [1, 2, 1], run: rename(false) },
  { name: "renamenx", arity: 3, keys: [1, 2, 1], run: rename(true) },
  { name: "scan", arity: -2, isAboutAll: true, run: scan },
  { name: "keys", arity: 2, isAboutAll: true, run: (call) => runSlices(call, keysLike(call)) },
  { name: "dbsize", arity: 1, isAboutAll: true, run: (call) => runSlices(call, size(call)) },
  { name: "flushdb", arity: -1, isAboutAll: true, run: flush(false) },
  { name: "flushall", arity: -1, isAboutAll: true, run: flush(true) },
];

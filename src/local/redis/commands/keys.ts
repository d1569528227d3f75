import { limits } from "../../../protocol/limits.ts";
import {
  allKeys,
  type Call,
  type Command,
  findFor,
  keyOf,
  oneKey,
  type Run,
  replyOk,
} from "../command.ts";
import { Glob } from "../glob.ts";
import { isPage, kindOf, remainingMs } from "../keyspace.ts";

function del({ keys, keyspace, reply }: Call): void {
  let count = 0;
  for (const key of keys) if (keyspace.delete(key)) count += 1;
  reply.integer(count);
}

function exists(call: Call): void {
  let count = 0;
  for (const key of call.keys) if (findFor(call, key) !== undefined) count += 1;
  call.reply.integer(count);
}

/** The unit of the reply, and whether it counts from 1970. */
function timeLeft(unitMs: number, isTime: boolean): Command["run"] {
  return (call) => {
    const { keyspace, reply } = call;
    const found = keyspace.find(keyOf(call));
    if (found === undefined) reply.integer(-2);
    else if (found.expiresAtMs === 0) reply.integer(-1);
    else reply.integer(Math.round((isTime ? found.expiresAtMs : remainingMs(found)) / unitMs));
  };
}

function rename(isOnlyNew: boolean): Command["run"] {
  return (call) => {
    const { keys, keyspace, reply } = call;
    const [key, newKey] = keys as [string, string];
    const found = keyspace.find(key);
    if (found === undefined) return reply.refuse("noSuchKey");
    const isTaken = isOnlyNew && keyspace.find(newKey) !== undefined;
    const refusal = isTaken || key === newKey ? undefined : keyspace.rename(key, found, newKey);
    if (refusal !== undefined || !isOnlyNew) replyOk(call, refusal);
    else reply.integer(isTaken ? 0 : 1);
  };
}

/** Looks at about `count` keys behind the last one that was looked at. */
const scan: Run = (call) => {
  const { args, cursors, reply } = call;
  const cursor = args.integer(1);
  const options = scanOptions(call, 2);
  if (cursor === undefined || cursor < 0) return reply.refuse("syntax", "ERR invalid cursor");
  if (typeof options === "string") return reply.refuse(options);
  const position = cursors.find(cursor);
  if (position === undefined) return reply.refuse("cursorUnknown");
  const limit = Math.min(options.count, limits.listPageMax);
  const page = list(call, options.glob, position, limit, options.type);
  reply.array(2);
  reply.bulk(String(cursors.keep(page.cursor)));
  reply.array(page.keys.length);
  for (const key of page.keys) reply.text(key);
};

function list(call: Call, glob: Glob, cursor: string, limit: number, type?: string) {
  const { keyspace, service } = call;
  const page = service.list({ prefix: glob.prefix, owner: undefined, limit, cursor });
  const keys = page.sessions.map(({ id }) => id).filter((id) => glob.matches(id) && !isPage(id));
  const isOfType = (key: string) => {
    const found = keyspace.find(key);
    return found !== undefined && kindOf(found) === type;
  };
  return { cursor: page.cursor, keys: type === undefined ? keys : keys.filter(isOfType) };
}

interface ScanOptions {
  readonly glob: Glob;
  readonly count: number;
  readonly type: string | undefined;
}

/** The options of SCAN and its relatives, from this argument on. */
export function scanOptions({ args }: Call, from: number): ScanOptions | "syntax" | "notInteger" {
  let glob = new Glob("*");
  let count = 10;
  let type: string | undefined;
  for (let index = from; index < args.count; index += 2) {
    const word = args.word(index);
    if (index + 1 === args.count) return "syntax";
    if (word === "MATCH") glob = new Glob(args.text(index + 1) ?? "");
    else if (word === "TYPE") type = args.raw(index + 1).toLowerCase();
    else if (word === "COUNT") {
      const given = args.integer(index + 1);
      if (given === undefined) return "notInteger";
      if (given < 1) return "syntax";
      count = given;
    } else return "syntax";
  }
  return { glob, count, type };
}

const keysLike: Run = (call) => {
  const { args, reply } = call;
  const glob = new Glob(args.text(1) ?? "");
  const all: string[] = [];
  let cursor = "";
  do {
    const page = list(call, glob, cursor, limits.listPageMax);
    all.push(...page.keys);
    cursor = page.cursor;
    if (all.length > limits.redisKeysMax) return reply.refuse("keysTooMany");
  } while (cursor !== "");
  reply.array(all.length);
  for (const key of all) reply.text(key);
};

export const keyCommands: readonly Command[] = [
  { name: "del", arity: -2, keys: allKeys, run: del },
  { name: "unlink", arity: -2, keys: allKeys, run: del },
  { name: "exists", arity: -2, keys: allKeys, run: exists },
  {
    name: "type",
    arity: 2,
    keys: oneKey,
    run: (call) => {
      const found = call.keyspace.find(keyOf(call));
      call.reply.status(found === undefined ? "none" : kindOf(found));
    },
  },
  { name: "ttl", arity: 2, keys: oneKey, run: timeLeft(1_000, false) },
  { name: "pttl", arity: 2, keys: oneKey, run: timeLeft(1, false) },
  { name: "expiretime", arity: 2, keys: oneKey, run: timeLeft(1_000, true) },
  { name: "pexpiretime", arity: 2, keys: oneKey, run: timeLeft(1, true) },
  { name: "rename", arity: 3, keys: [1, 2, 1], run: rename(false) },
  { name: "renamenx", arity: 3, keys: [1, 2, 1], run: rename(true) },
  { name: "scan", arity: -2, isAboutAll: true, run: scan },
  { name: "keys", arity: 2, isAboutAll: true, run: keysLike },
  {
    name: "dbsize",
    arity: 1,
    isAboutAll: true,
    run: ({ reply, service }) => reply.integer(service.count()),
  },
];

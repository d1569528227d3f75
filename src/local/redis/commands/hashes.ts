import type { Value } from "../../../session/record.ts";
import {
  type Call,
  type Command,
  manyItems,
  oneItem,
  type Run,
  readsItem,
  readsItems,
  readsKey,
  refuseCount,
  updatesKey,
  writesKey,
} from "../call/command.ts";
import { rawOf } from "../resp/stored-value.ts";
import { isFirstSpringSave } from "../sessions/logout-rules.ts";
import { commitCounted } from "./claims.ts";
import {
  allItems,
  countItems,
  onItem,
  onItems,
  removalCommand,
  replyExists,
  scanItems,
} from "./items.ts";
import { type RunOn, writing } from "./reads.ts";
import { replyValue } from "./strings.ts";
import { commit } from "./writes.ts";

function set(isCounted: boolean): Run {
  const run = writing("hash", (call, fields) => {
    const { args } = call;
    let created = 0;
    for (let index = 2; index < args.count; index += 2) {
      if (fields.put(args.raw(index), args.value(index + 1))) created += 1;
    }
    if (isCounted) commitCounted(call, fields, created);
    else if (commit(call, fields)) call.reply.ok();
  });
  return (call) => (call.args.count % 2 === 0 ? run(call) : refuseCount(call));
}

const setIfNew: RunOn = (call, fields) => {
  const { args, reply } = call;
  if (fields.get(args.raw(2)) !== undefined) return reply.integer(0);
  fields.put(args.raw(2), args.value(3));
  if (commit(call, fields, true)) reply.integer(1);
};

const isWholeSave: Command["isWholeSave"] = ({ args }, isLeased) =>
  !isLeased && isFirstSpringSave(args);

const listOfPairs: Command["list"] = (args) =>
  isFirstSpringSave(args) ? undefined : { first: 2, step: 2, writtenTo: "hash" };

const getAll = allItems("hash", "map", (reply, { name, value }) => {
  reply.bulk(name);
  reply.value(value);
});

const getNames = allItems("hash", "array", (reply, { name }) => reply.bulk(name));
const getValues = allItems("hash", "array", (reply, { value }) => reply.value(value));

function length({ reply }: Call, value: Value = ""): void {
  reply.integer(rawOf(value).length);
}

const writesFields = {
  ...writesKey,
  list: listOfPairs,
  items: () => [2, 2] as const,
  isWholeSave,
  replaces: "fields",
} as const;

export const hashCommands: readonly Command[] = [
  { name: "hset", arity: -4, ...writesFields, lease: "forCount", run: set(true) },
  { name: "hmset", arity: -4, ...writesFields, run: set(false) },
  { name: "hsetnx", arity: 4, ...updatesKey, items: oneItem, run: writing("hash", setIfNew) },
  { name: "hget", arity: 3, ...readsItem, run: onItem("hash", replyValue) },
  { name: "hmget", arity: -3, ...readsKey, ...manyItems(), run: onItems("hash", replyValue) },
  { name: "hgetall", arity: 2, ...readsItems, run: getAll },
  removalCommand("hdel", "hash"),
  { name: "hexists", arity: 3, ...readsItem, run: onItem("hash", replyExists) },
  { name: "hstrlen", arity: 3, ...readsItem, run: onItem("hash", length) },
  { name: "hlen", arity: 2, ...readsKey, index: "count", run: countItems("hash") },
  { name: "hkeys", arity: 2, ...readsItems, run: getNames },
  { name: "hvals", arity: 2, ...readsItems, run: getValues },
  { name: "hscan", arity: -3, ...readsKey, index: "count", run: scanItems("hash") },
];

import {
  argumentsFrom,
  type Command,
  commit,
  listOfItems,
  oneKey,
  type RunOn,
  reading,
  writing,
} from "../command.ts";
import { replyEach } from "../slices.ts";
import { countItems, onItem, onItems, removeItems, replyExists, scanItems } from "./items.ts";

const add: RunOn = (call, members) => {
  const added = argumentsFrom(call, 2).filter((member) => members.put(member));
  if (commit(call, members)) call.reply.integer(added.length);
};

const show: RunOn = (call, members) => {
  const all = members.all();
  call.reply.set(all.length);
  replyEach(call, all, ({ name }) => call.reply.bulk(name));
};

export const setCommands: readonly Command[] = [
  { name: "sadd", arity: -3, keys: oneKey, list: listOfItems("set"), run: writing("set", add) },
  { name: "srem", arity: -3, keys: oneKey, list: listOfItems("set"), run: removeItems("set") },
  { name: "smembers", arity: 2, keys: oneKey, run: reading("set", show) },
  { name: "sismember", arity: 3, keys: oneKey, run: onItem("set", replyExists) },
  {
    name: "smismember",
    arity: -3,
    keys: oneKey,
    list: listOfItems(),
    run: onItems("set", replyExists),
  },
  { name: "scard", arity: 2, keys: oneKey, run: countItems("set") },
  { name: "sscan", arity: -3, keys: oneKey, run: scanItems("set") },
];

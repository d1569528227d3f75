import {
  argumentsFrom,
  type Command,
  commit,
  oneKey,
  type RunOn,
  reading,
  writing,
} from "../command.ts";
import { countItems, onItem, onItems, removeItems, replyExists, scanItems } from "./items.ts";

const add: RunOn = (call, members) => {
  const added = argumentsFrom(call, 2).filter((member) => members.put(member));
  if (commit(call, members)) call.reply.integer(added.length);
};

const show: RunOn = ({ reply }, members) => {
  const all = members.all();
  reply.set(all.size);
  for (const member of all.keys()) reply.bulk(member);
};

export const setCommands: readonly Command[] = [
  { name: "sadd", arity: -3, keys: oneKey, run: writing("set", add) },
  { name: "srem", arity: -3, keys: oneKey, run: removeItems("set") },
  { name: "smembers", arity: 2, keys: oneKey, run: reading("set", show) },
  { name: "sismember", arity: 3, keys: oneKey, run: onItem("set", replyExists) },
  { name: "smismember", arity: -3, keys: oneKey, run: onItems("set", replyExists) },
  { name: "scard", arity: 2, keys: oneKey, run: countItems("set") },
  { name: "sscan", arity: -3, keys: oneKey, run: scanItems("set") },
];

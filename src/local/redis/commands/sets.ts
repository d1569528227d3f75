import { Collection } from "../collections/collection.ts";
import { commitCounted } from "../execution/claims.ts";
import {
  allKeys,
  argumentsFrom,
  type Call,
  type Command,
  manyItems,
  mayWait,
  type Run,
  reading,
  readsItem,
  readsItems,
  readsKey,
  writesKey,
  writing,
} from "../execution/command.ts";
import { replyEach } from "../execution/slices.ts";
import { countItems, onItem, onItems, removalCommand, replyExists, scanItems } from "./items.ts";

const add = writing("set", (call, members) => {
  const added = argumentsFrom(call, 2).filter((member) => members.put(member));
  commitCounted(call, members, added.length);
});

function replyMembers(call: Call, members: readonly string[]): void {
  call.reply.set(members.length);
  replyEach(call, members, (member) => call.reply.bulk(member));
}

const namesOf = (members: Collection) => members.all().map(({ name }) => name);

const show = reading("set", (call, members) => replyMembers(call, namesOf(members)));
const areMembers = onItems("set", replyExists);

/** Makes a command that combines several sets. A missing key is an empty set. */
function combining(combine: (sets: Collection[]) => string[]): Run {
  return (call) => {
    const { keys, keyspace, reply } = call;
    const sets: Collection[] = [];
    for (const key of keys) {
      const slot = keyspace.locate(key);
      const exists = keyspace.exists(slot);
      if (exists && slot.kind !== "set") return reply.refuse("wrongType");
      sets.push(new Collection(keyspace, slot, "set", exists, mayWait(call)));
    }
    replyMembers(call, combine(sets));
  };
}

/** The cost depends only on the smallest set. */
const intersection = combining((sets) => {
  const [smallest, ...others] = sets.sort((one, other) => one.count() - other.count());
  const isInAll = (member: string) => others.every((set) => set.get(member) !== undefined);
  return namesOf(smallest as Collection).filter(isInAll);
});

const union = combining((sets) => [...new Set(sets.flatMap(namesOf))]);

const difference = combining(([first, ...others]) => {
  const isInNone = (member: string) => others.every((set) => set.get(member) === undefined);
  return namesOf(first as Collection).filter(isInNone);
});

export const setCommands: readonly Command[] = [
  { name: "sadd", arity: -3, ...writesKey, lease: "forCount", ...manyItems("set"), run: add },
  removalCommand("srem", "set"),
  { name: "smembers", arity: 2, ...readsItems, run: show },
  { name: "sismember", arity: 3, ...readsItem, run: onItem("set", replyExists) },
  { name: "smismember", arity: -3, ...readsKey, ...manyItems(), run: areMembers },
  { name: "sinter", arity: -2, access: "read", index: "items", keys: allKeys, run: intersection },
  { name: "sunion", arity: -2, access: "read", index: "items", keys: allKeys, run: union },
  { name: "sdiff", arity: -2, access: "read", index: "items", keys: allKeys, run: difference },
  { name: "scard", arity: 2, ...readsKey, index: "count", run: countItems("set") },
  { name: "sscan", arity: -3, ...readsItems, run: scanItems("set") },
];

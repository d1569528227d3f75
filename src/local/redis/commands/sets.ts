import {
  allKeys,
  argumentsFrom,
  type Call,
  type Command,
  manyItems,
  mayWait,
  type Run,
  readsItem,
  readsItems,
  readsKey,
  writesKey,
} from "../call/command.ts";
import { Collection } from "../collections/collection.ts";
import { KeyTooLarge } from "../collections/indexes.ts";
import { limits } from "../limits.ts";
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
import { findFor, writing } from "./reads.ts";
import { replyEach } from "./slices.ts";

const add = writing("set", (call, members) => {
  const added = argumentsFrom(call, 2).filter((member) => members.put(member));
  commitCounted(call, members, added.length);
});

const show = allItems("set", "set", (reply, { name }) => reply.bulk(name));

const areMembers = onItems("set", replyExists);

/** Members on the heap. They may take as much memory as the indexes. */
class Members {
  readonly names = new Set<string>();
  bytes = 0;
  readonly #bytesMax: number;

  constructor({ indexes }: Call) {
    this.#bytesMax = indexes.bytesMax;
  }

  addAll(set: Collection): void {
    for (const { name } of set.all()) {
      if (this.names.has(name)) continue;
      this.bytes += name.length + limits.redisResultItemBytes;
      if (this.bytes > this.#bytesMax) throw new KeyTooLarge();
      this.names.add(name);
    }
  }

  /** Keeps the members that the set has, or those that it lacks. */
  keep(set: Collection, isShared: boolean): void {
    const { names } = this;
    const shared = new Set<string>();
    if (names.size <= limits.redisLookUpsMax && set.existed) {
      for (const name of names) if (set.get(name) !== undefined) shared.add(name);
    } else for (const { name } of set.all()) if (names.has(name)) shared.add(name);
    for (const name of isShared ? names : shared) {
      if (isShared && shared.has(name)) continue;
      names.delete(name);
      this.bytes -= name.length + limits.redisResultItemBytes;
    }
  }
}

type Combine = (
  result: Members,
  keys: readonly string[],
  open: (key: string) => Collection,
) => void;

/** Makes a command that combines several sets, one at a time. A missing key is an empty set. */
function combining(combine: Combine): Run {
  return (call) => {
    const { keys, keyspace, reply } = call;
    const isWrong = (key: string) => (findFor(call, key, "set")?.kind ?? "set") !== "set";
    if ([...new Set(keys)].some(isWrong)) return reply.refuse("wrongType");
    const result = new Members(call);
    combine(result, keys, (key) => {
      const slot = keyspace.locate(key);
      return new Collection(call, slot, "set", keyspace.exists(slot), mayWait(call));
    });
    reply.set(result.names.size);
    replyEach(call, [...result.names], (name) => reply.bulk(name), { bytes: result.bytes });
  };
}

const intersection = combining((result, keys, open) => {
  const sizes = [...new Set(keys)].map((key) => ({ key, size: open(key).count() }));
  for (const [at, { key }] of sizes.sort((one, other) => one.size - other.size).entries()) {
    if (at === 0) result.addAll(open(key));
    else result.keep(open(key), true);
  }
});

const union = combining((result, keys, open) => {
  for (const key of new Set(keys)) result.addAll(open(key));
});

const difference = combining((result, [first, ...others], open) => {
  result.addAll(open(first as string));
  for (const key of new Set(others)) result.keep(open(key), false);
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
  { name: "sscan", arity: -3, ...readsKey, index: "count", run: scanItems("set") },
];

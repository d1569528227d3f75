/** Lists; see list-value.ts. Nothing pops, since a queue must not lose or repeat a job. */
import {
  type Call,
  type Command,
  keyOf,
  type Run,
  readsKey,
  removesKey,
  updatesKey,
} from "../call/command.ts";
import { LeaseNeeded } from "../call/lease-needed.ts";
import {
  hasRoom,
  type Items,
  joined,
  listIn,
  noItems,
  pack,
  rangeOf,
  unpack,
} from "../keyspace/list-value.ts";
import type { Slot } from "../keyspace/record-layout.ts";
import { integerOf } from "../resp/numbers.ts";
import { rawOf } from "../resp/stored-value.ts";
import { isQueueName } from "../sessions/kinds/key-words.ts";
import { findFor } from "./reads.ts";
import { replyValue } from "./strings.ts";
import { writeList } from "./writes.ts";

interface List {
  readonly slot: Slot;
  /** A missing key has no items. */
  readonly items: Items;
}

/** Returns undefined after a refusal. */
function listOf(call: Call): List | undefined {
  const found = call.command.access === "read" ? findFor(call, keyOf(call), "list") : undefined;
  const slot = found ?? call.keyspace.locate(keyOf(call));
  if (!call.keyspace.exists(slot)) return { slot, items: noItems };
  if (slot.kind !== "list") return void call.reply.refuse("wrongType");
  return { slot, items: listIn(slot.held.record) };
}

/** Returns undefined after a refusal. Clients send the largest 64-bit integer to mean "the end". */
function integerAt({ args, reply }: Call, index: number): number | undefined {
  const value = integerOf(args.raw(index));
  return value === undefined ? void reply.refuse("notInteger") : Number(value);
}

function onRange(run: (call: Call, range: Items, list: List) => void): Run {
  return (call) => {
    const first = integerAt(call, 2);
    const last = first === undefined ? undefined : integerAt(call, 3);
    if (first === undefined || last === undefined) return;
    const list = listOf(call);
    if (list === undefined) return;
    run(call, rangeOf(list.items, first, last), list);
  };
}

function push(end: "head" | "tail", mayCreate: boolean): Run {
  return (call) => {
    const { args, reply } = call;
    const list = listOf(call);
    if (list === undefined) return;
    const { slot, items } = list;
    if (items.count === 0 && !mayCreate) return reply.integer(0);
    if (isQueueName(slot.key, call.sessions.rules)) return reply.refuse("listIsQueue");
    const count = items.count + args.count - 2;
    let bytes = 0;
    for (let index = 2; index < args.count; index++) bytes += args.bytesOf(index);
    if (!hasRoom(items, args.count - 2, bytes)) return reply.refuse("listTooLong");
    const added = Array.from({ length: args.count - 2 }, (_, at) => args.value(at + 2));
    const all = end === "head" ? joined(pack(added.reverse()), items) : joined(items, pack(added));
    const refusal = writeList(call, slot, all);
    if (refusal === undefined) reply.integer(count);
    else reply.refuse(refusal);
  };
}

/** Keeps only these items. If that is all of them, the command is a read and needs no lease. */
function keep(call: Call, { slot, items }: List, kept: Items): void {
  if (kept.count === items.count) return;
  if (!call.mayClaim) throw new LeaseNeeded();
  writeList(call, slot, kept);
}

const trim = onRange((call, range, list) => {
  keep(call, list, range);
  call.reply.ok();
});

/** A negative count removes from the tail, and 0 removes all equal items. */
const remove: Run = (call) => {
  const count = integerAt(call, 2);
  const list = count === undefined ? undefined : listOf(call);
  if (count === undefined || list === undefined) return;
  const unwanted = call.args.raw(3);
  const values = unpack(list.items);
  const equal = values.flatMap((item, at) => (rawOf(item) === unwanted ? at : []));
  const removed = new Set(count > 0 ? equal.slice(0, count) : equal.slice(count));
  if (removed.size > 0) keep(call, list, pack(values.filter((_, at) => !removed.has(at))));
  call.reply.integer(removed.size);
};

const getRange = onRange(({ reply }, range) => {
  const values = unpack(range);
  reply.array(values.length);
  for (const item of values) reply.value(item);
});

/** Redis looks at the key first, so a missing one hides a bad index. */
const getItem: Run = (call) => {
  const list = listOf(call);
  if (list === undefined) return;
  const index = list.items.count === 0 ? 0 : integerAt(call, 2);
  if (index !== undefined) replyValue(call, unpack(rangeOf(list.items, index, index))[0]);
};

const getLength: Run = (call) => {
  const list = listOf(call);
  if (list !== undefined) call.reply.integer(list.items.count);
};

export const listCommands: readonly Command[] = [
  { name: "lpush", arity: -3, ...updatesKey, run: push("head", true) },
  { name: "rpush", arity: -3, ...updatesKey, run: push("tail", true) },
  { name: "lpushx", arity: -3, ...updatesKey, run: push("head", false) },
  { name: "rpushx", arity: -3, ...updatesKey, run: push("tail", false) },
  { name: "lrange", arity: 4, ...readsKey, run: getRange },
  { name: "lindex", arity: 3, ...readsKey, run: getItem },
  { name: "llen", arity: 2, ...readsKey, run: getLength },
  { name: "lrem", arity: 4, ...removesKey, lease: "forCount", run: remove },
  { name: "ltrim", arity: 4, ...removesKey, lease: "forCount", run: trim },
];

/** Lists; see list-value.ts. Nothing pops, since a queue must not lose or repeat a job. */
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import type { Value } from "../../../session/record.ts";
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
import { fitsList, lengthOfList, listIn } from "../keyspace/list-value.ts";
import type { Slot } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { integerOf } from "../resp/numbers.ts";
import { rawOf } from "../resp/stored-value.ts";
import { isQueueName } from "../sessions/kinds/key-words.ts";
import { findFor } from "./reads.ts";
import { replyValue } from "./strings.ts";
import { writeList } from "./writes.ts";

interface List {
  readonly slot: Slot;
  /** A missing key has no items. */
  readonly items: readonly Value[];
}

/** Returns undefined after a refusal. A missing key has no record. */
function findList(call: Call): { slot: Slot; record: StoredRecord | undefined } | undefined {
  const found = call.command.access === "read" ? findFor(call, keyOf(call), "list") : undefined;
  const slot = found ?? call.keyspace.locate(keyOf(call));
  if (!call.keyspace.exists(slot)) return { slot, record: undefined };
  if (slot.kind !== "list") return void call.reply.refuse("wrongType");
  return { slot, record: slot.held.record };
}

/** Like `findList`, with the first `count` items. Only a read may leave out the others. */
function listOf(call: Call, count?: number): List | undefined {
  const found = findList(call);
  return found && { slot: found.slot, items: found.record ? listIn(found.record, count) : [] };
}

/** Returns undefined after a refusal. Clients send the largest 64-bit integer to mean "the end". */
function integerAt({ args, reply }: Call, index: number): number | undefined {
  const value = integerOf(args.raw(index));
  return value === undefined ? void reply.refuse("notInteger") : Number(value);
}

/** Both ends of the range are inclusive, and a negative one counts from the end of the list. */
function onRange(run: (call: Call, range: readonly Value[], list: List) => void): Run {
  return (call) => {
    const first = integerAt(call, 2);
    const last = first === undefined ? undefined : integerAt(call, 3);
    if (first === undefined || last === undefined) return;
    const isHead = call.command.access === "read" && first >= 0 && last >= 0;
    const list = listOf(call, isHead ? last + 1 : undefined);
    if (list === undefined) return;
    run(call, list.items.slice(first, last === -1 ? undefined : last + 1), list);
  };
}

/**
 * Whether a member may drop the end of this list. A list that is long already has grown while all
 * members could read it, so only a member that is known to be older stops it.
 */
function mayBeCut({ service }: Call, countBefore: number, count: number): boolean {
  const countMax = limits.redisListItemsMaxOfLastRelease;
  if (count <= countMax) return false;
  const support = service.keys.longLists();
  return support === "lacking" || (support === "unknown" && countBefore <= countMax);
}

function push(end: "head" | "tail", mayCreate: boolean): Run {
  return (call) => {
    const { args, reply } = call;
    const list = listOf(call);
    if (list === undefined) return;
    const { slot, items } = list;
    if (items.length === 0 && !mayCreate) return reply.integer(0);
    if (isQueueName(slot.key)) return reply.refuse("listIsQueue");
    const count = items.length + args.count - 2;
    let bytes = items.reduce((sum, item) => sum + rawOf(item).length, 0);
    for (let index = 2; index < args.count; index++) bytes += args.bytesOf(index);
    if (!fitsList(count, bytes)) return reply.refuse("listTooLong");
    if (mayBeCut(call, items.length, count)) return reply.refuse("listTooLongForMember");
    const added = Array.from({ length: args.count - 2 }, (_, at) => args.value(at + 2));
    const all = end === "head" ? [...added.reverse(), ...items] : [...items, ...added];
    const refusal = writeList(call, slot, all);
    if (refusal === undefined) reply.integer(count);
    else reply.refuse(refusal);
  };
}

/** Keeps only these items. If that is all of them, the command is a read and needs no lease. */
function keep(call: Call, { slot, items }: List, kept: readonly Value[]): void {
  if (kept.length === items.length) return;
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
  const equal = list.items.flatMap((item, at) => (rawOf(item) === unwanted ? at : []));
  const removed = new Set(count > 0 ? equal.slice(0, count) : equal.slice(count));
  const kept = list.items.filter((_, at) => !removed.has(at));
  keep(call, list, kept);
  call.reply.integer(removed.size);
};

const getRange = onRange(({ reply }, range) => {
  reply.array(range.length);
  for (const item of range) reply.value(item);
});

/** Redis looks at the key first, so a missing one hides a bad index. */
const getItem: Run = (call) => {
  const wanted = call.args.integer(2) ?? -1;
  const list = listOf(call, wanted >= 0 ? wanted + 1 : undefined);
  if (list === undefined) return;
  const index = list.items.length === 0 ? 0 : integerAt(call, 2);
  if (index !== undefined) replyValue(call, list.items.at(index));
};

const getLength: Run = (call) => {
  const found = findList(call);
  if (found !== undefined) call.reply.integer(found.record ? lengthOfList(found.record) : 0);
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

/** Hashes, sets and sorted sets share these commands. */

import type { Value } from "../../../session/record.ts";
import type { Slices } from "../call/client-state.ts";
import {
  argumentsFrom,
  type Call,
  type Command,
  manyItems,
  type Run,
  removesKey,
} from "../call/command.ts";
import type { Collection } from "../collections/collection.ts";
import type { Glob } from "../keyspace/glob.ts";
import type { CollectionKind, Item } from "../keyspace/record-layout.ts";
import { scoreText } from "../resp/numbers.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { commitCounted } from "./claims.ts";
import { readScan } from "./listings.ts";
import { reading, writing } from "./reads.ts";
import { eachOf, replyEach, runSlices } from "./slices.ts";

/** HDEL, SREM or ZREM. */
export function removalCommand(name: string, kind: CollectionKind): Command {
  const run = writing(kind, (call, items) => {
    const removed = argumentsFrom(call, 2).filter((item) => items.remove(item));
    commitCounted(call, items, removed.length);
  });
  return { name, arity: -3, ...removesKey, lease: "forCount", ...manyItems(kind), run };
}

export function countItems(kind: CollectionKind): Run {
  return reading(kind, ({ reply }, items) => reply.integer(items.count()));
}

/** Makes a command that shows all items, in a reply of this type. */
export function allItems(
  kind: CollectionKind,
  type: "array" | "map" | "set",
  show: (reply: ReplyWriter, item: Item) => void,
): Run {
  return reading(kind, (call, items) => {
    const all = items.all();
    call.reply[type](all.length);
    replyEach(call, all, (item) => show(call.reply, item), items.source);
  });
}

export function onItem(kind: CollectionKind, show: (call: Call, value?: Value) => void): Run {
  return reading(kind, (call, items) => show(call, items.get(call.args.raw(2))));
}

export function onItems(kind: CollectionKind, show: (call: Call, value?: Value) => void): Run {
  return reading(kind, (call, items) => {
    const { args, reply } = call;
    reply.array(args.count - 2);
    for (let at = 2; at < args.count && !reply.isOver; at++) show(call, items.get(args.raw(at)));
  });
}

export function replyExists({ reply }: Call, value?: Value): void {
  reply.integer(value === undefined ? 0 : 1);
}

export function scanItems(kind: CollectionKind): Run {
  return reading(kind, (call, items) => {
    const scan = readScan(call, 2);
    if (scan === undefined) return;
    runSlices(call, replyMatching(call, kind, items.scan(scan.cursor), scan.glob), items.source);
  });
}

function* replyMatching(
  call: Call,
  kind: CollectionKind,
  { items, cursor }: ReturnType<Collection["scan"]>,
  glob: Glob,
): Slices {
  const { reply } = call;
  const shown: Item[] = [];
  yield* eachOf(call, items, (item) => glob.matches(item.name) && shown.push(item));
  reply.array(2);
  reply.bulk(String(cursor));
  reply.array(kind === "set" ? shown.length : 2 * shown.length);
  yield* eachOf(call, shown, ({ name, value, score }) => {
    reply.bulk(name);
    if (kind === "hash") reply.value(value);
    else if (kind === "zset") reply.bulk(scoreText(score));
  });
}

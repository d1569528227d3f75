/** The order of a sorted set is not stored. A large one keeps it in its index. */

import type { Value } from "../../../session/record.ts";
import {
  type Call,
  type Command,
  keyOf,
  type Piece,
  type Run,
  readsItem,
  readsItems,
  readsKey,
  removesKey,
  updatesKey,
  writesKey,
} from "../call/command.ts";
import { type Pieces, runPieces, splitList } from "../call/command-pieces.ts";
import type { Collection } from "../collections/collection.ts";
import type { Order, Snapshot } from "../collections/item-lookup.ts";
import { type Item, scoreOf } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { floatOf, integerOf, scoreText } from "../resp/numbers.ts";
import { rawOf, storedValue } from "../resp/stored-value.ts";
import { commitCounted } from "./claims.ts";
import { countItems, onItem, removalCommand, scanItems } from "./items.ts";
import { reading, writing } from "./reads.ts";
import { replyEach, runSlices } from "./slices.ts";
import { commit } from "./writes.ts";

interface Scored {
  readonly member: string;
  readonly score: number;
}

const addOptions = ["NX", "XX", "GT", "LT", "CH", "INCR"];

/** Returns the error in Redis' words, if there is one. */
function faultOfAdd(options: ReadonlySet<string>, pairs: number): string | undefined {
  if (pairs === 0 || !Number.isInteger(pairs)) return "ERR syntax error";
  if (options.has("NX") && options.has("XX")) {
    return "ERR XX and NX options at the same time are not compatible";
  }
  if (["NX", "GT", "LT"].filter((option) => options.has(option)).length > 1) {
    return "ERR GT, LT, and/or NX options at the same time are not compatible";
  }
  const isMany = options.has("INCR") && pairs > 1;
  return isMany ? "ERR INCR option supports a single increment-element pair" : undefined;
}

function isAllowed(options: ReadonlySet<string>, old: number | undefined, score: number): boolean {
  if (old === undefined) return !options.has("XX");
  if (options.has("NX")) return false;
  return !(options.has("GT") && score <= old) && !(options.has("LT") && score >= old);
}

/** Makes ZADD, or ZINCRBY if the option INCR is given. */
function add(...given: string[]): Run {
  return (call) => {
    const { args, reply } = call;
    const options = new Set(given);
    let index = 2;
    while (index < args.count && addOptions.includes(args.word(index)))
      options.add(args.word(index++));
    const fault = faultOfAdd(options, (args.count - index) / 2);
    if (fault !== undefined) return reply.refuse("syntax", fault);
    const pairs: Scored[] = [];
    for (; index < args.count; index += 2) {
      const score = floatOf(args.raw(index));
      if (score === undefined) return reply.refuse("notFloat");
      pairs.push({ member: args.raw(index + 1), score });
    }
    writing("zset", (_, members) => addPairs(call, members, pairs, options))(call);
  };
}

/** A ZADD with a condition or an invalid score is not split, since it must be all or nothing. */
const listOfPairs: Command["list"] = (args) => {
  const first = args.word(2) === "CH" ? 3 : 2;
  for (let index = first; index < args.count; index += 2) {
    if ((args.integer(index) ?? floatOf(args.raw(index))) === undefined) return undefined;
  }
  return { first, step: 2, writtenTo: "zset" };
};

function addPairs(call: Call, members: Collection, pairs: Scored[], options: Set<string>): void {
  const { reply } = call;
  let count = 0;
  let last: number | undefined;
  for (const pair of pairs) {
    const value = members.get(pair.member);
    const old = value === undefined ? undefined : scoreOf(value);
    const score = pair.score + (options.has("INCR") ? (old ?? 0) : 0);
    if (!isAllowed(options, old, score)) continue;
    if (Number.isNaN(score)) {
      reply.refuse("notNumber");
      return;
    }
    last = score;
    if (score === old) continue;
    if (members.put(pair.member, storedValue(scoreText(score))) || options.has("CH")) count += 1;
  }
  if (!options.has("INCR")) commitCounted(call, members, count);
  else if (commit(call, members)) {
    if (last === undefined) reply.null();
    else reply.double(scoreText(last));
  }
}

/** A range of ranks in ascending order. The end is exclusive. */
type Span = readonly [start: number, end: number];
type RangeFinder = (all: Order) => Span;
type By = "rank" | "score" | "lex";

/** Reads the range in arguments 2 and 3, or refuses the command. */
function readRange({ args, reply }: Call, by: By, isReversed = false): RangeFinder | undefined {
  const given = [args.raw(2), args.raw(3)];
  if (by === "rank") {
    const [first, last] = given.map(integerOf);
    if (first === undefined || last === undefined) return void reply.refuse("notInteger");
    return ({ length: size }) => {
      const rankOf = (index: bigint) => Number(index) + (index < 0n ? size : 0);
      const start = Math.min(size, Math.max(0, rankOf(first)));
      const end = Math.min(size, Math.max(start, rankOf(last) + 1));
      return isReversed ? [size - end, size - start] : [start, end];
    };
  }
  const [low, high] = (isReversed ? given.reverse() : given).map(
    by === "lex" ? lexBound : scoreBound,
  );
  if (low === undefined || high === undefined) {
    const text = by === "lex" ? "ERR min or max not valid string range item" : undefined;
    return void reply.refuse("notRange", text);
  }
  return (all) => {
    const start = all.rank((one) => !low(one, 1));
    const end = all.rank((one) => high(one, -1));
    return [start, Math.max(start, end)];
  };
}

/** Whether a member lies on this side of a bound: 1 is above it, and -1 below. */
type Bound = (one: Item, side: 1 | -1) => boolean;

function isOnSide<T>(value: T, bound: T, isOpen: boolean, side: 1 | -1): boolean {
  return value === bound ? !isOpen : value > bound === side > 0;
}

function scoreBound(text: string): Bound | undefined {
  const isOpen = text.startsWith("(");
  const bound = floatOf(isOpen ? text.slice(1) : text);
  return bound === undefined
    ? undefined
    : ({ score }, side) => isOnSide(score, bound, isOpen, side);
}

/** As in Redis, it is meant for members with equal scores. */
function lexBound(text: string): Bound | undefined {
  if (text === "-" || text === "+") return (_, side) => (text === "-") === side > 0;
  if (!/^[([]/.test(text)) return undefined;
  return ({ name }, side) => isOnSide(name, text.slice(1), text.startsWith("("), side);
}

interface RangeOptions {
  by: By | undefined;
  isReversed: boolean | undefined;
  hasScores?: boolean;
  limit?: readonly [offset: number, count: number];
}

/** Parses the options that the command's name has not fixed in `named`. */
function readRangeOptions({ args, reply }: Call, named: RangeOptions): RangeOptions | undefined {
  const options = { ...named };
  for (let index = 4; index < args.count; index++) {
    const word = args.word(index);
    if (word === "WITHSCORES") options.hasScores = true;
    else if (word === "BYSCORE" && options.by === undefined) options.by = "score";
    else if (word === "BYLEX" && options.by === undefined) options.by = "lex";
    else if (word === "REV" && options.isReversed === undefined) options.isReversed = true;
    else if (word === "LIMIT" && index + 2 < args.count) {
      const [offset, count] = [integerOf(args.raw(++index)), integerOf(args.raw(++index))];
      if (offset === undefined || count === undefined) return void reply.refuse("notInteger");
      options.limit = [Number(offset), Number(count)];
    } else return void reply.refuse("syntax");
  }
  const { by = "rank", hasScores, limit } = options;
  if (by === "rank" && limit !== undefined && limit[1] !== -1) {
    const text =
      "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX";
    return void reply.refuse("syntax", text);
  }
  if (by !== "lex" || !hasScores) return options;
  return void reply.refuse(
    "syntax",
    "ERR syntax error, WITHSCORES not supported in combination with BYLEX",
  );
}

/** Makes ZRANGE, or an older relative whose name fixes some options. */
function range(by?: By, isReversed?: boolean): Run {
  return (call) => {
    const options = readRangeOptions(call, { by, isReversed });
    const choose = options && readRange(call, options.by ?? "rank", options.isReversed);
    if (options === undefined || choose === undefined) return;
    const [offset, count] = options.limit ?? [0, -1];
    reading("zset", (_, members) => {
      const all = members.sorted();
      const [start, end] = choose(all);
      const left = offset < 0 ? 0 : Math.max(0, end - start - offset);
      const length = count < 0 ? left : Math.min(count, left);
      const first = options.isReversed ? end - offset - length : start + offset;
      show(call, members, all.slice(first, first + length, options.isReversed), options.hasScores);
    })(call);
  };
}

function show(call: Call, { source }: Collection, found: Snapshot<Item>, hasScores = false): void {
  const { reply } = call;
  const isFlat = hasScores && !reply.isResp3;
  reply.array(isFlat ? 2 * found.length : found.length);
  replyEach(
    call,
    found,
    ({ name, score }) => {
      if (hasScores && reply.isResp3) reply.array(2);
      reply.bulk(name);
      if (hasScores) reply.double(scoreText(score));
    },
    source,
  );
}

function count(call: Call): void {
  const choose = readRange(call, "score");
  if (choose === undefined) return;
  reading("zset", ({ reply }, members) => {
    const [start, end] = choose(members.sorted());
    reply.integer(end - start);
  })(call);
}

function removeRange(by: By): Run {
  return (call) => {
    const choose = readRange(call, by);
    if (choose === undefined) return;
    writing("zset", (_, members) => {
      const all = members.sorted();
      const chosen = all.slice(...choose(all));
      if (chosen.length <= limits.redisAtOnceMax) remove(call, members, [...chosen]);
      else runSlices(call, runPieces(call, roundsOf(call, chosen), call.isQueued), members.source);
    })(call);
  };
}

function remove(call: Call, members: Collection, chosen: readonly Item[]): void {
  const removed = chosen.filter(({ name }) => members.remove(name));
  commitCounted(call, members, removed.length);
}

/** Takes only so many members at a time into the heap. */
function* roundsOf(call: Call, chosen: Snapshot<Item>): Generator<Piece | undefined> {
  let [round, bytes] = [[] as Item[], 0];
  for (const item of chosen) {
    bytes += item.name.length;
    if (round.push(item) % limits.redisSliceItems === 0) yield;
    if (round.length < limits.redisRemovalItems && bytes < limits.redisRemovalBytes) continue;
    yield* removalsOf(call, round);
    [round, bytes] = [[], 0];
  }
  yield* removalsOf(call, round);
}

/** A member whose score changes meanwhile stays, as if that write had come afterwards. */
function removalsOf(whole: Call, chosen: readonly Item[]): Pieces {
  const { command, args, keyspace } = whole;
  const target = {
    keyspace,
    key: keyOf(whole),
    kind: "zset",
    itemAt: (at: number) => (chosen[at] as Item).name,
  } as const;
  return splitList(chosen.length, target, (places) => {
    const piece = places.map((at) => chosen[at] as Item);
    const run = writing("zset", (call, members) => {
      const unchanged = piece.filter(({ name, score }) => {
        const value = members.get(name);
        return value !== undefined && scoreOf(value) === score;
      });
      remove(call, members, unchanged);
    });
    return { command: { ...command, run }, args };
  });
}

function replyScore({ reply }: Call, value?: Value): void {
  if (value === undefined) reply.null();
  else reply.double(rawOf(value));
}

const members: NonNullable<Command["items"]> = (args) => {
  let index = 2;
  while (index < args.count && addOptions.includes(args.word(index))) index++;
  return [index + 1, 2];
};

const addsPairs = { ...writesKey, lease: "forCount", list: listOfPairs, items: members } as const;
const removesRange = { ...removesKey, lease: "forCount", index: "items" } as const;

export const sortedSetCommands: readonly Command[] = [
  { name: "zadd", arity: -4, ...addsPairs, conditionsAt: 2, run: add() },
  { name: "zincrby", arity: 4, ...updatesKey, items: members, run: add("INCR") },
  removalCommand("zrem", "zset"),
  { name: "zscore", arity: 3, ...readsItem, run: onItem("zset", replyScore) },
  { name: "zcard", arity: 2, ...readsKey, index: "count", run: countItems("zset") },
  { name: "zcount", arity: 4, ...readsItems, run: count },
  { name: "zrange", arity: -4, ...readsItems, run: range() },
  { name: "zrevrange", arity: -4, ...readsItems, run: range("rank", true) },
  { name: "zrangebyscore", arity: -4, ...readsItems, run: range("score", false) },
  { name: "zrevrangebyscore", arity: -4, ...readsItems, run: range("score", true) },
  { name: "zremrangebyscore", arity: 4, ...removesRange, run: removeRange("score") },
  { name: "zremrangebyrank", arity: 4, ...removesRange, run: removeRange("rank") },
  { name: "zscan", arity: -3, ...readsKey, index: "count", run: scanItems("zset") },
];

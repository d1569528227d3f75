/** Sorted sets. No order is stored, so a command about ranks or ranges reads all members. */
import type { Value } from "../../../session/record.ts";
import type { Collection } from "../collection.ts";
import { type Call, type Command, commit, oneKey, type Run, reading, writing } from "../command.ts";
import { floatOf, integerOf, scoreText } from "../numbers.ts";
import { rawOf, storedValue } from "../stored-value.ts";
import { countItems, onItem, removeItems, scanItems } from "./items.ts";

interface Scored {
  readonly member: string;
  readonly score: number;
}

function scoreOf(value: Value): number {
  return floatOf(rawOf(value)) ?? 0;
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

/** ZADD, and with the option INCR given ZINCRBY. */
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
  if (!commit(call, members)) return;
  if (!options.has("INCR")) reply.integer(count);
  else if (last === undefined) reply.null();
  else reply.double(scoreText(last));
}

/** By score, then by the bytes of the member. */
function sorted(members: Collection): Scored[] {
  return [...members.all()]
    .map(([member, value]) => ({ member, score: scoreOf(value) }))
    .sort((a, b) => a.score - b.score || (a.member < b.member ? -1 : 1));
}

type Choice = (all: readonly Scored[]) => readonly Scored[];
type By = "rank" | "score" | "lex";

/** Reads the range in arguments 2 and 3, or refuses the command. */
function readRange({ args, reply }: Call, by: By, isReversed = false): Choice | undefined {
  const given = [args.raw(2), args.raw(3)];
  if (by === "rank") {
    const [start, end] = given.map(integerOf);
    if (start === undefined || end === undefined) return void reply.refuse("notInteger");
    return (all) => all.slice(Number(start), end === -1n ? undefined : Number(end + 1n));
  }
  const [low, high] = (isReversed ? given.reverse() : given).map(
    by === "lex" ? lexBound : scoreBound,
  );
  if (low === undefined || high === undefined) {
    const text = by === "lex" ? "ERR min or max not valid string range item" : undefined;
    return void reply.refuse("notRange", text);
  }
  return (all) => all.filter((one) => low(one, 1) && high(one, -1));
}

/** Whether a member lies on this side of a bound: 1 is above it, and -1 below. */
type Bound = (one: Scored, side: 1 | -1) => boolean;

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

function lexBound(text: string): Bound | undefined {
  if (text === "-" || text === "+") return (_, side) => (text === "-") === side > 0;
  if (!/^[([]/.test(text)) return undefined;
  return ({ member }, side) => isOnSide(member, text.slice(1), text.startsWith("("), side);
}

interface RangeOptions {
  by: By | undefined;
  isReversed: boolean | undefined;
  hasScores?: boolean;
  limit?: readonly [offset: number, count: number];
}

/** What `named` leaves undefined may be given as an option. */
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

/** ZRANGE and its older relatives, which say in their names what it has options for. */
function range(by?: By, isReversed?: boolean): Run {
  return (call) => {
    const options = readRangeOptions(call, { by, isReversed });
    const choose = options && readRange(call, options.by ?? "rank", options.isReversed);
    if (options === undefined || choose === undefined) return;
    const [offset, count] = options.limit ?? [0, -1];
    reading("zset", (_, members) => {
      const all = sorted(members);
      const found = offset < 0 ? [] : choose(options.isReversed ? all.reverse() : all);
      show(call, found.slice(offset, count < 0 ? undefined : offset + count), options.hasScores);
    })(call);
  };
}

function show({ reply }: Call, found: readonly Scored[], hasScores = false): void {
  const isFlat = hasScores && !reply.isResp3;
  reply.array(isFlat ? 2 * found.length : found.length);
  for (const { member, score } of found) {
    if (hasScores && reply.isResp3) reply.array(2);
    reply.bulk(member);
    if (hasScores) reply.double(scoreText(score));
  }
}

function count(call: Call): void {
  const choose = readRange(call, "score");
  if (choose === undefined) return;
  reading("zset", ({ reply }, members) => reply.integer(choose(sorted(members)).length))(call);
}

function removeRange(by: By): Run {
  return (call) => {
    const choose = readRange(call, by);
    if (choose === undefined) return;
    writing("zset", (_, members) => {
      const removed = choose(sorted(members)).filter(({ member }) => members.remove(member));
      if (commit(call, members)) call.reply.integer(removed.length);
    })(call);
  };
}

function replyScore({ reply }: Call, value?: Value): void {
  if (value === undefined) reply.null();
  else reply.double(rawOf(value));
}

export const sortedSetCommands: readonly Command[] = [
  { name: "zadd", arity: -4, keys: oneKey, run: add() },
  { name: "zincrby", arity: 4, keys: oneKey, run: add("INCR") },
  { name: "zrem", arity: -3, keys: oneKey, run: removeItems("zset") },
  { name: "zscore", arity: 3, keys: oneKey, run: onItem("zset", replyScore) },
  { name: "zcard", arity: 2, keys: oneKey, run: countItems("zset") },
  { name: "zcount", arity: 4, keys: oneKey, run: count },
  { name: "zrange", arity: -4, keys: oneKey, run: range() },
  { name: "zrevrange", arity: -4, keys: oneKey, run: range("rank", true) },
  { name: "zrangebyscore", arity: -4, keys: oneKey, run: range("score", false) },
  { name: "zrevrangebyscore", arity: -4, keys: oneKey, run: range("score", true) },
  { name: "zremrangebyscore", arity: 4, keys: oneKey, run: removeRange("score") },
  { name: "zremrangebyrank", arity: 4, keys: oneKey, run: removeRange("rank") },
  { name: "zscan", arity: -3, keys: oneKey, run: scanItems("zset") },
];

import { type Call, type Command, keyOf, on, oneKey, type Run } from "../command.ts";
import { Members } from "../members.ts";

interface Scored {
  readonly member: string;
  readonly score: number;
}

function membersOf(call: Call): Members {
  return new Members(call.keyspace, keyOf(call), "zset");
}

/** Undefined: it is no number. */
function readScore(text: string): number | undefined {
  if (/^[+-]?inf(?:inity)?$/i.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const score = Number(text);
  return text.trim() === "" || Number.isNaN(score) ? undefined : score;
}

function scoreText(score: number): string {
  if (Number.isFinite(score)) return String(score);
  return score > 0 ? "inf" : "-inf";
}

const add: Run = (call) => {
  const { args, reply } = call;
  const pairs: Scored[] = [];
  if (args.count % 2 !== 0) return reply.refuse("syntax");
  for (let index = 2; index < args.count; index += 2) {
    const score = readScore(args.raw(index));
    if (score === undefined) return reply.refuse("notFloat");
    pairs.push({ member: args.raw(index + 1), score });
  }
  on("zset", () => {
    const members = membersOf(call);
    let added = 0;
    for (const { member, score } of pairs) {
      const isNew = members.add(member, scoreText(score));
      if (typeof isNew === "string") return reply.refuse(isNew);
      if (isNew) added += 1;
    }
    reply.integer(added);
  })(call);
};

/** By score, then by the bytes of the member. */
function sorted(call: Call): Scored[] {
  return [...membersOf(call).all()]
    .map(([member, score]) => ({ member, score: readScore(score) ?? 0 }))
    .sort((a, b) => a.score - b.score || (a.member < b.member ? -1 : 1));
}

/** A bound of scores: a number, without itself behind a bracket. */
function readBound(text: string): { score: number; isOpen: boolean } | undefined {
  const isOpen = text.startsWith("(");
  const score = readScore(isOpen ? text.slice(1) : text);
  return score === undefined ? undefined : { score, isOpen };
}

interface Range {
  readonly isByScore: boolean;
  readonly isReversed: boolean;
}

/** ZRANGE and its older relatives, which say in their names what it has options for. */
function range(named: Range): Run {
  return (call) => {
    const { args, reply } = call;
    let { isByScore, isReversed } = named;
    let hasScores = false;
    let limit: readonly [number, number] = [0, -1];
    for (let index = 4; index < args.count; index++) {
      const word = args.word(index);
      if (word === "WITHSCORES") hasScores = true;
      else if (word === "BYSCORE") isByScore = true;
      else if (word === "REV") isReversed = true;
      else if (word === "LIMIT" && index + 2 < args.count) {
        limit = [args.integer(index + 1) ?? 0, args.integer(index + 2) ?? -1];
        index += 2;
      } else return reply.refuse("syntax");
    }
    const choose = isByScore ? byScore(call, isReversed) : byIndex(call);
    if (typeof choose === "string") return reply.refuse(choose);
    on("zset", () => {
      const all = sorted(call);
      const found = choose(isReversed ? all.reverse() : all);
      const [offset, count] = limit;
      show(call, found.slice(offset, count < 0 ? undefined : offset + count), hasScores);
    })(call);
  };
}

type Choice = (all: readonly Scored[]) => readonly Scored[];

function byScore({ args }: Call, isReversed: boolean): Choice | "notRange" {
  const bounds = [readBound(args.raw(2)), readBound(args.raw(3))];
  const [low, high] = isReversed ? bounds.reverse() : bounds;
  if (low === undefined || high === undefined) return "notRange";
  const isIn = ({ score }: Scored) =>
    (low.isOpen ? score > low.score : score >= low.score) &&
    (high.isOpen ? score < high.score : score <= high.score);
  return (all) => all.filter(isIn);
}

function byIndex({ args }: Call): Choice | "notInteger" {
  const [start, end] = [args.integer(2), args.integer(3)];
  if (start === undefined || end === undefined) return "notInteger";
  return (all) => all.slice(start, end === -1 ? undefined : end + 1);
}

function show({ reply }: Call, found: readonly Scored[], hasScores: boolean): void {
  const isFlat = hasScores && !reply.isResp3;
  reply.array(isFlat ? 2 * found.length : found.length);
  for (const { member, score } of found) {
    if (hasScores && reply.isResp3) reply.array(2);
    reply.bulk(member);
    if (hasScores) reply.double(scoreText(score));
  }
}

export const sortedSetCommands: readonly Command[] = [
  { name: "zadd", arity: -4, keys: oneKey, run: add },
  {
    name: "zrem",
    arity: -3,
    keys: oneKey,
    run: on("zset", (call) => {
      const { args, reply } = call;
      const gone = Array.from({ length: args.count - 2 }, (_, at) => args.raw(at + 2));
      reply.integer(membersOf(call).remove(gone));
    }),
  },
  {
    name: "zscore",
    arity: 3,
    keys: oneKey,
    run: on("zset", (call) => {
      const score = membersOf(call).all().get(call.args.raw(2));
      if (score === undefined) call.reply.null();
      else call.reply.double(score);
    }),
  },
  {
    name: "zcard",
    arity: 2,
    keys: oneKey,
    run: on("zset", (call) => call.reply.integer(membersOf(call).all().size)),
  },
  { name: "zrange", arity: -4, keys: oneKey, run: range({ isByScore: false, isReversed: false }) },
  {
    name: "zrangebyscore",
    arity: -4,
    keys: oneKey,
    run: range({ isByScore: true, isReversed: false }),
  },
  {
    name: "zrevrangebyscore",
    arity: -4,
    keys: oneKey,
    run: range({ isByScore: true, isReversed: true }),
  },
  {
    name: "zrevrange",
    arity: -4,
    keys: oneKey,
    run: range({ isByScore: false, isReversed: true }),
  },
];

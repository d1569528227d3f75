import { type Call, type Command, keyOf, oneKey } from "../command.ts";
import { idleMsOf, remainingMs } from "../keyspace.ts";

type Condition = (newMs: number, oldMs: number) => boolean;

/** When a new time to live takes the place of the old one; Infinity: for ever. */
const conditions: ReadonlyMap<string, Condition> = new Map<string, Condition>([
  ["NX", (_, oldMs) => oldMs === Number.POSITIVE_INFINITY],
  ["XX", (_, oldMs) => oldMs !== Number.POSITIVE_INFINITY],
  ["GT", (newMs, oldMs) => newMs > oldMs],
  ["LT", (newMs, oldMs) => newMs < oldMs],
]);

/** EXPIRE and its relatives: in which unit they count, and whether from 1970. */
function expire(unitMs: number, isTime: boolean): Command["run"] {
  return (call: Call) => {
    const { args, keyspace, reply } = call;
    const key = keyOf(call);
    const given = args.integer(2);
    if (given === undefined) return reply.refuse("notInteger");
    const leftMs = given * unitMs - (isTime ? Date.now() : 0);
    const wanted: Condition[] = [];
    for (let index = 3; index < args.count; index++) {
      const condition = conditions.get(args.word(index));
      if (condition === undefined) {
        return reply.refuse("syntax", `ERR Unsupported option ${args.raw(index)}`);
      }
      wanted.push(condition);
    }
    if (wanted.length > 0) {
      const found = keyspace.find(key);
      const oldMs = (found && remainingMs(found)) || Number.POSITIVE_INFINITY;
      if (found === undefined || !wanted.every((isMet) => isMet(leftMs, oldMs))) {
        return reply.integer(0);
      }
    }
    const isThere = leftMs <= 0 ? keyspace.delete(key) : keyspace.expire(key, idleMsOf(leftMs));
    reply.integer(isThere ? 1 : 0);
  };
}

export const expiryCommands: readonly Command[] = [
  { name: "expire", arity: -3, keys: oneKey, run: expire(1_000, false) },
  { name: "pexpire", arity: -3, keys: oneKey, run: expire(1, false) },
  { name: "expireat", arity: -3, keys: oneKey, run: expire(1_000, true) },
  { name: "pexpireat", arity: -3, keys: oneKey, run: expire(1, true) },
  {
    name: "persist",
    arity: 2,
    keys: oneKey,
    run: (call) => {
      const { keyspace, reply } = call;
      const found = keyspace.find(keyOf(call));
      const hasTime = found !== undefined && found.expiresAtMs > 0;
      if (hasTime) keyspace.expire(keyOf(call), 0);
      reply.integer(hasTime ? 1 : 0);
    },
  },
];

import type { Arguments } from "../resp/arguments.ts";
import type { Command } from "./command.ts";

const always: ReadonlySet<string> = new Set([
  ...["setnx", "hsetnx", "getdel", "getset", "append", "rename", "renamenx", "msetnx"],
  ...["incr", "decr", "incrby", "decrby", "incrbyfloat", "hincrby", "hincrbyfloat", "zincrby"],
  ...["delex", "delifeq", "eval", "evalsha", "eval_ro", "evalsha_ro", "exec"],
]);

const conditions: ReadonlySet<string> = new Set("NX XX GT LT GET INCR IFEQ IFNE".split(" "));

/** The commands that are conditional by an option, and where their options begin. */
const optionsAt: ReadonlyMap<string, number> = new Map([
  ["zadd", 2],
  ...["set", "expire", "pexpire", "expireat", "pexpireat"].map((name) => [name, 3] as const),
]);

/** Whether the command reads and writes in one step, and so needs a lease on its keys. */
export function isConditional({ name }: Command, args: Arguments): boolean {
  const first = optionsAt.get(name);
  if (first === undefined) return always.has(name);
  // A member that looks like an option costs a lease at worst.
  for (let index = first; index < args.count; index++) {
    if (args.bytesOf(index) <= 4 && conditions.has(args.word(index))) return true;
  }
  return false;
}

import type { Arguments } from "./arguments.ts";
import type { Command } from "./command.ts";

const always: ReadonlySet<string> = new Set([
  ...["setnx", "hsetnx", "getdel", "getset", "append", "renamenx"],
  ...["incr", "decr", "incrby", "decrby", "hincrby"],
  ...["delex", "delifeq", "eval", "evalsha", "eval_ro", "evalsha_ro", "exec"],
]);

const setOptions: ReadonlySet<string> = new Set(["NX", "XX", "GET"]);

/** Whether the command reads and writes in one step, and so needs a lease on its keys. */
export function isConditional({ name }: Command, args: Arguments): boolean {
  if (name !== "set") return always.has(name);
  for (let index = 3; index < args.count; index++) {
    if (args.bytesOf(index) <= 3 && setOptions.has(args.word(index))) return true;
  }
  return false;
}

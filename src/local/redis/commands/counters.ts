import type { Value } from "../../../session/record.ts";
import { type Call, type Command, oneItem, type Run, updatesKey } from "../call/command.ts";
import { writeReply } from "../lua/replies.ts";
import { decimalSum, floatOf, integerOf, isInt64 } from "../resp/numbers.ts";
import { rawOf, storedValue } from "../resp/stored-value.ts";
import { writing } from "./reads.ts";
import { updateString } from "./strings.ts";
import { commit } from "./writes.ts";

/** Returns the sum with the old value, or refuses the command. */
type Add = (old: Value | undefined, isField: boolean) => bigint | string | undefined;
/** Parses the increment, or refuses the command. Redis mostly checks it before the key. */
type Amount = (call: Call, index: number) => Add | undefined;

function integer(sign: 1n | -1n): Amount {
  return ({ args, reply }, index) => {
    const by = index < args.count ? integerOf(args.raw(index)) : 1n;
    if (by === undefined) return void reply.refuse("notInteger");
    if (!isInt64(sign * by)) return void reply.refuse("overflow", "ERR decrement would overflow");
    return (old, isField) => {
      const before = old === undefined ? 0n : integerOf(rawOf(old));
      if (before === undefined) {
        return void reply.refuse(
          "notInteger",
          isField ? "ERR hash value is not an integer" : undefined,
        );
      }
      return isInt64(before + sign * by) ? before + sign * by : void reply.refuse("overflow");
    };
  };
}

const float: Amount = ({ args, command, reply }, index) => {
  const by = floatOf(args.raw(index));
  if (by === undefined && command.name !== "incrbyfloat") return void reply.refuse("notFloat");
  return (old, isField) => {
    if (by === undefined) return void reply.refuse("notFloat");
    const before = old === undefined ? 0 : floatOf(rawOf(old));
    if (before === undefined) {
      return void reply.refuse("notFloat", isField ? "ERR hash value is not a float" : undefined);
    }
    if (Number.isFinite(before + by)) return decimalSum(rawOf(old ?? "") || "0", args.raw(index));
    const isGiven = isField && !Number.isFinite(by);
    const text = isGiven ? "value is NaN or Infinity" : "increment would produce NaN or Infinity";
    return void reply.refuse("notNumber", `ERR ${text}`);
  };
};

function onString(amount: Amount): Run {
  return (call) => {
    const add = amount(call, 2);
    const sum = add && updateString(call, (old) => add(old, false));
    if (sum !== undefined) writeReply(call.reply, sum);
  };
}

function onField(amount: Amount): Run {
  return (call) => {
    const add = amount(call, 3);
    if (add === undefined) return;
    writing("hash", (_, fields) => {
      const field = call.args.raw(2);
      const sum = add(fields.get(field), true);
      if (sum === undefined) return;
      fields.put(field, storedValue(String(sum)));
      if (commit(call, fields)) writeReply(call.reply, sum);
    })(call);
  };
}

export const counterCommands: readonly Command[] = [
  { name: "incr", arity: 2, ...updatesKey, run: onString(integer(1n)) },
  { name: "decr", arity: 2, ...updatesKey, run: onString(integer(-1n)) },
  { name: "incrby", arity: 3, ...updatesKey, run: onString(integer(1n)) },
  { name: "decrby", arity: 3, ...updatesKey, run: onString(integer(-1n)) },
  { name: "incrbyfloat", arity: 3, ...updatesKey, run: onString(float) },
  { name: "hincrby", arity: 4, ...updatesKey, items: oneItem, run: onField(integer(1n)) },
  { name: "hincrbyfloat", arity: 4, ...updatesKey, items: oneItem, run: onField(float) },
];

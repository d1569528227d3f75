import type { SessionView } from "../../../core/commands/commands.ts";
import type { Value } from "../../../session/record.ts";
import {
  allKeys,
  type Call,
  type Command,
  findFor,
  keyOf,
  on,
  oneKey,
  type Run,
  refuseCount,
  replyOk,
} from "../command.ts";
import { isExpiryOption, readExpiry } from "../expiry-option.ts";
import { idleMsOf, type Kind, remainingMs, stringOf } from "../keyspace.ts";
import type { Refusal } from "../refusals.ts";
import { rawOf, storedValue } from "../stored-value.ts";

function replyValue({ reply }: Call, value: Value | undefined): void {
  if (value === undefined) reply.null();
  else reply.value(value);
}

function refuseTimeout({ args, reply }: Call, refusal: Refusal): void {
  if (refusal !== "notTimeout") reply.refuse(refusal);
  else reply.refuse(refusal, `ERR invalid expire time in '${args.raw(0).toLowerCase()}' command`);
}

/** The command that matters most for speed: its value is copied from the store to the reply. */
function get(call: Call): void {
  const { client, keyspace, reply } = call;
  const record = keyspace.locateString(keyOf(call), client.readSet);
  if (record === undefined) reply.null();
  else if (record === "otherKind") reply.refuse("wrongType");
  else if (record === "empty") reply.bulk("");
  else reply.copyValue(record.bytes, record.valueAt, record.valueBytes);
}

interface SetOptions {
  condition: "NX" | "XX" | undefined;
  returnsOld: boolean;
  keepsTime: boolean;
  /** 0: for ever; negative: it is over already. */
  idleMs: number;
}

function readSetOptions({ args }: Call): SetOptions | Refusal {
  const options: SetOptions = {
    condition: undefined,
    returnsOld: false,
    keepsTime: false,
    idleMs: 0,
  };
  let idleMs: number | Refusal | undefined;
  for (let index = 3; index < args.count; index++) {
    const word = args.word(index);
    const hasTime = options.keepsTime || idleMs !== undefined;
    if ((word === "NX" || word === "XX") && options.condition === undefined) {
      options.condition = word;
    } else if (word === "GET") options.returnsOld = true;
    else if (word === "KEEPTTL" && !hasTime) options.keepsTime = true;
    else if (isExpiryOption(word) && !hasTime) {
      index += 1;
      idleMs = readExpiry(args, word, index);
      if (idleMs === "syntax") return idleMs;
    } else return "syntax";
  }
  if (typeof idleMs === "string") return idleMs;
  if (idleMs !== undefined) options.idleMs = idleMs || -1;
  return options;
}

const set: Run = (call) => {
  const { args, client, keyspace, reply } = call;
  const key = keyOf(call);
  if (args.count === 3) {
    replyOk(call, keyspace.setString(key, args.value(2), 0, client.readSet));
    return;
  }
  const options = readSetOptions(call);
  if (typeof options === "string") return refuseTimeout(call, options);
  const { condition, returnsOld, keepsTime } = options;
  const found = condition || returnsOld || keepsTime ? keyspace.find(key) : undefined;
  const old = found && stringOf(found);
  if (returnsOld && found !== undefined && old === undefined) return reply.refuse("wrongType");
  const isMet = condition === undefined || (condition === "XX") === (found !== undefined);
  const idleMs = keepsTime && found !== undefined ? remainingMs(found) : options.idleMs;
  const refusal = isMet ? write(call, key, idleMs, condition === "NX") : undefined;
  if (refusal !== undefined) reply.refuse(refusal);
  else if (returnsOld) replyValue(call, old);
  else if (isMet) reply.ok();
  else reply.null();
};

function write(call: Call, key: string, idleMs: number, isNew: boolean): Refusal | undefined {
  const { args, client, keyspace } = call;
  if (idleMs < 0) {
    keyspace.delete(key);
    return undefined;
  }
  const value = args.value(2);
  if (!isNew) return keyspace.setString(key, value, idleMsOf(idleMs), client.readSet);
  return keyspace.createString(key, value, idleMsOf(idleMs), client.readSet);
}

/** SETEX and PSETEX, whose time stands before the value. */
function setWithTime(unit: "EX" | "PX"): Command["run"] {
  return (call) => {
    const { args, client, keyspace } = call;
    const idleMs = readExpiry(args, unit, 2);
    if (typeof idleMs === "string") return refuseTimeout(call, idleMs);
    replyOk(call, keyspace.setString(keyOf(call), args.value(3), idleMsOf(idleMs), client.readSet));
  };
}

function setIfNew(call: Call): void {
  const { args, keyspace, reply } = call;
  const key = keyOf(call);
  const isThere = keyspace.find(key) !== undefined;
  const refusal = isThere
    ? undefined
    : keyspace.createString(key, args.value(2), 0, call.client.readSet);
  if (refusal === undefined) reply.integer(isThere ? 0 : 1);
  else reply.refuse(refusal);
}

const getAndExpire: Run = (call) => {
  const { args, keyspace, reply } = call;
  const key = keyOf(call);
  const word = args.count > 2 ? args.word(2) : "";
  const isKnown = word === "PERSIST" ? args.count === 3 : isExpiryOption(word) && args.count === 4;
  if (args.count > 2 && !isKnown) return reply.refuse("syntax");
  on("string", (_, found) => {
    if (found !== undefined && isKnown) {
      const idleMs = word === "PERSIST" ? 0 : readExpiry(args, word, 3);
      if (typeof idleMs === "string") return refuseTimeout(call, idleMs);
      if (idleMs <= 0 && word !== "PERSIST") keyspace.delete(key);
      else keyspace.expire(key, idleMsOf(idleMs));
    }
    replyValue(call, found && stringOf(found));
  })(call);
};

function getMany(call: Call): void {
  const { keys, reply } = call;
  reply.array(keys.length);
  for (const key of keys) {
    const found = findFor(call, key);
    replyValue(call, found && stringOf(found));
  }
}

const setMany: Run = (call) => {
  const { args, client, keyspace, keys } = call;
  if (args.count % 2 === 0) return refuseCount(call);
  let refusal: Refusal | undefined;
  for (const [index, key] of keys.entries()) {
    refusal ??= keyspace.setString(key, args.value(2 * index + 2), 0, client.readSet);
  }
  replyOk(call, refusal);
};

/** Stores a text in place of the one that was found, for as long as that had to live. */
function replace(call: Call, found: SessionView | undefined, value: Value): Refusal | undefined {
  const idleMs = found === undefined ? 0 : remainingMs(found);
  return call.keyspace.setString(keyOf(call), value, idleMs, call.client.readSet);
}

function append(call: Call, found: SessionView | undefined): void {
  const old = found && stringOf(found);
  const raw = (old === undefined ? "" : rawOf(old)) + call.args.raw(2);
  const refusal = replace(call, found, storedValue(raw));
  if (refusal === undefined) call.reply.integer(raw.length);
  else call.reply.refuse(refusal);
}

const int64 = { min: -(2n ** 63n), max: 2n ** 63n - 1n };

/** Undefined: it is no integer of 64 bits, or not written as Redis writes one. */
function integerOf(text: string): bigint | undefined {
  if (!/^(?:0|-?[1-9]\d{0,18})$/.test(text)) return undefined;
  const value = BigInt(text);
  return value >= int64.min && value <= int64.max ? value : undefined;
}

/**
 * INCR and its relatives. The number to add, which is 1 without one, is looked at before the key.
 * `store` keeps the sum, and `notInteger` is what the client is told of the old value.
 */
export function increment(options: {
  readonly kind: Kind;
  readonly byIndex: number;
  readonly sign: 1n | -1n;
  readonly old: (call: Call, found: SessionView | undefined) => Value | undefined;
  readonly store: (call: Call, found: SessionView | undefined, sum: Value) => Refusal | undefined;
  readonly notInteger?: string;
}): Run {
  const { kind, byIndex, sign, old, store, notInteger } = options;
  return (call) => {
    const { args, reply } = call;
    const by = byIndex < args.count ? integerOf(args.raw(byIndex)) : 1n;
    if (by === undefined) return reply.refuse("notInteger");
    on(kind, (_, found) => {
      const value = old(call, found);
      const before = value === undefined ? 0n : integerOf(rawOf(value));
      if (before === undefined) return reply.refuse("notInteger", notInteger);
      const sum = before + sign * by;
      const isIn = sum >= int64.min && sum <= int64.max;
      const refusal = isIn ? store(call, found, storedValue(String(sum))) : "overflow";
      if (refusal === undefined) reply.integer(sum);
      else reply.refuse(refusal);
    })(call);
  };
}

function add(sign: 1n | -1n): Run {
  return increment({
    kind: "string",
    byIndex: 2,
    sign,
    old: (_, found) => found && stringOf(found),
    store: replace,
  });
}

export const stringCommands: readonly Command[] = [
  { name: "get", arity: 2, keys: oneKey, run: get },
  { name: "set", arity: -3, keys: oneKey, run: set },
  { name: "setex", arity: 4, keys: oneKey, run: setWithTime("EX") },
  { name: "psetex", arity: 4, keys: oneKey, run: setWithTime("PX") },
  { name: "setnx", arity: 3, keys: oneKey, run: setIfNew },
  {
    name: "getset",
    arity: 3,
    keys: oneKey,
    run: on("string", (call, found) => {
      const { args, client, keyspace, reply } = call;
      const old = found && stringOf(found);
      const refusal = keyspace.setString(keyOf(call), args.value(2), 0, client.readSet);
      if (refusal === undefined) replyValue(call, old);
      else reply.refuse(refusal);
    }),
  },
  {
    name: "getdel",
    arity: 2,
    keys: oneKey,
    run: on("string", (call, found) => {
      replyValue(call, found && stringOf(found));
      if (found !== undefined) call.keyspace.delete(keyOf(call));
    }),
  },
  { name: "getex", arity: -2, keys: oneKey, run: getAndExpire },
  { name: "mget", arity: -2, keys: allKeys, run: getMany },
  { name: "mset", arity: -3, keys: [1, -1, 2], run: setMany },
  {
    name: "strlen",
    arity: 2,
    keys: oneKey,
    run: on("string", ({ reply }, found) => {
      const value = found && stringOf(found);
      reply.integer(value === undefined ? 0 : rawOf(value).length);
    }),
  },
  { name: "append", arity: 3, keys: oneKey, run: on("string", append) },
  { name: "incr", arity: 2, keys: oneKey, run: add(1n) },
  { name: "decr", arity: 2, keys: oneKey, run: add(-1n) },
  { name: "incrby", arity: 3, keys: oneKey, run: add(1n) },
  { name: "decrby", arity: 3, keys: oneKey, run: add(-1n) },
];

import type { Value } from "../../../session/record.ts";
import {
  allKeys,
  type Call,
  type Command,
  isConditional,
  keyOf,
  listOfKeys,
  type Run,
  readsKey,
  refuseCount,
  removesKey,
  replyOk,
  updatesKey,
  writesKey,
} from "../call/command.ts";
import { type Entry, stringOf } from "../keyspace/record-layout.ts";
import { rawOf, storedValue } from "../resp/stored-value.ts";
import { noteSeen } from "../sessions/lost-locks.ts";
import { expireAt } from "./expiry.ts";
import { type ExpiryUnit, isExpiryUnit, readExpiry } from "./expiry-option.ts";
import { findFor } from "./reads.ts";
import { deleteKey, refusalOfString, writeString } from "./writes.ts";

export function replyValue({ reply }: Call, value: Value | undefined): void {
  if (value === undefined) reply.null();
  else reply.value(value);
}

function reading(run: (call: Call, found: Entry | undefined) => void): Run {
  return (call) => {
    const found = findFor(call, keyOf(call), "string");
    if (found !== undefined && found.kind !== "string") call.reply.refuse("wrongType");
    else run(call, found);
  };
}

/**
 * Updates a string, keeps its TTL, and returns the new value, or undefined after a refusal. A
 * counter is not a session, so no logout rule applies.
 */
export function updateString<T extends bigint | string>(
  call: Call,
  update: (old: Value | undefined) => T | undefined,
): T | undefined {
  const { keyspace, reply } = call;
  const slot = keyspace.locate(keyOf(call));
  const found = keyspace.exists(slot) ? slot : undefined;
  if (found !== undefined && found.kind !== "string") return void reply.refuse("wrongType");
  const next = update(found && stringOf(found));
  if (next === undefined) return undefined;
  const value = storedValue(String(next));
  const isNew = call.command.name !== "append";
  const refusal = writeString(call, slot, { value, expiresAtMs: undefined, isNew });
  return refusal === undefined ? next : void reply.refuse(refusal);
}

const getSlowly = reading((call, found) => replyValue(call, found && stringOf(found)));

/** GET matters most for speed, so its value is copied straight from the store to the reply. */
function get(call: Call): void {
  const { client, ids, keyspace, reply } = call;
  const record = keyspace.locateString(ids[0] as string);
  if (record === undefined) getSlowly(call);
  else {
    client.readSet.read(keyOf(call), record.lifeTime, record.floorTime);
    reply.copyValue(record.bytes, record.valueAt, record.valueBytes);
  }
  noteSeen(client, keyspace, keyOf(call));
}

interface SetOptions {
  condition: "NX" | "XX" | "IFEQ" | "IFNE" | undefined;
  /** The value with which IFEQ and IFNE compare. */
  compared?: string;
  returnsOld: boolean;
  ttl: ExpiryUnit | "KEEPTTL" | undefined;
  ttlAt: number;
}

function isComparison(word: string): word is "IFEQ" | "IFNE" {
  return word === "IFEQ" || word === "IFNE";
}

/** As in Redis, an option may be repeated, but not contradicted. */
function readSetOptions({ args }: Call): SetOptions | undefined {
  const options: SetOptions = { condition: undefined, returnsOld: false, ttl: undefined, ttlAt: 0 };
  for (let index = 3; index < args.count; index++) {
    const word = args.word(index);
    const mayBeTtl = (options.ttl ?? word) === word;
    if (isExpiryUnit(word) && mayBeTtl && index + 1 < args.count) {
      options.ttl = word;
      options.ttlAt = ++index;
    } else if ((word === "NX" || word === "XX") && (options.condition ?? word) === word) {
      options.condition = word;
    } else if (isComparison(word) && options.condition === undefined && index + 1 < args.count) {
      options.condition = word;
      options.compared = args.raw(++index);
    } else if (word === "GET") options.returnsOld = true;
    else if (word === "KEEPTTL" && mayBeTtl) options.ttl = word;
    else return undefined;
  }
  return options;
}

function setWith(call: Call, options: SetOptions): void {
  const { condition, compared, returnsOld, ttl, ttlAt } = options;
  const { args, keyspace, reply } = call;
  let expiresAtMs = ttl === undefined ? 0 : undefined;
  if (ttl !== undefined && ttl !== "KEEPTTL") {
    expiresAtMs = readExpiry(call, ttl, ttlAt);
    if (expiresAtMs === undefined) return;
  }
  const slot = keyspace.locate(keyOf(call));
  const found = keyspace.exists(slot) ? slot : undefined;
  const needsOld = returnsOld || compared !== undefined;
  const old = needsOld ? found && stringOf(found) : undefined;
  if (needsOld && found !== undefined && old === undefined) {
    reply.refuse("wrongType");
    return;
  }
  const holds =
    compared === undefined ? found !== undefined : old !== undefined && rawOf(old) === compared;
  const isMet = condition === undefined || holds === (condition === "XX" || condition === "IFEQ");
  const isNew = condition === "NX";
  const refusal = isMet
    ? writeString(call, slot, { value: args.value(2), expiresAtMs, isNew })
    : undefined;
  if (refusal !== undefined) reply.refuse(refusal);
  else if (returnsOld) replyValue(call, old);
  else if (isMet) reply.ok();
  else reply.null();
  if (refusal === undefined) call.client.lockWait.answered(call, found);
}

function set(call: Call): void {
  const options = readSetOptions(call);
  if (options === undefined) call.reply.refuse("syntax");
  else setWith(call, options);
}

/**
 * Under a lease, only the lock that PHP holds during a request counts. It is too young to be only in
 * the backing store, and PHP would retry a refusal until all its workers wait.
 */
function isWholeSave(call: Call, isLeased: boolean): boolean {
  const { args, command, sessions } = call;
  if (isLeased) return sessions.rules.isSessionLock(keyOf(call));
  return !isConditional(command, args) && !(args.count > 3 && args.word(3) === "KEEPTTL");
}

function getAndSet(call: Call): void {
  setWith(call, { condition: undefined, returnsOld: true, ttl: undefined, ttlAt: 0 });
}

/** SETEX and PSETEX, whose time stands before the value. */
function setWithTime(unit: ExpiryUnit): Run {
  return (call) => {
    const expiresAtMs = readExpiry(call, unit, 2);
    if (expiresAtMs === undefined) return;
    const slot = call.keyspace.locate(keyOf(call));
    replyOk(call, writeString(call, slot, { value: call.args.value(3), expiresAtMs }));
  };
}

/** MSET, and with `isNew` MSETNX and SETNX. All keys are written, or none. */
function setMany(isNew: boolean): Run {
  return (call) => {
    const { args, keys, keyspace, reply } = call;
    if (args.count % 2 === 0) return refuseCount(call);
    if (isNew && keys.some((key) => keyspace.find(key) !== undefined)) return reply.integer(0);
    const pairs = keys.map((key, index) => [key, args.value(2 * index + 2)] as const);
    for (const [key, value] of pairs) {
      const refusal = refusalOfString(call, key, value);
      if (refusal !== undefined) return reply.refuse(refusal);
    }
    for (const [key, value] of pairs)
      writeString(call, keyspace.locate(key), { value, expiresAtMs: 0, isNew });
    if (isNew) reply.integer(1);
    else reply.ok();
  };
}

const getAndExpire: Run = (call) => {
  const { args, reply } = call;
  const word = args.count > 2 ? args.word(2) : "";
  const isValid = isExpiryUnit(word) ? args.count === 4 : word === "PERSIST" && args.count === 3;
  if (args.count > 2 && !isValid) return reply.refuse("syntax");
  reading((_, found) => {
    if (found === undefined) return reply.null();
    const value = stringOf(found);
    const endMs = isExpiryUnit(word) ? readExpiry(call, word, 3) : 0;
    if (endMs === undefined) return;
    if (isValid) expireAt(call, found, endMs);
    replyValue(call, value);
  })(call);
};

function getAndDelete(call: Call, found: Entry | undefined): void {
  replyValue(call, found && stringOf(found));
  if (found !== undefined) deleteKey(call, found.key);
}

function getMany(call: Call): void {
  call.reply.array(call.keys.length);
  for (const key of call.keys) {
    if (call.reply.isOver) return;
    const found = findFor(call, key, "string");
    replyValue(call, found && stringOf(found));
  }
}

const getLength = reading(({ reply }, found) =>
  reply.integer(rawOf((found && stringOf(found)) ?? "").length),
);

/** Both ends are inclusive, and a negative one counts from the end of the string. */
const getRange: Run = (call) => {
  const { args, reply } = call;
  const [first, last] = [args.integer(2), args.integer(3)];
  if (first === undefined || last === undefined) return reply.refuse("notInteger");
  reading((_, found) => {
    const raw = rawOf((found && stringOf(found)) ?? "");
    const end = last < 0 ? Math.max(0, raw.length + last) : last;
    reply.bulk(first < 0 && first > last ? "" : raw.slice(first, end + 1));
  })(call);
};

/** Spring's indexed store appends "" in each request, only to create the key if it is missing. */
function appendsNothing(call: Call): boolean {
  return call.args.bytesOf(2) === 0 && call.keyspace.find(keyOf(call)) !== undefined;
}

const append: Run = (call) => {
  if (appendsNothing(call)) return getLength(call);
  const text = updateString(call, (old) => rawOf(old ?? "") + call.args.raw(2));
  if (text !== undefined) call.reply.integer(text.length);
};

const writesPairs = { access: "write", keys: [1, -1, 2] } as const;
const replacesValue = { replaces: { valueAt: 2 } } as const;
const savesWithTime = { ...writesKey, isWholeSave: () => true, replaces: { valueAt: 3 } } as const;
const listOfPairs: Command["list"] = () => ({ first: 1, step: 2 });

export const stringCommands: readonly Command[] = [
  { name: "get", arity: 2, ...readsKey, run: get },
  {
    name: "set",
    arity: -3,
    ...writesKey,
    ...replacesValue,
    conditionsAt: 3,
    isWholeSave,
    run: set,
  },
  { name: "setex", arity: 4, ...savesWithTime, run: setWithTime("EX") },
  { name: "psetex", arity: 4, ...savesWithTime, run: setWithTime("PX") },
  { name: "setnx", arity: 3, ...updatesKey, run: setMany(true) },
  { name: "getset", arity: 3, ...updatesKey, run: getAndSet },
  { name: "getdel", arity: 2, ...removesKey, lease: "always", run: reading(getAndDelete) },
  { name: "getex", arity: -2, ...writesKey, showsValue: true, run: getAndExpire },
  { name: "mget", arity: -2, access: "read", keys: allKeys, list: listOfKeys, run: getMany },
  {
    name: "mset",
    arity: -3,
    ...writesPairs,
    ...replacesValue,
    list: listOfPairs,
    run: setMany(false),
  },
  { name: "msetnx", arity: -3, ...writesPairs, lease: "always", run: setMany(true) },
  { name: "strlen", arity: 2, ...readsKey, run: getLength },
  { name: "getrange", arity: 4, ...readsKey, run: getRange },
  { name: "append", arity: 3, ...updatesKey, skipsLease: appendsNothing, run: append },
];

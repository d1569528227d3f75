import type { NamedValue, SessionView } from "../../../core/commands/commands.ts";
import { limits } from "../../../protocol/limits.ts";
import type { Value } from "../../../session/record.ts";
import type { Arguments } from "../arguments.ts";
import { type Call, type Command, keyOf, on, oneKey, type RunOn, refuseCount } from "../command.ts";
import { fieldsOf, reservedPrefix } from "../keyspace.ts";
import type { Refusal } from "../refusals.ts";
import { rawOf } from "../stored-value.ts";
import { scanOptions } from "./keys.ts";
import { increment } from "./strings.ts";

/** A field is an attribute, so its name is text. Undefined: it can be none. */
function fieldAt(args: Arguments, index: number): string | undefined {
  const bytes = args.bytesOf(index);
  if (bytes === 0 || bytes > limits.attributeNameBytesMax) return undefined;
  const field = args.text(index);
  return field?.startsWith(reservedPrefix) ? undefined : field;
}

function fieldValue(found: SessionView | undefined, field: string | undefined): Value | undefined {
  if (found === undefined || field === undefined) return undefined;
  for (const { name, value } of found.attributes) if (name === field) return value;
  return undefined;
}

/**
 * Spring saves only what a request has changed, also if the session has ended meanwhile. That would
 * leave a part of a session, and maybe one without an end. The first save has a `creationTime`.
 */
function isTooLate(key: string, fields: readonly NamedValue[]): boolean {
  const isSpring = key.startsWith("spring:session:sessions:");
  return isSpring && !fields.some(({ name }) => name === "creationTime");
}

/** Changes a hash, or makes it. Returns how many fields are new. */
function write(
  call: Call,
  found: SessionView | undefined,
  fields: readonly NamedValue[],
): number | Refusal {
  const { client, keyspace } = call;
  const key = keyOf(call);
  // What was found changes with the record.
  const created = fields.filter(({ name }) => fieldValue(found, name) === undefined).length;
  if (found === undefined && isTooLate(key, fields)) return created;
  const refusal =
    found === undefined
      ? keyspace.beginHash(key, fields, client.readSet)
      : keyspace.patch(key, found, fields, []);
  return refusal ?? created;
}

function readFields({ args }: Call): NamedValue[] | Refusal {
  // The last of several values for one field counts.
  const fields = new Map<string, Value>();
  if (args.count % 2 !== 0) return "wrongArguments";
  for (let index = 2; index < args.count; index += 2) {
    const name = fieldAt(args, index);
    if (name === undefined) return "fieldInvalid";
    fields.set(name, args.value(index + 1));
  }
  return [...fields].map(([name, value]) => ({ name, value }));
}

function set(replies: (call: Call, created: number) => void): Command["run"] {
  return on("hash", (call, found) => {
    const { reply } = call;
    const fields = readFields(call);
    if (fields === "wrongArguments") return refuseCount(call);
    const created = typeof fields === "string" ? fields : write(call, found, fields);
    if (typeof created === "string") reply.refuse(created);
    else replies(call, created);
  });
}

const setIfNew: RunOn = (call, found) => {
  const { args, reply } = call;
  const name = fieldAt(args, 2);
  if (name === undefined) return reply.refuse("fieldInvalid");
  if (fieldValue(found, name) !== undefined) return reply.integer(0);
  const created = write(call, found, [{ name, value: args.value(3) }]);
  if (typeof created === "string") reply.refuse(created);
  else reply.integer(1);
};

const del: RunOn = (call, found) => {
  const { args, keyspace, reply } = call;
  if (found === undefined) return reply.integer(0);
  const gone = new Set<string>();
  for (let index = 2; index < args.count; index++) {
    const name = fieldAt(args, index);
    if (name !== undefined && fieldValue(found, name) !== undefined) gone.add(name);
  }
  // Redis has no empty hashes.
  if (gone.size === fieldsOf(found).length) keyspace.delete(keyOf(call));
  else if (gone.size > 0) keyspace.patch(keyOf(call), found, [], [...gone]);
  reply.integer(gone.size);
};

function getMany({ args, reply }: Call, found: SessionView | undefined): void {
  reply.array(args.count - 2);
  for (let index = 2; index < args.count; index++) {
    const value = fieldValue(found, fieldAt(args, index));
    if (value === undefined) reply.null();
    else reply.value(value);
  }
}

function getAll({ reply }: Call, found: SessionView | undefined): void {
  const fields = found === undefined ? [] : fieldsOf(found);
  reply.map(fields.length);
  for (const { name, value } of fields) {
    reply.text(name);
    reply.value(value);
  }
}

const add = increment({
  kind: "hash",
  byIndex: 3,
  sign: 1n,
  old: ({ args }, found) => fieldValue(found, fieldAt(args, 2)),
  store: (call, found, value) => {
    const name = fieldAt(call.args, 2);
    const created = name === undefined ? "fieldInvalid" : write(call, found, [{ name, value }]);
    return typeof created === "string" ? created : undefined;
  },
  notInteger: "ERR hash value is not an integer",
});

/** All fields come at once, as Redis does with small hashes. */
const scan: RunOn = (call, found) => {
  const { reply } = call;
  const options = scanOptions(call, 3);
  if (typeof options === "string") return reply.refuse(options);
  const fields = found === undefined ? [] : fieldsOf(found);
  const shown = fields.filter(({ name }) => options.glob.matches(name));
  reply.array(2);
  reply.bulk("0");
  reply.array(2 * shown.length);
  for (const { name, value } of shown) {
    reply.text(name);
    reply.value(value);
  }
};

function eachField(show: (call: Call, field: NamedValue) => void): Command["run"] {
  return on("hash", (call, found) => {
    const fields = found === undefined ? [] : fieldsOf(found);
    call.reply.array(fields.length);
    for (const field of fields) show(call, field);
  });
}

/** A command about one field. */
function onField(show: (call: Call, value: Value | undefined) => void): Command["run"] {
  return on("hash", (call, found) => show(call, fieldValue(found, fieldAt(call.args, 2))));
}

export const hashCommands: readonly Command[] = [
  {
    name: "hset",
    arity: -4,
    keys: oneKey,
    run: set(({ reply }, created) => reply.integer(created)),
  },
  { name: "hmset", arity: -4, keys: oneKey, run: set(({ reply }) => reply.ok()) },
  { name: "hsetnx", arity: 4, keys: oneKey, run: on("hash", setIfNew) },
  {
    name: "hget",
    arity: 3,
    keys: oneKey,
    run: onField(({ reply }, value) => (value === undefined ? reply.null() : reply.value(value))),
  },
  { name: "hmget", arity: -3, keys: oneKey, run: on("hash", getMany) },
  { name: "hgetall", arity: 2, keys: oneKey, run: on("hash", getAll) },
  { name: "hdel", arity: -3, keys: oneKey, run: on("hash", del) },
  {
    name: "hexists",
    arity: 3,
    keys: oneKey,
    run: onField(({ reply }, value) => reply.integer(value === undefined ? 0 : 1)),
  },
  {
    name: "hstrlen",
    arity: 3,
    keys: oneKey,
    run: onField(({ reply }, value) =>
      reply.integer(value === undefined ? 0 : rawOf(value).length),
    ),
  },
  {
    name: "hlen",
    arity: 2,
    keys: oneKey,
    run: on("hash", ({ reply }, found) => reply.integer(found ? fieldsOf(found).length : 0)),
  },
  {
    name: "hkeys",
    arity: 2,
    keys: oneKey,
    run: eachField(({ reply }, { name }) => reply.text(name)),
  },
  {
    name: "hvals",
    arity: 2,
    keys: oneKey,
    run: eachField(({ reply }, { value }) => reply.value(value)),
  },
  { name: "hincrby", arity: 4, keys: oneKey, run: add },
  { name: "hscan", arity: -3, keys: oneKey, run: on("hash", scan) },
];

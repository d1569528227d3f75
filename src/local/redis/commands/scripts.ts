import { createHash } from "node:crypto";
import { type Call, type Command, keyOf } from "../command.ts";
import { idleMsOf, remainingMs, stringOf } from "../keyspace.ts";
import { rawOf } from "../stored-value.ts";

type Script = (call: Call, owner: boolean) => void;

/** Argument `n` of the script, from 1; its key and the number of keys stand before it. */
function given({ args }: Call, n: number): string {
  return n + 3 < args.count ? args.raw(n + 3) : "";
}

function holds({ keyspace }: Call, key: string, expected: string): boolean {
  const found = keyspace.find(key);
  const value = found && stringOf(found);
  return value !== undefined && rawOf(value) === expected;
}

const release: Script = (call, isOwner) => {
  if (isOwner) call.keyspace.delete(keyOf(call));
  call.reply.integer(isOwner ? 1 : 0);
};

function expire(call: Call, idleMs: number): void {
  call.keyspace.expire(keyOf(call), idleMsOf(idleMs));
  call.reply.integer(1);
}

const refresh: Script = (call, isOwner) => {
  if (isOwner) expire(call, Math.max(0, Number(given(call, 2)) * 1_000 || 0));
  else call.reply.integer(0);
};

const extend: Script = (call, isOwner) => {
  const found = isOwner ? call.keyspace.find(keyOf(call)) : undefined;
  const leftMs = found === undefined ? 0 : remainingMs(found);
  if (leftMs === 0) return call.reply.integer(0);
  expire(call, (Number(given(call, 2)) || 1) + (given(call, 3) === "0" ? leftMs : 0));
};

const reacquire: Script = (call, isOwner) => {
  if (isOwner) expire(call, Number(given(call, 2)) || 1);
  else call.reply.integer(0);
};

const addIfNew: Script = (call) => {
  const { keyspace, reply } = call;
  const key = keyOf(call);
  if (keyspace.find(key) !== undefined) return reply.integer(0);
  const idleMs = idleMsOf(Number(given(call, 2)) * 1_000 || 1);
  const refusal = keyspace.createString(key, call.args.value(4), idleMs, call.client.readSet);
  if (refusal === undefined) reply.ok();
  else reply.refuse(refusal);
};

/**
 * The scripts of known session libraries by the SHA-1 of their text. There is no Lua here: what
 * they do is written out above.
 */
const scripts: ReadonlyMap<string, Script> = new Map([
  ["b70c2384248f88e6b75b9f89241a180f856ad852", release], // phpredis
  ["647c65a442733a1aa440f99908d249d13b4d6c4a", release], // Laravel
  ["c3f8721cbb97f72bc19e972846bd7aaf91901658", release], // redis-py
  ["d5f94f1848f0c54fff99d99dbc4d54184a157c02", refresh], // Laravel
  ["a4e8783852e6b949f9ef3a97212805108459a890", extend], // redis-py
  ["1cac51482acf5858da00f6d685d68f886cd6b6b2", reacquire], // redis-py
  ["a08c9c69b7c07ae2485190873b90d128a23e502d", addIfNew], // Laravel
]);

function shaOf(text: string): string {
  return createHash("sha1").update(text, "latin1").digest("hex");
}

/** Runs a script on its one key. */
function run(call: Call, script: Script): void {
  const { args, keys, reply } = call;
  if (args.raw(2) !== "1" || keys.length === 0) reply.refuse("scriptUnknown");
  else script(call, holds(call, keyOf(call), given(call, 1)));
}

function script({ args, reply }: Call): void {
  const word = args.word(1);
  if (word === "LOAD" && args.count === 3) {
    const sha = shaOf(args.raw(2));
    if (scripts.has(sha)) reply.bulk(sha);
    else reply.refuse("scriptUnknown");
  } else if (word === "EXISTS" && args.count > 2) {
    reply.array(args.count - 2);
    for (let index = 2; index < args.count; index++) {
      reply.integer(scripts.has(args.raw(index).toLowerCase()) ? 1 : 0);
    }
  } else if (word === "FLUSH") reply.ok();
  else reply.refuse("unknownSubcommand");
}

/** Deletes a key if it holds this value: DELEX of Redis, DELIFEQ of Valkey. */
function deleteIfEqual(valueIndex: number): Command["run"] {
  return (call) => {
    const { args, reply } = call;
    if (valueIndex === 3 && args.word(2) !== "IFEQ") return reply.refuse("syntax");
    release(call, holds(call, keyOf(call), args.raw(valueIndex)));
  };
}

const scriptKey = [3, 3, 1] as const;

export const scriptCommands: readonly Command[] = [
  {
    name: "eval",
    arity: -3,
    keys: scriptKey,
    run: (call) => {
      const found = scripts.get(shaOf(call.args.raw(1)));
      if (found === undefined) call.reply.refuse("scriptUnknown");
      else run(call, found);
    },
  },
  {
    name: "evalsha",
    arity: -3,
    keys: scriptKey,
    run: (call) => {
      const found = scripts.get(call.args.raw(1).toLowerCase());
      if (found === undefined) call.reply.refuse("noScript");
      else run(call, found);
    },
  },
  { name: "script", arity: -2, run: script },
  { name: "delifeq", arity: 3, keys: [1, 1, 1], run: deleteIfEqual(2) },
  { name: "delex", arity: 4, keys: [1, 1, 1], run: deleteIfEqual(3) },
];

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { connect, createClient } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { warningsOf } from "../../support/client/warnings-of.ts";
import { limits } from "../../support/limits.ts";

async function connected(t: TestContext) {
  const fake = await serveFake(t);
  const client = await connect({ socket: fake.path, timeoutMs: 60_000 });
  t.after(() => client.close());
  return { ...fake, client };
}

/** As JavaScript, or a value of the environment, has it: without types. */
function untyped(value: unknown): never {
  return value as never;
}

test("durations and counts are accepted in human-readable form", async (t) => {
  const { client, path, service } = await connected(t);
  const nearCache = untyped({ maxCount: "10", maxBytes: "100000" });
  const other = await connect({ socket: path, timeoutMs: "1 minute", nearCache });
  t.after(() => other.close());
  await other.create("s-1", { a: 1 }, { idleMs: "30m", absoluteMs: "1h" });
  assert.equal((await other.get("s-1"))?.expiresAt, service.nowMs + 1_800_000);
  await client.touch("s-1", { idleMs: "60000" });
  assert.equal((await client.get("s-1"))?.expiresAt, service.nowMs + 60_000);
  await client.create("s-2", {});
  assert.equal((await client.list({ limit: untyped("1") })).sessions.length, 1);
  await client.patch("s-1", { set: { b: 2 }, unset: "a" });
  assert.deepEqual((await client.get("s-1"))?.attributes, { b: 2 });
});

test("an invalid argument is rejected by name", async (t) => {
  const { client } = await connected(t);
  const listener = () => {};
  const wrong: readonly (readonly [() => unknown, RegExp])[] = [
    [() => createClient({ timeoutMs: 0 }), /^timeoutMs is 0, but has to be 1 to 2147483647 mill/],
    [() => createClient({ socket: untyped(5) }), /^socket is 5, but has to be a string$/],
    [() => createClient({ nearCache: untyped({ maxCount: 5 }) }), /^nearCache.maxBytes is undef/],
    [() => client.create("s", {}, { idleMs: -1 }), /^idleMs is -1, but has to be 0 to 3153/],
    [() => client.set("s", {}, { absoluteMs: Number.NaN }), /^absoluteMs is NaN, but has to be/],
    [() => client.touch("s", { idleMs: "soon" }), /^idleMs is "soon", but .* such as "30m"$/],
    [() => client.touch("s", { ack: 0 }), /^ack is 0, but has to be a whole number from 1 to 256/],
    [() => client.touch("s", { ack: 1, ackTimeoutMs: "1h" }), /^ackTimeoutMs is "1h", but has/],
    [() => client.list({ limit: 1_001 }), /^limit is 1001, but .* whole number from 1 to 1000$/],
    [() => client.list({ owner: "" }), /^owner is an empty string$/],
    [
      () => client.list({ owner: untyped(null) }),
      /^owner is of type object, but has to be a string$/,
    ],
    [() => client.get("s", { atLeast: "5" }), /^atLeast is not a stamp that an earlier write/],
    [() => client.patch("s", { ifStamp: "5" }), /^ifStamp is not a stamp/],
    [() => client.get(untyped(5)), /^the session id is of type number, but has to be a string$/],
    [() => client.rotate("s", "a\ud83d"), /^the session id was cut in the middle of a character$/],
    [() => client.watch({ prefix: "" }, untyped(undefined)), /^listener is undefined, but has to/],
    [() => client.watch(untyped(null), listener), /^watch\(\) takes an object of options$/],
    [() => client.destroyAll(untyped({})), /^owner is of type undefined, but has to be a s/],
  ];
  for (const [ask, message] of wrong) {
    await assert.rejects(async () => ask(), { code: "SESSIONCAST_INVALID", message });
  }
});

test("an unknown option is ignored, with a warning that suggests the right name", async (t) => {
  const { client, path, service } = await connected(t);
  const warnings = await warningsOf(async () => {
    const other = await connect(untyped({ socket: path, timeout: 5, ttl: 5 }));
    await other.close();
    await client.create("s", { a: 1 }, untyped({ idle: 5_000, ttl: 5 }));
    for (let time = 0; time < 2; time++) await client.patch("s", untyped({ a: 2 }));
    await client.get("s", untyped({ atleast: "x" }));
    await client.touch("s", untyped(5_000));
    await client.destroy("t", untyped({ owner: "ada" }));
  });
  assert.deepEqual((await client.get("s"))?.attributes, { a: 1 });
  assert.equal((await client.get("s"))?.expiresAt, service.nowMs + 1_800_000);
  assert.deepEqual(warnings, [
    'the client has no option "timeout": use timeoutMs, such as 60000 or "1m"',
    'the client has no option "ttl": valid options are socket, timeoutMs, nearCache, tokenPrefix',
    'create() has no option "idle": use idleMs, such as 60000 or "1m"',
    'create() has no option "ttl": use idleMs, such as 60000 or "1m"',
    'patch() has no option "a": use { set: { name: value }, unset: [name] }',
    'get() has no option "atleast": use atLeast',
    "touch() takes its options in an object; a number is ignored",
    'destroy() has no option "owner": valid options are ack, ackTimeoutMs',
  ]);
});

class Account {
  readonly #balance = 5;
  get balance(): number {
    return this.#balance;
  }
}

class Point {
  readonly x = 1;
  readonly y = 2;
}

test("a value that would not round-trip is rejected, naming its attribute", async (t) => {
  const { client } = await connected(t);
  const cycle: Record<string, unknown> = {};
  cycle.self = cycle;
  const hidden = (name: string) => `an instance of ${name}, whose state is private or internal`;
  const wrong: readonly (readonly [unknown, string])[] = [
    [Promise.resolve(1), "a promise; await it first"],
    [new Account(), hidden("Account")],
    [new WeakMap(), hidden("WeakMap")],
    [new Headers({ a: "b" }), hidden("Headers")],
    [Object("boxed"), hidden("String")],
    [Object.assign(new Error("e"), { code: "E" }), hidden("Error")],
    [/a/, hidden("RegExp")],
    [new (class Names extends Map<string, number> {})([["a", 1]]), hidden("Names")],
    [() => 1, "a function"],
    [Symbol("s"), "a symbol"],
    ["cut \ud83d", "a string that was cut in the middle of a character"],
    [cycle, `a circular reference, or nesting deeper than ${limits.valueDepthMax} levels`],
  ];
  for (const [value, found] of wrong) {
    const message = `the attribute "cart" cannot be stored: it holds ${found}`;
    const refusal = { code: "SESSIONCAST_INVALID", message };
    await assert.rejects(client.create("s", { user: "ada", cart: value }), refusal);
    await assert.rejects(client.patch("s", { set: { cart: value } }), refusal);
    for (const cart of [
      [value],
      { inside: [{ value }] },
      new Map([["a", value]]),
      new Set([value]),
    ]) {
      await assert.rejects(client.set("s", { cart }), refusal);
    }
  }
  const key = { cart: { "\ud83d": 1 } };
  await assert.rejects(client.set("s", key), /it holds a string that was cut in the middle/);
  assert.equal(await client.get("s"), undefined);
});

test("attributes must be given as an object", async (t) => {
  const { client } = await connected(t);
  const wrong: readonly (readonly [unknown, RegExp])[] = [
    [
      Promise.resolve({ a: 1 }),
      /^the attributes of a session cannot be a promise; await it first$/,
    ],
    [new Map([["a", 1]]), /^the attributes of a session cannot be an instance of Map, whose/],
    ["text", /^the attributes of a session have to be in an object$/],
    [undefined, /^the attributes of a session have to be in an object$/],
  ];
  for (const [attributes, message] of wrong) {
    await assert.rejects(client.create("s", untyped(attributes)), { message });
  }
});

test("a class instance is stored as its fields, or as its toJSON result", async (t) => {
  const { client } = await connected(t);
  await client.create("s", { point: new Point(), url: new URL("http://a/b"), none: {}, list: [] });
  const expected = { point: { x: 1, y: 2 }, url: "http://a/b", none: {}, list: [] };
  assert.deepEqual((await client.get("s"))?.attributes, expected);
});

test("an oversized value is rejected, naming the attribute and the limit", async (t) => {
  const { client } = await connected(t);
  const small = { user: "ada" };
  const name = "n".repeat(300);
  const wrong: readonly (readonly [() => Promise<unknown>, string, string])[] = [
    [
      () => client.create("s", { ...small, photo: Buffer.alloc(8_400_000) }),
      "TOO_LARGE",
      "the session exceeds the limit of 8300000 bytes; " +
        'of the 2 attributes given, the largest is "photo" with 8400005 bytes',
    ],
    [
      () => client.patch("s", { set: { ...small, photo: Buffer.alloc(13_000_000) } }),
      "TOO_LARGE",
      "the request exceeds the limit of 12582912 bytes; " +
        'of the 2 attributes given, the largest is "photo" with 13000005 bytes',
    ],
    [
      () => client.set("s", { [name]: 1 }),
      "INVALID",
      `the name "${"n".repeat(79)}… has 300 bytes; the limit for attribute names is 255`,
    ],
  ];
  for (const [write, code, message] of wrong) {
    await assert.rejects(write, { code: `SESSIONCAST_${code}`, message });
  }
});

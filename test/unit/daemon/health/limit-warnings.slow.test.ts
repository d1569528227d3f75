/** What the operator is told when a limit refuses a request, whose page may still answer 200. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { LimitWarnings } from "../../../../src/daemon/health/limit-warnings.ts";
import { served } from "../../../support/client/served-client.ts";
import { limits } from "../../../support/limits.ts";
import { RedisClient } from "../../../support/redis/redis-client.ts";
import { serveRedis } from "../../../support/redis/served-redis.ts";

const id = "0a1b2c3d4e5f6a7b8c9d0e1f2a3b4c5d";
const text = (bytes: number) => "x".repeat(bytes);

/** Sends the commands on one connection, and returns the last reply and the only warning. */
async function warningAfter(t: TestContext, ...commands: string[][]) {
  const { server } = await serveRedis(t);
  const client = await RedisClient.connect(server.path);
  let reply: unknown;
  for (const command of commands) reply = await client.ask(...command).catch(String);
  client.close();
  const warnings = new LimitWarnings().ofRedis(server.refused.overLimits.all, 0);
  assert.equal(warnings.length, 1);
  assert(!warnings[0]?.text.includes(id), "it shows no id");
  return { reply, warning: warnings[0]?.text ?? "" };
}

test("a session over its limit is named with its prefix, its size, the limit and a remedy", async (t) => {
  const save = ["SETEX", `PHPREDIS_SESSION:${id}`, "60", text(9_000_000)];
  const { reply, warning } = await warningAfter(t, save, save);
  assert.match(String(reply), /^-ERR .* exceeds the limit of 8300000 bytes/);
  assert.match(warning, /limit of 8300000 B \(7.9 MiB\).*logged out: keep less in the session/);
  assert.match(warning, /SETEX on PHPREDIS_SESSION:\* with 90000\d\d bytes \(2\)$/);
});

const many = (count: number) => Array.from({ length: count }, (_, at) => String(at));
const cases: Record<string, [commands: string[][], expected: RegExp]> = {
  "a session that exceeds even the limit of a command": [
    [["SET", `sess:${id}`, text(limits.redisCommandBytesMax)]],
    /a session exceeds the limit .* SET on sess:\* with \d+ bytes/,
  ],
  "an attribute of Spring": [
    [["HSET", `spring:session:sessions:${id}`, "creationTime", "1", "a", text(8_400_000)]],
    /a session exceeds the limit .* HSET on spring:session:sessions:\* with 84000\d\d bytes/,
  ],
  "a value whose key is not known as a session": [
    [["SET", `cache:${id}`, text(limits.smallRecordBytesMax)]],
    /not known as a session exceeds the limit of 1048576 .*local.redisLogoutRules.* SET on cache:\*/,
  ],
  "a field whose key is not known as a session": [
    [["HSET", `cache:${id}`, "field", text(limits.smallRecordBytesMax)]],
    /not known as a session .* HSET on cache:\*/,
  ],
  "a key that is too long": [
    [["SET", `shop:${id}:${text(limits.redisKeyBytesMax)}`, "1"]],
    new RegExp(`${limits.redisKeyBytesMax} bytes.* SET on shop:\\*`),
  ],
  "a list that is too long": [
    [["RPUSH", `active:${id}`, ...many(limits.redisListItemsMax + 1)]],
    /the list would exceed the limit of \d+ items.*LTRIM.* RPUSH on active:\*/,
  ],
  "a transaction that is too long": [
    [["MULTI"], ["SET", `sess:${id}`, text(5e6)], ["SET", `sess:${id}`, text(5e6)]],
    new RegExp(`${limits.redisQueueBytesMax} bytes.* SET on sess:\\*`),
  ],
  "a message that is too large": [
    [["PUBLISH", `created:${id}`, text(limits.messageBytesMax)]],
    /the message with its channel exceeds the limit of 4194304 bytes: .* PUBLISH/,
  ],
};

for (const [what, [commands, expected]] of Object.entries(cases)) {
  test(`the warning names ${what}`, async (t) => {
    assert.match((await warningAfter(t, ...commands)).warning, expected);
  });
}

test("in a small store, the remedy is the sessions.bytesMax that allows the largest session", () => {
  const excess = { size: 3_000_000, limit: 2_097_152 };
  const refused = { reason: "sessionTooLarge", command: "SET", keys: "s:*", count: 1 } as const;
  const [warning] = new LimitWarnings().ofRedis([{ ...refused, excess }], 0);
  assert.match(warning?.text ?? "", /limit of 2097152 B .* sessions.bytesMax of 95 MiB/);
});

test("the warnings name the limits that Node apps meet", async (t) => {
  const { client, server } = await served(t);
  const refused = { code: "SESSIONCAST_TOO_LARGE" };
  await assert.rejects(client.set(`shop:${id}`, { a: text(8_400_000) }), refused);
  await client.set(`shop:${id}`, Object.fromEntries(many(256).map((name) => [name, 1])));
  await assert.rejects(client.patch(`shop:${id}`, { set: { more: 1 } }), refused);
  const texts = new LimitWarnings().ofNative(server.overLimits.all, 0).map((each) => each.text);
  assert.match(texts[0] ?? "", /limit of 8300000 B .* set on shop:\* with 84000\d\d bytes/);
  assert.match(texts[1] ?? "", /256 attributes: keep .* patch on shop:\* with 257 attributes/);
});

test("a warning tells of clients that were disconnected for the buffer of their socket", () => {
  const warnings = new LimitWarnings();
  assert.deepEqual(warnings.ofBuffers(0, 0), []);
  assert.match(warnings.ofBuffers(3, 1)[0]?.text ?? "", /clients were disconnected \(3\)/);
});

/** What would take too much memory is refused first. `load/every-command` tries the real sizes. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { refusals } from "../../../../../src/local/redis/resp/refusals.ts";
import { limits, useLimits } from "../../../../support/limits.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const names = (count: number) => Array.from({ length: count }, (_, at) => `n${at}`);

test("each command with a pattern refuses one that is too long", async (t) => {
  const { one } = virtualRedis(t);
  const pattern = "*".repeat(limits.redisPatternBytesMax + 1);
  for (const start of ["KEYS", "SCAN 0 MATCH", "HSCAN h 0 MATCH", "CONFIG GET", "PSUBSCRIBE"]) {
    assert.equal(await one(...start.split(" "), pattern), `-${refusals.patternTooLong}`, start);
  }
  assert.deepEqual(await one("KEYS", pattern.slice(1)), { type: "*", items: [] });
});

test("subscriptions and watched keys have a bound, and free their memory", async (t) => {
  const { one } = virtualRedis(t, { indexBytesMax: 1.5 * limits.redisNameBytes });
  for (const command of ["WATCH", "SUBSCRIBE"]) {
    await one(command, "a");
    assert.equal(await one(command, "b"), `-${refusals.namesTooMany}`);
    await one("RESET");
    assert.notEqual(await one(command, "b"), `-${refusals.namesTooMany}`);
  }
});

test("too many items for one step abort a transaction, but may run in pieces", async (t) => {
  useLimits({ redisAtOnceFreeMax: 0 });
  const { one } = virtualRedis(t, { indexBytesMax: 299 * limits.redisAtOnceItemBytes });
  await one("MULTI");
  assert.equal(await one("SADD", "s", ...names(300)), `-${refusals.itemsTooMany}`);
  assert.equal(await one("EXEC"), `-${refusals.transactionAborted}`);
  assert.equal(await one("MSETNX", ...names(600)), `-${refusals.itemsTooMany}`);
  assert.equal(await one("SADD", "s", ...names(300)), ":300");
});

test("the items of all commands of a transaction count together", async (t) => {
  useLimits({ redisAtOnceFreeMax: 0 });
  const { one } = virtualRedis(t, { indexBytesMax: 299 * limits.redisAtOnceItemBytes });
  const lastReplyOf = async (commands: number) => {
    await one("MULTI");
    for (let at = 1; at < commands; at++) await one("SADD", `s${at}`, ...names(100));
    return one("SADD", "s", ...names(100));
  };
  assert.equal(await lastReplyOf(3), `-${refusals.itemsTooMany}`);
  assert.equal(await one("EXEC"), `-${refusals.transactionAborted}`);
  assert.equal(await lastReplyOf(2), "+QUEUED");
});

test("the items of all commands of a script count together", async (t) => {
  useLimits({ redisAtOnceFreeMax: 0 });
  const { one } = virtualRedis(t, { indexBytesMax: 299 * limits.redisAtOnceItemBytes });
  const script = "for _, key in ipairs(KEYS) do redis.call('sadd', key, unpack(ARGV)) end return 1";
  const run = (...keys: string[]) => one("EVAL", script, `${keys.length}`, ...keys, ...names(100));
  assert.match(String(await run("a", "b", "c")), /too many keys or items/);
  assert.equal(await run("d", "e"), ":1");
});

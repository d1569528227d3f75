/** Scripts that use keys which are not in KEYS. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { refusals } from "../../../../../src/local/redis/resp/refusals.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

test("a script that reads before it writes is atomic on the keys that it finds", async (t) => {
  const { one, two } = virtualRedis(t);
  const count =
    "local n = (redis.call('get', 'co' .. 'unt') or 0) + 1 redis.call('set', 'count', n) return n";
  const replies = await Promise.all([one("EVAL", count, 0), two("EVAL", count, 0)]);
  assert.deepEqual(replies.sort(), [":1", ":2"]);
});

test("an argument in a key position is leased before the first write", async (t) => {
  const { one, two } = virtualRedis(t);
  const flush = "redis.call('del', KEYS[1]) return redis.call('zrem', ARGV[1], 'entry')";
  await one("ZADD", "tag", 1, "entry");
  const replies = await Promise.all([
    one("EVAL", flush, 1, "a", "tag"),
    two("EVAL", flush, 1, "b", "tag"),
  ]);
  assert.deepEqual(replies.sort(), [":0", ":1"]);
});

test("a key that is built after a write is used, also in another database", async (t) => {
  const { one, two } = virtualRedis(t);
  const script = `local n = redis.call('incr', KEYS[1])
    redis.call('select', 1) return redis.call('set', KEYS[1] .. ':' .. n, 'held')`;
  assert.equal(await one("EVAL", script, 1, "readers"), "+OK");
  assert.equal(await two("GET", "readers"), "1");
  await two("SELECT", 1);
  assert.equal(await two("GET", "readers:1"), "held");
});

test("an evicted key is fetched, or after a write refused and fetched for the next call", async (t) => {
  const { one, two, sides } = virtualRedis(t, {}, { each: [{ countMax: 4 }] });
  for (const key of "abcdefgh") await two("SET", key, key);
  const evicted = [..."abcdefgh"].filter((key) => sides[0].node.replica.store.hasStub(key));
  const [first = "", second = ""] = evicted;
  assert.equal(await one("EVAL", `return redis.call('get', '${first}')`, 0), first);
  const late = `redis.call('incr', KEYS[1]) return redis.pcall('get', '${second}')`;
  assert.equal(await one("EVAL", late, 1, "n"), `-${refusals.keyUndeclared}`);
  assert.equal(await one("EVAL", late, 1, "n"), second);
  assert.equal(await two("GET", "n"), "2");
});

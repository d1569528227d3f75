/** A transaction or script runs whole or not at all, whatever has left the memory. */
import { strict as assert } from "node:assert";
import { beforeEach, type TestContext, test } from "node:test";
import { refusals } from "../../../../../src/local/redis/resp/refusals.ts";
import { useLimits } from "../../../../support/limits.ts";
import type { RedisReply } from "../../../../support/redis/redis-replies.ts";
import { type Ask, virtualRedis } from "../../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../../support/replica/memory-backing.ts";

const members = (count: number) => Array.from({ length: count }, (_, at) => `m${at}`);
const scored = members(60).flatMap((member, at) => [at, member]);
const fields = members(60).flatMap((member, at) => [member, at]);
const itemsOf = (reply: RedisReply) => (typeof reply === "string" ? reply : reply?.items);
const small = { attributesPerSessionMax: 8, redisPageItemsMax: 4 };

// 60 items make about 26 pages.
beforeEach(() => useLimits(small));

async function transact(ask: Ask, ...lines: string[]) {
  for (const line of ["MULTI", ...lines]) await ask(...line.split(" "));
  return itemsOf(await ask("EXEC"));
}

/** Nodes with room for 40 records in front of a backing store. */
function backed(t: TestContext) {
  const backing = new MemoryBacking();
  const { cluster, one, sides } = virtualRedis(t, {}, { backing, replica: { countMax: 40 } });
  const { service, node } = sides[0];
  const fill = async (command: string, key: string, words: (string | number)[]) => {
    for (let at = 0; at < words.length; at += 6) {
      await one(command, key, ...words.slice(at, at + 6));
      cluster.advance(200);
    }
  };
  /** Leaves the key's own record in memory, so that nothing makes a command load its pages. */
  const evictPages = async (key: string) => {
    await one("TYPE", key);
    cluster.advance(1_200);
    const inUse = service.keys.markInUse();
    inUse.add([key]);
    const { memory } = node.replica.store;
    memory.memoryMax = 800;
    memory.memoryMax = Number.POSITIVE_INFINITY;
    inUse.release();
    assert(node.replica.store.has(key));
    assert(service.keys.count("sessioncast.page:") < 4);
  };
  return { backing, cluster, one, service, fill, evictPages };
}

test("a transaction loads the pages that each of its commands uses [slow]", async (t) => {
  const { one, fill, evictPages } = backed(t);
  await fill("SADD", "s", members(60));
  await fill("HSET", "h", fields);
  await fill("ZADD", "z", scored);
  for (const [line, expected] of [
    ["SADD s m50 new", ":1"],
    ["SREM s m51", ":1"],
    ["SISMEMBER s m52", ":1"],
    ["SCARD s", ":60"],
    ["SINTER s s", 60],
    ["HGET h m50", "50"],
    ["HSETNX h m51 1", ":0"],
    ["HINCRBY h m52 1", ":53"],
    ["HSET h m53 1 m54 1", ":0"],
    ["HMGET h m55 m56", 2],
    ["ZADD z XX CH 1 m50", ":1"],
    ["ZINCRBY z 1 m51", "52"],
    ["ZREMRANGEBYSCORE z 58 59", ":2"],
  ] as const) {
    await evictPages(line.split(" ")[1] as string);
    const [saved, reply = null] = (await transact(one, "SET login 1", line)) ?? [];
    const shown = typeof reply === "string" ? reply : reply?.items.length;
    assert.deepEqual([saved, shown], ["+OK", expected], line);
  }
  await evictPages("s");
  assert.deepEqual(await transact(one, "RENAME s t", "SREM t m53"), ["+OK", ":1"]);
});

test("a transaction or script may use the pages that it has just made", async (t) => {
  const { one } = backed(t);
  const [first, second] = [members(24).slice(0, 16), members(24).slice(16)];
  const lines = [`SADD s ${first.join(" ")}`, `SADD s ${second.join(" ")}`, "SCARD s"];
  assert.deepEqual(await transact(one, ...lines), [":16", ":8", ":24"]);
  const script = `for _, member in ipairs(ARGV) do redis.call('hset', KEYS[1], member, 1) end
    return redis.call('hlen', KEYS[1])`;
  assert.equal(await one("EVAL", script, 1, "h", ...members(24)), ":24");
});

test("a script loads the pages of its keys, and its own writes do not evict them [slow]", async (t) => {
  const { one, fill, evictPages } = backed(t);
  await fill("SADD", "s", members(60));
  const script = `for at = 2, #KEYS do redis.call('set', KEYS[at], 1) end
    return redis.call('srem', KEYS[1], 'm' .. ARGV[1])`;
  await evictPages("s");
  assert.equal(await one("EVAL", script, 13, "s", ...members(12), 50), ":1");
  await evictPages("s");
  assert.equal(await one("EVAL_RO", "return redis.call('scard', KEYS[1])", 1, "s"), ":59");
  await evictPages("s");
  await one("MULTI");
  await one("EVAL", script, 2, "s", "login", 51);
  assert.deepEqual(itemsOf(await one("EXEC")), [":1"]);
});

test("a script builds no index on a node that holds all records", async (t) => {
  const { one, sides } = virtualRedis(t);
  const script = "return redis.call('sadd', KEYS[1], ARGV[1])";
  await one("SADD", "s", ...members(60));
  assert.equal(await one("EVAL", script, 1, "s", "new"), ":1");
  await one("MULTI");
  await one("EVAL", script, 1, "s", "newer");
  assert.deepEqual(itemsOf(await one("EXEC")), [":1"]);
  assert.equal(sides[0].server.counters.indexesBuilt, 0);
});

test("a script may use its key again after it has deleted or flushed it", async (t) => {
  useLimits({ backingMissesMin: 4 });
  const { one } = backed(t);
  await one("SELECT", 1);
  for (const [key, end] of Object.entries({ a: "'del', KEYS[1]", b: "'flushdb'" })) {
    await one("SET", key, 1);
    // This pushes out what the node knows of the key's id in database 0.
    await one("MGET", ...members(8));
    const script = `redis.call(${end}) return redis.call('incr', KEYS[1])`;
    assert.equal(await one("EVAL", script, 1, key), ":1");
  }
});

test("nothing is written if a page cannot be loaded, or the key does not fit [slow]", async (t) => {
  const { backing, one, fill, evictPages } = backed(t);
  const script = "redis.call('set', KEYS[2], 1) return redis.call('sadd', KEYS[1], 'new')";
  await fill("SADD", "s", members(60));
  await evictPages("s");
  backing.fails = (id) => id.startsWith("sessioncast.page:");
  assert.match(String(await transact(one, "SET login 1", "SCARD s")), /^-TRYAGAIN nothing/);
  assert.match(String(await one("EVAL", script, 2, "s", "login")), /^-TRYAGAIN nothing/);
  backing.fails = () => false;
  await fill("SADD", "s", members(300));
  assert.equal(await transact(one, "SET login 1", "SCARD s"), `-${refusals.keysDoNotFit}`);
  assert.equal(await one("EVAL", script, 2, "s", "login"), `-${refusals.keysDoNotFit}`);
  assert.equal(await one("EXISTS", "login"), ":0");
  assert.deepEqual(await transact(one, "SET login 1", "SADD s new"), ["+OK", ":1"]);
});

test("the backlog takes all writes of a transaction or script, or none", async (t) => {
  const { one } = backed(t);
  const keys = members(24);
  const replies = await transact(one, ...keys.map((key) => `SET ${key} 1`));
  assert.deepEqual(replies, new Array(keys.length).fill("+OK"));
  const script = "for _, key in ipairs(KEYS) do redis.call('incr', key) end return 1";
  const { one: other, service } = backed(t);
  assert.equal(await other("EVAL", script, keys.length, ...keys), ":1");
  t.mock.method(service.backing ?? assert.fail(), "refuses", (isRemoval: boolean) => !isRemoval);
  assert.equal(await transact(other, "SET m0 2", "DEL m1"), `-${refusals.backlogFull}`);
  assert.deepEqual(await transact(other, "GET m1", "DEL m1"), ["1", ":1"]);
});

test("a reply that is too long is refused, and the writes around it are whole", async (t) => {
  useLimits({ redisReplyBytesMax: 100_000 });
  const { one } = virtualRedis(t);
  await one("SET", "page", "x".repeat(60_000));
  assert.match(String(await one("MGET", "page", "page")), /^-ERR the reply exceeds/);
  const longKeys = Array.from({ length: 5 }, () => "k".repeat(10_000));
  assert.match(String(await one("MGET", "page", ...longKeys)), /^-ERR the reply exceeds/);
  const reply = await transact(one, "INCR a", "GET page", "GET page", "GETDEL page", "INCR a");
  assert.match(String(reply), /^-ERR the command was run, but its reply exceeds/);
  assert.deepEqual(itemsOf(await one("MGET", "a", "page")), ["2", null]);
});

test("a pipeline waits while too many of its writes are unsent", async (t) => {
  useLimits({ redisAtOnceFreeMax: 20, redisAtOnceItemBytes: Number.MAX_SAFE_INTEGER });
  const { sides } = virtualRedis(t);
  const { service, pipeline } = sides[0];
  const unsent = t.mock.method(service.keys, "unsent");
  const replies = await pipeline(members(100).map((key) => ["SET", key, "1"]));
  assert.deepEqual(replies, new Array(100).fill("+OK"));
  assert.equal(Math.max(...unsent.mock.calls.map(({ result }) => result ?? 0)), 21);
});

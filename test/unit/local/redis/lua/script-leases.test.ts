/** A script takes a lease only if its effect needs one. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { LuaEngine } from "../../../../../src/local/redis/lua/lua-engine.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits } from "../../../../support/limits.ts";
import { type Ask, virtualRedis } from "../../../../support/redis/virtual-redis.ts";
import type { ClusterOptions } from "../../../../support/virtual-cluster.ts";

const session = `PHPREDIS_SESSION:${idOf(1)}`;
const lock = `${session}_LOCK`;
const ifOwner = (action: string) =>
  `if redis.call("get",KEYS[1]) == ARGV[1] then return ${action} else return 0 end`;
const unlock = ifOwner('redis.call("del",KEYS[1])');

/** The second node is not the coordinator. Both have had the keys `a` and `b` for a while. */
async function withKeys(t: TestContext, options: Partial<ClusterOptions> = {}) {
  const site = virtualRedis(t, {}, options);
  for (const key of ["a", "b"]) await site.one("SET", key, key, "EX", 1_800);
  site.cluster.advance(2_000);
  const leases = () =>
    site.sides.reduce((sum, { node }) => sum + node.replica.counters.leases.acquired, 0);
  return { ...site, leases };
}

for (const [script, reply, count] of [
  ["return redis.call('get', KEYS[1]) .. redis.call('get', KEYS[2])", "ab", 0],
  ["if redis.call('get', KEYS[1]) == 'x' then redis.call('del', KEYS[1]) end return 7", ":7", 0],
  ["redis.call('expire', KEYS[1], 2000) return redis.call('ttl', KEYS[1])", ":2000", 0],
  ["return redis.call('setex', KEYS[1], 1800, 'a')", "+OK", 0],
  ["return redis.call('expire', 'none', 2000)", ":0", 0],
  ["return redis.call('setex', KEYS[1], 1800, 'other')", "+OK", 1],
  ["return redis.call('expire', KEYS[1], 100)", ":1", 1],
  ["return redis.call('expire', KEYS[1], 0)", ":1", 1],
  ["return redis.call('expire', KEYS[1], 2000, 'GT')", ":1", 1],
  ["return redis.pcall('del', KEYS[1])", ":1", 1],
  ["local n = redis.call('incr', KEYS[1] .. 'n') return n", ":1", 1],
  ["if #KEYS > 2 then redis.call('incr', KEYS[1]) end return 7", ":7", 0],
  ["return #KEYS == 2 and 7 or redis.call('incr', KEYS[1])", ":7", 0],
  ["local s = [[redis.call('incr', KEYS[1])]] return 7", ":7", 0],
  ["return 7 -- redis.call('incr', KEYS[1])", ":7", 0],
  ["do return 7 end redis.call('incr', KEYS[1])", ":7", 0],
  ["return redis.call('publish', 'news', 'a')", ":0", 1],
] as const) {
  test(`${script} takes ${count} leases [slow]`, async (t) => {
    const { two, leases } = await withKeys(t);
    assert.equal(await two("EVAL", script, 2, "a", "b"), reply);
    assert.equal(leases(), count);
  });
}

test("a script that begins with a conditional command runs once, without a trial", async (t) => {
  const { two } = await withKeys(t);
  const runs = t.mock.method(LuaEngine.prototype, "run").mock;
  const sha = await two("SCRIPT", "LOAD", "local n = redis.call('INCR', KEYS[1]) return n");
  runs.resetCalls();
  assert.equal(await two("EVALSHA", String(sha), 1, "hits"), ":1");
  assert.equal(runs.callCount(), 1);
});

test("a script reads the write that was answered just before it, without a lease", async (t) => {
  const { one, two, leases } = await withKeys(t);
  await one("SET", "a", "new");
  assert.equal(await two("EVAL", "return redis.call('get', KEYS[1])", 1, "a"), "new");
  assert.equal(leases(), 0);
});

test("a script sees all writes of another node's script, or none [slow]", async (t) => {
  const { one, two } = await withKeys(t, { faults: { delayMs: 2 } });
  const write = "for _, key in ipairs(KEYS) do redis.call('set', key, ARGV[1]) end";
  const compare = "return redis.call('strlen', KEYS[1]) == redis.call('strlen', KEYS[2])";
  // Writes that one block can hold would arrive together.
  const large = "v".repeat(Math.floor(0.7 * limits.smallRecordBytesMax));
  let isWritten = false;
  const written = one("EVAL", write, 2, "a", "b", large).then(() => {
    isWritten = true;
  });
  while (!isWritten) {
    assert.equal(await two("EVAL", compare, 2, "a", "b"), ":1");
    await new Promise(setImmediate);
  }
  await written;
});

for (const [what, first] of [
  ["a renewal", ""],
  ["two renewals of a key", "redis.call('expire', KEYS[1], 1900)"],
]) {
  test(`nobody sees ${what} by a script that is still waiting for its lease`, async (t) => {
    const { two, sides } = await withKeys(t);
    const other = sides[1].connect();
    const before = await other("PEXPIRETIME", "a");
    const script = `${first} redis.call('expire', KEYS[1], 2000) return redis.call('incr', KEYS[2])`;
    const replies = await Promise.all([
      two("EVAL", script, 2, "a", "n"),
      other("PEXPIRETIME", "a"),
    ]);
    assert.deepEqual(replies, [":1", before]);
    assert.equal(await other("TTL", "a"), ":2000");
  });
}

test("two scripts that add to a TTL both count", async (t) => {
  const { one, two } = await withKeys(t);
  const add = "return redis.call('expire', KEYS[1], redis.call('ttl', KEYS[1]) + 100)";
  await Promise.all([one("EVAL", add, 1, "a"), two("EVAL", add, 1, "a")]);
  assert.equal(await one("TTL", "a"), ":1998");
});

test("a lock is extended on all nodes before the reply, however long it still lasts", async (t) => {
  const { cluster, one, two } = await withKeys(t);
  await two("SET", "job", "me", "NX", "EX", 600);
  cluster.advance(2_000);
  assert.equal(
    await two("EVAL", ifOwner("redis.call('expire', KEYS[1], 700)"), 1, "job", "me"),
    ":1",
  );
  assert.equal(await one("TTL", "job"), ":700");
});

for (const release of [
  ["EVAL", unlock, 1, lock],
  ["DELIFEQ", lock],
  ["DELEX", lock, "IFEQ"],
]) {
  test(`a session lock that ${release[0]} releases costs one lease [slow]`, async (t) => {
    const { one, two, leases, cluster } = await withKeys(t);
    for (const [holder, other] of [
      [one, two],
      [two, one],
      [two, one],
    ] as [Ask, Ask][]) {
      assert.equal(await holder("SET", lock, "me", "NX", "EX", 30), "+OK");
      assert.equal(await other(...release, "not me"), ":0");
      assert.equal(await holder(...release, "me"), ":1");
      cluster.advance(100);
      assert.equal(await other("EXISTS", lock), ":0");
    }
    assert.equal(leases(), 3);
    assert(cluster.converged);
  });
}

for (const options of [[], ["XX"]]) {
  test(`a release does not end the lock that SET ${options} has just taken over`, async (t) => {
    const { cluster, one, two, sides } = await withKeys(t, { faults: { delayMs: 10 } });
    await two("SET", lock, "me", "NX", "EX", 30);
    cluster.advance(100);
    const taken = one("SET", lock, "next", ...options);
    const watcher = sides[0].connect();
    while ((await watcher("GET", lock)) !== "next") cluster.advance(1);
    cluster.advance(2);
    assert.deepEqual(await Promise.all([taken, two("EVAL", unlock, 1, lock, "me")]), ["+OK", ":1"]);
    assert.deepEqual([await one("GET", lock), await two("GET", lock)], ["next", "next"]);
  });
}

test("a script that goes on after releasing a session lock does all of it once", async (t) => {
  const { one, two } = await withKeys(t);
  await two("SET", lock, "me", "NX");
  const script = "return redis.call('del', KEYS[1]) + redis.call('exists', KEYS[1])";
  assert.equal(await two("EVAL", script, 1, lock), ":1");
  assert.equal(await one("EXISTS", lock), ":0");
});

test("a release behind an unconfirmed save takes a lease, so that the next holder sees the save", async (t) => {
  const { two, sides, leases } = await withKeys(t);
  await two("SET", lock, "me", "NX");
  const replies = await sides[1].pipeline([
    ["SET", session, "saved"],
    ["EVAL", unlock, "1", lock, "me"],
  ]);
  assert.deepEqual([...replies, leases()], ["+OK", ":1", 2]);
});

test("a lock that is older than tombstones may be is released under a lease", async (t) => {
  const { cluster, two, leases } = await withKeys(t, { replica: { tombstoneRetentionMs: 1_000 } });
  await two("SET", lock, "me", "NX");
  cluster.advance(5_000);
  assert.equal(await two("EVAL", unlock, 1, lock, "me"), ":1");
  assert.equal(leases(), 2);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

test("the conditional commands of a pipeline share a lease, and run in their order", async (t) => {
  const { sides } = virtualRedis(t);
  const replies = await sides[1].pipeline([
    ["INCR", "a"],
    ["GET", "b"],
    ["INCR", "b"],
    ["SET", "a", "10"],
    ["MULTI"],
    ["INCR", "a"],
    ["INCR", "c"],
    ["EXEC"],
    ["SET", "b", "x", "NX"],
    ["GET", "a"],
  ]);
  const queued = ["+OK", "+QUEUED", "+QUEUED", { type: "*", items: [":11", ":1"] }];
  assert.deepEqual(replies, [":1", null, ":1", "+OK", ...queued, null, "11"]);
  assert.equal(sides[1].node.replica.counters.leases.acquired, 1);
});

test("pipelines that count the same keys in opposite orders lose no count [slow]", async (t) => {
  const { sides, one } = virtualRedis(t);
  const keys = Array.from({ length: 60 }, (_, index) => `count:${index % 30}`);
  const counts = await Promise.all([
    sides[0].pipeline(keys.map((key) => ["INCR", key])),
    sides[1].pipeline(keys.toReversed().map((key) => ["INCR", key])),
  ]);
  const each = [":1", ":2", ":3", ":4"].flatMap((count) => Array(30).fill(count));
  assert.deepEqual(counts.flat().sort(), each);
  assert.equal(await one("GET", "count:7"), "4");
  for (const { node } of sides) assert.equal(node.replica.counters.leases.expired, 0);
});

test("a command after SELECT takes a lease of its own", async (t) => {
  const { sides } = virtualRedis(t);
  const replies = await sides[1].pipeline([
    ["INCR", "a"],
    ["SELECT", "1"],
    ["INCR", "a"],
  ]);
  assert.deepEqual(replies, [":1", "+OK", ":1"]);
  assert.equal(sides[1].node.replica.counters.leases.acquired, 2);
});

test("a script that uses an undeclared key does not rely on the lease of its pipeline", async (t) => {
  const { sides } = virtualRedis(t);
  const script = ["EVAL", "return redis.call('incr', 'b')", "1", "a"];
  assert.deepEqual(await sides[1].pipeline([["INCR", "a"], script]), [":1", ":1"]);
  assert.equal(sides[1].node.replica.counters.leases.acquired, 2);
});

test("a pipeline takes a new lease when the shared one has expired", async (t) => {
  const { node, service, pipeline } = virtualRedis(t).sides[1];
  const { leases } = node.replica;
  const acquire = leases.acquire.bind(leases);
  const untilFirstWrite: typeof acquire = (scopes, nowMs, done) =>
    acquire(scopes, nowMs, (lease) => {
      const saves = service.saves();
      done(lease && { ...lease, isValid: () => service.saves() === saves });
    });
  const { mock } = t.mock.method(leases, "acquire", untilFirstWrite);
  assert.deepEqual(await pipeline(Array(2).fill(["INCR", "a"])), [":1", ":2"]);
  assert.equal(mock.callCount(), 2);
});

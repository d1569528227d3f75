/** The count that a command returns is that of one server, so that only one client claims a job. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { slotsOf } from "../../../../../src/core/leases/lease-scope.ts";
import { LeaseTable } from "../../../../../src/core/leases/lease-table.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const removeByScript = ["EVAL", "return redis.call('srem', KEYS[1], 'm')", "1", "k"];

for (const [prepare, first, second = first.split(" ")] of [
  ["ZADD k 1 m", "ZREM k m"],
  ["ZADD k 1 m", "ZREMRANGEBYSCORE k 0 1"],
  ["ZADD k 1 m", "ZREMRANGEBYRANK k 0 0", ["ZREM", "k", "m"]],
  ["ZADD k 1 other", "ZADD k 2 m"],
  ["PING", "SADD k m"],
  ["SADD k m", "SREM k m"],
  ["SADD k m", "SREM k m", removeByScript],
  ["SADD k m", "SREM k m", ["DEL", "k"]],
  ["HSET k other 1", "HSET k m 1"],
  ["HSET k m 1", "HDEL k m"],
  ["SET k 1", "DEL k"],
  ["SET k 1", "UNLINK k other", ["EXPIRE", "k", "0"]],
  ["SET k 1 EX 99", "PERSIST k"],
] as const) {
  test(`only one of concurrent ${first} and ${second.slice(0, 1)} returns 1 [slow]`, async (t) => {
    const { one, two } = virtualRedis(t);
    await one(...prepare.split(" "));
    const replies = await Promise.all([one(...first.split(" ")), two(...second)]);
    assert.deepEqual(replies.sort(), [":0", ":1"]);
  });
}

test("neither a command that returns 0 nor a logout takes a lease", async (t) => {
  const { one, two, sides } = virtualRedis(t);
  const session = `sess:${idOf(1)}`;
  for (const line of ["SADD s m", "HSET h f 1", "ZADD z 1 m", `SET ${session} ada`]) {
    await one(...line.split(" "));
  }
  for (const line of ["SADD s m", "SREM s x", "HSET h f 2", "ZADD z 2 m", "DEL none"]) {
    assert.equal(await two(...line.split(" ")), ":0", line);
  }
  assert.equal(await two("DEL", session), ":1");
  assert.equal(sides[1].node.replica.counters.leases.acquired, 0);
});

for (const selects of [["1"], ["2", "1"], ["1", "-1"]]) {
  test(`a transaction leases its keys in database 1 after SELECT ${selects.join(" and ")}`, async (t) => {
    const { cluster, one, two, sides } = virtualRedis(t);
    await one("SELECT", 1);
    await two("MULTI");
    for (const database of selects) await two("SELECT", database);
    await two("INCR", "n");
    const leased = sides.map(({ node }) => t.mock.method(node.replica.leases, "acquire").mock);
    await Promise.all([two("EXEC"), one("INCR", "n")]);
    const [plain, queued] = leased.map(({ calls }) => calls.map((call) => call.arguments[0]));
    assert.deepEqual(queued, plain);
    assert.deepEqual([await one("GET", "n"), cluster.converged], ["2", true]);
  });
}

test("the claims of a pipeline share a lease", async (t) => {
  const { sides } = virtualRedis(t);
  const lines = ["SADD s a", "SADD s b", "SADD s a", "SREM s b", "HSET h f 1", "DEL h"];
  const replies = await sides[1].pipeline(lines.map((line) => line.split(" ")));
  assert.deepEqual(replies, [":1", ":1", ":0", ":1", ":1", ":1"]);
  assert.equal(sides[1].node.replica.counters.leases.acquired, 1);
});

test("leases on different members of a set are concurrent, but a lease on the set is exclusive", () => {
  const ids = ["set", "set a", "set b", "set c"];
  const store = { leafOf: (id: string) => ids.indexOf(id) };
  const member = (item: string) => ({ id: "set", item });
  const table = new LeaseTable();
  for (const [ticket, scope] of [
    member("a"),
    member("b"),
    member("a"),
    "set",
    member("c"),
  ].entries()) {
    table.add("node", { ticket, slots: slotsOf([scope], store) });
  }
  const rounds: number[][] = [];
  while (table.size > 0) {
    rounds.push(table.heads().map(({ ticket }) => ticket));
    for (const ticket of rounds.at(-1) ?? []) table.remove("node", ticket);
  }
  assert.deepEqual(rounds, [[0, 1], [2], [3], [4]]);
});

test("a lease on one member does not block other members", async (t) => {
  const { cluster, one, sides } = virtualRedis(t);
  await one("SADD", "minute", "first");
  let isHeld = false;
  sides[1].node.replica.leases.acquire([{ id: "minute", item: "a" }], cluster.nowMs, () => {
    isHeld = true;
  });
  sides[1].node.wake();
  assert(cluster.advanceUntil(() => isHeld, 100));
  const beganMs = cluster.nowMs;
  assert.equal(await one("SADD", "minute", "b"), ":1");
  assert(cluster.nowMs < beganMs + 100, "it has not waited for the lease to run out");
});

/** A plain write on one node races with a conditional command on another that has not seen it. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits, useLimits } from "../../../../support/limits.ts";
import { sortedItems, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const scripts: Readonly<Record<string, string>> = {
  double: "return redis.call('set', KEYS[1], 2 * redis.call('get', KEYS[1]))",
  release: "return redis.call('get', KEYS[1]) == '1' and redis.call('del', KEYS[1])",
};

/** The site has a node for plain writes, and the coordinator for conditional commands. */
function site(t: TestContext) {
  const { cluster, sides } = virtualRedis(t);
  const isFirst = sides[0].node.replica.leases.coordinator === sides[0].node.replica.boot;
  const [leased, plain] = isFirst ? sides : [sides[1], sides[0]];
  const run = (side: typeof plain, key: string, lines: string) => {
    const wordsOf = (line: string) => line.split(" ").map((word) => scripts[word] ?? word);
    return side.pipeline(
      lines.split("; ").map((line) => wordsOf(line).map((word) => (word === "k" ? key : word))),
    );
  };
  const stateOn = async (side: typeof plain, key: string) => {
    const [type, ttl, text = null, fields = null] = await run(
      side,
      key,
      "TYPE k; TTL k; GET k; HGETALL k",
    );
    const hours = Math.round(Number(String(ttl).slice(1)) / 3_600) || 0;
    return { type, hours, value: type === "+hash" ? sortedItems(fields) : text };
  };
  /** The datagram of the plain write is lost, and repeated after the conditional command has run. */
  const race = async (key: string, write: string, command: string) => {
    cluster.linked = (from) => from !== plain.node.index;
    const written = run(plain, key, write);
    cluster.advance(2);
    const replies = run(leased, key, command);
    cluster.advance(2);
    cluster.linked = () => true;
    return (await Promise.all([replies, written]))[0];
  };
  return { cluster, leased, plain, run, stateOn, race };
}

const session = "scs:session:";
for (const [before, write, command, prefix = "key"] of [
  ["SET k 1", "SET k 100", "INCR k"],
  ["SET k 1", "SET k 100", Array(20).fill("INCR k").join("; ")],
  ["INCR k", "SET k 100", "APPEND k 0"],
  ["SET k 1", "SET k 100", "SET k 2 XX GET EX 3600"],
  ["SET k 1", "SET k 100", "EVAL double 1 k"],
  ["SET k 1", "SET k 100", "WATCH k; GET k; MULTI; SET k 2; EXPIRE k 3600; EXEC"],
  ["PING", "SET k 100", "INCR k; INCR k"],
  ["PING", "SET k 100 EX 7200", "SET k 1 NX EX 3600"],
  ["SET k 1; DEL k", "SET k 100", "SETNX k 1"],
  ["HSET k lock 1 data a", "HMSET k lock 0 data b", "HINCRBY k lock 1"],
  ["HSET k lock 1 other a", "HSET k lock 0", "HSET k other b; HINCRBY k lock 1"],
  ["HSET k other a", "HMSET k f 100", "HSETNX k f 1"],
  ["PING", "HMSET k f 100", "MULTI; HINCRBY k f 1; HINCRBY k g 1; EXPIRE k 3600; EXEC"],
  ["HSET k f 1; DEL k", "HMSET k f 100", "HINCRBY k f 1; HINCRBY k g 1"],
  ["HSET k f 1 g 1", "HMSET k f 100", "MULTI; HGET k f; DEL k; HSET k f 2 h 2; EXEC"],
  ["HSET k f 1", "HMSET k f 100", "MULTI; HGET k f; DEL k; EXEC; HINCRBY k g 1"],
  ["SET k 1 EX 3600", "SET k 100 EX 7200", "GETDEL k"],
  ["SET k 1 EX 3600", "SET k 100", "EVAL release 1 k"],
  ["SET k 1", "SET k 100", "DELIFEQ k 1; SETNX k 2"],
  ["SET k 1", "SET k 100", "RENAME k elsewhere"],
  ["HSET k f 1 g 1; EXPIRE k 3600", "HMSET k f 100", "MULTI; HGET k f; DEL k; EXEC"],
  ["HSET k g 1", "HMSET k f 100", "HMSET k h 1; MULTI; HKEYS k; DEL k; EXEC"],
  ["HSET k g 1", "HMSET k f 100", "HMSET k h 1; MULTI; HKEYS k; DEL k; EXEC; HMSET k i 1"],
  ["HSET k f 1", "DEL k", "HINCRBY k f 1", session],
  ["PING", "SET k 100; DEL k", "SETNX k 1", session],
] as const) {
  test(`after ${before}, ${write} follows ${command.slice(0, 70)} that has not seen it [slow]`, async (t) => {
    const { cluster, leased, plain, run, stateOn, race } = site(t);
    // The replaced stamps are recent, or older than the backdated ones.
    for (const ageMs of [0, 1_000]) {
      const [serial, raced] = [prefix + idOf(ageMs), prefix + idOf(ageMs + 1)];
      await run(plain, serial, before);
      const replies = await run(leased, serial, command);
      await run(plain, serial, write);
      await run(plain, raced, before);
      cluster.advance(ageMs);
      assert.deepEqual(await race(raced, write, command), replies);
      const expected = await stateOn(plain, serial);
      for (const side of [plain, leased]) assert.deepEqual(await stateOn(side, raced), expected);
      cluster.advance(5);
      assert(cluster.converged);
    }
  });
}

test("a save that races with a logout, or with a mere DEL, does not undo it", async (t) => {
  const { plain, run, race } = site(t);
  for (const [key, command] of [
    [session + idOf(1), "MULTI; DEL k; EXEC"],
    ["key", "DEL k"],
  ] as const) {
    await run(plain, key, "SET k 1");
    await race(key, "SET k 2", command);
    assert.deepEqual(await run(plain, key, "GET k"), [null]);
  }
});

test("writes that go on behind a partition do not revive a key", async (t) => {
  const { cluster, leased, plain, run } = site(t);
  await run(plain, "key", "SET k 1");
  cluster.linked = () => false;
  await run(leased, "key", "GETDEL k");
  cluster.advance(2 * limits.underWayMs);
  await run(plain, "key", "SET k 2");
  cluster.linked = () => true;
  assert(cluster.advanceUntil(() => cluster.converged, 30_000));
  assert.deepEqual(await run(plain, "key", "GET k"), [null]);
});

test("a conditional command wins against an earlier deferred renewal, and follows a flush", async (t) => {
  const { cluster, leased, plain, run, stateOn } = site(t);
  await run(plain, "key", "SET k 1 EX 36000");
  cluster.advance(2_000);
  await run(plain, "key", "EXPIRE k 36000; EXPIRE k 36001");
  assert.equal(plain.node.replica.renewals.size, 1);
  await run(leased, "key", "MULTI; EXPIRE k 3600; EXEC");
  cluster.advance(2_000);
  assert.equal((await stateOn(plain, "key")).hours, 1);
  await run(leased, "new", "SET k 2; MULTI; GET k; FLUSHDB; EXEC");
  assert.deepEqual(await run(plain, "new", "GET k; INCR k; GET k"), [null, ":1", "1"]);
});

test("a lock that follows an expired one holds on a node that has not forgotten that yet", async (t) => {
  const { cluster, leased, plain, run } = site(t);
  await run(plain, "lock", "SET k first PX 5");
  cluster.advance(10);
  leased.node.replica.store.sweep(cluster.now.wallMs + 2 * limits.expirySlotMs);
  assert(!leased.node.replica.store.has("lock"));
  await run(leased, "lock", "SET k second NX PX 60000");
  assert.deepEqual(await run(plain, "lock", "GET k"), ["second"]);
});

test("an update that arrives after its key has expired does not outlive the next life", async (t) => {
  const { cluster, leased, plain, run } = site(t);
  await run(plain, "key", "HSET k count 99; PEXPIRE k 60000");
  cluster.advance(59_990);
  leased.node.replica.store.sweep(cluster.now.wallMs + 2 * limits.expirySlotMs);
  await run(plain, "key", "HSET k count 100");
  cluster.advance(20);
  plain.node.replica.store.sweep(cluster.now.wallMs + 2 * limits.expirySlotMs);
  const replies = await run(leased, "key", "HINCRBY k count 1; HINCRBY k count 1");
  assert.deepEqual(replies, [":1", ":2"]);
});

test("a conditional command does not send the recent writes to other fields again", async (t) => {
  const { cluster, leased, run } = site(t);
  await run(leased, "key", "HSET k count 1 data a");
  cluster.advance(1_000);
  await run(leased, "key", `HSET k data ${"x".repeat(10_000)}`);
  const { stream } = leased.node.replica.counters;
  const before = stream.datagramsSent;
  await run(leased, "key", "HINCRBY k count 1");
  assert.equal(stream.datagramsSent, before + 1);
});

test("WATCH notices each conditional write to a page of a large key", async (t) => {
  useLimits({ attributesPerSessionMax: 8 });
  const { leased, plain, run } = site(t);
  const watcher = plain.connect();
  await run(plain, "key", `HSET k${Array.from({ length: 20 }, (_, at) => ` f${at} 0`).join("")}`);
  await run(plain, "key", "HMSET k f19 1");
  for (const command of ["HINCRBY k f19 1", "HINCRBY k f19 1", "HDEL k f19"]) {
    await watcher("WATCH", "key");
    await run(leased, "key", command);
    await watcher("MULTI");
    assert.equal(await watcher("EXEC"), null, command);
  }
});

test("a read may name the stamp of an atomic patch that was overwritten since", (t) => {
  const { cluster, leased, plain } = site(t);
  const { service } = leased;
  const patch = (value: string) => service.patch("seat", [{ name: "n", value }], [], undefined);
  service.create("seat", [], { idleMs: 0, absoluteMs: 0 });
  cluster.advance(1_000);
  const { stamp = assert.fail() } = service.conditionally("values", () => patch("1"));
  patch("2");
  cluster.advance(10);
  const doubts: unknown[] = [];
  for (const side of [leased, plain]) side.service.resolve(["seat"], stamp, (d) => doubts.push(d));
  cluster.advance(5_000);
  assert.deepEqual(doubts, [undefined, undefined]);
});

test("a conditional write in a session's first request does not count as a return", async (t) => {
  const { cluster, leased, plain, run } = site(t);
  const last = "MULTI; HSET k lock 0; HINCRBY k writes 1; EXPIRE k 3600; EXEC";
  for (const [at, [side, pauseMs, hasReturned]] of (
    [
      [leased, 0, false],
      [leased, 220, false],
      [plain, 0, true],
      [leased, 500, true],
    ] as const
  ).entries()) {
    const key = session + idOf(at);
    await run(leased, key, "HINCRBY k lock 1; HMSET k pid 7 lock 1; EXPIRE k 3600");
    cluster.advance(pauseMs);
    await run(side, key, last);
    assert.equal(plain.node.replica.store.peek(key)?.hasReturned, hasReturned, `case ${at}`);
  }
});

import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { Waits } from "../../../src/local/waits.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { virtualRedis } from "../../support/redis/virtual-redis.ts";
import { until } from "../../support/until.ts";

const countsOf = ({ reads, saves, leases }: Waits) => [reads.count, saves.count, leases.count];

/** A clock that only the test moves. */
function stopClock(t: TestContext): { ms: number } {
  const clock = { ms: Math.ceil(performance.now()) };
  t.mock.method(performance, "now", () => clock.ms);
  return clock;
}

async function serve(t: TestContext) {
  const { path, service, server } = await serveFake(t, { busyPollMicros: 0 });
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  return { client, service, waits: server.waits };
}

test("each native session request is recorded once, as 0 if it did not wait", async (t) => {
  const { client, waits } = await serve(t);
  await client.create("s", { a: 1 }, { ack: "local" });
  await client.get("s");
  await client.touch("s");
  await client.stats();
  await client.increment("n", "hits");
  await client.patch("s", { set: { a: 2 }, atomic: true });
  assert.deepEqual(countsOf(waits), [2, 1, 2]);
  assert.equal(waits.reads.sumMs + waits.saves.sumMs, 0);
});

test("a native save records its waits for the fetch and for peers, and a failed read is recorded", async (t) => {
  const { client, service, waits } = await serve(t);
  const clock = stopClock(t);
  const fetch = async (ms: number, isKnown: boolean) => {
    const unasked = () => {};
    service.unknown.set("s", unasked);
    await until(() => service.unknown.get("s") !== unasked);
    const arrived = service.unknown.get("s");
    service.unknown.delete("s");
    clock.ms += ms;
    arrived?.(isKnown);
  };
  const saved = client.set("s", { a: 1 }, { ack: 1 });
  await fetch(30, true);
  await until(() => service.confirming.length === 1);
  clock.ms += 12;
  service.confirming[0]?.(1);
  await saved;
  await Promise.all([fetch(700, false), assert.rejects(client.get("s"))]);
  assert.deepEqual(countsOf(waits), [1, 1, 0]);
  assert.deepEqual([waits.reads.sumMs, waits.saves.sumMs], [700, 42]);
});

test("each Redis command on keys is recorded once, with its wait time", async (t) => {
  const waits = new Waits();
  const { cluster, one, two } = virtualRedis(t, { waits, busyPollMicros: 0 });
  t.mock.method(performance, "now", () => cluster.nowMs);
  await one("SET", "k", "v");
  await one("GET", "k");
  await one("PING");
  await two("SET", "lock", "v", "NX", "PX", 1_000);
  await one("SET", "lock", "v", "NX", "PX", 1_000);
  assert.deepEqual(countsOf(waits), [1, 1, 2]);
  assert.equal(waits.reads.sumMs, 0);
  assert(waits.saves.sumMs > 0 && waits.leases.sumMs > waits.saves.sumMs);
});

test("a Redis command that is refused after a wait is recorded under its own kind", async (t) => {
  const waits = new Waits();
  const { sides, one } = virtualRedis(t, { waits, busyPollMicros: 0 });
  const { reads } = sides[0].node.replica;
  t.mock.method(reads, "check", () => "behind");
  t.mock.method(reads, "resolve", (...[, , , done]: Parameters<typeof reads.resolve>) =>
    done("behind"),
  );
  await one("GET", "k");
  await one("DEL", "k");
  await one("INCR", "k");
  assert.deepEqual(countsOf(waits), [1, 1, 1]);
});

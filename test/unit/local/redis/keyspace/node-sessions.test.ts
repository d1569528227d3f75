/** Redis clients reach the sessions of Node apps only by name, and only in database 0. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { storedValue } from "../../../../../src/local/redis/resp/stored-value.ts";
import type { SessionService } from "../../../../../src/local/service.ts";
import { sortedItems, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const text = [{ name: "user", value: storedValue("ada") }];
const ids = ["idle", "limited", "typed"];

function createSessions(service: SessionService): void {
  service.create("idle", text, { idleMs: 3_600_000, absoluteMs: 0 });
  service.create("limited", text, { idleMs: 0, absoluteMs: 3_600_000 });
  service.create("typed", [{ name: "user", value: "\x01" }], { idleMs: 0, absoluteMs: 0 });
}

test("no listing shows a session of a Node app", async (t) => {
  const { sides, one } = virtualRedis(t);
  createSessions(sides[0].service);
  for (const database of [0, 3]) {
    await one("SELECT", database);
    await one("HSET", "own", "field", 1);
    assert.deepEqual(sortedItems(await one("KEYS", "*")), ["own"]);
    for (const options of [[], ["TYPE", "hash"]]) {
      const page = sortedItems(await one("SCAN", 0, ...options)).filter((each) => each !== "0");
      assert.deepEqual(page.map(sortedItems), [["own"]]);
    }
    assert.equal(await one("DBSIZE"), ":1");
  }
  const info = String(await one("INFO", "keyspace"));
  assert.deepEqual(info.match(/db\d+:keys=\d+/g), ["db0:keys=1", "db3:keys=1"]);
});

test("another database has its own keys under the names of a Node app's sessions", async (t) => {
  const { cluster, sides, one, two } = virtualRedis(t);
  createSessions(sides[0].service);
  await two("PSUBSCRIBE", "__keyevent@3__:*");
  await one("SELECT", 3);
  assert.deepEqual([await one("EXISTS", ...ids), await one("DEL", ...ids)], [":0", ":0"]);
  await one("SET", "idle", "page");
  assert.equal(await one("GET", "idle"), "page");
  await one("SELECT", 0);
  assert.deepEqual([await one("HGET", "idle", "user"), await one("DEL", ...ids)], ["ada", ":3"]);
  cluster.advance(1_000);
  assert.equal(sides[1].service.count(true), 0);
  // The first event of database 3 is that of its own key.
  await sides[1].connect()("SELECT", 3);
  createSessions(sides[1].service);
  sides[1].service.destroy("limited");
  await one("SELECT", 3);
  await one("DEL", "idle");
  assert(sortedItems(await two()).includes("idle"));
});

test("after a flush, a Node app's session can still be ended by its name", async (t) => {
  const { sides, one } = virtualRedis(t);
  createSessions(sides[0].service);
  await one("FLUSHALL");
  assert.equal(await one("DEL", ...ids), ":3");
  assert.equal(sides[0].service.count(true), 0);
});

test("shared databases reach a Node app's session by name, and list their own hashes", async (t) => {
  const { sides, one } = virtualRedis(
    t,
    { isShared: true },
    { each: [{ absoluteMsDefault: 3_600_000 }] },
  );
  sides[0].service.create("idle", text, { idleMs: 3_600_000, absoluteMs: 0 });
  await one("SELECT", 3);
  await one("HSET", "own", "field", 1);
  assert.deepEqual(sortedItems(await one("KEYS", "*")), ["own"]);
  assert.equal(await one("HGET", "idle", "user"), "ada");
});

/** The numbers of SELECT keep keys apart, but not from what a release with one database stored. */

import { strict as assert } from "node:assert";
import { test } from "node:test";
import { kindNames, stringName } from "../../../../../src/base/stored-names.ts";
import { storedValue } from "../../../../../src/local/redis/resp/stored-value.ts";
import type { SessionService } from "../../../../../src/local/service.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits } from "../../../../support/limits.ts";
import { sortedItems, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const forever = { idleMs: 0, absoluteMs: 0 };
const oddKeys = ["", "\xac\xed\x00\x05t", "j".repeat(4_096), "k".repeat(250), "\xc3\xa9", "\xe9"];
oddKeys.push("sessioncast.db1:a", "sessioncast.flushes", "a\0page1", "a");

function storeAsBefore(service: SessionService, key: string, text: string): void {
  service.create(key, [{ name: stringName, value: storedValue(text) }], forever);
}

test("each database has its own copy of a key, even a binary or long one", async (t) => {
  const { one, two } = virtualRedis(t);
  for (const database of [0, 1, 15]) {
    await one("SELECT", database);
    for (const [index, key] of oddKeys.entries()) {
      assert.equal(await one("SET", key, `${database} ${index}`, "NX"), "+OK");
    }
  }
  for (const database of [0, 1, 15]) {
    await two("SELECT", database);
    for (const [index, key] of oddKeys.entries()) {
      assert.equal(await two("GET", key), `${database} ${index}`);
    }
    assert.deepEqual(sortedItems(await two("KEYS", "*")), [...oddKeys].sort());
    assert.deepEqual(sortedItems(await two("KEYS", "\xac\xed*")), [oddKeys[1]]);
    assert.equal(await two("DEL", ...oddKeys), `:${oddKeys.length}`);
    assert.equal(await two("DBSIZE"), ":0");
  }
});

test("an oversized key reads as missing, and cannot be created", async (t) => {
  const { one } = virtualRedis(t);
  const key = "k".repeat(limits.redisKeyBytesMax + 1);
  assert.deepEqual([await one("GET", key), await one("DEL", key)], [null, ":0"]);
  for (const write of [
    ["SET", key, 1],
    ["SADD", key, 1],
    ["MSET", "a", 1, key, 1],
  ]) {
    assert.match(String(await one(...write)), /^-ERR the key exceeds the limit of 16384 bytes/);
  }
  assert.equal(await one("DBSIZE"), ":0");
});

test("a flush empties its database on all nodes, is logged, and spares native sessions", async (t) => {
  const logged: unknown[] = [];
  const log = (event: string, fields: object) => void logged.push({ event, ...fields });
  const { sides, one, two, collect } = virtualRedis(t, { log });
  sides[0].service.create("native", [{ name: "user", value: "\x01" }], forever);
  await one("SET", `scs:session:${idOf("a")}`, "ada");
  await two("SELECT", 1);
  for (let index = 0; index < 600; index++) await two("HSET", `cache:${index}`, "f", 1);
  assert.equal(await two("FLUSHDB"), "+OK");
  await two("HSET", "cache:599", "g", 2);
  assert.equal(await one("GET", `scs:session:${idOf("a")}`), "ada");
  await one("SELECT", 1);
  assert.deepEqual(sortedItems(await one("KEYS", "*")), ["cache:599"]);
  collect();
  assert.deepEqual(sortedItems(await one("HGETALL", "cache:599")), ["2", "g"]);
  assert.equal(await one("FLUSHALL", "ASYNC"), "+OK");
  await two("SELECT", 0);
  assert.deepEqual(
    [await two("GET", `scs:session:${idOf("a")}`), await two("EXISTS", "native")],
    [null, ":1"],
  );
  collect();
  for (const { service } of sides) {
    assert.deepEqual(service.keys.ids("", "", 9), ["native", "sessioncast.flushes"]);
  }
  await two("SET", `scs:session:${idOf("a")}`, "again");
  assert.equal(await two("GET", `scs:session:${idOf("a")}`), "again");
  assert.deepEqual(logged, [
    { event: "redis_flushed", database: 1, client: "" },
    { event: "redis_flushed", database: "all", client: "" },
  ]);
});

test("a flush also hides a key on the other side of a partition", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  cluster.linked = () => false;
  await two("SET", "before", 1);
  cluster.advance(10_000);
  await one("FLUSHDB");
  cluster.advance(10);
  await two("SET", "after", 1);
  cluster.linked = () => true;
  cluster.advance(30_000);
  for (const ask of [one, two]) assert.deepEqual(sortedItems(await ask("KEYS", "*")), ["after"]);
});

test("a key from the previous release is visible in each database until that database is flushed", async (t) => {
  const { sides, one, two, collect } = virtualRedis(t);
  for (const key of [`scs:session:${idOf("old")}`, "kept"])
    storeAsBefore(sides[0].service, key, "ada");
  await one("SELECT", 2);
  assert.equal(await one("SET", `scs:session:${idOf("old")}`, "ada, saved", "XX"), "+OK");
  await two("SELECT", 1);
  await two("FLUSHDB");
  collect();
  assert.deepEqual([await two("GET", "kept"), await one("GET", "kept")], [null, "ada"]);
  await two("SELECT", 2);
  assert.equal(await two("GET", `scs:session:${idOf("old")}`), "ada, saved");
  assert.equal(await two("DEL", `scs:session:${idOf("old")}`), ":1");
  await one("SET", `scs:session:${idOf("old")}`, "ada, late");
  assert.equal(await one("GET", `scs:session:${idOf("old")}`), null);
});

test("a logout in one database does not block the same key in another", async (t) => {
  const { one } = virtualRedis(t);
  await one("SET", `scs:session:${idOf("a")}`, "ada");
  await one("DEL", `scs:session:${idOf("a")}`);
  await one("SELECT", 1);
  await one("SET", `scs:session:${idOf("a")}`, "grace");
  assert.equal(await one("GET", `scs:session:${idOf("a")}`), "grace");
});

test("with shared databases, every number selects the same database", async (t) => {
  const { one, two } = virtualRedis(t, { isShared: true });
  await one("SELECT", 3);
  await one("SET", "k", 1);
  assert.equal(await two("GET", "k"), "1");
  await two("FLUSHDB");
  assert.equal(await one("GET", "k"), null);
});

test("events name the database and the whole key", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  await two("PSUBSCRIBE", "__keyevent@*");
  const heard = async () =>
    sortedItems(await two()).filter((item) => !/^(pm|.*\*)/.test(`${item}`));
  await one("SELECT", 2);
  await one("SET", "\xff", 1);
  await one("DEL", "\xff");
  assert.deepEqual(await heard(), ["__keyevent@2__:del", "\xff"]);
  await one("SADD", "set", 1);
  await one("SREM", "set", 1);
  assert.deepEqual(await heard(), ["__keyevent@2__:del", "set"]);
  await one("SET", "flushed", 1);
  await one("FLUSHDB");
  await one("SELECT", 0);
  await one("SET", "short", 1, "EX", 5);
  cluster.advance(10_000);
  assert.deepEqual(await heard(), ["__keyevent@0__:expired", "short"]);
});

test("a transaction follows SELECT, and a watch stays in its database", async (t) => {
  const { one, two } = virtualRedis(t);
  await one("WATCH", "k");
  await two("SELECT", 1);
  await two("SET", "k", 1);
  for (const command of [["MULTI"], ["SELECT", 1], ["INCR", "k"]]) await one(...command);
  assert.deepEqual(sortedItems(await one("EXEC")), ["+OK", ":2"]);
  await one("WATCH", "k");
  await two("EXPIRE", "k", 100);
  await one("MULTI");
  assert.equal(await one("EXEC"), null);
});

test("DBSIZE of many keys counts by prefix", async (t) => {
  const { one } = virtualRedis(t, { isLocal: true });
  const pairs = (count: number) => Array.from({ length: count }, (_, at) => [`k${at}`, 1]).flat();
  await one("MSET", ...pairs(limits.listScanMax));
  await one("SELECT", 1);
  await one("MSET", ...pairs(700), "\xff", 1);
  assert.equal(await one("DBSIZE"), ":701");
  await one("SELECT", 0);
  assert.equal(await one("DBSIZE"), `:${limits.listScanMax}`);
});

test("INFO counts the keys of each database, and no pages", async (t) => {
  const { one, two } = virtualRedis(t);
  await one("FLUSHALL");
  await one("SET", "a", 1);
  await one("SELECT", 3);
  await one("SET", "a", 1);
  await one("SADD", "large", ...Array.from({ length: 1_000 }, (_, member) => member));
  const info = String(await two("INFO", "keyspace"));
  assert.deepEqual(info.match(/db\d+:keys=\d+/g), ["db0:keys=1", "db3:keys=2"]);
});

test("a large sorted set from the previous release can be renamed in any database", async (t) => {
  const { sides, one, two } = virtualRedis(t);
  const marker = { name: kindNames.zset, value: storedValue("") };
  for (const [page, id] of ["old", "old\0page1"].entries()) {
    const members = Array.from({ length: 255 }, (_, at) => ({
      name: `=${page}-${at}`,
      value: storedValue(String(at)),
    }));
    sides[0].service.create(id, [marker, ...members], forever);
  }
  for (const ask of [one, two]) await ask("SELECT", 2);
  await one("ZADD", "new", 1, "replaced");
  await one("EXPIRE", "old", 100);
  assert.equal(await one("RENAME", "old", "new"), "+OK");
  assert.deepEqual(
    [await two("ZCARD", "new"), await two("ZSCORE", "new", "1-7"), await two("TTL", "new")],
    [":510", "7", ":100"],
  );
  assert.deepEqual(sortedItems(await two("KEYS", "*")), ["new"]);
});

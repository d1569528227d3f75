/** Lists in a cluster. Their replies are compared with those of Redis in other tests. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { stringName } from "../../../../../src/base/stored-names.ts";
import {
  firstItemOf,
  listIn,
  listValue,
  pack,
  unpack,
} from "../../../../../src/local/redis/keyspace/list-value.ts";
import { storedValue } from "../../../../../src/local/redis/resp/stored-value.ts";
import { limits } from "../../../../support/limits.ts";
import { sortedItems, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const list = (...items: string[]) => ({ type: "*", items });

test("concurrent pushes on two nodes all stay, and each gets its own length", async (t) => {
  const { sides, one, two } = virtualRedis(t);
  const items = ["a", "b", "c", "d", "e", "f"];
  const pushes = items.map((item, at) =>
    sides[at % 2]?.connect()(at < 3 ? "RPUSH" : "LPUSH", "k", item),
  );
  assert.deepEqual((await Promise.all(pushes)).sort(), [":1", ":2", ":3", ":4", ":5", ":6"]);
  const shown = await one("LRANGE", "k", 0, -1);
  assert.deepEqual(sortedItems(shown), items);
  assert.deepEqual(await two("LRANGE", "k", 0, -1), shown);
});

for (const removal of ["LREM k 1 a", "LTRIM k 1 -1"]) {
  test(`${removal} loses no concurrent push`, async (t) => {
    const { one, two } = virtualRedis(t);
    await one("RPUSH", "k", "a", "b");
    await Promise.all([one("RPUSH", "k", "c"), two(...removal.split(" "))]);
    assert.deepEqual(await one("LRANGE", "k", 0, -1), list("b", "c"));
  });
}

test("scripts that change a list on two nodes lose nothing", async (t) => {
  const { one, two } = virtualRedis(t);
  const script = (words: string) => ["EVAL", `return redis.call(${words})`, 1, "k"];
  await one("RPUSH", "k", "a", "b");
  await Promise.all([
    one(...script("'rpush', KEYS[1], 'c'")),
    two(...script("'lrem', KEYS[1], 1, 'a'")),
  ]);
  assert.deepEqual(await one("LRANGE", "k", 0, -1), list("b", "c"));
});

test("reads of a list, and removals that find nothing, take no lease", async (t) => {
  const { one, two, sides } = virtualRedis(t);
  await one("RPUSH", "k", "a");
  const lines = ["LLEN k", "LINDEX k 0", "LREM k 0 b", "LTRIM k 0 9223372036854775807"];
  const replies = await Promise.all(lines.map((line) => two(...line.split(" "))));
  assert.deepEqual(replies, [":1", "a", ":0", "+OK"]);
  assert.equal(sides[1].node.replica.counters.leases.acquired, 0);
});

test("a list holds what its limits say, and a push beyond them changes nothing [slow]", async (t) => {
  const { one, two } = virtualRedis(t);
  const { redisListItemsMax: count, redisListBytesMax: bytes, redisKeyBytesMax } = limits;
  const items = Array.from({ length: count }, (_, at) =>
    String(at).padEnd(Math.floor(bytes / count), "\xff"),
  );
  items[0] = "\xff".repeat(bytes - items.slice(1).join("").length);
  const key = "k".repeat(redisKeyBytesMax);
  const tooLong = /^-ERR the list would exceed .*LTRIM/;
  assert.match(String(await one("RPUSH", key, ...items, "")), tooLong);
  assert.equal(await one("RPUSH", key, ...items.slice(1)), `:${count - 1}`);
  assert.match(String(await two("LPUSH", key, `${items[0]}x`)), tooLong);
  assert.equal(await two("LPUSH", key, items[0] as string), `:${count}`);
  assert.deepEqual(await one("LRANGE", key, 0, -1), list(...items));
  assert.match(String(await one("RPUSH", `${key}k`, "a")), /^-ERR the key exceeds/);
});

test("a long list keeps its items at each change, also while a former member is away", async (t) => {
  const { one, two, sides, cluster } = virtualRedis(t);
  const away = { name: "away", address: cluster.add().address, isLeftRunning: false };
  sides[0].node.replica.roster.recall([away]);
  const items = Array.from({ length: 1_100 }, (_, at) => String(at));
  assert.equal(await one("RPUSH", "grant", ...items), ":1100");
  assert.equal(await two("LPUSH", "grant", "b", "a"), ":1102");
  assert.equal(await one("LREM", "grant", 1, "b"), ":1");
  assert.deepEqual(await two("LRANGE", "grant", 0, -1), list("a", ...items));
});

test("a list keeps its TTL until it is emptied, and ends with it", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  for (const key of ["kept", "emptied"]) {
    await one("RPUSH", key, "a");
    await one("PEXPIRE", key, 500);
  }
  await two("LREM", "emptied", 0, "a");
  for (const key of ["kept", "emptied"]) await two("RPUSH", key, "b");
  cluster.advance(600);
  assert.deepEqual([await one("LLEN", "kept"), await one("LLEN", "emptied")], [":0", ":1"]);
});

test("the absolute lifetime of sessions ends a list, but no key ring", async (t) => {
  const { cluster, one, two } = virtualRedis(t, {}, { replica: { absoluteMsDefault: 1_000 } });
  await one("RPUSH", "recent", "a");
  await one("RPUSH", "shop-keys", '<key id="1"/>');
  cluster.advance(2_000);
  assert.deepEqual(await two("KEYS", "*"), list("shop-keys"));
});

test("a list that merely has the word queue in its name takes pushes", async (t) => {
  const { one } = virtualRedis(t);
  for (const key of ["play_queue:42", "user:42:queue:songs", "waiting-queue:7", "mod:queue:3"])
    assert.equal(await one("RPUSH", key, "song"), ":1", key);
});

test("the words enqueues and dequeues name no job queue, unless a prefix only ends like them", async (t) => {
  const { one } = virtualRedis(t);
  for (const key of ["enqueues:today", "stats:dequeues:1", "job_enqueues:1", "failedDequeues:1"])
    assert.equal(await one("RPUSH", key, "7"), ":1", key);
  for (const key of ["gardenqueues:default", "tradequeues:default", "enqueues:queues:default"])
    assert.match(String(await one("RPUSH", key, "job")), /job queue/, key);
});

test("an off entry lets a list have the name of a job queue, but off=* does not", async (t) => {
  const logoutRules = ["off=queue:songs:*", "never=queue:mail", "off=*", "off=queues:7"];
  const { one } = virtualRedis(t, { logoutRules });
  for (const key of ["queue:songs:42", "queues:7"])
    assert.equal(await one("RPUSH", key, "song"), ":1", key);
  for (const key of ["queue:mail", "queues:default"])
    assert.match(String(await one("RPUSH", key, "job")), /job queue/, key);
});

test("pops, and pushes to the queues of known libraries, are refused and reported", async (t) => {
  const { one, sides } = virtualRedis(t);
  await one("RPUSH", "k", "a");
  for (const line of ["LPOP k", "BRPOP k 0", "LMOVE k l LEFT LEFT"]) {
    assert.match(String(await one(...line.split(" "))), /^-ERR unknown command/);
  }
  const ofLaravel = ["queues:{default}", "shop_database_queues:default", "shopqueues:default"];
  const ofRubyAndPython = ["queue:mail", "resque:queue:mail", "rq:queue:default", "celery"];
  for (const key of [...ofLaravel, ...ofRubyAndPython, "bull:mail:wait"]) {
    assert.match(String(await one("LPUSH", key, "job")), /job queue.*keep it on Redis/);
  }
  const script = "return redis.call('rpush', KEYS[1], 'job')";
  assert.match(String(await one("EVAL", script, 1, "queues:default")), /job queue/);
  assert.deepEqual(await one("KEYS", "*"), list("k"));
  assert.deepEqual(
    sides[0].server.refused.all.map(({ command, cause }) => `${command} ${cause}`),
    ["LPOP", "BRPOP", "LMOVE", "LPUSH", "RPUSH"].map((name) => `${name} unsupported`),
  );
});

test("the first item of a stored list is read without the others", () => {
  for (const first of ["", "<key", "\xff", "a".repeat(300), "a".repeat(70_000)]) {
    const value = listValue(pack([first, ""].map(storedValue)));
    const bytes = Buffer.from(`before${value}after`, "latin1");
    const view = { value: undefined, bytes, valueAt: 6, valueBytes: value.length };
    assert.deepEqual([firstItemOf(view), firstItemOf({ value })], [first, first]);
  }
});

test("a damaged list shows its items up to the damage", () => {
  const itemsIn = (value: string) =>
    unpack(
      listIn({ peek: (name: string) => (name === stringName ? { value } : undefined) } as never),
    );
  for (const rest of ["\x01", "\xa5b", "\xda\x00", "\xdb\xff\xff\xff\xffb"]) {
    assert.deepEqual(itemsIn(`\xdc\x00\x02\xa1a${rest}`), ["\xa1a"]);
  }
  assert.deepEqual(itemsIn("\xa4ab\xa1a"), []);
});

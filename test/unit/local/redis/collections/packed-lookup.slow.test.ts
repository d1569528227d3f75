/** A key whose index does not fit the heap gives the same answers, in bounded memory and time. */
import { strict as assert } from "node:assert";
import { beforeEach, test } from "node:test";
import { Prng } from "../../../../../src/base/prng.ts";
import { Loans } from "../../../../../src/local/redis/collections/loans.ts";
import { linksOf } from "../../../../../src/local/redis/keyspace/pages.ts";
import { refusals } from "../../../../../src/local/redis/resp/refusals.ts";
import { useLimits } from "../../../../support/limits.ts";
import type { RedisReply } from "../../../../support/redis/redis-replies.ts";
import { type Ask, sortedItems, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const members = (count: number, prefix = "m") =>
  Array.from({ length: count }, (_, at) => `${prefix}${at}`);
const itemsOf = (reply: RedisReply) => (typeof reply === "string" ? reply : reply?.items);

// Pages of one item make deep trees, and 40 items exceed this bound unless they are packed.
const indexBytesMax = 20_000;
beforeEach(() =>
  useLimits({
    ...{ attributesPerSessionMax: 4, redisPageItemsMax: 1, redisSliceItems: 32 },
    ...{ redisIndexPartBytes: 0, redisIndexMarkBytes: 0 },
  }),
);

async function scanAll(ask: Ask, command: string, key: string, between = async () => {}) {
  const found: RedisReply[] = [];
  let [cursor, replies] = ["0", 0];
  do {
    const [next, items = null] = itemsOf(await ask(command, key, cursor)) ?? [];
    found.push(...(itemsOf(items) ?? []));
    cursor = String(next);
    replies += 1;
    await between();
  } while (cursor !== "0");
  return { found, replies };
}

test("a packed index follows concurrent writes to two trees", async (t) => {
  const { cluster, sides, one, two } = virtualRedis(t, { isLocal: true, indexBytesMax });
  const prng = new Prng(1);
  const all = members(400);
  const some = (count: number) => Array.from({ length: count }, () => `m${prng.below(all.length)}`);
  const add = (ask: Ask, count: number) =>
    ask("ZADD", "z", ...some(count).flatMap((member) => [prng.below(9), member]));
  await Promise.all([add(one, 200), add(two, 200)]);
  for (let round = 0; round < 5; round++) {
    await Promise.all([add(one, 20), add(two, 20), two("ZREM", "z", ...some(30))]);
    cluster.advance(50);
    const scores = await sides[0].pipeline(all.map((member) => ["ZSCORE", "z", member]));
    const expected = all
      .flatMap((member, at) => (scores[at] === null ? [] : [[member, String(scores[at])] as const]))
      .sort(([a, x], [b, y]) => Number(x) - Number(y) || (a < b ? -1 : 1));
    const names = expected.map(([member]) => member);
    const first = prng.below(names.length);
    assert.deepEqual(itemsOf(await one("ZRANGE", "z", 0, -1, "WITHSCORES")), expected.flat());
    assert.deepEqual(
      itemsOf(await one("ZRANGE", "z", first, first + 9)),
      names.slice(first, first + 10),
    );
    assert.deepEqual(
      itemsOf(await one("ZREVRANGE", "z", first, -1)),
      [...names].reverse().slice(first),
    );
    assert.equal(
      await one("ZCOUNT", "z", 3, 3),
      `:${expected.filter(([, x]) => x === "3").length}`,
    );
    assert.equal(await two("ZCARD", "z"), `:${expected.length}`);
    assert.deepEqual((await scanAll(two, "ZSCAN", "z")).found.sort(), expected.flat().sort());
  }
  assert.equal(
    linksOf(sides[0].service.keys.lookUp("z", false)?.record ?? assert.fail()).length,
    2,
  );
  for (const { server } of sides) {
    assert.equal(server.counters.indexesBuilt, 1);
    assert(server.parts.indexes.bytes < 5_000);
  }
});

test("a key too large even for that is counted, watched, scanned and deleted", async (t) => {
  const { one, two } = virtualRedis(t, { indexBytesMax });
  const fields = members(80);
  await one("HSET", "h", ...fields.flatMap((field) => [field, field.repeat(400)]));
  assert.equal(await one("HGETALL", "h"), `-${refusals.keyTooLarge}`);
  assert.equal(await one("HLEN", "h"), ":80");
  const transact = async (...lines: string[]) => {
    for (const line of ["MULTI", ...lines]) await one(...line.split(" "));
    return itemsOf(await one("EXEC"));
  };
  assert.equal(await transact("HDEL h m0", "HKEYS h"), `-${refusals.keyTooLarge}`);
  await one("WATCH", "h");
  await two("HSET", "h", "m79", "other");
  assert.equal(await transact("HLEN h"), undefined);
  await one("WATCH", "h");
  assert.deepEqual(await transact("HSET h new 1", "HLEN h"), [":1", ":81"]);
  let added = 0;
  const grow = async () => void (await two("HSET", "h", `more${added++}`, 1));
  const { found, replies } = await scanAll(one, "HSCAN", "h", grow);
  assert.deepEqual(found.filter((each) => fields.includes(String(each))).sort(), fields.sort());
  assert(replies > 1);
  assert.equal(await one("DEL", "h"), ":1");
});

test("a command ends although its indexes push each other out of their cache", async (t) => {
  const { one } = virtualRedis(t, { indexBytesMax });
  useLimits({ attributesPerSessionMax: 4, redisPageItemsMax: 2, redisSlicePages: 2 });
  const keys = members(4, "s");
  for (const key of keys) await one("SADD", key, ...members(36));
  for (const command of ["SUNION", "SINTER"]) {
    assert.deepEqual(sortedItems(await one(command, ...keys)), members(36).sort());
  }
  await one("ZADD", "z", ...members(600).flatMap((member, at) => [at, member]));
  assert.equal(await one("ZREMRANGEBYSCORE", "z", 0, 9), ":10");
  const script =
    "redis.call('zremrangebyrank', KEYS[1], 0, -2) return redis.call('zcard', KEYS[1])";
  assert.equal(await one("EVAL", script, 1, "z"), ":1");
});

test("the oldest readers of dropped indexes are disconnected at the bound", () => {
  const cached = { bytes: 90 };
  const loans = new Loans(100, (source) => source === cached);
  const dropped: string[] = [];
  const lend = (name: string, source: { bytes: number }) =>
    loans.add(source, () => dropped.push(name));
  lend("cached", cached);
  lend("ended", { bytes: 60 })();
  lend("old", { bytes: 60 });
  assert.deepEqual(dropped, []);
  lend("new", { bytes: 60 });
  assert.deepEqual([dropped, loans.bytes], [["old"], 60]);
});

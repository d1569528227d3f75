/** Hashes and sets of any size, which two nodes change at the same time. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Prng } from "../../../../../src/base/prng.ts";
import { limits } from "../../../../support/limits.ts";
import { sortedItems, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const many = (count: number, prefix = "m") => Array.from({ length: count }, (_, at) => prefix + at);

test("a member that is added while another node removes the last one stays", async (t) => {
  const { one, two, collect } = virtualRedis(t);
  await one("SADD", "index", "old");
  await one("HSET", "hash", "old", 1);
  await Promise.all([two("SADD", "index", "new"), one("SREM", "index", "old")]);
  await Promise.all([two("HSET", "hash", "new", 2), one("HDEL", "hash", "old")]);
  collect();
  for (const ask of [one, two]) {
    assert.deepEqual(sortedItems(await ask("SMEMBERS", "index")), ["new"]);
    assert.deepEqual(sortedItems(await ask("HKEYS", "hash")), ["new"]);
  }
});

test("an emptied collection does not exist, and garbage collection spares a recreated one", async (t) => {
  const { cluster, sides, one, two, collect } = virtualRedis(t);
  for (const key of ["gone", "again"]) {
    await one("SADD", key, "old");
    await one("EXPIRE", key, 1_000);
    await one("SREM", key, "old");
    assert.equal(await two("TYPE", key), "+none");
  }
  cluster.advance(limits.redisGarbageAgeMs);
  const adding = two("SADD", "again", "new");
  cluster.advance(0.01);
  sides[0].server.parts.garbage.step();
  await adding;
  collect();
  assert.deepEqual(sortedItems(await one("SMEMBERS", "again")), ["new"]);
  assert.equal(await one("TTL", "again"), ":-1");
  assert.equal(sides[1].service.count(), 1);
});

test("fields and members may be binary, long, empty, or look like internal names", async (t) => {
  const { one, two } = virtualRedis(t);
  const items = ["", "\0", "\xff\xfe", "\xc3\xa9", "j".repeat(2_000), "sessioncast.set", "3:a"];
  assert.equal(await one("HSET", "h", ...items.flatMap((item) => [item, item])), ":7");
  assert.equal(await one("SADD", "s", ...items), ":7");
  for (const item of items) assert.equal(await two("HGET", "h", item), item);
  assert.deepEqual(sortedItems(await two("HKEYS", "h")), [...items].sort());
  assert.deepEqual(sortedItems(await two("SMEMBERS", "s")), [...items].sort());
});

test("two nodes grow and churn one set at once, and it is whole on both", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  const prng = new Prng(1);
  const model = new Set<string>();
  await Promise.all([one("SADD", "s", ...many(400, "a")), two("SADD", "s", ...many(400, "b"))]);
  for (const member of [...many(400, "a"), ...many(400, "b")]) model.add(member);
  for (let round = 0; round < 60; round++) {
    const members = [...model];
    const gone = members.filter(() => prng.below(members.length) < 20);
    const added = many(25, `${round}-`);
    const [adder, remover] = round % 2 === 0 ? [one, two] : [two, one];
    const replies = await Promise.all([
      adder("SADD", "s", ...added),
      remover("SREM", "s", "-", ...gone),
    ]);
    assert.deepEqual(replies, [":25", `:${gone.length}`]);
    for (const member of gone) model.delete(member);
    for (const member of added) model.add(member);
    cluster.advance(500);
  }
  assert(cluster.converged);
  for (const ask of [one, two]) {
    assert.deepEqual(sortedItems(await ask("SMEMBERS", "s")), [...model].sort());
  }
});

test("dropping the markers of removed fields loses no concurrent write", async (t) => {
  const { cluster, sides, one, two } = virtualRedis(t);
  await one("HSET", "h", "kept", 1, "changed", 1, ...many(100).flatMap((field) => [field, 1]));
  await one("HDEL", "h", ...many(100));
  cluster.advance(limits.redisTogetherMs + 1);
  const changing = two("HSET", "h", "changed", 2);
  cluster.advance(0.01);
  await Promise.all([changing, one("HSET", "h", "new", 3)]);
  assert(cluster.converged);
  assert.deepEqual(sortedItems(await two("HVALS", "h")), ["1", "2", "3"]);
  assert.equal(sides[1].node.replica.store.peek("h")?.attributes.length, 4);
  await two("SELECT", 1);
  assert.equal(await two("EXISTS", "h"), ":0");
});

test("a field that two nodes add in different pages has one value, and is removed once", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  const fill = many(300).flatMap((field) => [field, 0]);
  const first = one("HSET", "h", ...fill, "both", "first");
  cluster.advance(0.01);
  await Promise.all([first, two("HSET", "h", "both", "second", ...fill)]);
  assert.equal(await one("HGET", "h", "both"), await two("HGET", "h", "both"));
  assert.equal(await one("HLEN", "h"), ":301");
  assert.equal(await two("HDEL", "h", "both"), ":1");
  assert.equal(await one("HEXISTS", "h", "both"), ":0");
});

for (const end of ["DEL big", "SET big 1 PX 1", "PEXPIRE big 1", "FLUSHDB", "SREM big"]) {
  test(`pages follow a renamed key, and are collected after ${end}`, async (t) => {
    const { sides, one, two, collect } = virtualRedis(t);
    await one("SADD", "s", ...many(1_000));
    await two("RENAME", "s", "big");
    collect();
    assert.equal(await one("SCARD", "big"), ":1000");
    await one(...end.split(" "), ...(end.startsWith("SREM") ? many(1_000) : []));
    collect();
    collect();
    assert.equal(sides[1].service.count(), end === "FLUSHDB" ? 1 : 0);
  });
}

test("an evicted page is fetched from a peer, and is an error once nobody has it", async (t) => {
  const { sides, one, two } = virtualRedis(t);
  const evictAll = ({ node, service }: (typeof sides)[number]) => {
    const { memory } = node.replica.store;
    memory.memoryMax = memory.chargedBytes;
    service.keys.lookUp("s", true);
    memory.memoryMax = memory.chargedBytes / 2;
    memory.memoryMax = Number.POSITIVE_INFINITY;
  };
  await one("SADD", "s", ...many(1_000));
  evictAll(sides[0]);
  assert.equal(await one("SCARD", "s"), ":1000");
  assert(sides[0].node.replica.counters.reconcile.fetches > 1);
  for (const side of sides) evictAll(side);
  assert.match(String(await two("SMEMBERS", "s")), /^-ERR a part of this key was evicted/);
  assert.equal(await two("DEL", "s"), ":1");
  assert.equal(await one("SADD", "s", "new"), ":1");
});

test("the cost per member barely grows with the size of the set", async (t) => {
  const { sides, one } = virtualRedis(t, { isLocal: true });
  const { store } = sides[0].node.replica;
  const attributesRead = async (key: string) => {
    const find = t.mock.method(store, "find");
    for (const member of many(100, "probe")) await one("SISMEMBER", key, member);
    find.mock.restore();
    return find.mock.calls.reduce((sum, { result }) => sum + (result?.attributes.length ?? 0), 0);
  };
  await one("SADD", "small", ...many(1_000));
  for (const part of ["a", "b"]) await one("SADD", "large", ...many(50_000, part));
  const [small, large] = [await attributesRead("small"), await attributesRead("large")];
  assert(large < 2 * small, `${large} attributes against ${small}`);
});

for (const [first, second, type, read, items] of [
  ["SET k v", "SADD k m", "+string", "MGET", ["v"]],
  ["ZADD k 1 z", "SADD k m", "+set", "SMEMBERS", ["m", "z"]],
  ["HSET k field v", "SADD k m", "+set", "SMEMBERS", ["m"]],
] as const) {
  test(`concurrent ${first} and ${second} give the same key on both nodes`, async (t) => {
    // Without leases the two commands meet, as they do across a partition.
    const { one, two, cluster } = virtualRedis(t, { isLocal: true });
    await Promise.all([one(...first.split(" ")), two(...second.split(" "))]);
    cluster.advance(10);
    for (const ask of [one, two]) {
      assert.equal(await ask("TYPE", "k"), type);
      assert.deepEqual(sortedItems(await ask(read, "k")), items);
    }
  });
}

test("a value that only looks like a page link is not followed", async (t) => {
  const { sides, one } = virtualRedis(t);
  const tree = "t".repeat(16);
  const store = (id: string, ...links: string[]) => {
    const attributes = links.map((link) => ({ name: `sessioncast.>${link}`, value: "\xa0" }));
    sides[0].service.create(id, attributes, { idleMs: 0, absoluteMs: 0 });
  };
  store("k", tree, "x".repeat(240));
  store(`sessioncast.tree:${tree}`, "", "0");
  for (let depth = 1; depth <= 8; depth++) {
    store(`sessioncast.page:${tree}/${"0".repeat(depth)}`, "", "0");
  }
  assert.equal(await one("HSET", "k", "f", 1), ":1");
  assert.equal(await one("RENAME", "k", "other"), "+OK");
  assert.deepEqual(sortedItems(await one("HKEYS", "other")), ["f"]);
});

for (const [key, write, end, read] of [
  ["spring:session:sessions:expirations", "ZADD # 1 a", "ZREM # a", "ZCARD #"],
  ["session:user:1", "SADD # a", "DEL #", "SCARD #"],
  ["session:user:1", "HSET # a 1", "HDEL # a", "HLEN #"],
  ["sess:claims", "HSETNX # a 1", "DEL #", "HLEN #"],
  ["sess:tries", "INCR #", "DEL #", "EXISTS #"],
] as const) {
  test(`${write} after ${end} is applied, although ${key} has a session prefix`, async (t) => {
    const { one, two, collect } = virtualRedis(t);
    const words = (line: string) => line.replace("#", key).split(" ");
    await one(...words(write));
    await one(...words(end));
    collect();
    await two(...words(write));
    assert.equal(await one(...words(read)), ":1");
  });
}

test("when two nodes rename one key at once, one gets 'no such key'", async (t) => {
  const { one, two } = virtualRedis(t);
  await one("HSET", "old", "user", "ada");
  const replies = await Promise.all([one("RENAME", "old", "a"), two("RENAME", "old", "b")]);
  assert.deepEqual(replies.sort(), ["+OK", "-ERR no such key"]);
});

test("many removals on one side of a partition undo nothing on the other", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  await one("SADD", "s", "gone", ...many(100));
  cluster.linked = () => false;
  await two("SADD", "s", "added");
  await two("SREM", "s", "gone");
  cluster.advance(1_000);
  await one("SREM", "s", ...many(100));
  cluster.advance(2 * limits.redisTogetherMs);
  await one("SADD", "s", "later");
  cluster.linked = () => true;
  cluster.advance(30_000);
  assert.deepEqual(sortedItems(await one("SMEMBERS", "s")), ["added", "later"]);
});

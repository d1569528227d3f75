/** A key ends when Redis would end it, on every node. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits } from "../../../../support/limits.ts";
import { sortedItems, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

test("a key expires at the exact millisecond on both nodes, even after a small extension [slow]", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  await one("SET", "code", 1, "EX", 20);
  cluster.advance(300);
  await two("EXPIRE", "code", 20);
  const endMs = Math.floor(cluster.now.wallMs) + 20_000;
  cluster.advance(endMs - 0.5 - cluster.now.wallMs);
  assert.deepEqual([await one("GET", "code"), await two("GET", "code")], ["1", "1"]);
  cluster.advance(0.5);
  assert.deepEqual([await one("GET", "code"), await two("GET", "code")], [null, null]);
});

for (const write of [
  "HINCRBY k f 1",
  "HSET k f 1",
  "SADD k #",
  "ZADD k # #",
  "INCR k",
  "APPEND k x",
]) {
  test(`${write} leaves the TTL alone [slow]`, async (t) => {
    const { cluster, one, two } = virtualRedis(t);
    const words = (round: number) => write.replaceAll("#", String(round)).split(" ");
    await one(...words(0));
    await one("EXPIRE", "k", 60);
    const end = await one("PEXPIRETIME", "k");
    for (let round = 1; round < 9; round++) {
      cluster.advance(6_000);
      await (round % 2 === 0 ? one : two)(...words(round));
    }
    await two("RENAME", "k", "moved");
    assert.equal(await one("PEXPIRETIME", "moved"), end);
  });
}

test("the native socket keeps the TTL of a key, unless it names an idle time", async (t) => {
  const { cluster, sides, one } = virtualRedis(t);
  const { service } = sides[0];
  await one("HSET", "k", "f", 1);
  await one("EXPIRE", "k", 60);
  const end = await one("PEXPIRETIME", "k");
  cluster.advance(10_000);
  service.patch("k", [{ name: "g", value: "\x01" }], [], undefined);
  service.touch("k", undefined);
  service.rotate("k", "new");
  assert.equal(await one("PEXPIRETIME", "new"), end);
  service.touch("new", 0);
  assert.equal(await one("TTL", "new"), ":-1");
});

test("a DEL of a missing key spares a key that another node creates afterwards", async (t) => {
  const { cluster, sides, one, two } = virtualRedis(t);
  for (const key of ["cache:menu", "job:lock", `PHPREDIS_SESSION:${idOf("a")}`]) {
    await one("DEL", key);
    await two("GET", key);
    assert.equal(await two("SET", key, "new", "EX", 600), "+OK");
    cluster.advance(1_000);
    assert.deepEqual([await one("GET", key), await two("GET", key)], ["new", "new"]);
  }
  assert.equal(sides[0].node.replica.counters.store.endedOnArrival, 0);
});

test("a DEL in a partition deletes the older key on the other side", async (t) => {
  const { cluster, one, two } = virtualRedis(t);
  cluster.linked = () => false;
  await two("SET", `sess:${idOf("a")}`, "ada");
  cluster.advance(10_000);
  await one("DEL", `sess:${idOf("a")}`);
  cluster.linked = () => true;
  cluster.advance(30_000);
  assert.deepEqual(
    [await one("GET", `sess:${idOf("a")}`), await two("GET", `sess:${idOf("a")}`)],
    [null, null],
  );
});

for (const first of ["SET k old", "SADD k old"]) {
  test(`what ${first} wrote stays expired if a peer forgets it a moment later`, async (t) => {
    const { cluster, sides, one, two } = virtualRedis(t);
    const [ahead, behind] = [sides[0].node.replica.store, sides[1].node.replica.store];
    await one(...first.split(" "));
    await one("PEXPIRE", "k", 100);
    cluster.advance(100);
    ahead.sweep(cluster.now.wallMs + limits.expirySlotMs);
    assert.deepEqual([ahead.has("k"), behind.has("k")], [false, true]);
    await one("SADD", "k", "new");
    assert.deepEqual(sortedItems(await two("SMEMBERS", "k")), ["new"]);
  });
}

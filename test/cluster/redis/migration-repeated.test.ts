/** A repeated run is exact, or says that it is not. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { each, startRedis, startSidecar } from "../../support/redis/migration-site.ts";
import type { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis();

async function hoursLeft(client: RedisClient, key: string): Promise<number> {
  return Math.round(Number(String(await client.ask("TTL", key)).replace(":", "")) / 3_600);
}

test("a shortened or first TTL carries over, in both directions", { skip }, async (t) => {
  const [{ redis, url }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  const keys = ["sess:long", "sess:endless", "spring:session:sessions:1", "sess:used"];
  const hoursIn = (client: RedisClient) => Promise.all(keys.map((key) => hoursLeft(client, key)));
  await each(redis, "SET sess:long 1 EX 36000", "SET sess:endless 1", "SET sess:used 1 EX 36000");
  await each(redis, `HSET ${keys[2]} creationTime 1`, `EXPIRE ${keys[2]} 36000`);
  assert.match(await run("import", url), /^0 copied 4 keys/);
  await each(ours, "EXPIRE sess:used 72000");
  await each(redis, ...keys.map((key) => `EXPIRE ${key} 7200`));
  assert.match(await run("import", url), /^0 copied 0 keys, .* shortened 4; 0 unchanged/);
  assert.deepEqual(await hoursIn(ours), [2, 2, 2, 2]);
  assert.match(await run("import", url), /^0 copied 0 keys, .* prolonged 0; 4 unchanged/);
  await each(ours, "EXPIRE sess:long 3600");
  assert.match(await run("export", `${url}/0`), /^0 copied 0 keys, .* shortened 1; 3 unchanged/);
  assert.deepEqual(await hoursIn(redis), [1, 2, 2, 2]);
});

test("another address of a Redis is refused, and the first one stays exact", {
  skip,
}, async (t) => {
  const [{ redis, url, port }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  await each(redis, "SET sess:stays 1", "SET sess:out 1", "SET sess:ours 1");
  await run("import", url);
  await each(redis, "DEL sess:out", "SET sess:new 1");
  await each(ours, "DEL sess:ours");
  for (const direction of ["import", "export"]) {
    const said = await run(direction, `redis://localhost:${port}/0`);
    assert.match(
      said,
      /^1 .*nothing was copied: .* another address has moved 2 of the keys in localhost/,
    );
  }
  assert.equal(await ours.ask("EXISTS", "sess:ours", "sess:new"), ":0");
  assert.match(await run("import", url), /^0 copied 1 key, removed 1, /);
});

test("a second Redis is imported, and needs --fresh once if it has the same keys", {
  skip,
}, async (t) => {
  const [one, two, { run }] = await Promise.all([startRedis(t), startRedis(t), startSidecar(t)]);
  await each(one.redis, "SET a:1 1", "SET same 1", "SET differs 1");
  await each(two.redis, "SET b:1 1", "SELECT 1", "SET a:1 1", "SELECT 0");
  await run("import", one.url);
  assert.match(await run("import", two.url), /^0 copied 2 keys/);
  await each(two.redis, "SET same 1", "SET differs 2");
  assert.match(await run("import", two.url), /^1 .*nothing was copied.*--fresh/s);
  assert.match(await run("import", two.url, "--fresh"), /^0 copied 0 keys/);
  for (const { url } of [two, one]) assert.match(await run("import", url), /^0 copied 0 keys/);
});

test("after --fresh for a second Redis, the logouts of both carry over", { skip }, async (t) => {
  const [one, two, site] = await Promise.all([startRedis(t), startRedis(t), startSidecar(t)]);
  const { ours, run } = site;
  await each(one.redis, "SET cache:menu 1", "SET sess:42 one");
  await run("import", one.url);
  await each(two.redis, "SET sess:42 two", "SET sess:two 1");
  await run("import", two.url, "--fresh");
  await each(two.redis, "SET cache:menu 1", "DEL sess:two");
  assert.match(await run("import", two.url), /^0 copied 0 keys, removed 1, /);
  await each(one.redis, "DEL sess:42", "SET later 1");
  assert.match(await run("import", one.url), /^0 copied 1 key, removed 1, /);
  assert.equal(await ours.ask("EXISTS", "sess:42", "sess:two"), ":0");
  // What another address has moved since then may be a second spelling again.
  await each(two.redis, "SET later 1");
  assert.match(await run("import", two.url), /^1 .*another address has moved 1 of the keys/);
});

test("a Redis that has failed to save, or pauses writes, is imported", { skip }, async (t) => {
  const [source, { run }] = await Promise.all([startRedis(t, "--save", "3600 1"), startSidecar(t)]);
  const { redis, url, socket } = source;
  await each(redis, "SET sess:1 1", "HSET user:1 name ada");
  // A directory in the place of the snapshot makes the save fail.
  mkdirSync(join(dirname(socket), "dump.rdb"));
  await redis.ask("BGSAVE");
  await eventually(async () => /MISCONF/.test(String(await redis.ask("PING"))), "the save fails");
  assert.match(await run("import", url), /^0 copied 2 keys/);
  await each(redis, "CLIENT PAUSE 600000 WRITE");
  assert.match(await run("import", url), /^0 .* 2 unchanged/);
  assert.match(await run("import", url, "--check"), /^0 /);
});

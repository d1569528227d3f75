/** `import` and `export` with the URL of a real Redis. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { freeTcpPort } from "../support/free-port.ts";
import { RedisClient } from "../support/redis-client.ts";
import { RedisProcess, withoutRedis } from "../support/redis-process.ts";
import { RedisSite } from "../support/redis-site.ts";
import { binPath } from "../support/sidecar-process.ts";
import { sortedItems } from "../support/virtual-redis.ts";

async function open(t: test.TestContext) {
  const port = await freeTcpPort();
  const [server, site] = await Promise.all([RedisProcess.start({ port }), RedisSite.start(1)]);
  const [redis, ours] = await Promise.all([RedisClient.connect(server.socket), site.connect(0)]);
  t.after(() => Promise.all([redis.close(), server.close(), site.close()]));
  const password = join(site.cluster.directory, "password");
  writeFileSync(password, "p@ss word\r\n");
  const run = async (...words: string[]) => {
    const options = ["--redis-socket", site.socketOf(0), "--password-file", password];
    const child = spawn(process.execPath, [binPath, ...words, ...options]);
    const [out, errors, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, "exit"),
    ]);
    return `${code} ${out}${errors}`;
  };
  return { port, redis, ours, run };
}

async function each(client: RedisClient, ...lines: string[]): Promise<void> {
  for (const line of lines) await client.ask(...line.split(" "));
}

test("keys move in, follow changes and logouts, and move back", {
  skip: withoutRedis(),
}, async (t) => {
  const { port, redis, ours, run } = await open(t);
  const url = `redis://127.0.0.1:${port}`;
  const spring = "spring:session:sessions:1";
  await redis.ask("CONFIG", "SET", "requirepass", "other");
  assert.match(await run("import", url), /^[12] .*127.0.0.1:\d+ has failed \(WRONGPASS/);
  await redis.ask("CONFIG", "SET", "requirepass", "p@ss word");
  await each(
    redis,
    "SET sess:gone 1 EX 600",
    "SET sess:both 1",
    "SET sess:out 1",
    "SET \xac\xed \xff",
  );
  await each(redis, `HSET ${spring} creationTime 1 old 1`, `EXPIRE ${spring} 600`, "RPUSH jobs 1");
  await each(
    redis,
    "SADD index a b",
    "ZADD ends 0.1 a inf b",
    "SELECT 2",
    "SET cache 1",
    "SELECT 0",
  );

  assert.equal(
    await run("import", url),
    "1 copied 8 keys, removed 0, prolonged 0; 0 unchanged, 0 newer in the target\n" +
      "sessioncast: left out 1 key of type list\n",
  );
  assert.deepEqual(
    [await ours.ask("GET", "\xac\xed"), await ours.ask("GET", "cache")],
    ["\xff", null],
  );
  assert.match(String(await ours.ask("TTL", spring)), /^:[1-6]\d\d$/);

  await each(redis, "DEL sess:gone jobs", "SET sess:both 2", "SET sess:out 2", "SREM index a");
  await each(
    redis,
    `HDEL ${spring} old`,
    `HSET ${spring} new 2`,
    "SELECT 2",
    "FLUSHDB",
    "SELECT 0",
  );
  await each(ours, "SET sess:both 3", "DEL sess:out");
  assert.equal(
    await run("import", url),
    "0 copied 2 keys, removed 2, prolonged 0; 2 unchanged, 2 newer in the target\n",
  );
  assert.deepEqual(await ours.ask("MGET", "sess:gone", "sess:both", "sess:out"), {
    type: "*",
    items: [null, "3", null],
  });
  assert.deepEqual(sortedItems(await ours.ask("HKEYS", spring)), ["creationTime", "new"]);
  assert.deepEqual(sortedItems(await ours.ask("SMEMBERS", "index")), ["b"]);

  await each(ours, "SET sess:new 1", `DEL ${spring}`, "SET other 1");
  assert.match(await run("export", url), /name the database in the URL/);
  assert.match(await run("export", `${url}/0`, "--match", "s*"), /^0 copied 1 key, removed 1,/);
  assert.deepEqual(sortedItems(await redis.ask("KEYS", "[os]*")), [
    "sess:both",
    "sess:new",
    "sess:out",
  ]);
});

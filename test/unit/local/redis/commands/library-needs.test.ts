/** Single commands without which a whole library fails. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ScanCursors } from "../../../../../src/local/redis/keyspace/scan-cursors.ts";
import { limits } from "../../../../support/limits.ts";
import { RedisClient } from "../../../../support/redis/redis-client.ts";
import type { RedisReply } from "../../../../support/redis/redis-replies.ts";
import { serveRedis } from "../../../../support/redis/served-redis.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const list = (...items: RedisReply[]): RedisReply => ({ type: "*", items });

test("PUBSUB NUMSUB counts the subscribers of all nodes that answer [slow]", async (t) => {
  const { cluster, sides, one } = virtualRedis(t, {}, { nodes: 3 });
  for (const side of [...sides, sides[1]]) await side.connect()("SUBSCRIBE", "r\xffoom");
  const everything = sides[1].connect();
  await everything("PSUBSCRIBE", "*");
  const count = () => one("PUBSUB", "NUMSUB", "r\xffoom", "none");
  assert.deepEqual(await count(), list("r\xffoom", ":3", "none", ":0"));
  await one("PUBLISH", "first", "");
  assert.deepEqual(await everything(), list("pmessage", "*", "first", ""));
  cluster.node(1).kill();
  assert.deepEqual(await count(), list("r\xffoom", ":1", "none", ":0"));
});

test("INFO counts clients, commands and bytes", async (t) => {
  const { server } = await serveRedis(t);
  const [client, waiting] = [
    await RedisClient.connect(server.path),
    await RedisClient.connect(server.path),
  ];
  t.after(() => [client.close(), waiting.close()]);
  for (const key of "abc") await client.ask("SET", key, "v".repeat(1_000));
  waiting.write("PING\r\nWAIT 1 0\r\n");
  await waiting.next();
  const info = String(await client.ask("INFO", "all"));
  for (const line of [
    ...["connected_clients:2", "blocked_clients:1", "total_connections_received:2"],
    ...["total_commands_processed:6", "total_net_input_bytes:3\\d{3}", "total_net_output_bytes:22"],
    ...["maxmemory_policy:allkeys-lru", "cmdstat_set:calls=3,usec=\\d+,usec_per_call=[\\d.]+"],
  ]) {
    assert.match(info, new RegExp(`\n${line}\r`));
  }
  assert.doesNotMatch(String(await client.ask("INFO")), /cmdstat_/);
});

test("a paused scan survives a long scan, whose last cursors stay reusable", () => {
  const cursors = new ScanCursors();
  const paused = cursors.keep("paused");
  let [before, last] = [0, 0];
  for (let page = 0; page < 2 * limits.redisCursorsMax; page++) {
    cursors.find(last);
    [before, last] = [last, cursors.keep(`page ${page}`)];
  }
  assert.equal(cursors.find(paused), "paused");
  assert.equal(cursors.find(before), `page ${2 * limits.redisCursorsMax - 2}`);
});

test("a transaction of 10 000 commands runs, and one beyond the limit is refused whole [slow]", async (t) => {
  const { sides, two } = virtualRedis(t);
  const run = async (count: number, command: string[]) =>
    (await sides[0].pipeline([["MULTI"], ...Array(count).fill(command), ["EXEC"]])).at(-1);
  await run(10_000, ["INCR", "n"]);
  assert.match(String(await run(10, ["SET", "n", "v".repeat(1_000_000)])), /^-EXECABORT/);
  assert.equal(await two("GET", "n"), "10000");
});

test("a COMMAND entry has the ten fields of Redis 7", async (t) => {
  const { one } = virtualRedis(t);
  const entry = list("mset", ":-3", list("+write"), ":1", ":-1", ":2", ...Array(4).fill(list()));
  assert.deepEqual(await one("COMMAND", "INFO", "MSET", "lpop"), list(entry, null));
});

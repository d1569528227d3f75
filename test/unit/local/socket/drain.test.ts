import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { connect } from "../../../../src/client/connect.ts";
import { drainLocalSockets } from "../../../../src/daemon/local-sockets.ts";
import { createLog } from "../../../../src/daemon/log/log.ts";
import { limits } from "../../../../src/local/socket/limits.ts";
import { RecentKeys } from "../../../../src/local/socket/recent-keys.ts";
import { SocketServer } from "../../../../src/local/socket/socket-server.ts";
import { serveFake } from "../../../support/client/local-server.ts";
import { RedisClient } from "../../../support/redis/redis-client.ts";
import { serveRedis } from "../../../support/redis/served-redis.ts";

const session = "PHPREDIS_SESSION:0123456789abcdef0123456789abcdef";
const lock = `${session}_LOCK`;

const unfinished = {
  "a transaction": { begin: ["MULTI"], end: ["EXEC"], reply: { type: "*", items: [] } },
  "a watch": { begin: ["WATCH", "k"], end: ["UNWATCH"], reply: "+OK" },
  "a session lock": { begin: ["SET", lock, "me", "NX"], end: ["DEL", lock], reply: ":1" },
};
for (const [name, { begin, end, reply }] of Object.entries(unfinished)) {
  test(`a stopping server closes idle connections, and waits for ${name} [slow]`, async (t) => {
    const { server } = await serveRedis(t);
    const busy = await RedisClient.connect(server.path);
    await busy.ask(...begin);
    const idle = await RedisClient.connect(server.path);
    await idle.ask("SET", session, "saved");
    const drained = server.drain(Number.POSITIVE_INFINITY);
    assert.equal(existsSync(server.path), false);
    await idle.ended();
    assert.deepEqual(await Promise.race([busy.ask(...end), busy.ended()]), reply);
    assert.equal(await drained, 0);
    await busy.ended();
  });
}

test("a subscriber gets messages until the last request has ended", async (t) => {
  const { server } = await serveRedis(t);
  const open = () => RedisClient.connect(server.path);
  const [subscriber, busy, idle] = [await open(), await open(), await open()];
  await subscriber.ask("GET", "k");
  await subscriber.ask("SUBSCRIBE", "logouts");
  await busy.ask("WATCH", "k");
  await idle.ask("SET", session, "saved");
  const drained = server.drain(Number.POSITIVE_INFINITY);
  await idle.ended();
  assert.equal(await busy.ask("PUBLISH", "logouts", "ada"), ":1");
  await busy.ask("UNWATCH");
  await Promise.all([drained, subscriber.ended()]);
});

test("a request that never ends is counted when the time is over", async (t) => {
  const { server } = await serveRedis(t);
  await (await RedisClient.connect(server.path)).ask("MULTI");
  assert.equal(await server.drain(0), 1);
});

test("without held sockets, clients are served until the last request has ended", async (t) => {
  const [apps, redis] = [(await serveFake(t)).server, (await serveRedis(t)).server];
  const client = await connect({ socket: apps.path, timeoutMs: 60_000 });
  t.after(() => client.close());
  const [busy, idle] = [
    await RedisClient.connect(redis.path),
    await RedisClient.connect(redis.path),
  ];
  await busy.ask("MULTI");
  await idle.ask("SET", session, "saved");
  // The drain does not run out of time, however slow the machine is.
  const drain = SocketServer.prototype.drain;
  t.mock.method(
    SocketServer.prototype,
    "drain",
    function (this: typeof apps, ...[, keepsAll]: Parameters<typeof drain>) {
      return drain.call(this, Number.POSITIVE_INFINITY, keepsAll);
    },
  );
  const log = createLog({ level: "error", now: Date.now, write: assert.fail });
  const drained = drainLocalSockets({ apps, redis, stats: undefined }, 0, { log });
  for (let count = 0; count < 3; count++) await client.count();
  assert.equal(await idle.ask("PING"), "+PONG");
  await busy.ask("EXEC");
  await drained;
  await idle.ended();
});

test("an idle client is not counted when the time is over", async (t) => {
  const { server } = await serveFake(t);
  const client = await connect({ socket: server.path, timeoutMs: 60_000 });
  t.after(() => client.close());
  assert.equal(await server.drain(0), 0);
});

test("a read counts until its save, and for longer on a connection of its own", () => {
  const kinds = { isSession: (key: string) => key === session, isHeldLock: () => false };
  const keys = new RecentKeys();
  const isBusy = (nowMs: number, firstUseMs: number, begunMs = 100) =>
    keys.isMidRequest(kinds, { begunMs, nowMs }, firstUseMs);
  assert.deepEqual([isBusy(100, 101), isBusy(101, 101)], [true, false], "before the first command");
  for (let count = 0; count < limits.drainKeysMax; count++) keys.note(session, true, 0);
  keys.note(session, false, 100);
  keys.note("cache", false, 100);
  const [graceMs, endMs] = [100 + limits.drainGraceMs, 100 + limits.drainMsMax];
  assert.deepEqual([isBusy(graceMs - 1, 0), isBusy(graceMs, 0)], [true, false]);
  assert.deepEqual([isBusy(endMs - 1, 101), isBusy(endMs, 101)], [true, false]);
  assert.deepEqual([isBusy(100, 101, 99), isBusy(100, 0, 99)], [true, false]);
  keys.note(session, true, 100);
  assert.equal(isBusy(100, 101), false);
});

test("no request of the client library crosses the close of a stopping server", async (t) => {
  const first = await serveFake(t);
  const client = await connect({ socket: first.path, timeoutMs: 60_000 });
  t.after(() => client.close());
  // The lock keeps the client until the path leads to the next server, as a held socket would.
  await client.create("lock:a", {});
  const drained = first.server.drain(Number.POSITIVE_INFINITY);
  const next = await serveFake(t, { path: first.path });
  await client.destroy("lock:a");
  const ask = async () => {
    while (next.server.counters.requests < 100) await client.count();
  };
  await Promise.all(Array.from({ length: 8 }, ask));
  assert.equal(await drained, 0);
});

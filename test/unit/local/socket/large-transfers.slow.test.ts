/** Many clients with large sessions share the buffer of one socket, and none is dropped for it. */
import { strict as assert } from "node:assert";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { Redis } from "ioredis";
import { pack } from "msgpackr";
import { connect as connectClient } from "../../../../src/client/connect.ts";
import { Verb } from "../../../../src/local/protocol/messages.ts";
import { RawClient } from "../../../support/client/raw-client.ts";
import { served } from "../../../support/client/served-client.ts";
import { limits } from "../../../support/limits.ts";
import { RedisClient } from "../../../support/redis/redis-client.ts";
import { encodeCommand } from "../../../support/redis/redis-replies.ts";
import { serveRedis } from "../../../support/redis/served-redis.ts";
import { until } from "../../../support/until.ts";

const large = Buffer.alloc(limits.sessionBytesMax - 1_000, "v");
/** Together they have more than the socket may buffer, and fit the store. */
const users = Array.from({ length: 6 }, (_, user) => `sess:user-${user}`);

function redisAt(t: TestContext, path: string): Redis {
  const redis = new Redis({ path, retryStrategy: () => null });
  t.after(() => redis.disconnect());
  return redis;
}

test("Redis clients save and read large sessions at once", async (t) => {
  const { server } = await serveRedis(t);
  const visit = async (key: string) => {
    const redis = redisAt(t, server.path);
    assert.equal(await redis.setex(key, 60, large), "OK");
    assert((await redis.getBuffer(key))?.equals(large));
  };
  await Promise.all(users.map(visit));
  const pipelined = redisAt(t, server.path);
  for (const value of await Promise.all(users.map((key) => pipelined.getBuffer(key))))
    assert(value?.equals(large));
  assert.equal(server.counters.clientsCrowdedOut, 0);
});

test("Spring saves large attributes at once, also in transactions", async (t) => {
  const { server } = await serveRedis(t);
  const visit = async (user: string) => {
    const [redis, key] = [redisAt(t, server.path), `spring:session:sessions:${user.slice(5)}`];
    const fields = { creationTime: "1", "sessionAttr:tree": large };
    await redis.multi().hset(key, fields).pexpire(key, 60_000).exec();
    assert((await redis.hgetallBuffer(key))["sessionAttr:tree"]?.equals(large));
  };
  await Promise.all(users.map(visit));
  assert.equal(server.counters.clientsCrowdedOut, 0);
});

test("a transaction may have its largest size in one command of small values", async (t) => {
  const { server } = await serveRedis(t, { heldBytesMax: limits.localHeldBytesMax / 2 });
  const fields = Array.from({ length: 1_000 }, (_, at) => [String(at), "v".repeat(9_000)]);
  const saving = redisAt(t, server.path).multi().hset("hash", fields.flat());
  const replies = await saving.hset("hash", "last", "v".repeat(300_000)).exec();
  assert.deepEqual(replies?.flat(), [null, 1_000, null, 1]);
});

test("Node clients save and read large sessions at once, also on one connection", async (t) => {
  const { client: shared, path, server } = await served(t);
  const visit = async (id: string) => {
    const client = await connectClient({ socket: path, timeoutMs: 60_000 });
    t.after(() => client.close());
    await client.create(id, { large });
    assert.deepEqual((await client.get(id))?.attributes, { large });
  };
  await Promise.all(users.map(visit));
  for (const session of await Promise.all(users.map((id) => shared.get(id))))
    assert.deepEqual(session?.attributes, { large });
  assert.equal(server.counters.clientsCrowdedOut, 0);
});

test("a pipelined read of a large session does not see the writes behind it", async (t) => {
  const { client } = await served(t);
  for (const id of ["a", "b"]) await client.create(id, { large });
  const [, second] = await Promise.all([client.get("a"), client.get("b"), client.destroy("b")]);
  assert(second !== undefined, "the read came before the destroy");
});

test("a client may send its whole pipeline before it reads a large session", async (t) => {
  const { server, service } = await serveRedis(t, { stalledMsMax: 3_600_000 });
  await redisAt(t, server.path).set("sess:large", large.subarray(0, 2_000_000));
  const sending = connect(server.path).pause();
  t.after(() => sending.destroy());
  const last = ["SET", "other", "v".repeat(900_000)];
  for (const command of [["GET", "sess:large"], ["TTL", "sess:large"], last])
    sending.write(encodeCommand(command));
  await until(() => service.get("other") !== undefined);
});

test("a large message or cache value waits for no turn", async (t) => {
  const { server } = await serveRedis(t, { stalledMsMax: 3_600_000 });
  const stalling = await RedisClient.connect(server.path);
  t.after(() => stalling.close());
  stalling.write(encodeCommand(["SET", "sess:stalled", large.toString()]).subarray(0, 2_000_000));
  await until(() => server.heldBytes >= 2_000_000);
  const [other, value] = [redisAt(t, server.path), large.subarray(0, 2_000_000)];
  await assert.rejects(other.set("cache", value), /exceeds the limit of 1048576/);
  assert.equal(await other.publish("news", value), 0);
});

test("a client that stalls its large save delays no small one, and is dropped for a large one", async (t) => {
  const { server } = await serveRedis(t, { stalledMsMax: 200 });
  const stalling = await RedisClient.connect(server.path);
  const save = encodeCommand(["SET", "sess:stalled", large.toString()]);
  stalling.write(save.subarray(0, 2_000_000));
  await until(() => server.heldBytes >= 2_000_000);
  const other = redisAt(t, server.path);
  assert.equal(await other.set("sess:small", "v"), "OK");
  assert.equal(server.clients, 2);
  assert.equal(await other.set("sess:large", large), "OK");
  await stalling.ended();
});

test("a large save begins when peers have the last one, and nobody is dropped for that wait", async (t) => {
  const stalledMsMax = 20;
  const { server, service } = await serveRedis(t, { stalledMsMax });
  const [first, second] = [redisAt(t, server.path), redisAt(t, server.path)];
  await Promise.all([first.ping(), second.ping()]);
  const { check } = service;
  service.check = (id, need) => (id === "sess:first" ? "joining" : check(id, need));
  const resolving: (() => void)[] = [];
  service.resolve = (_ids, _need, done) => void resolving.push(() => done());
  const confirming: (() => void)[] = [];
  service.replicate = (_ack, done) => confirming.push(() => done(1, true)) > 0;

  const saves = [first.set("sess:first", large)];
  await until(() => resolving.length > 0);
  saves.push(second.set("sess:second", large));
  const { heldBytes } = server;
  await until(() => server.heldBytes > heldBytes);
  // A timer that is set later, and is longer, fires after that of the turn.
  await delay(2 * stalledMsMax);
  assert.equal(server.counters.clientsDropped, 0);

  service.check = check;
  resolving.pop()?.();
  await until(() => confirming.length >= 2);
  assert.equal(service.get("sess:second"), undefined);
  await until(() => {
    for (const confirm of confirming.splice(0)) confirm();
    return service.get("sess:second") !== undefined;
  });
  for (const confirm of confirming.splice(0)) confirm();
  assert.deepEqual(await Promise.all(saves), ["OK", "OK"]);
});

test("a client that closes during its turn passes the turn on", async (t) => {
  const { server } = await serveRedis(t, { stalledMsMax: 3_600_000 });
  const other = redisAt(t, server.path);
  await other.set("sess:large", large);
  for (const command of [
    encodeCommand(["SET", "sess:gone", large.toString()]).subarray(0, 2_000_000),
    encodeCommand(["GET", "sess:large"]),
  ]) {
    const leaving = connect(server.path).pause();
    leaving.write(command);
    await until(() => server.heldBytes > limits.smallRecordBytesMax);
    const [saved, read] = [other.set("sess:large", large), other.getBuffer("sess:large")];
    leaving.destroy();
    assert.deepEqual([await saved, (await read)?.length], ["OK", large.length]);
  }
});

test("a client that names protocol version 2 is served like any other", async (t) => {
  const { client, path } = await served(t);
  await client.create("large", { large });
  const raw = await RawClient.connect(t, path);
  await raw.ask([1, Verb.hello, 2]);
  const ask = async (...request: unknown[]) => (await raw.ask([2, ...request])) as unknown[];
  assert.equal((await ask(Verb.patch, "large", { a: pack(1) }, []))[1], 0);
  const reply = await ask(Verb.get, "large");
  assert(reply[1] === 0 && pack(reply).length > large.length);
});

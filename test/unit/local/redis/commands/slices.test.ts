/** Long commands leave turns to others, and what their own client sees of that. */
import { strict as assert } from "node:assert";
import type { Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import type { Resolved } from "../../../../../src/core/reads/doubts.ts";
import { RedisServer } from "../../../../../src/local/redis/server/redis-server.ts";
import type { SessionService } from "../../../../../src/local/service.ts";
import { FakeSocket } from "../../../../support/client/fake-socket.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { useLimits } from "../../../../support/limits.ts";
import { allReplies, encodeCommand, ReplyReader } from "../../../../support/redis/redis-replies.ts";
import { sortedItems } from "../../../../support/redis/virtual-redis.ts";
import { LoneReplica } from "../../../../support/replica/lone-replica.ts";
import { loneService } from "../../../../support/replica/lone-service.ts";

const names = (count: number) => Array.from({ length: count }, (_, at) => `n${at}`);
const all = names(40);
const pairs = all.flatMap((name) => [name, "1"]);
const scored = all.flatMap((name) => ["1", name]);

function served(
  t: TestContext,
  changes: (real: SessionService) => Partial<SessionService> = () => ({}),
) {
  useLimits({ redisAtOnceMax: 8, redisPieceItems: 4, redisSliceItems: 4, redisSliceIds: 4 });
  const lone = new LoneReplica();
  lone.settle();
  const real = loneService(lone);
  const service = { ...real, ...changes(real) };
  const server = new RedisServer({ path: "", service });
  t.after(() => server.close());
  const connect = () => {
    const socket = new FakeSocket(true, () => {});
    const replies = new ReplyReader();
    server.accept(socket as unknown as Socket);
    const send = (command: readonly string[]) => socket.emit("data", encodeCommand(command));
    const poll = () => {
      for (const chunk of socket.taken.splice(0)) replies.feed(chunk);
      return replies.next();
    };
    const next = async () => {
      for (let left = 10_000; left > 0; left--, await turn()) {
        const reply = poll();
        if (reply !== undefined) return reply;
      }
      assert.fail("no reply");
    };
    const ask = (...command: string[]) => {
      send(command);
      return next();
    };
    return { socket, send, poll, next, ask };
  };
  return { server, service, one: connect(), two: connect() };
}

test("another client is served many times during each long command, unless it is in MULTI", async (t) => {
  const { one, two } = served(t);
  for (const command of [
    ["MSET", ...pairs],
    ...["MGET", "EXISTS", "TOUCH"].map((name) => [name, ...all]),
    ["KEYS", "*"],
    ["DBSIZE"],
    ...["DEL", "UNLINK"].map((name) => [name, ...all]),
    ["SADD", "s", ...all],
    ["HSET", "h", ...pairs],
    ["ZADD", "z", ...scored],
    ...["SMEMBERS s", "SSCAN s 0", "HGETALL h", "HKEYS h", "ZRANGE z 0 -1"].map((line) =>
      line.split(" "),
    ),
    ...["SMISMEMBER s", "HMGET h", "SREM s", "HDEL h"].map((line) => [...line.split(" "), ...all]),
    ["ZREMRANGEBYRANK", "z", "0", "-1"],
  ]) {
    one.send(command);
    let turns = 0;
    for (; one.poll() === undefined; turns++, await turn())
      assert.equal(await two.ask("PING"), "+PONG");
    assert(turns >= 8, `${command[0]} has taken ${turns} turns`);
  }
  for (const command of [["MULTI"], ["MSET", ...pairs], ["KEYS", "*"]]) await one.ask(...command);
  await turn();
  one.send(["EXEC"]);
  assert.equal(await two.ask("EXISTS", "n0", "n39"), ":2");
});

test("one DEL accepts 70 000 long keys in socket-sized chunks [slow]", async (t) => {
  const { service, one } = served(t);
  useLimits({});
  const keys = names(700).map((name) => name.padStart(100, "cache::"));
  await one.ask("MSET", ...keys.flatMap((key) => [key, "1"]));
  const bytes = encodeCommand(["DEL", ...keys.flatMap((key) => new Array(100).fill(key))]);
  for (let at = 0; at < bytes.length; at += 65_536)
    one.socket.emit("data", bytes.subarray(at, at + 65_536));
  assert.equal(await one.next(), ":700");
  assert.equal(service.count(), 0);
});

test("a long reply is a snapshot, and messages and later replies come behind it", async (t) => {
  const { one, two } = served(t);
  await one.ask("HELLO", "3");
  await one.ask("SUBSCRIBE", "news");
  await two.ask("SADD", "s", ...all);
  one.send(["SMEMBERS", "s"]);
  one.send(["SCARD", "s"]);
  await two.ask("PUBLISH", "news", "text");
  await two.ask("DEL", "s");
  assert.deepEqual(sortedItems(await one.next()), [...all].sort());
  assert.deepEqual(await one.next(), { type: ">", items: ["message", "news", "text"] });
  assert.equal(await one.next(), ":0");
});

test("removing a range spares a member whose score changes meanwhile", async (t) => {
  const { one, two } = served(t);
  await two.ask("ZADD", "z", ...scored);
  one.send(["ZREMRANGEBYSCORE", "z", "0", "1"]);
  assert.equal(await two.ask("ZADD", "z", "2", "n9"), ":0");
  assert.equal(await one.next(), ":39");
  assert.deepEqual(sortedItems(await two.ask("ZRANGE", "z", "0", "-1")), ["n9"]);
});

test("the reply waits until the peers have every slice", async (t) => {
  const barriers: ((peers: number) => void)[] = [];
  const { service, one } = served(t, () => ({
    replicate: (_, done) => barriers.push((peers) => done(peers, true)) > 0,
  }));
  one.send(["MSET", ...pairs]);
  one.send(["SET", "next", "1"]);
  for (let left = 100; left > 0 && service.count() <= all.length; left--) await turn();
  for (const confirm of barriers.slice(1)) confirm(1);
  assert.equal(one.poll(), undefined);
  barriers[0]?.(1);
  assert.deepEqual(allReplies(Buffer.concat(one.socket.taken)), ["+OK", "+OK"]);
});

test("each slice waits for its own keys, and an error says whether some slices ran", async (t) => {
  let doubted = "";
  const asked: number[] = [];
  const { server, service, one } = served(t, () => ({
    check: (id) => (id === doubted ? "evicted" : undefined),
    resolve: (ids, _, done: Resolved) => {
      asked.push(ids.length);
      setImmediate(done, "evicted");
    },
  }));
  await one.ask("MSET", ...pairs);
  doubted = "n0";
  assert.match(String(await one.ask("DEL", ...all)), /^-TRYAGAIN nothing was done/);
  doubted = "n20";
  assert.match(String(await one.ask("EXISTS", ...all)), /^-TRYAGAIN nothing was done/);
  assert.match(String(await one.ask("DEL", ...all)), /^-ERR only the first part .*: TRYAGAIN this/);
  assert.deepEqual([service.count(), server.counters.refusals.partlyDone], [20, 1]);
  assert.deepEqual(asked, [4, 4, 4]);
});

test("a long command goes on when its client has closed", async (t) => {
  const { server, service, one } = served(t);
  await one.ask("MSET", ...pairs);
  one.send(["DEL", ...all]);
  one.socket.destroy();
  one.socket.emit("close");
  for (let left = 100; left > 0 && server.clients > 1; left--) await turn();
  assert.deepEqual([service.count(), server.clients], [0, 1]);
});

test("the first save of a Spring session is not sliced, whatever its first field", async (t) => {
  const { one } = served(t);
  const fields = all.flatMap((name) => [`sessionAttr:${name}`, "1"]);
  await one.ask("HSET", `spring:session:sessions:${idOf("a")}`, ...fields, "creationTime", "1");
  assert.equal(await one.ask("HLEN", `spring:session:sessions:${idOf("a")}`), ":41");
});

test("the slices of a write to a large set share few pages", async (t) => {
  const { service, one } = served(t);
  useLimits({});
  const edit = t.mock.method(service.keys, "edit");
  await one.ask("SADD", "s", ...names(3_000));
  const edits = edit.mock.callCount();
  assert(edits < 2 * service.count(), `${edits} writes to ${service.count()} records`);
});

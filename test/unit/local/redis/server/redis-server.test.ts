/** The socket for clients of Redis, over one replica. */
import { strict as assert } from "node:assert";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { test } from "node:test";
import { doubts, type Resolved } from "../../../../../src/core/reads/doubts.ts";
import { inCheckout } from "../../../../support/checkout.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits } from "../../../../support/limits.ts";
import { RedisClient } from "../../../../support/redis/redis-client.ts";
import {
  encodeCommand,
  type RedisReply,
  ReplyReader,
} from "../../../../support/redis/redis-replies.ts";
import { serveRedis } from "../../../../support/redis/served-redis.ts";
import { eventually } from "../../../../support/until.ts";

const list = (...items: RedisReply[]): RedisReply => ({ type: "*", items });

async function connected(t: test.TestContext, path: string): Promise<RedisClient> {
  const client = await RedisClient.connect(path);
  t.after(() => client.close());
  return client;
}

test("inline commands are accepted", async (t) => {
  const { server } = await serveRedis(t);
  const client = await connected(t, server.path);
  client.write('PING\r\n\r\nset \'a b\' "c\\x00\\n"\nGET "a b"\n');
  assert.deepEqual([await client.next(), await client.next()], ["+PONG", "+OK"]);
  assert.equal(await client.next(), "c\x00\n");
});

test("CLIENT INFO has the fields that libraries parse as numbers", async (t) => {
  const { server } = await serveRedis(t);
  const info = ` ${await (await connected(t, server.path)).ask("CLIENT", "INFO")}`;
  const names = "id age idle db sub psub multi qbuf qbuf-free obl argv-mem oll omem tot-mem";
  for (const name of names.split(" ")) assert.match(info, new RegExp(` ${name}=-?\\d+\\s`));
});

test("malformed input closes the connection with an error", async (t) => {
  const { server } = await serveRedis(t);
  for (const [bytes, fault] of [
    ["*x\r\n", "invalid multibulk length"],
    ["*1\r\n+PING\r\n", "expected '$', got '+'"],
    ["*1\r\n$99999999\r\n", "invalid bulk length"],
    ["PING 'a\r\n", "unbalanced quotes in request"],
  ] as const) {
    const client = await connected(t, server.path);
    client.write(`PING\r\n${bytes}PING\r\n`);
    assert.equal(await client.next(), "+PONG");
    assert.equal(await client.next(), `-ERR Protocol error: ${fault}`);
    await client.ended();
  }
  assert.equal(server.counters.refusals.protocolError, 4);
});

test("a client over the connection limit gets an error", async (t) => {
  const { server } = await serveRedis(t, { clientsMax: 1 });
  const first = await connected(t, server.path);
  assert.equal(await first.ask("PING"), "+PONG");
  const second = await connected(t, server.path);
  assert.equal(await second.next(), "-ERR max number of clients reached");
  await second.ended();
  assert.equal(await first.ask("PING"), "+PONG");
});

test("each of many clients gets its own replies, even if it reads late", async (t) => {
  const { server } = await serveRedis(t);
  const clients: RedisClient[] = [];
  while (clients.length < 2 * limits.redisDirectClientsMax) {
    clients.push(await connected(t, server.path));
  }
  const [first] = clients as [RedisClient];
  const valueAt = (place: number) => `${place}`.repeat(place === 0 ? 50_000 : 700 * place);
  for (const place of clients.keys()) await first.ask("SET", `k${place}`, valueAt(place));
  const late = connect(server.path);
  t.after(() => late.destroy());
  const lateReplies = 20;
  late.write(Buffer.concat(Array(lateReplies).fill(encodeCommand(["GET", "k0"]))));
  for (let round = 0; round < 20; round++) {
    const asked = clients.map(async (client, place) => {
      client.write(encodeCommand(["PING"]));
      assert.equal(await client.ask("GET", `k${place}`), "+PONG");
      assert.equal(await client.next(), valueAt(place));
    });
    await Promise.all(asked);
  }
  const replies = new ReplyReader();
  late.on("data", (chunk: Buffer) => replies.feed(chunk));
  for (let left = lateReplies; left > 0;) {
    const reply = replies.next();
    if (reply === undefined) await once(late, "data");
    else {
      assert.equal(reply, valueAt(0));
      left -= 1;
    }
  }
});

test("the keys of a pipeline do not affect later commands", async (t) => {
  const { server } = await serveRedis(t);
  const client = await connected(t, server.path);
  client.write(Buffer.concat(Array(3).fill(encodeCommand(["GET", "a"]))));
  for (let left = 3; left > 0; left--) assert.equal(await client.next(), null);
  const keys = Array.from({ length: 2 * limits.localRequestsAheadMax }, (_, place) => `k${place}`);
  for (const key of keys) await client.ask("SET", key, key);
  for (const key of keys) assert.equal(await client.ask("GET", key), key);
  assert.equal(await client.ask("DBSIZE"), `:${keys.length}`);
});

for (const [doubt, reply, counter] of [
  ["joining", "-LOADING this node does not have all sessions yet", "stillJoining"],
  ["below_minimum", "-LOADING this node reaches fewer nodes than gossip.nodesMin", "stillJoining"],
  ["behind", `-TRYAGAIN nothing was done: ${doubts.behind}`, "peersSilent"],
  ["evicted", `-TRYAGAIN nothing was done: ${doubts.evicted}`, "peersSilent"],
] as const) {
  test(`a waiting command keeps its order, and reports the doubt "${doubt}"`, async (t) => {
    const { service } = await serveRedis(t);
    const waiting: Resolved[] = [];
    service.check = (id) => (id === "elsewhere" ? doubt : undefined);
    service.resolve = (_ids, _need, done) => void waiting.push(done);
    const { server } = await serveRedis(t, { service });
    const client = await connected(t, server.path);
    for (const command of [["PING"], ["GET", "elsewhere"], ["ECHO", "after"]]) {
      client.write(encodeCommand(command));
    }
    assert.equal(await client.next(), "+PONG");
    await eventually(async () => waiting.length === 1, "peers are asked");
    waiting[0]?.(doubt);
    assert.deepEqual([await client.next(), await client.next()], [reply, "after"]);
    assert.equal(server.counters.refusals[counter], 1);
  });
}

test("a transaction runs atomically or not at all", async (t) => {
  const { server } = await serveRedis(t);
  const [one, other] = [await connected(t, server.path), await connected(t, server.path)];
  assert.equal(await one.ask("MULTI"), "+OK");
  assert.equal(await one.ask("INCR", "n"), "+QUEUED");
  assert.equal(await other.ask("GET", "n"), null);
  assert.equal(await one.ask("HGET", "n", "f"), "+QUEUED");
  const wrongType = "-WRONGTYPE Operation against a key holding the wrong kind of value";
  assert.deepEqual(await one.ask("EXEC"), list(":1", wrongType));
  await one.ask("WATCH", "n");
  await other.ask("INCR", "n");
  await one.ask("MULTI");
  await one.ask("SET", "n", "0");
  assert.equal(await one.ask("EXEC"), null);
  await one.ask("MULTI");
  assert.match(String(await one.ask("NONSENSE")), /^-ERR unknown command 'NONSENSE'/);
  assert.match(String(await one.ask("EXEC")), /^-EXECABORT/);
  assert.equal(await other.ask("GET", "n"), "2");
});

test("subscribers receive messages and events for removed keys [slow]", async (t) => {
  const { server, lone } = await serveRedis(t);
  const [listener, other] = [await connected(t, server.path), await connected(t, server.path)];
  await other.ask("CONFIG", "SET", "notify-keyspace-events", "Egx");
  assert.deepEqual(await listener.ask("SUBSCRIBE", "news"), list("subscribe", "news", ":1"));
  const pattern = "__keyevent@0__:*";
  assert.deepEqual(await listener.ask("PSUBSCRIBE", pattern), list("psubscribe", pattern, ":2"));
  assert.equal(await other.ask("PUBLISH", "news", "hello"), ":1");
  assert.deepEqual(await listener.next(), list("message", "news", "hello"));
  assert.deepEqual(await listener.ask("PING"), list("pong", ""));
  assert.match(String(await listener.ask("GET", "k")), /^-ERR only subscriptions/);
  await other.ask("SET", "k", "v");
  await other.ask("SET", "l", "v", "PX", "1");
  await other.ask("DEL", "k");
  const ended = (event: string, key: string) =>
    list("pmessage", pattern, `__keyevent@0__:${event}`, key);
  assert.deepEqual(await listener.next(), ended("del", "k"));
  await eventually(async () => {
    lone.tick();
    return lone.replica.counters.store.expired > 0;
  }, "the other key has expired");
  assert.deepEqual(await listener.next(), ended("expired", "l"));
});

test("after a logout a plain write is applied only if the id may be reused", async (t) => {
  const { server } = await serveRedis(t);
  const [slow, other] = [await connected(t, server.path), await connected(t, server.path)];
  const writes = [
    ["SET", "v"],
    ["SETEX", "9", "v"],
    ["SET", "v", "EX", "9"],
  ] as const;
  const afterLogout = async (key: string, isAsked: boolean) => {
    const kept: boolean[] = [];
    for (const [name = "", ...rest] of writes) {
      await other.ask("SET", key, "session", "NX");
      await slow.ask("GET", key);
      await other.ask("DEL", key);
      if (isAsked) await slow.ask("GET", key);
      assert.equal(await slow.ask(name, key, ...rest), "+OK");
      kept.push((await other.ask("GET", key)) === "v");
      // What was made on purpose counts in any case.
      await other.ask("SET", key, "new", "NX");
      assert.notEqual(await other.ask("GET", key), null);
      await other.ask("DEL", key);
    }
    assert.equal(new Set(kept).size, 1, key);
    return kept[0];
  };
  const ids = (prefix: string, end = "") =>
    [prefix + idOf(1) + end, prefix + idOf(2) + end] as [string, string];
  const [a, b] = ids("scs:session:");
  assert.deepEqual([await afterLogout(a, false), await afterLogout(b, true)], [false, false]);
  const [c, d] = ids("PHPREDIS_SESSION:");
  assert.deepEqual([await afterLogout(c, false), await afterLogout(d, true)], [false, true]);
  const [e, f] = ids("PHPREDIS_SESSION:", "_LOCK");
  assert.deepEqual([await afterLogout(e, false), await afterLogout(f, true)], [true, true]);
  const [g, h] = ids("cache:");
  assert.deepEqual([await afterLogout(g, false), await afterLogout(h, true)], [true, true]);
});

test("for a library with a pool, a miss on one connection lets another recreate the session", async (t) => {
  const { server } = await serveRedis(t);
  const [one, other] = [await connected(t, server.path), await connected(t, server.path)];
  for (const key of [`session_${"A2".repeat(26)}`, `session:${"B7".repeat(52)}`]) {
    await one.ask("SET", key, "old");
    await one.ask("DEL", key);
    assert.equal(await one.ask("SETEX", key, "9", "late"), "+OK");
    assert.equal(server.counters.lateWrites, 1);
    assert.equal(await one.ask("GET", key), null);
    assert.equal(await other.ask("SETEX", key, "9", "new"), "+OK");
    assert.equal(await one.ask("GET", key), "new");
    server.counters.lateWrites = 0;
  }
});

test("field writes do not bring back a destroyed hash", async (t) => {
  const { server } = await serveRedis(t);
  const client = await connected(t, server.path);
  const save = ["HMSET", `spring:session:sessions:${idOf("1")}`, "creationTime", "1"];
  assert.equal(await client.ask(...save), "+OK");
  assert.equal(await client.ask("DEL", `spring:session:sessions:${idOf("1")}`), ":1");
  assert.equal(await client.ask(...save), "+OK");
  assert.equal(await client.ask("EXISTS", `spring:session:sessions:${idOf("1")}`), ":0");
});

test("a late change of a Spring session does not create a partial session", async (t) => {
  const { server } = await serveRedis(t);
  const client = await connected(t, server.path);
  const key = `spring:session:sessions:${idOf("1")}`;
  assert.equal(await client.ask("HMSET", key, "lastAccessedTime", "2"), "+OK");
  assert.equal(await client.ask("EXISTS", key), ":0");
  await client.ask("HMSET", key, "creationTime", "1");
  await client.ask("HMSET", key, "lastAccessedTime", "2");
  assert.equal(await client.ask("HLEN", key), ":2");
});

test("an empty save after a miss does not overwrite a session that arrived meanwhile", async (t) => {
  const { server } = await serveRedis(t);
  const [early, other] = [await connected(t, server.path), await connected(t, server.path)];
  const key = `PHPREDIS_SESSION:${idOf("1")}`;
  assert.equal(await early.ask("GET", key), null);
  await other.ask("SETEX", key, "9", "user");
  assert.equal(await early.ask("SETEX", key, "9", ""), "+OK");
  assert.equal(await early.ask("GET", key), "user");
  // Who has seen the session may empty it.
  assert.equal(await early.ask("SETEX", key, "9", ""), "+OK");
  assert.equal(await early.ask("GET", key), "");
});

test("the manual lists all commands and no others", async (t) => {
  const { server } = await serveRedis(t);
  const client = await connected(t, server.path);
  const reply = await client.ask("COMMAND");
  assert(reply !== null && typeof reply !== "string");
  const served = reply.items.map((item) => {
    assert(item !== null && typeof item !== "string");
    return String(item.items[0]).toUpperCase();
  });
  const page = readFileSync(inCheckout("config/manual/reference/redis-commands.md"), "utf8");
  const [, list = ""] = /^## Supported commands\n(.*?)^## /ms.exec(page) ?? [];
  const listed = [...list.matchAll(/`([A-Z_ ]+)`/g)].flatMap(([, names = ""]) => names.split(" "));
  assert.deepEqual(listed.sort(), served.sort());
});

test("a scan shows every key once, however small its pages are", async (t) => {
  const { server } = await serveRedis(t);
  const client = await connected(t, server.path);
  const keys = Array.from({ length: 55 }, (_, index) => `sess:${100 + index}`);
  for (const key of [...keys, "other"]) await client.ask("SET", key, "v");
  const found: RedisReply[] = [];
  let cursor: RedisReply = "0";
  do {
    const reply = await client.ask("SCAN", String(cursor), "MATCH", "sess:*", "COUNT", "10");
    assert(reply !== null && typeof reply !== "string");
    const [next = null, page] = reply.items;
    assert(page !== null && typeof page === "object");
    found.push(...page.items);
    cursor = next;
  } while (cursor !== "0");
  assert.deepEqual(found, keys);
  assert.match(String(await client.ask("SCAN", "999")), /^-ERR this scan is too old/);
});

for (const [unsentBytesMax, bytes] of [
  [1_000, 500_000],
  [100_000, 2_000],
] as const) {
  test(`replies of ${bytes} bytes wait for a client that does not read, and all arrive [slow]`, async (t) => {
    const { server } = await serveRedis(t, { unsentBytesMax });
    const client = await connected(t, server.path);
    await client.ask("SET", "large", "x".repeat(bytes));
    const reads = Array.from({ length: 100 }, () => encodeCommand(["GET", "large"]));
    client.write(Buffer.concat([...reads, encodeCommand(["PING"])]));
    for (let count = 0; count < 100; count++) {
      assert.equal(String(await client.next()).length, bytes);
    }
    assert.equal(await client.next(), "+PONG");
  });
}

test("commands run even if the client disconnects without reading replies", async (t) => {
  const { server } = await serveRedis(t);
  const hasty = await connected(t, server.path);
  await hasty.ask("PING");
  hasty.write(`${"INCR n\r\n".repeat(1_000)}SUBSCRIBE news\r\n`);
  hasty.close();
  await eventually(() => server.clients === 0, "the connection is gone");
  const client = await connected(t, server.path);
  assert.equal(await client.ask("GET", "n"), "1000");
  assert.equal(await client.ask("PUBLISH", "news", "anybody?"), ":0");
});

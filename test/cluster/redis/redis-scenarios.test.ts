/**
 * What users of session stores in Redis suffer from, on two sidecars, with the commands that the
 * session libraries send.
 */
import { strict as assert } from "node:assert";
import { after, test } from "node:test";
import { idOf } from "../../support/generators/session-id.ts";
import { limits } from "../../support/limits.ts";
import type { RedisClient } from "../../support/redis/redis-client.ts";
import type { RedisReply } from "../../support/redis/redis-replies.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

const list = (...items: RedisReply[]): RedisReply => ({ type: "*", items });
const none = [null, null];

function itemsOf(reply: RedisReply | undefined): RedisReply[] {
  assert(typeof reply === "object" && reply !== null, `a list and not ${String(reply)}`);
  return reply.items;
}

const spring = "spring:session:sessions:";
const springKey = (name: string) => spring + idOf(name);
const springIndex =
  "spring:session:index:org.springframework.session.FindByIndexNameSessionRepository." +
  "PRINCIPAL_NAME_INDEX_NAME:";

/** The first save of a session by Spring. */
async function springLogin(client: RedisClient, id: string, user: string): Promise<void> {
  const times = ["lastAccessedTime", "1", "maxInactiveInterval", "1800", "creationTime", "1"];
  await client.ask("HMSET", springKey(id), ...times, "sessionAttr:user", user);
  await client.ask("PEXPIREAT", springKey(id), String(Date.now() + 1_800_000));
}

/** Spring saves only what a request has changed. */
async function springRequest(client: RedisClient, id: string, name: string): Promise<void> {
  await client.ask("EXISTS", springKey(id));
  await client.ask("HMSET", springKey(id), "lastAccessedTime", "2", `sessionAttr:${name}`, "new");
  await client.ask("PEXPIREAT", springKey(id), String(Date.now() + 1_800_000));
}

const site = await RedisSite.start(2);
after(() => site.close());
const [one, two] = [await site.connect(0), await site.connect(1)];

test("parallel writes to one session on two nodes are all kept", async () => {
  await springLogin(one, "parallel", "ada");
  await site.cluster.converged();
  await Promise.all([
    springRequest(one, "parallel", "cart"),
    springRequest(two, "parallel", "language"),
  ]);
  const names = ["user", "cart", "language"].map((name) => `sessionAttr:${name}`);
  const all = list("ada", "new", "new");
  assert.deepEqual(await site.settled("HMGET", springKey("parallel"), ...names), [all, all]);
});

test("a user stays logged out, though slow requests save the session afterwards", async () => {
  const php = `PHPREDIS_SESSION:${idOf("logout")}`;
  const saves = [
    ["SET", `sess:${idOf("logout")}`, '{"cookie":{"originalMaxAge":null}}', "EX", "1800"],
    ["SETEX", php, "1440", "ada"],
    ["HMSET", springKey("logout"), "creationTime", "1", "sessionAttr:user", "ada"],
  ] as const;
  for (const save of saves) await one.ask(...save);
  await site.cluster.converged();
  const logout = await site.connect(0);
  for (const save of saves) {
    const [command, key] = save;
    const read = command === "HMSET" ? "HGETALL" : "GET";
    assert.notEqual(await one.ask(read, key), null);
    assert.notEqual(await two.ask(read, key), null);
    assert.equal(await logout.ask("DEL", key), ":1");
    assert.deepEqual(await Promise.all([one.ask(...save), two.ask(...save)]), ["+OK", "+OK"]);
    assert.deepEqual(await site.settled("EXISTS", key), [":0", ":0"], key);
  }
  // PHP logs in again under the same id. Locks and caches come and go at any time.
  assert.equal(await two.ask("GET", php), null);
  assert.equal(await two.ask("SETEX", php, "1440", "grace"), "+OK");
  assert.deepEqual(await site.settled("GET", php), ["grace", "grace"]);
  for (const save of [
    ["SET", `${php}_LOCK`, "grace", "NX", "PX", "100000"],
    ["SETEX", "laravel_cache:menu", "600", "grace"],
  ] as const) {
    const [, key] = save;
    assert.equal(await one.ask(...save), "+OK");
    assert.equal(await one.ask("DEL", key), ":1");
    assert.equal(await one.ask(...save), "+OK");
    assert.deepEqual(await site.settled("GET", key), ["grace", "grace"], key);
  }
});

test("requests that only extend a session change only its expiry, on all nodes", async () => {
  const key = `sess:${idOf("extended")}`;
  const extend = ["EXPIRE", key, "1800"];
  await one.ask("SET", key, "old", "EX", "1800");
  await site.cluster.converged();
  const end = String(Date.now() + 1_800_500);
  assert.equal(await two.ask("PEXPIREAT", key, end), ":1");
  assert.deepEqual(await site.settled("PEXPIRETIME", key), [`:${end}`, `:${end}`]);
  await Promise.all([one.ask("SET", key, "new", "EX", "1800"), two.ask(...extend)]);
  assert.deepEqual(await site.settled("GET", key), ["new", "new"]);
  await Promise.all([one.ask("DEL", key), two.ask(...extend)]);
  assert.deepEqual(await site.settled("GET", key), none);
  assert.equal(await two.ask(...extend), ":0");
});

test("no session, and no part of one, outlives its TTL", async () => {
  for (const over of ["0", "-1"]) {
    const key = `sess:time${over}`;
    await one.ask("SET", key, "ada", "EX", "1800");
    assert.equal(await one.ask("EXPIRE", key, over), ":1");
    assert.equal(await one.ask("GET", key), null);
  }
  const cached = "cache:time";
  await one.ask("SET", cached, "ada", "EX", "1800");
  await one.ask("SET", cached, "ada", "KEEPTTL");
  assert.notEqual(await one.ask("TTL", cached), ":-1");
  await one.ask("SET", cached, "ada");
  assert.equal(await one.ask("TTL", cached), ":-1");
  // tower-sessions saves a session that is over already.
  assert.equal(await one.ask("SET", cached, "ada", "EXAT", "1", "XX"), "+OK");
  assert.equal(await one.ask("GET", cached), null);
  // A request of Spring began before the end of its session.
  await springLogin(one, "time", "ada");
  await one.ask("PEXPIRE", springKey("time"), "1");
  await eventually(async () => (await one.ask("EXISTS", springKey("time"))) === ":0", "its end");
  const late = ["lastAccessedTime", "2", "sessionAttr:cart", "new"];
  assert.equal(await one.ask("HMSET", springKey("time"), ...late), "+OK");
  assert.deepEqual(await site.settled("HGETALL", springKey("time")), [list(), list()]);
});

test("a redirect to the other node finds the new session, though PHP came too early", async () => {
  const key = `PHPREDIS_SESSION:${idOf("redirect")}`;
  const early = await site.connect(1);
  assert.equal(await early.ask("GET", key), null);
  await one.ask("SETEX", key, "1440", "ada");
  // It has found no session, and saves an empty one.
  await early.ask("SETEX", key, "1440", "");
  assert.deepEqual(await site.settled("GET", key), ["ada", "ada"]);
});

test("a visitor without any data keeps the id", async () => {
  const key = `PHPREDIS_SESSION:${idOf("empty")}`;
  assert.equal(await one.ask("GET", key), null);
  await one.ask("SETEX", key, "1440", "");
  assert.deepEqual(await site.settled("EXISTS", key), [":1", ":1"]);
  assert.deepEqual(await site.settled("GET", key), ["", ""]);
});

test("a list has each session of an app once, while others are written", async () => {
  const ids = Array.from({ length: 250 }, (_, number) => `shop:sess:${1_000 + number}`);
  for (const [number, id] of ids.entries()) {
    await one.ask("SET", id, "ada", "EX", "1800");
    for (const other of ["shop:cart:", "shop:sesame:", "zoo:sess:"]) {
      await two.ask("SET", `${other}${number}`, "ada", "EX", "1800");
    }
  }
  await site.cluster.converged();
  const found: RedisReply[] = [];
  let cursor = "0";
  do {
    const scan = ["SCAN", cursor, "MATCH", "shop:sess:*", "COUNT", "100"];
    const [next, page] = itemsOf(await two.ask(...scan));
    found.push(...itemsOf(page));
    cursor = String(next);
    await one.ask("SET", `shop:cart:during-${found.length}`, "ada", "EX", "1800");
    await two.ask("SET", `shop:sesame:during-${found.length}`, "ada", "EX", "1800");
    await two.ask("SET", String(found[0]), "grace", "EX", "1800");
  } while (cursor !== "0");
  assert.deepEqual(found.sort(), ids);
});

test("a user who logs in on two nodes at once can log out everywhere", async () => {
  const users = Array.from({ length: 20 }, (_, user) => `${springIndex}user-${user}`);
  for (const index of users) {
    await Promise.all([one.ask("SADD", index, "id-1"), two.ask("SADD", index, "id-2")]);
    await Promise.all([
      one.ask("HSET", `${index}-h`, "a", ""),
      two.ask("HSET", `${index}-h`, "b", ""),
    ]);
  }
  for (const index of users) {
    for (const members of await site.settled("SMEMBERS", index)) {
      assert.deepEqual(itemsOf(members).sort(), ["id-1", "id-2"], index);
    }
    assert.deepEqual(await site.settled("HLEN", `${index}-h`), [":2", ":2"], index);
  }
});

test("a user's sessions that ended while the app of one node was down are not listed", async () => {
  const index = `${springIndex}ada`;
  const app = await site.connect(1);
  const events = ["del", "expired"].map((event) => `__keyevent@0__:${event}`);
  await app.ask("SUBSCRIBE", ...events);
  await app.next();
  // Spring keeps such a key beside each session, to be told of its end.
  const shadow = `${spring}expires:`;
  for (const id of ["logged-out", "unused", "alive"]) {
    await springLogin(one, id, "ada");
    await one.ask("SADD", index, id);
    await one.ask("APPEND", shadow + id, "");
    await one.ask("PEXPIRE", shadow + id, "1800000");
  }
  await site.cluster.converged();
  await one.ask("DEL", `${shadow}logged-out`);
  await one.ask("PEXPIRE", `${shadow}unused`, "1");
  const ended: string[] = [];
  while (ended.length < 2) {
    const [, , key] = itemsOf(await app.next());
    if (!String(key).startsWith(shadow)) continue;
    ended.push(String(key).slice(shadow.length));
    await two.ask("SREM", index, ended.at(-1) ?? "");
  }
  assert.deepEqual(ended.sort(), ["logged-out", "unused"]);
  const [here, there] = await site.settled("SMEMBERS", index);
  assert.deepEqual([itemsOf(here), itemsOf(there)], [["alive"], ["alive"]]);
});

test("a new id has the data and lifetime of the old id, which becomes invalid", async () => {
  await springLogin(one, "old", "ada");
  await site.cluster.converged();
  const timeOf = async (id: string) => {
    const reply = await two.ask("PEXPIRETIME", springKey(id));
    return Math.round(Number(String(reply).slice(1)) / 60_000);
  };
  const end = await timeOf("old");
  assert.equal(await two.ask("RENAME", springKey("old"), springKey("new")), "+OK");
  await springRequest(one, "old", "cart");
  assert.deepEqual(await site.settled("EXISTS", springKey("old")), [":0", ":0"]);
  const user = await site.settled("HGET", springKey("new"), "sessionAttr:user");
  assert.deepEqual(user, ["ada", "ada"]);
  assert.equal(await timeOf("new"), end);
  // scs and PHP save all of it again.
  for (const [prefix, save] of [
    ["scs:session:", (key: string) => ["SET", key, "ada", "PX", "3599999"]],
    ["PHPREDIS_SESSION:", (key: string) => ["SETEX", key, "1440", "ada"]],
  ] as const) {
    const [old, renewed] = [prefix + idOf("old"), prefix + idOf("new")];
    await one.ask(...save(old));
    await site.cluster.converged();
    assert.equal(await one.ask("GET", old), "ada");
    await two.ask("DEL", old);
    await two.ask(...save(renewed));
    await one.ask(...save(old));
    const found = list(null, "ada");
    assert.deepEqual(await site.settled("MGET", old, renewed), [found, found]);
  }
});

test("any bytes round-trip, and a value one byte over the limit changes nothing", async () => {
  const key = "session:bytes";
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)).toString("latin1");
  const recordOverheadBytes = 39;
  const largest = "".padEnd(limits.sessionBytesMax - recordOverheadBytes, bytes);
  for (const value of [bytes, "", largest]) {
    await one.ask("SET", key, value, "EX", "1800");
    const isSame = (await site.settled("GET", key)).map((found) => found === value);
    assert.deepEqual(isSame, [true, true], `${value.length} bytes`);
  }
  assert.match(
    String(await one.ask("SET", key, `${largest}x`, "EX", "1800")),
    /^-ERR .* exceeds the limit of \d+ bytes$/,
  );
  const isKept = (await site.settled("GET", key)).map((found) => found === largest);
  assert.deepEqual(isKept, [true, true]);
});

test("a lock ends by release or expiry, and then the next client gets it", async () => {
  const phpredis =
    'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) ' +
    "else return 0 end";
  const laravel =
    'if redis.call("get",KEYS[1]) == ARGV[1] then\n    return redis.call("del",KEYS[1])\n' +
    "else\n    return 0\nend";
  const redisPy = `
        local token = redis.call('get', KEYS[1])
        if not token or token ~= ARGV[1] then
            return 0
        end
        redis.call('del', KEYS[1])
        return 1
    `;
  const lock = "PHPREDIS_SESSION:locked_LOCK";
  const take = (owner: string, ms: string) => ["SET", lock, owner, "NX", "PX", ms];
  const sha = String(await one.ask("SCRIPT", "LOAD", redisPy));
  for (const release of [
    ["EVAL", phpredis, "1", lock],
    ["EVAL", laravel, "1", lock],
    ["EVALSHA", sha, "1", lock],
    ["DELEX", lock, "IFEQ"],
    ["DELIFEQ", lock],
  ]) {
    assert.equal(await one.ask(...take("ada", "100000")), "+OK");
    assert.equal(await one.ask(...release, "grace"), ":0");
    assert.equal(await one.ask(...take("grace", "100000")), null);
    assert.equal(await one.ask(...release, "ada"), ":1");
  }
  const holder = await site.connect(0);
  assert.equal(await holder.ask(...take("ada", "100")), "+OK");
  holder.close();
  await eventually(
    async () => (await one.ask(...take("grace", "100000"))) === "+OK",
    "the next one gets the lock",
  );
});

test("messages reach the subscribers of both nodes once and in order, also from MULTI", async () => {
  const [publisher, ...subscribers] = await Promise.all([0, 0, 1].map((at) => site.connect(at)));
  assert(publisher !== undefined);
  for (const subscriber of subscribers) await subscriber.ask("PSUBSCRIBE", "news\xff*");
  const texts = ["", "\x00\xfe".repeat(5_000), "in a transaction", "last"] as const;
  assert.equal(await publisher.ask("PUBLISH", "news\xff", texts[0]), ":1");
  await publisher.ask("PUBLISH", "news\xff", texts[1]);
  await publisher.ask("MULTI");
  await publisher.ask("SET", "published", "1");
  await publisher.ask("PUBLISH", "news\xff", texts[2]);
  assert.deepEqual(await publisher.ask("EXEC"), list("+OK", ":1"));
  await (await site.connect(1)).ask("PUBLISH", "news\xff", texts[3]);
  for (const subscriber of subscribers) {
    for (const text of texts) {
      assert.deepEqual(await subscriber.next(), list("pmessage", "news\xff*", "news\xff", text));
    }
  }
});

test("a node warns of a refused command, also of one that has waited for a lease", async () => {
  const client = await site.connect(1);
  await client.ask("RPUSH", "queues:default", "job");
  await client.ask("SET", "lock", "1", "NX", "NOSUCH");
  const warnings = (await site.nodes[1]?.stats())?.warnings.join("\n") ?? "";
  assert.match(warnings, /on Redis\. They are RPUSH \(1\)\n.*on Redis\. They are SET \(1\)/);
});

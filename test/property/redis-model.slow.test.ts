/** A real Redis is the model: the same commands in the same order get the same replies. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { useLimits } from "../support/limits.ts";
import { RedisClient } from "../support/redis/redis-client.ts";
import { RedisProcess, withoutRedis } from "../support/redis/redis-process.ts";
import type { RedisReply } from "../support/redis/redis-replies.ts";
import { serveRedis } from "../support/redis/served-redis.ts";

type Command = readonly string[];

const key = fc.constantFrom("a", "b", "lock:c", "\xac\xed");
const field = fc.constantFrom("f", "g", "\xc3\xa9", "\xff");
const value = fc.constantFrom("", "0", "-7", "41", "9223372036854775807", "text", "\xff\x00\r\n");
const seconds = fc.constantFrom("100", "5000", "0", "-1", "x");
const score = fc.constantFrom("1", "2.5", "-3", "(2", "+inf", "x");
const word = (...words: string[]) => fc.constantFrom(...words);
const offset = word("0", "1", "2", "99", "-1", "-2", "-98", "-99", "x");

function command(...parts: readonly (string | fc.Arbitrary<string>)[]): fc.Arbitrary<Command> {
  return fc.tuple(...parts.map((part) => (typeof part === "string" ? fc.constant(part) : part)));
}

const commands: readonly fc.Arbitrary<Command>[] = [
  command("GET", key),
  command(word("SET", "set"), key, value),
  command("SET", key, value, word("NX", "xx", "GET", "KEEPTTL", "EX", "ZZ")),
  command("SET", key, value, word("EX", "PX", "EXAT"), seconds),
  command("SET", key, value, word("NX", "XX"), "EX", seconds),
  command("SET", key, value, "EX", seconds, word("NX", "GET", "KEEPTTL")),
  command("SETEX", key, seconds, value),
  command("SETNX", key, value),
  command("GETSET", key, value),
  command("GETDEL", key),
  command("GETEX", key, "EX", seconds),
  command("GETEX", key, word("PERSIST", "EX")),
  command("MGET", key, key, key),
  command("MSET", key, value, key, value),
  command("STRLEN", key),
  command("GETRANGE", key, offset, offset),
  command("APPEND", key, value),
  command(word("INCR", "DECR"), key),
  command(word("INCRBY", "DECRBY"), key, value),
  command(word("DEL", "UNLINK", "EXISTS"), key, key),
  command("TYPE", key),
  command("EXPIRE", key, seconds),
  command("EXPIRE", key, seconds, word("NX", "XX")),
  command("PERSIST", key),
  command(word("TTL", "PTTL", "EXPIRETIME"), key),
  command(word("RENAME", "RENAMENX"), key, key),
  command(word("HSET", "HMSET"), key, field, value, field, value),
  command("HSET", key, field),
  command("HSETNX", key, field, value),
  command(word("HGET", "HEXISTS", "HSTRLEN"), key, field),
  command("HMGET", key, field, field),
  command(word("HGETALL", "HKEYS", "HVALS", "HLEN"), key),
  command("HDEL", key, field, field),
  command("HINCRBY", key, field, value),
  command(word("SADD", "SREM"), key, value, value),
  command(word("SMEMBERS", "SCARD"), key),
  command("SISMEMBER", key, value),
  command("ZADD", key, score, value, score, value),
  command("ZREM", key, value, value),
  command("ZSCORE", key, value),
  command("ZCARD", key),
  command(word("ZRANGE", "ZREVRANGE"), key, word("0", "1"), word("-1", "2")),
  command("ZRANGE", key, score, score, "BYSCORE", "WITHSCORES"),
  command(word("ZRANGEBYSCORE", "ZREVRANGEBYSCORE"), key, score, score),
  command("ZRANGEBYSCORE", key, "-inf", score, "LIMIT", word("0", "1"), word("-1", "1")),
  command("KEYS", word("*", "[a-b]", "lock:*", "?")),
  command("SELECT", word("0", "0", "1")),
  command(word("FLUSHDB", "DBSIZE")),
  command("MSETNX", key, value, key, value),
  // Redis rounds sums of 20 digits, so these have a key and a field without the largest integer.
  command("INCRBYFLOAT", "float", word("2.5", "-1", "x", "inf")),
  command("HINCRBYFLOAT", key, "float", word("2.5", "-1", "x")),
  command("EXPIRE", key, seconds, word("NX", "GT", "ZZ"), word("XX", "LT")),
  command("SMISMEMBER", key, value, value),
  command("ZADD", key, word("NX", "XX", "GT", "LT"), word("CH", "INCR", "NX"), score, value),
  command("ZINCRBY", key, score, value),
  command(word("ZCOUNT", "ZREMRANGEBYSCORE"), key, score, score),
  command(
    word("ZREMRANGEBYRANK", "ZRANGE"),
    key,
    word("0", "1", "-2", "-9"),
    word("-1", "-3", "0"),
  ),
  command(word("LPUSH", "RPUSH", "LPUSHX", "RPUSHX"), key, value, value),
  command(word("LRANGE", "LTRIM"), key, offset, offset),
  command("LREM", key, offset, value),
  command("LINDEX", key, offset),
  command("LLEN", key),
  command("NONE", key, word("x")),
];

/** The order of keys and fields is nobody's promise, and time passes between the two servers. */
function comparable([name = ""]: Command, reply: RedisReply): RedisReply {
  if (/TTL|TIME/.test(name) && typeof reply === "string") return reply.replace(/^:\d+$/, "later");
  if (reply === null || typeof reply === "string") return reply;
  const items = [...reply.items];
  if (/^(?:KEYS|HKEYS|HVALS|SMEMBERS)$/.test(name)) items.sort();
  if (name !== "HGETALL") return { ...reply, items };
  const pairs = items.flatMap((item, index) => (index % 2 === 0 ? [[item, items[index + 1]]] : []));
  return { ...reply, items: pairs.map((pair) => JSON.stringify(pair)).sort() };
}

async function openBoth(t: test.TestContext) {
  const redis = await RedisProcess.start();
  t.after(() => redis.close());
  const { server } = await serveRedis(t);
  const both = [await RedisClient.connect(redis.socket), await RedisClient.connect(server.path)];
  t.after(() => both.map((client) => client.close()));
  return both as [RedisClient, RedisClient];
}

const member = fc.oneof(fc.nat(30).map(String), word("", "\xff", "m".repeat(300)));
const place = fc.integer({ min: -25, max: 25 }).map(String);
const points = fc.oneof(fc.nat(8).map(String), word("-inf", "+inf", "0.5"));
const bound = fc.oneof(
  points,
  points.map((text) => `(${text}`),
);
const lexBound = fc.oneof(
  word("-", "+"),
  fc.tuple(word("(", "["), member).map((parts) => parts.join("")),
);

/** A command that ends with a list, of which each element has these parts. */
function listing(head: fc.Arbitrary<Command>, ...parts: (string | fc.Arbitrary<string>)[]) {
  const list = fc.array(command(...parts), { minLength: 1, maxLength: 25, size: "max" });
  return fc.tuple(head, list).map(([first, rest]): Command => [...first, ...rest.flat()]);
}

const longCommands: readonly fc.Arbitrary<Command>[] = [
  listing(command("ZADD", "z"), points, member),
  listing(command("ZADD", "z", word("CH", "GT")), points, member),
  listing(command("ZADD", "z"), word("1", "2", "3", "4", "5", "x"), member),
  listing(command("ZADD", "lex"), "0", member),
  listing(command("SADD", word("s", "s", "z")), member),
  listing(command(word("HSET", "HMSET"), "h"), member, value),
  listing(command("ZREM", "z"), member),
  listing(command(word("SREM", "SMISMEMBER"), "s"), member),
  listing(command(word("HDEL", "HMGET", "HSET"), "h"), member),
  listing(command("MSET"), member, value),
  listing(command(word("DEL", "EXISTS", "MGET")), member),
  command(word("ZRANGE", "ZREVRANGE"), "z", place, place, "WITHSCORES"),
  command(word("ZRANGEBYSCORE", "ZREVRANGEBYSCORE"), "z", bound, bound, "LIMIT", offset, place),
  command("ZRANGE", "lex", lexBound, lexBound, "BYLEX"),
  command("ZRANGE", "lex", lexBound, lexBound, "BYLEX", "REV", "LIMIT", "1", place),
  command(word("ZCOUNT", "ZREMRANGEBYSCORE"), "z", bound, bound),
  command("ZREMRANGEBYRANK", "z", place, place),
  command("ZCARD", "z"),
  command(word("SMEMBERS", "SCARD"), "s"),
  command(word("HGETALL", "HVALS", "HLEN"), "h"),
  listing(command(word("LPUSH", "RPUSH"), "l"), fc.oneof(member, value)),
  command(word("LRANGE", "LRANGE", "LTRIM"), "l", place, place),
  command("LREM", "l", word("0", "1", "2", "-1", "-2"), value),
  command("LINDEX", "l", place),
  command(word("EXISTS", "DEL"), word("z", "s", "h", "l")),
  command("KEYS", word("*", "1*")),
  command("DBSIZE"),
];

test("replies match Redis with pages, indexes and slices", {
  skip: withoutRedis(),
}, async (t) => {
  useLimits({
    ...{ attributesPerSessionMax: 4, redisPageItemsMax: 2, redisSortedBlockMax: 3 },
    ...{ redisAtOnceMax: 4, redisPieceItems: 3, redisEmptyPagesMax: 2 },
    ...{ redisSliceItems: 5, redisSlicePages: 3, redisSliceIds: 20 },
  });
  t.after(() => useLimits({}));
  const both = await openBoth(t);
  const step = fc.tuple(fc.oneof(...longCommands), fc.nat(4));
  const steps = fc.array(step, { minLength: 40, maxLength: 40 });
  const ask = async (client: RedisClient, one: Command, isQueued: boolean) => {
    if (!isQueued) return comparable(one, await client.ask(...one));
    await client.ask("MULTI");
    await client.ask(...one);
    const reply = await client.ask("EXEC");
    return typeof reply === "string" ? reply : comparable(one, reply?.items[0] ?? null);
  };
  await fc.assert(
    fc.property(steps, async (all) => {
      await Promise.all(both.map((client) => client.ask("FLUSHALL")));
      for (const [one, way] of all) {
        const [expected, actual] = await Promise.all(
          both.map((client) => ask(client, one, way === 0)),
        );
        assert.deepEqual(actual, expected, one.join(" "));
      }
    }),
    tries(12),
  );
});

for (const version of ["2", "3"]) {
  test(`RESP${version}: replies match Redis`, { skip: withoutRedis() }, async (t) => {
    const [model, ours] = await openBoth(t);
    await Promise.all([model.ask("HELLO", version), ours.ask("HELLO", version)]);
    await fc.assert(
      fc.property(fc.array(fc.oneof(...commands), { maxLength: 30, size: "max" }), async (all) => {
        const clean = ["FLUSHALL"];
        await Promise.all([model.ask(...clean), ours.ask(...clean)]);
        for (const one of all) {
          const [expected, actual] = [await model.ask(...one), await ours.ask(...one)];
          assert.deepEqual(comparable(one, actual), comparable(one, expected), one.join(" "));
          // Redis counts a key whose end was in the past until something looks at it.
          if (one.includes("EXAT")) await model.ask("EXISTS", one[1] as string);
        }
      }),
      tries(300),
    );
  });
}

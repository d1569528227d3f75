/** A real Redis is the model: the same commands in the same order get the same replies. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { RedisClient } from "../support/redis-client.ts";
import { RedisProcess, withoutRedis } from "../support/redis-process.ts";
import type { RedisReply } from "../support/redis-replies.ts";
import { fc } from "../support/seeded-fast-check.ts";
import { serveRedis } from "../support/served-redis.ts";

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

for (const version of ["2", "3"]) {
  test(`RESP${version}: replies are those of Redis`, { skip: withoutRedis() }, async (t) => {
    const [model, ours] = await openBoth(t);
    await Promise.all([model.ask("HELLO", version), ours.ask("HELLO", version)]);
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.oneof(...commands), { maxLength: 30, size: "max" }),
        async (all) => {
          const clean = ["FLUSHALL"];
          await Promise.all([model.ask(...clean), ours.ask(...clean)]);
          for (const one of all) {
            const [expected, actual] = [await model.ask(...one), await ours.ask(...one)];
            assert.deepEqual(comparable(one, actual), comparable(one, expected), one.join(" "));
          }
        },
      ),
      { numRuns: 300 },
    );
  });
}

/**
 * Random valid commands go to a real Redis and, in alternation, to two sidecars. The replies and the
 * events of deleted keys have to be equal, but for the limits that the manual states.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Client } from "../../../src/client/connect.ts";
import { fc } from "../../support/generators/seeded-fast-check.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { expectInReach, judgeRounds } from "../../support/processes/judged-rounds.ts";
import { StallWatch } from "../../support/processes/stall-watch.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import type { RedisReply } from "../../support/redis/redis-replies.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

type Command = readonly string[];

/** What apps write by hand under the prefix of each default logout rule. */
const keys = [
  ...["sess:42", "koa:sess:42", "scs:session:ada", "rack:session:7", "shiro:session:admin"],
  ...["session:1000", "session_key:oLVPpjqs9BhvzwPj5A-vTYAX3GLc", "spring:session:sessions:ada"],
  ...[":1:django.contrib.sessions.cachestats", "PHPREDIS_SESSION:cli", "ci_session:1", "sf_shop"],
  ...["laravel_cache_:getAllActiveProductCategoriesForHomePage", "plain", "\xac\xed"],
];

/** No two ends are so close that it matters when a command runs, or that a renewal is deferred. */
const inSeconds = (seconds: number) => Math.floor(Date.now() / 1_000) + seconds;
const ends = [inSeconds(20_000), inSeconds(100_000)];
const words: Readonly<Record<string, readonly string[]>> = {
  item: ["a", "b", "lastAccessedTime", "\xff"],
  value: ["", "0", "41", "text", "\xff\x00\r\n"],
  number: ["1", "-3", "20"],
  score: ["1", "2.5", "-3"],
  rank: ["0", "1", "-1", "-2"],
  end: ends.map(String),
  endMs: ends.map((end) => `${end}000`),
};

const scripts = {
  swap: "local old = redis.call('exists', KEYS[1]) redis.call('del', KEYS[1]) redis.call('set', KEYS[1], ARGV[1]) return old",
  built: "redis.call('del', KEYS[1]) return redis.pcall('sadd', '' .. ARGV[1], 'a')",
  look: "return redis.call('exists', ARGV[1])",
};

/** `$name` is one of `words` or a key, and `a|b` a choice. */
const templates = `
  GET|STRLEN|GETDEL|INCR|DECR|TYPE|PERSIST|TTL|PTTL|EXPIRETIME|PEXPIRETIME $key
  SET|SETNX|GETSET|APPEND|DELIFEQ $key $value
  SET $key $value NX|XX|GET|KEEPTTL
  SET $key $value EXAT $end
  SET $key $value IFEQ|IFNE $value
  DELEX $key IFEQ|IFNE $value
  DELEX $key
  SETEX $key 5000 $value
  PSETEX $key 5000000 $value
  GETEX $key EXAT $end
  GETRANGE $key 0 $rank
  INCRBY|DECRBY|INCRBYFLOAT $key $number
  MSET|MSETNX $key $value $key $value
  MGET|DEL|UNLINK|EXISTS|TOUCH|RENAME|RENAMENX|SINTER|SUNION|SDIFF $key $key
  DEL $key
  EXPIRE $key 5000|0
  PEXPIRE $key 5000000|-1
  EXPIREAT $key $end NX|XX|GT|LT
  PEXPIREAT $key $endMs
  HSET|HMSET $key $item $value $item $value
  HSETNX $key $item $value
  HINCRBY|HINCRBYFLOAT $key $item $number
  HGET|HEXISTS|HSTRLEN|SISMEMBER|ZSCORE $key $item
  HMGET|HDEL|SADD|SREM|SMISMEMBER|ZREM $key $item $item
  SADD $key $item
  HGETALL|HKEYS|HVALS|HLEN|SMEMBERS|SCARD|ZCARD $key
  HSCAN|SSCAN|ZSCAN $key 0
  ZADD $key $score $item $score $item
  ZADD $key NX|XX|GT|LT|CH|INCR $score $item
  ZINCRBY $key $score $item
  ZRANGE|ZREVRANGE $key $rank $rank WITHSCORES
  ZREMRANGEBYRANK $key $rank $rank
  ZRANGEBYSCORE|ZREVRANGEBYSCORE|ZCOUNT|ZREMRANGEBYSCORE $key $score $score
  LPUSH|RPUSH|LPUSHX|RPUSHX $key $item $item
  RPUSH $key $item
  LRANGE|LTRIM $key $rank $rank
  LREM $key $rank $item
  LINDEX $key $rank
  LLEN $key
  KEYS *|sess*
  PUBSUB NUMSUB drained other
  PING|ECHO $item`;

const scriptTemplates = [
  ["EVAL", scripts.swap, "1", "$key", "$value"],
  ["EVAL", scripts.built, "1", "$key", "$key"],
  ["EVAL|EVAL_RO", scripts.look, "0", "$key"],
];

/** The replies of these tell of the server itself, or other tests compare them. */
const notDrawn = `HELLO AUTH CLIENT CONFIG INFO COMMAND ROLE TIME RESET QUIT WAIT OBJECT SCRIPT EVALSHA
  EVALSHA_RO SUBSCRIBE PSUBSCRIBE UNSUBSCRIBE PUNSUBSCRIBE`;

const lines = templates
  .trim()
  .split(/\n\s*/)
  .map((line) => line.split(" "))
  .flatMap(([names = "", ...rest]) => names.split("|").map((name) => [name, ...rest]));

/** A step is a few commands on one connection. Each sequence has few keys, so that commands meet. */
function stepsOn(some: readonly string[]): fc.Arbitrary<Command[][]> {
  const choicesOf = (word: string) =>
    word === "$key" ? some : (words[word.slice(1)] ?? word.split("|"));
  const oneOf = (all: readonly string[][]) =>
    fc.oneof(
      ...all.map((line) => fc.tuple(...line.map((word) => fc.constantFrom(...choicesOf(word))))),
    );
  const single = oneOf([...lines, ...scriptTemplates]);
  const queued = fc.array(
    single.filter(([name]) => name !== "PUBSUB"),
    { minLength: 1, maxLength: 4 },
  );
  const transaction = fc
    .tuple(
      oneOf([["WATCH", "$key"], ["UNWATCH"]]),
      queued,
      oneOf([["EXEC"], ["EXEC"], ["DISCARD"]]),
    )
    .map(([watch, all, end]) => [watch, ["MULTI"], ...all, end]);
  const step = fc.oneof(
    { arbitrary: single.map((one) => [one]), weight: 24 },
    { arbitrary: transaction, weight: 4 },
    {
      arbitrary: oneOf([["SELECT", "0|1"], ["FLUSHDB"], ["SCAN", "0"]]).map((one) => [one]),
      weight: 1,
    },
  );
  return fc.array(step, { minLength: 40, maxLength: 40 });
}

/** Redis 7 lacks the commands that compare values, so it runs what their manual describes. */
function forRedis(command: Command): Command {
  const [name, key = "", value = "", option, compared = ""] = command;
  const ifHeld = (test: string, then: string, otherwise: string, ...values: string[]) => {
    const script = `local old = redis.pcall('get', KEYS[1]) if type(old) == 'table' then return old end
      if old ${test} ARGV[1] then return redis.call(${then}) end return ${otherwise}`;
    return ["EVAL", script, "1", key, ...values];
  };
  if (name === "DELEX" && command.length === 2) return ["DEL", key];
  if (name === "DELIFEQ" || name === "DELEX") {
    const test = name === "DELEX" && value === "IFNE" ? "~=" : "==";
    return ifHeld(test, "'del', KEYS[1]", "0", command.at(-1) ?? "");
  }
  if (name !== "SET" || !option?.startsWith("IF")) return command;
  return ifHeld(
    option === "IFEQ" ? "==" : "~=",
    "'set', KEYS[1], ARGV[2]",
    "false",
    compared,
    value,
  );
}

const itemsOf = (reply: RedisReply | undefined) =>
  typeof reply === "object" && reply ? reply.items : [];

/** The order of keys and fields is nobody's promise, and time passes between the servers. */
function comparable([name = ""]: Command, reply: RedisReply): unknown {
  if (typeof reply === "string")
    return /TTL|TIME/.test(name) ? reply.replace(/^:\d+$/, "later") : reply;
  if (reply === null) return reply;
  const items = /.SCAN/.test(name) ? itemsOf(reply.items[1]) : reply.items;
  if (/^(?:H?KEYS|HVALS|S(?:MEMBERS|INTER|UNION|DIFF|S?CAN))$/.test(name)) return items.toSorted();
  if (!/^(?:HGETALL|[HZ]SCAN)$/.test(name)) return items;
  return items.flatMap((item, at) => (at % 2 === 0 ? `${item}=${items[at + 1]}` : [])).sort();
}

async function run(client: RedisClient, step: readonly Command[], adapt = (one: Command) => one) {
  const replies: unknown[] = [];
  for (const one of step) {
    const reply = one[0] === "SCAN" ? await scanAll(client) : await client.ask(...adapt(one));
    const results = one[0] === "EXEC" ? itemsOf(reply) : undefined;
    replies.push(
      results?.map((each, at) => comparable(step[at + 2] ?? [], each)) ?? comparable(one, reply),
    );
  }
  return replies;
}

async function scanAll(client: RedisClient): Promise<RedisReply> {
  const items: RedisReply[] = [];
  let cursor = "0";
  do {
    const [next, page] = itemsOf(await client.ask("SCAN", cursor));
    items.push(...itemsOf(page));
    cursor = String(next);
  } while (cursor !== "0");
  return { type: "*", items: [...new Set(items)] };
}

/** The events up to the next message on the channel `drained`, which follows the writes before it. */
async function eventsOf(listener: RedisClient): Promise<string[]> {
  const events: string[] = [];
  for (;;) {
    const [kind, , channel, key] = itemsOf(await listener.next());
    if (kind === "message") return events.sort();
    events.push(`${channel} ${key}`);
  }
}

test("two sidecars reply and notify as one Redis does", { skip: withoutRedis() }, async (t) => {
  const redis = await RedisProcess.start({ settings: ["--notify-keyspace-events", "Eg"] });
  t.after(() => redis.close());
  const site = await RedisSite.sealed(2);
  t.after(() => site.close());
  const [model, ...modelListeners] = await Promise.all(
    [0, 1, 2].map(() => RedisClient.connect(redis.socket)),
  );
  assert(model !== undefined);
  t.after(() => [model, ...modelListeners].map((client) => client.close()));
  const ours = [await site.connect(0), await site.connect(1)];
  const listeners = [await site.connect(0), await site.connect(1), ...modelListeners];
  for (const listener of listeners) {
    await listener.ask("PSUBSCRIBE", "__keyevent@*__:del");
    await listener.ask("SUBSCRIBE", "drained");
  }
  const drawn = new Set(["FLUSHALL", "PUBLISH", "DBSIZE", ...notDrawn.split(/\s+/)]);
  const sequences = fc.shuffledSubarray(keys, { minLength: 3, maxLength: 3 }).chain(stepsOn);
  const property = fc.property(fc.noShrink(sequences), async (steps) => {
    for (const client of [model, ...ours]) await client.ask("FLUSHALL");
    for (const [at, step] of [...steps, [["DBSIZE"]]].entries()) {
      const [own, other] = (at % 2 === 0 ? ours : ours.toReversed()) as [RedisClient, RedisClient];
      const what = JSON.stringify(step);
      for (const [name = ""] of step) drawn.add(name);
      if (step[0]?.[0] === "SELECT") await run(other, step);
      assert.deepEqual(await run(own, step), await run(model, step, forRedis), what);
      for (const client of [own, model]) await client.ask("PUBLISH", "drained", "");
      const events = await Promise.all(listeners.map(eventsOf));
      const [here, there = [], expected = []] = [events[at % 2], events[1 - (at % 2)], events[2]];
      assert.deepEqual(here, expected, `events of ${what}`);
      // Other nodes get only the outcome of a transaction or script.
      const isAtomic = step.length > 1 || step[0]?.[0] === "EVAL";
      if (!isAtomic) assert.deepEqual(there, expected, `events of ${what} on the other node`);
    }
  });
  await fc.assert(property, { numRuns: 40 });
  const all = itemsOf(await ours[0]?.ask("COMMAND")).map((entry) => String(itemsOf(entry)[0]));
  assert.deepEqual(
    all.filter((name) => !drawn.has(name.toUpperCase())),
    [],
  );
});

/** Every key gets one of these. Each brings an end forward, or leaves the key alone. */
const endings = [
  "PEXPIRE $key 30",
  "SET $key brief PX 30",
  "DEL $key; SET $key brief NX PX 30",
  "DEL $key; HSET $key a 1; PEXPIRE $key 30",
  "SET draft brief EX 5000; RENAME draft $key; PEXPIRE $key 30",
  "EXPIRE $key 4000",
  "PING",
];
const dump = ["TYPE", "GET", "HGETALL", "SMEMBERS", "ZCARD", "LLEN", "TTL"];

for (const [rounds, skip] of [
  [2, withoutRedis()],
  [40, withoutRedis() || withoutLongTests],
] as const) {
  test(`three sidecars reply as one Redis does through expiries and ${rounds} restarts from disk`, {
    skip,
  }, async (t) => {
    const redis = await RedisProcess.start();
    t.after(() => redis.close());
    const site = await RedisSite.sealed(3, { hasDisks: true });
    t.after(() => site.close());
    const model = await RedisClient.connect(redis.socket);
    t.after(() => model.close());
    const ours = new Map<number, RedisClient>();
    for (const at of site.nodes.keys()) ours.set(at, await site.connect(at));
    const stalls = new StallWatch(site);
    t.after(() => stalls.close());
    let turn = 0;
    async function compare(step: readonly Command[]): Promise<void> {
      const own = [...ours.values()][turn++ % ours.size] ?? assert.fail();
      const expected = { step, replies: await run(model, step, forRedis) };
      const ask = async () => ({ step, replies: await run(own, step) });
      await expectInReach(stalls, ask, expected, () => true);
    }
    async function work(sequences: readonly Command[][][]): Promise<void> {
      // A new connection starts in database 0, and a flush would hide the old copies.
      // After a restart a script may fail on a key that it has not declared, as the manual says.
      const leftOut = ["SELECT", "FLUSHDB", scripts.built, scripts.look];
      for (const step of sequences.flat()) {
        if (!step.flat().some((word) => leftOut.includes(word))) await compare(step);
      }
    }
    const sequences = fc.array(stepsOn(keys), { minLength: 5, maxLength: 5 });
    const chosen = fc.tuple(...keys.map(() => fc.constantFrom(...endings)));
    const plans = await fc.sample(fc.tuple(sequences, sequences, chosen), { numRuns: rounds });
    await judgeRounds(t, rounds, async (round) => {
      const [before, meanwhile, ends] = plans[round % rounds] ?? assert.fail();
      const at = round % 3;
      const away = site.nodes[at] ?? assert.fail();
      const client = await (site.nodes[(at + 1) % 3] ?? assert.fail()).client();
      await compare([["FLUSHALL"]]);
      await work(before);
      await expire(client, `flushed-${round}`);
      ours.delete(at);
      stalls.unwatch(away);
      await away.kill(round % 2 === 0 ? "SIGINT" : "SIGKILL");
      try {
        await work(meanwhile);
        for (const [index, key] of keys.entries()) {
          for (const line of ends[index]?.split("; ") ?? [])
            await compare([line.replace("$key", key).split(" ")]);
        }
        await expire(client, `swept-${round}`);
      } finally {
        await away.start();
        await site.cluster.converged();
        stalls.watch(away);
        ours.set(at, await site.connect(at));
      }
      for (const key of keys) for (const name of dump) await compare([[name, key]]);
    });
  });
}

/** Lets a session expire. By then the nodes have written their disks, and swept all shorter TTLs. */
async function expire(client: Client, id: string): Promise<void> {
  let hasExpired = false;
  await client.watch({ prefix: id }, ({ type }) => {
    hasExpired ||= type === "expired";
  });
  await client.create(id, {}, { absoluteMs: 2_500 });
  await eventually(() => hasExpired, `${id} has expired`);
}

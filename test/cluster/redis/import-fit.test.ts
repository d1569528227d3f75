/** What `import --check` says of a real Redis, against what the import and the sidecar then do. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { missingCommands } from "../../../src/migration/command-usage.ts";
import { limits } from "../../support/limits.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { each, startRedis, startSidecar } from "../../support/redis/migration-site.ts";
import type { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { sortedItems } from "../../support/redis/virtual-redis.ts";

const skip = withoutRedis();

/** Runs a command for each `i` from 1 to `count`. Its arguments are expressions of Lua. */
async function fill(redis: RedisClient, count: number, command: string): Promise<void> {
  const script = `for i = 1, ${count} do redis.call(${command}) end return 'done'`;
  assert.equal(await redis.ask("EVAL", script, "0"), "done");
}

const text = (bytes: number) => `string.rep('x', ${bytes})`;
const sessions = (bytes: number) => `'SETEX', 'sess:' .. redis.sha1hex(i), 3600, ${text(bytes)}`;
const check = (url: string) => runCommand(["import", "--check", url]);
const infoOf = async (redis: RedisClient, field: string) =>
  Number(new RegExp(`${field}:(\\d+)`).exec(String(await redis.ask("INFO")))?.[1]);

for (const [what, count, command] of [
  ["small sessions", 6_000, sessions(100)],
  ["large sessions", 200, sessions(200_000)],
  ["large hashes", 4_000, `'HSET', 'h:' .. i % 5, i, ${text(9_000)}`],
  ["sets whose pages are nearly empty", 60_000, "'SADD', 'index:' .. i % 60, i"],
  ["hashes with binary fields", 30_000, `'HSET', 'h:' .. i % 3000, '\\255' .. i, ${text(9)}`],
] as const) {
  const options = { skip: skip || (what !== "small sessions" && withoutLongTests) };
  test(`with the advised sessions.bytesMax, two imports keep all ${what}`, options, async (t) => {
    const { redis, url } = await startRedis(t);
    await fill(redis, count, command);
    const { code, stdout } = await check(url);
    assert.equal(code, 0);
    const [, mebi] = /bytesMax be (\d+) MiB/.exec(stdout) ?? [];
    const { ours, run } = await startSidecar(t, { SESSIONCAST_SESSIONS_BYTES_MAX: `${mebi}MiB` });
    assert.match(await run("import", url), /^0 /);
    assert.match(await run("import", url), /^0 copied 0 keys.* 0 newer/);
    assert.equal(await infoOf(ours, "evicted_keys"), 0);
    const share = (await infoOf(ours, "used_memory")) / (await infoOf(ours, "maxmemory"));
    assert(share > 0.55 && share < limits.nearlyFullShare, `${share} of the limit`);
  });
}

test("an import that does not fit fails, evicts nothing, and can be resumed", {
  skip,
}, async (t) => {
  const small = { SESSIONCAST_SESSIONS_BYTES_MAX: "2MiB" };
  const [{ redis, url }, { ours, run }] = await Promise.all([
    startRedis(t),
    startSidecar(t, small),
  ]);
  await fill(redis, 700, sessions(2_000));
  await ours.ask("SET", "other", "x".repeat(900_000));
  for (let runs = 0; runs < 2; runs++) {
    assert.match(await run("import", url), /^1 .*do not fit.*Raise sessions.bytesMax/s);
  }
  assert.equal(await infoOf(ours, "evicted_keys"), 0);
  await ours.ask("DEL", "other");
  assert.match(await run("import", url), /^0 .* 0 newer/);
  assert.equal(sortedItems(await ours.ask("KEYS", "sess:*")).length, 700);
});

test("a sidecar that a cache has filled gets logouts, and logins with --evict", {
  skip,
}, async (t) => {
  const small = { SESSIONCAST_SESSIONS_BYTES_MAX: "2MiB" };
  const [{ redis, url }, { ours, run }] = await Promise.all([
    startRedis(t),
    startSidecar(t, small),
  ]);
  await redis.ask("SETEX", "sess:old", "3600", "alice");
  assert.match(await run("import", url), /^0 /);
  for (let at = 0; at < 300; at++) await ours.ask("SET", `cache:${at}`, "x".repeat(10_000));
  await redis.ask("DEL", "sess:old");
  await fill(redis, 50, sessions(2_000));
  assert.match(await run("import", url), /^1 .*do not fit.*--evict/s);
  assert.equal(await ours.ask("GET", "sess:old"), null);
  assert.match(await run("import", url, "--evict"), /^0 copied 50 keys/);
  assert.equal(sortedItems(await ours.ask("KEYS", "sess:*")).length, 50);
});

test("an import fails if the sidecar evicts keys meanwhile", { skip }, async (t) => {
  const few = { SESSIONCAST_SESSIONS_COUNT_MAX: "10" };
  const [{ redis, url }, { run }] = await Promise.all([startRedis(t), startSidecar(t, few)]);
  await fill(redis, 20, sessions(10));
  assert.match(await run("import", url), /^1 .*has evicted \d+.*countMax.*--fresh/s);
});

test("check and import agree on both sides of each limit", {
  skip: skip || withoutLongTests,
}, async (t) => {
  const [{ redis, url }, { run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  const { smallRecordBytesMax, redisKeyBytesMax } = limits;
  for (const [over, p] of ["fits", "over"].entries()) {
    await fill(redis, 1, `'SET', '${p}:string', ${text(smallRecordBytesMax - 39 + over)}`);
    await fill(redis, 1, `'SET', '${p}:' .. ${text(redisKeyBytesMax - 34 + over)}, 1`);
    await fill(redis, 1_043 + 5 * over, `'HSET', '${p}:hash', i, ${text(9_000)}`);
    await fill(redis, 87_000 + 500 * over, `'SADD', '${p}:set', 100000 + i .. ${text(94)}`);
    await fill(redis, 5_000, `'HSET', '${p}:field', i, i`);
    await fill(redis, 1, `'HSET', '${p}:field', 'f', ${text(smallRecordBytesMax - 22 + over)}`);
  }
  const { stdout } = await check(url);
  assert.match(
    stdout,
    /fits:\* +0 +hash, set, string +5 .*must stay.*over:\* +0 +\D+ 5 +a key or/s,
  );
  assert.match(await run("import", url, "--match", "fits:*"), /^0 copied 5 keys/);
  assert.match(await run("import", url, "--match", "fits:*"), /^0 .* 5 unchanged/);
  assert.match(await run("import", url, "--match", "over:*"), /^1 copied 0 keys/);
});

test("a key far above the limits does not block other keys", { skip }, async (t) => {
  const [{ redis, url }, { run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  await fill(redis, 10, sessions(10));
  await fill(redis, 1, `'SET', 'huge', ${text(limits.redisCommandBytesMax)}`);
  assert.match(await run("import", url), /^1 copied 10 keys.*left out 1 key too large/s);
});

test("the check counts every key of a large database", { skip }, async (t) => {
  const { redis, url } = await startRedis(t);
  await fill(redis, 25_000, sessions(1));
  await fill(redis, 200, "'RPUSH', 'jobs:' .. i, 1");
  assert.match((await check(url)).stdout, /sess:\* +0 +string +25000 .*jobs:\* +0 +list +200 /s);
});

test("the check does not blame apps for the commands of exporters, of operators and of resharding", () => {
  const looks = ["object|freq", "pubsub|channels", "randomkey", "xinfo|stream"];
  const names = ["commandlog|len", "migrate", "restore-asking", ...looks];
  assert.deepEqual(missingCommands(names.map((name) => `cmdstat_${name}:calls=1`)), []);
  assert.equal(missingCommands(["cmdstat_restore:calls=1"]).length, 1);
});

test("the check knows which subcommands of Redis the sidecar has", { skip }, async (t) => {
  const [{ redis, url }, { ours }] = await Promise.all([startRedis(t), startSidecar(t)]);
  const names = sortedItems(await redis.ask("COMMAND", "LIST")).map(String);
  const isMissing = (name: string) => missingCommands([`cmdstat_${name}:calls=1`]).length > 0;
  const refusedButPassed: string[] = [];
  for (const name of names.filter((each) => /^(?:client|object|pubsub|script)\|/.test(each))) {
    const reply = await ours.ask(...name.split("|"), name === "script|load" ? "return 1" : "a");
    const isRefused = /unknown subcommand/.test(String(reply)) || name === "client|caching";
    assert(isRefused || !isMissing(name), `${name} works`);
    if (isRefused && !isMissing(name)) refusedButPassed.push(name);
  }
  const ofOperators =
    /^(?:object|pubsub)\||\|(?:help|capa|getredir|trackinginfo|kill|pause|unpause|debug)$/;
  assert.deepEqual(
    refusedButPassed.filter((name) => !ofOperators.test(name)),
    [],
  );
  await each(redis, "CLIENT TRACKING ON OPTIN");
  await each(redis, "GET uncached");
  assert.doesNotMatch((await check(url)).stdout, /caches in clients/);
  await each(redis, "CLIENT CACHING YES");
  for (const line of ["GET cached", "CONFIG RESETSTAT"]) {
    await each(redis, line);
    const { code, stdout } = await check(url);
    assert.match(`${code} ${stdout}`, /^1 .*CLIENT TRACKING +1 +caches in clients/s, line);
  }
});

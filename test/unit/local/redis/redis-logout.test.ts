/** What happens between a logout and the save of a slow request does not undo the logout. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RedisClient } from "../../../support/redis-client.ts";
import { serveRedis } from "../../../support/served-redis.ts";

/** A slow request has read a session. */
async function loggedIn(t: test.TestContext, key: string) {
  const served = await serveRedis(t);
  const slow = await RedisClient.connect(served.server.path);
  const quick = await RedisClient.connect(served.server.path);
  t.after(() => [slow.close(), quick.close()]);
  await quick.ask("SETEX", key, "3600", "ada");
  assert.equal(await slow.ask("GET", key), "ada");
  return { ...served, slow, quick };
}

for (const key of [
  "PHPREDIS_SESSION:a",
  `sf_s${"a".repeat(26)}`,
  `app_cache_:${"aZ".repeat(20)}`,
]) {
  for (const page of ["", "token"]) {
    test(`${key}: the login page saves "${page}" under the old id`, async (t) => {
      const { server, slow, quick } = await loggedIn(t, key);
      await quick.ask("DEL", key);
      assert.equal(await quick.ask("GET", key), null);
      await quick.ask("SETEX", key, "3600", page);
      assert.equal(await slow.ask("SETEX", key, "3600", "ada, late"), "+OK");
      assert.equal(await quick.ask("GET", key), page || null);
      assert.equal(server.counters.lateWrites, 1);
      // The next request on the same connection reads first.
      await slow.ask("GET", key);
      await slow.ask("SETEX", key, "3600", "grace");
      assert.equal(await quick.ask("GET", key), "grace");
    });
  }
}

test("without a logout the later of two parallel saves counts", async (t) => {
  const key = "PHPREDIS_SESSION:a";
  const { slow, quick } = await loggedIn(t, key);
  await quick.ask("SETEX", key, "3600", "quick");
  await slow.ask("SETEX", key, "3600", "slow");
  assert.equal(await quick.ask("GET", key), "slow");
});

test("who has begun a session anew itself goes on saving it", async (t) => {
  const key = "PHPREDIS_SESSION:a";
  const { slow } = await loggedIn(t, key);
  await slow.ask("DEL", key);
  await slow.ask("SET", key, "new", "NX");
  await slow.ask("SET", key, "newer");
  assert.equal(await slow.ask("GET", key), "newer");
});

test("who has begun a session, and saves it again after its logout, is late, too", async (t) => {
  const key = "PHPREDIS_SESSION:b";
  const { slow, quick } = await loggedIn(t, "other");
  await slow.ask("GET", key);
  await slow.ask("SET", key, "ada");
  await quick.ask("DEL", key);
  await slow.ask("SET", key, "ada, late");
  assert.equal(await quick.ask("GET", key), null);
});

test("keys that only resemble those of Laravel and Symfony can be made again", async (t) => {
  for (const key of [`app_cache_:${"a0".repeat(20)}`, "sf_settings"]) {
    const { slow, quick } = await loggedIn(t, key);
    await quick.ask("DEL", key);
    await slow.ask("SET", key, "again");
    assert.equal(await quick.ask("GET", key), "again");
  }
});

test("Flask's session stays ended, though another request has looked for it", async (t) => {
  const key = `session:${"a-_Z9".repeat(9).slice(0, 43)}`;
  const { slow, quick } = await loggedIn(t, key);
  await quick.ask("DEL", key);
  assert.equal(await quick.ask("GET", key), null);
  await slow.ask("SET", key, "ada, late", "EX", "3600");
  assert.equal(await quick.ask("GET", key), null);
});

const laravel = [
  "laravel_database_",
  "laravel_database_laravel_cache_",
  "laravel-database-laravel-cache-",
];
for (const prefix of laravel) {
  test(`a session of Laravel under ${prefix} stays ended`, async (t) => {
    const key = prefix + "Zq7K".repeat(10);
    const { slow, quick } = await loggedIn(t, key);
    await quick.ask("DEL", key);
    await slow.ask("SETEX", key, "9", "ada, late");
    assert.equal(await quick.ask("GET", key), null);
  });
}

for (const read of [
  ["GETEX", "#", "EX", "9"],
  ["MGET", "#"],
]) {
  test(`a session that was read by ${read[0]} does not replace the next one`, async (t) => {
    const key = "PHPREDIS_SESSION:a";
    const { slow, quick } = await loggedIn(t, "other");
    await quick.ask("SET", key, "ada");
    await slow.ask(...read.map((word) => word.replace("#", key)));
    await quick.ask("DEL", key);
    await quick.ask("SET", key, "flash");
    await slow.ask("SET", key, "ada, late");
    assert.equal(await quick.ask("GET", key), "flash");
  });
}

test("a new login counts, though it has lost the connection that found no session", async (t) => {
  const key = "PHPREDIS_SESSION:a";
  const { server, slow, quick } = await loggedIn(t, key);
  await quick.ask("DEL", key);
  await slow.ask("GET", key);
  const again = await RedisClient.connect(server.path);
  t.after(() => again.close());
  await again.ask("SET", key, "grace");
  assert.equal(await quick.ask("GET", key), "grace");
});

test("under any namespace a late save of Spring does nothing, but other hashes count", async (t) => {
  const { slow } = await loggedIn(t, "other");
  const counts = async (key: string, ...fields: string[]) => {
    await slow.ask("HSET", key, "creationTime", "1");
    await slow.ask("DEL", key);
    await slow.ask("HSET", key, ...fields.flatMap((field) => [field, "2"]));
    return (await slow.ask("EXISTS", key)) === ":1";
  };
  assert.equal(await counts("shop:sessions:1", "lastAccessedTime", "sessionAttr:cart"), false);
  assert.equal(await counts("shop:sessions:2", "lastAccessedTime", "creationTime"), true);
  assert.equal(await counts("shop:sessions:3", "user"), true);
});

for (const [logoutRules, expected] of [
  [[], [null, "late", "late"]],
  [
    ["off=shop:x*", "NEVER=shop:*"],
    [null, null, "late"],
  ],
  [["off=*"], ["late", "late", "late"]],
] as const) {
  test(`the rules [${logoutRules}] come before the defaults`, async (t) => {
    const { server } = await serveRedis(t, { logoutRules });
    const client = await RedisClient.connect(server.path);
    t.after(() => client.close());
    const keys = ["sess:1", "shop:1", "shop:x"];
    for (const value of ["ada", "late"]) {
      await client.ask("DEL", ...keys);
      await client.ask("MSET", ...keys.flatMap((key) => [key, value]));
    }
    assert.deepEqual(await client.ask("MGET", ...keys), { type: "*", items: expected });
  });
}

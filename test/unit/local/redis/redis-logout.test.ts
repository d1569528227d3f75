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

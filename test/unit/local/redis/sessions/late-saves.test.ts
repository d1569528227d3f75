/** What happens between a logout and the save of a slow request does not undo the logout. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DroppedWriteWarnings } from "../../../../../src/daemon/health/dropped-write-warnings.ts";
import { LogoutRules } from "../../../../../src/local/redis/sessions/logout-rules.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits } from "../../../../support/limits.ts";
import { RedisClient } from "../../../../support/redis/redis-client.ts";
import { serveRedis } from "../../../../support/redis/served-redis.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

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

/** This is a session of PHP that also has the signature of Laravel. */
const lateSave = 'user|a:1:{s:6:"_flash";a:0:{}}';

for (const key of [
  `PHPREDIS_SESSION:${idOf("a")}`,
  `sf_s${"a".repeat(26)}`,
  `app_cache_:${"aZ".repeat(20)}`,
]) {
  // Symfony and Laravel save no empty session.
  for (const page of key.startsWith("PHP") ? ["", "token"] : ["token"]) {
    test(`${key}: the login page saves "${page}" under the old id`, async (t) => {
      const { server, slow, quick } = await loggedIn(t, key);
      await quick.ask("DEL", key);
      assert.equal(await quick.ask("GET", key), null);
      await quick.ask("SETEX", key, "3600", page);
      assert.equal(await slow.ask("SETEX", key, "3600", lateSave), "+OK");
      assert.equal(await quick.ask("GET", key), page || null);
      assert.equal(server.counters.lateWrites, 1);
      // The next request on the same connection reads first.
      await slow.ask("GET", key);
      await slow.ask("SETEX", key, "3600", "grace");
      assert.equal(await quick.ask("GET", key), "grace");
    });
  }
}

test("a node that has dropped the tombstone still drops the late save", async (t) => {
  const { cluster, one: slow, two: quick } = virtualRedis(t, {}, { each: [{ tombstonesMax: 2 }] });
  const keys = ["a", "b", "c", "d"].map((name) => `PHPREDIS_SESSION:${idOf(name)}`);
  const [key = ""] = keys;
  for (const each of keys) await quick("SETEX", each, "3600", "ada");
  assert.equal(await slow("GET", key), "ada");
  for (const each of keys) await quick("DEL", each);
  assert(!cluster.node(0).replica.store.has(key));
  await slow("SETEX", key, "3600", "ada, late");
  assert.equal(await quick("GET", key), null);
  assert.equal(await slow("GET", key), null);
  await slow("SETEX", key, "3600", "grace");
  assert.equal(await quick("GET", key), "grace");
});

test("without a logout the later of two parallel saves wins", async (t) => {
  const key = `PHPREDIS_SESSION:${idOf("a")}`;
  const { slow, quick } = await loggedIn(t, key);
  await quick.ask("SETEX", key, "3600", "quick");
  await slow.ask("SETEX", key, "3600", "slow");
  assert.equal(await quick.ask("GET", key), "slow");
});

test("a client that recreated a session can keep saving it", async (t) => {
  const key = `PHPREDIS_SESSION:${idOf("a")}`;
  const { slow } = await loggedIn(t, key);
  await slow.ask("DEL", key);
  await slow.ask("SET", key, "new", "NX");
  await slow.ask("SET", key, "newer");
  assert.equal(await slow.ask("GET", key), "newer");
});

test("a save after a logout is dropped even from the client that created the session", async (t) => {
  const key = `PHPREDIS_SESSION:${idOf("b")}`;
  const { slow, quick } = await loggedIn(t, "other");
  await slow.ask("GET", key);
  await slow.ask("SET", key, "ada");
  await quick.ask("DEL", key);
  await slow.ask("SET", key, "ada, late");
  assert.equal(await quick.ask("GET", key), null);
});

test("keys that only resemble Laravel and Symfony sessions can be recreated", async (t) => {
  for (const key of [`app_cache_:${"a0".repeat(20)}`, "sf_settings"]) {
    const { slow, quick } = await loggedIn(t, key);
    await quick.ask("DEL", key);
    await slow.ask("SET", key, "again");
    assert.equal(await quick.ask("GET", key), "again");
  }
});

test("a Flask session stays destroyed, even if another request has looked for it", async (t) => {
  const key = `session:${"a-_Z9".repeat(9).slice(0, 42)}A`;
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
  test(`a Laravel session under ${prefix} stays destroyed`, async (t) => {
    const key = prefix + "Zq7K".repeat(10);
    const { slow, quick } = await loggedIn(t, key);
    await quick.ask("DEL", key);
    await slow.ask("SETEX", key, "9", lateSave);
    assert.equal(await quick.ask("GET", key), null);
  });
}

for (const read of [
  ["GETEX", "#", "EX", "9"],
  ["MGET", "#"],
]) {
  test(`a late save of a session read by ${read[0]} does not overwrite its successor`, async (t) => {
    const key = `PHPREDIS_SESSION:${idOf("a")}`;
    const { slow, quick } = await loggedIn(t, "other");
    await quick.ask("SET", key, "ada");
    await slow.ask(...read.map((word) => word.replace("#", key)));
    await quick.ask("DEL", key);
    await quick.ask("SET", key, "flash");
    await slow.ask("SET", key, "ada, late");
    assert.equal(await quick.ask("GET", key), "flash");
  });
}

test("a new login is saved even after losing the connection that found no session", async (t) => {
  const key = `PHPREDIS_SESSION:${idOf("a")}`;
  const { server, slow, quick } = await loggedIn(t, key);
  await quick.ask("DEL", key);
  await slow.ask("GET", key);
  const again = await RedisClient.connect(server.path);
  t.after(() => again.close());
  await again.ask("SET", key, "grace");
  assert.equal(await quick.ask("GET", key), "grace");
});

test("a late Spring save is dropped under any namespace, but other hashes are written", async (t) => {
  const { slow } = await loggedIn(t, "other");
  const counts = async (key: string, ...fields: string[]) => {
    await slow.ask("HSET", key, "creationTime", "1");
    await slow.ask("DEL", key);
    await slow.ask("HSET", key, ...fields.flatMap((field) => [field, "2"]));
    return (await slow.ask("EXISTS", key)) === ":1";
  };
  assert.equal(
    await counts(`shop:sessions:${idOf("1")}`, "lastAccessedTime", "sessionAttr:cart"),
    false,
  );
  assert.equal(
    await counts(`shop:sessions:${idOf("2")}`, "lastAccessedTime", "creationTime"),
    true,
  );
  assert.equal(await counts(`shop:sessions:${idOf("3")}`, "user"), true);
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
    const keys = [`scs:session:${idOf("1")}`, "shop:1", "shop:x"];
    for (const value of ["ada", "late"]) {
      await client.ask("DEL", ...keys);
      await client.ask("MSET", ...keys.flatMap((key) => [key, value]));
    }
    assert.deepEqual(await client.ask("MGET", ...keys), { type: "*", items: expected });
  });
}

const uuid = "0b7e4c1a-52d9-4f36-a8e0-9c3d71f5b624";
const mixed = (length: number) => "q7ZKx-4Tm_9BwE".repeat(8).slice(0, length);

test("a default rule requires both a library's prefix and its id format", () => {
  const rules = new LogoutRules();
  const expected = {
    never: [
      ...[`sess:${mixed(32)}`, `sess:${uuid}`, `sess:${mixed(21)}`, `koa:sess:${mixed(32)}`],
      ...[`scs:session:${mixed(43)}`, `shiro:session:${uuid}`, `session:${mixed(42)}A`],
      ...[`rack:session:2::${idOf(1)}${idOf(2)}`, `:1:django.contrib.sessions.cache${idOf(1)}`],
      `shop:1:django.contrib.sessions.cached_db${idOf(1)}`,
      ...[`sess::sess:${uuid}`, `sess:shop:${mixed(32)}`],
    ],
    spring: [`spring:session:sessions:${uuid}`],
    pool: [`session_${"A2".repeat(26)}`, `session:${idOf(1)}${idOf(2)}`],
    connection: [`PHPREDIS_SESSION:${"v".repeat(26)}`, `ci_session:10.0.0.1:${idOf(1)}`],
    off: [
      ...["session:1000", `session:${uuid}`, "session:ada@example.com", `session:user:${uuid}`],
      ...[`session_key:${mixed(28)}`, `session_token:${mixed(43)}`, "session_count", "sess:42"],
      ...["sess:507f1f77bcf86cd799439011", "sess:1234567890123456789", `sess:user:${uuid}`],
      ...[
        "sess:shopping_cart_of_user_42",
        "sess:ada.lovelace.1815@example.com",
        "sf_search_results_of_the_shop",
      ],
      ...[
        `sess:${mixed(32)}:lock`,
        `sess:${mixed(32)}_LOCK`,
        `spring:session:sessions:expires:${uuid}`,
      ],
      ...["laravel_cache_:getAllActiveProductCategoriesForHomePage", "PHPREDIS_SESSION:admin"],
      ...[`s:${uuid}`, `s:${idOf(1)}12345678`, `s:${mixed(42)}B`, `d:${mixed(42)}A`, "sess_count"],
      `sessioncast:moved:0::1:django.contrib.sessions.cache${idOf(1)}`,
    ],
  };
  for (const [rule, keys] of Object.entries(expected)) {
    for (const key of keys) assert.equal(rules.ruleOf(key), rule, key);
  }
  assert(rules.isLogin("session:1000") && rules.belongsToSessions("session:1000"));
});

test("a transaction or script that deletes a session may write it again", async (t) => {
  const key = `scs:session:${uuid}`;
  const { quick, slow } = await loggedIn(t, key);
  for (const line of ["MULTI", `DEL ${key}`, `SET ${key} queued`, "EXEC"]) {
    await quick.ask(...line.split(" "));
  }
  assert.equal(await quick.ask("GET", key), "queued");
  const rotate = "redis.call('del', KEYS[1]) redis.call('set', KEYS[1], 'scripted')";
  await quick.ask("EVAL", rotate, "1", key);
  assert.equal(await quick.ask("GET", key), "scripted");
  await quick.ask("DEL", key);
  for (const line of ["MULTI", `SET ${key} late`, "EXEC"]) await quick.ask(...line.split(" "));
  assert.equal(await slow.ask("GET", key), null);
});

test("a dropped write is reported with its rule and prefix, and with a remedy if it blocks a login", async (t) => {
  const key = `shiro:session:${uuid}`;
  const { server, quick, slow } = await loggedIn(t, key);
  const warnings = new DroppedWriteWarnings(new LogoutRules());
  const look = (nowMs = 0) =>
    warnings.look(server.parts.sessions.dropped.all, nowMs)[0]?.text ?? "";
  await quick.ask("DEL", key);
  assert.equal(look(), "");
  await slow.ask("SET", key, "late");
  assert.match(look(), /: rule never on shiro:session:\* \(1\)$/);
  await slow.ask("SET", key, "later");
  assert.match(look(), /\(2\)$/);
  assert.equal(await quick.ask("GET", key), null);
  await quick.ask("SET", key, "a new login");
  assert.match(look(), /\(3\)\. If .* set \w+_LOGOUT_RULES='off=shiro:session:\*' on every/);
  assert.equal(look(limits.refusalWarningMs), "");
});

test("a single dropped write is a warning if it comes over a minute after the logout", async (t) => {
  const { cluster, sides, one, two } = virtualRedis(t);
  const key = `shiro:session:${uuid}`;
  const warnings = new DroppedWriteWarnings(new LogoutRules());
  const isRemarkAfter = async (ms: number) => {
    cluster.advance(ms);
    await one("SET", key, "again");
    return warnings.look(sides[0].server.parts.sessions.dropped.all, 0)[0]?.isRemark;
  };
  await two("SETEX", key, "3600", "ada");
  await two("DEL", key);
  assert.equal(await isRemarkAfter(59_000), true);
  assert.equal(await isRemarkAfter(2_000), false);
});

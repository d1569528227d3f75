import { strict as assert } from "node:assert";
import { test } from "node:test";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits } from "../../../../support/limits.ts";
import { RedisClient } from "../../../../support/redis/redis-client.ts";
import { serveRedis } from "../../../../support/redis/served-redis.ts";

test("a key that may name a session gets a session's size limit, whatever its prefix", async (t) => {
  const { server } = await serveRedis(t, { logoutRules: ["off=pages:*"] });
  const client = await RedisClient.connect(server.path);
  t.after(() => client.close());
  const value = "x".repeat(limits.smallRecordBytesMax + 1);
  const id = idOf("a");
  const sessions = [`blog:${id}`, id, `unlimited:${id}`, `cache:sessions:${id}`];
  // These ids of PHP and Gitea do not look random.
  sessions.push(
    "blog:aZ3,kQ9,xL-2mB,7cD,pR4",
    "blog:abcdefghijklmnopqrstuv0123",
    "0123456789abcdef",
  );
  for (const key of sessions) {
    assert.equal(await client.ask("SETEX", key, "3600", value), "+OK", key);
    assert.equal(await client.ask("STRLEN", key), `:${value.length}`);
  }
  assert.equal(await client.ask("HSET", `shop:${id}`, "rows", value), ":1");
  for (const key of ["report:2027", `cache:${id}`, `pages:${id}`])
    assert.match(String(await client.ask("SET", key, value)), /^-ERR .* exceeds the limit/, key);
});

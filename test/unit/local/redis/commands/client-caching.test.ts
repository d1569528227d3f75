/** No client gets a reply that it would cache, since nothing would tell it of a logout. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

/** Returns a function that sends commands, and shortens the errors in their replies. */
async function connected(t: TestContext) {
  const { one } = virtualRedis(t);
  await one("SET", "user", "ada");
  return async (...lines: string[]) => {
    const replies: string[] = [];
    for (const line of lines) replies.push(String(await one(...line.split(" "))));
    return replies.map((reply) => /DisableCache|EXECABORT/.exec(reply)?.[0] ?? reply);
  };
}

test("tracking is accepted only where it caches nothing by itself", async (t) => {
  const send = await connected(t);
  for (const mode of ["ON OPTIN", "on noloop optin", "OFF"])
    assert.deepEqual(await send(`CLIENT TRACKING ${mode}`, "GET user"), ["+OK", "ada"], mode);
  for (const mode of ["ON", "ON OPTOUT", "ON BCAST", "ON OPTIN BCAST", "ON PREFIX OPTIN"])
    assert.deepEqual(await send(`CLIENT TRACKING ${mode}`), ["DisableCache"], mode);
});

test("the read or transaction that a client asks to cache is refused, and no later one", async (t) => {
  const send = await connected(t);
  const [ask, refused] = ["CLIENT CACHING YES", "DisableCache"];
  assert.deepEqual(await send(ask, "GET user"), [refused, "ada"]);
  await send("CLIENT TRACKING ON OPTIN");
  assert.deepEqual(await send(ask, "GET user", "GET user"), [refused, refused, "ada"]);
  assert.deepEqual(await send(ask, "MULTI", "PTTL user", "GET user", "EXEC", "GET user"), [
    refused,
    "+OK",
    refused,
    refused,
    "EXECABORT",
    "ada",
  ]);
  assert.deepEqual(await send(ask, "MULTI", "DISCARD", "GET user"), [refused, "+OK", "+OK", "ada"]);
});

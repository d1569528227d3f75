/** The replies are those of Redis. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { virtualRedis } from "../../../support/redis/virtual-redis.ts";

for (const [commands, error, isWatching] of [
  ["EXEC", /^-ERR EXEC without MULTI/, true],
  ["DISCARD", /^-ERR DISCARD without MULTI/, true],
  ["EXEC now", /^-EXECABORT .* because of: wrong number/, false],
  ["MULTI; EXEC now", /^-EXECABORT .* because of: wrong number/, false],
] as const) {
  test(`a refused ${commands} ${isWatching ? "keeps" : "ends"} a WATCH`, async (t) => {
    const { one, two } = virtualRedis(t);
    let reply = await one("WATCH", "stock");
    for (const command of commands.split("; ")) reply = await one(...command.split(" "));
    assert.match(String(reply), error);
    await two("SET", "stock", 0);
    assert.equal(await one("MULTI"), "+OK");
    await one("DECR", "stock");
    await one("EXEC");
    assert.equal(await one("GET", "stock"), isWatching ? "0" : "-1");
  });
}

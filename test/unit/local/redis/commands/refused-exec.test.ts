/** The replies are those of Redis. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

for (const [commands, error, isWatching] of [
  ["EXEC", /^-ERR EXEC without MULTI/, true],
  ["DISCARD", /^-ERR DISCARD without MULTI/, true],
  ["EXEC now", /^-EXECABORT .* because of: wrong number/, false],
  ["MULTI; EXEC now", /^-EXECABORT .* because of: wrong number/, false],
] as const) {
  test(`a refused ${commands} ${isWatching ? "keeps" : "ends"} a WATCH [slow]`, async (t) => {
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

for (const fields of [1, 2_000]) {
  test(`the loss of a node aborts no transaction that watches a hash of size ${fields} [slow]`, async (t) => {
    const { cluster, one } = virtualRedis(t, {}, { nodes: 3 });
    await one("HSET", "k", ...Array.from({ length: 2 * fields }, (_, at) => `${at}`));
    await one("EXPIRE", "k", 600);
    await one("WATCH", "k");
    cluster.node(2).kill();
    cluster.advance(12_000);
    assert(cluster.node(0).replica.store.peek("k")?.keepMs, "the key has got a keep mark");
    await one("MULTI");
    await one("HSET", "k", "new", "1");
    await one("EXEC");
    assert.equal(await one("HEXISTS", "k", "new"), ":1");
  });
}

/** A command on a few members must not read the others. These tests count reads, and time nothing. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { StoredRecord } from "../../../../../src/core/store/stored-record.ts";
import { DeltaReader } from "../../../../../src/wire/delta-reader.ts";
import { limits } from "../../../../support/limits.ts";
import { type Ask, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

async function fill(ask: Ask, count: number): Promise<void> {
  const pairs = Array.from({ length: count }, (_, at) => [at, `m${at}`]);
  assert.equal(await ask("ZADD", "z", ...pairs.flat()), `:${count}`);
}

/** Returns how many attributes a command reads, after the same command has run often. */
async function attributesRead(t: TestContext, ask: Ask, command: string): Promise<number> {
  for (let left = 20; left > 0; left--) await ask(...command.split(" "));
  const spies = (["next", "skip"] as const).map((name) =>
    t.mock.method(DeltaReader.prototype, name),
  );
  await ask(...command.split(" "));
  const count = spies.reduce((sum, { mock }) => sum + mock.callCount(), 0);
  for (const { mock } of spies) mock.restore();
  return count;
}

for (const size of [200, 1_000]) {
  test(`reading a sorted set of ${size} members does not scan its top record`, async (t) => {
    const { one, cluster } = virtualRedis(t);
    await fill(one, size);
    cluster.advance(100);
    for (const command of ["ZSCORE z m150", "ZRANGEBYSCORE z 50 +inf LIMIT 0 10", "ZCARD z"]) {
      const count = await attributesRead(t, one, command);
      assert(count < limits.attributesPerSessionMax / 2, `${command} read ${count} attributes`);
    }
  });
}

test("a sorted set that stays unpacked shows each write of any node", async (t) => {
  const { one, two } = virtualRedis(t);
  await fill(one, 100);
  const seen = async () => [await one("ZRANGE", "z", 0, 0), await one("ZCARD", "z")];
  for (const [ask, write, first, count] of [
    [one, "PING", "m0", 100],
    [one, "ZADD z -1 m7", "m7", 100],
    [two, "ZADD z -2 new", "new", 101],
    [two, "ZREM z new m7", "m0", 99],
    [one, "ZREMRANGEBYSCORE z 0 9", "m10", 90],
  ] as const) {
    await ask(...write.split(" "));
    assert.deepEqual(await seen(), [await two("ZRANGE", "z", 0, 0), `:${count}`], write);
    assert.match(JSON.stringify((await seen())[0]), new RegExp(`${first}"`), write);
  }
});

test("a node does not copy a record to merge a peer's write into it", async (t) => {
  const { one, two } = virtualRedis(t);
  await fill(one, 100);
  const { mock } = t.mock.getter(StoredRecord.prototype, "attributes");
  await one("ZADD", "z", -1, "m7");
  assert.equal(mock.callCount(), 0);
  assert.equal(await two("ZCOUNT", "z", -1, -1), ":1");
});

/** Counts and ranges of large collections come from an index, which follows every change. */
import { strict as assert } from "node:assert";
import { beforeEach, type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Prng } from "../../../../../src/base/prng.ts";
import { limits, useLimits } from "../../../../support/limits.ts";
import type { RedisReply } from "../../../../support/redis/redis-replies.ts";
import { type Ask, virtualRedis } from "../../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../../support/replica/memory-backing.ts";

type Side = ReturnType<typeof virtualRedis>["sides"][number];

const members = (count: number) => Array.from({ length: count }, (_, at) => `m${at}`);
const scored = (count: number) => members(count).flatMap((member, at) => [at, member]);
const itemsOf = (reply: RedisReply) => (typeof reply === "string" ? reply : reply?.items);

// 200 items make about 70 pages.
const smallPages = { attributesPerSessionMax: 8, redisPageItemsMax: 4, redisSlicePages: 8 };
beforeEach(() => useLimits(smallPages));

/** The most records that a node has looked up in one turn meanwhile, and how many in all. */
async function lookUps(t: TestContext, { service }: Side, work: () => Promise<unknown>) {
  const { mock } = t.mock.method(service.keys, "lookUp");
  let [isDone, perTurn] = [false, 0];
  const done = work().finally(() => {
    isDone = true;
  });
  for (let seen = 0, isLast = false; !isLast; await turn()) {
    isLast = isDone;
    perTurn = Math.max(perTurn, mock.callCount() - seen);
    seen = mock.callCount();
  }
  await done;
  mock.restore();
  return { perTurn, all: mock.callCount() };
}

function evictPages({ node, service }: Side, key: string): void {
  const { memory } = node.replica.store;
  memory.memoryMax = memory.chargedBytes;
  service.keys.lookUp(key, true);
  memory.memoryMax = memory.chargedBytes / 2;
  memory.memoryMax = Number.POSITIVE_INFINITY;
}

test("counts and ranges read no pages, however many a peer has written to", async (t) => {
  const { sides, one, two } = virtualRedis(t);
  await one("ZADD", "z", ...scored(200));
  await one("SADD", "s", ...members(200));
  await one("HSET", "h", ...scored(200));
  for (const count of ["ZCARD z", "SCARD s", "HLEN h"]) await one(...count.split(" "));
  await two("ZREM", "z", ...members(100));
  await two("SREM", "s", ...members(100));
  await two("HSET", "h", "new", 1);
  for (const [command, expected] of [
    ["ZCARD z", ":100"],
    ["SCARD s", ":100"],
    ["HLEN h", ":201"],
    ["ZCOUNT z (150 +inf", ":49"],
    ["ZRANGE z 50 51", ["m150", "m151"]],
    ["ZREVRANGEBYSCORE z 120 0 LIMIT 1 2", ["m119", "m118"]],
    ["ZREMRANGEBYSCORE z -inf 99", ":0"],
    ["WATCH z", "+OK"],
  ] as const) {
    const { all } = await lookUps(t, sides[0], async () =>
      assert.deepEqual(itemsOf(await one(...command.split(" "))), expected),
    );
    assert(all <= limits.redisEmptyPagesMax + 8, `${command} has looked up ${all} records`);
  }
  assert.equal(sides[0].server.counters.indexesBuilt, 3);
});

test("an index is built once for all waiters, in slices, and includes concurrent writes", async (t) => {
  const { sides, one } = virtualRedis(t, { isLocal: true });
  await one("ZADD", "z", ...scored(250));
  const [other, writer] = [sides[0].connect(), sides[0].connect()];
  const { perTurn, all } = await lookUps(t, sides[0], async () => {
    const counts = Promise.all([one("ZCARD", "z"), other("ZCOUNT", "z", 0, 9)]);
    assert.equal(await writer("ZREM", "z", "m0"), ":1");
    assert.deepEqual(await counts, [":249", ":9"]);
  });
  assert(perTurn <= 3 * limits.redisSlicePages && all > 60, `${perTurn} of ${all} in one turn`);
  assert.equal(sides[0].server.counters.indexesBuilt, 1);
});

test("EXEC waits for an index, and runs even if the index does not fit", async (t) => {
  for (const indexBytesMax of [undefined, 1_000]) {
    const { sides, two } = virtualRedis(t, { indexBytesMax });
    await two("SADD", "s", ...members(250));
    for (const line of ["MULTI", "SREM s m0", "SCARD s"]) await two(...line.split(" "));
    const { perTurn } = await lookUps(t, sides[1], async () =>
      assert.deepEqual(itemsOf(await two("EXEC")), [":1", ":249"]),
    );
    if (indexBytesMax === undefined) assert(perTurn < 40, `${perTurn} records in one turn`);
  }
});

test("the order agrees with the scores while two nodes write the same members at once", async (t) => {
  const { cluster, sides, one, two } = virtualRedis(t, { isLocal: true });
  const prng = new Prng(1);
  const all = members(60);
  const write = (ask: Ask) => {
    const some = Array.from({ length: 30 }, () => `m${prng.below(all.length)}`);
    if (prng.below(4) === 0) return ask("ZREM", "z", ...some);
    return ask("ZADD", "z", ...some.flatMap((member) => [prng.below(5), member]));
  };
  for (let round = 0; round < 8; round++) {
    await write(one);
    cluster.advance(0.01);
    await write(two);
    cluster.advance(50);
    const expected: [string, string][] = [];
    for (const member of all) {
      const score = await one("ZSCORE", "z", member);
      if (typeof score === "string") expected.push([member, score]);
    }
    expected.sort(([a, x], [b, y]) => Number(x) - Number(y) || (a < b ? -1 : 1));
    for (const ask of [one, two]) {
      assert.deepEqual(itemsOf(await ask("ZRANGE", "z", 0, -1, "WITHSCORES")), expected.flat());
    }
  }
  for (const { server } of sides) assert.equal(server.counters.indexesBuilt, 1);
});

test("an index is dropped with its key, however the key is removed", async (t) => {
  const { cluster, sides, one, two, collect } = virtualRedis(t);
  for (const end of ["DEL s", "PEXPIRE s 1", "FLUSHDB", "RENAME s other"]) {
    await one("SADD", "s", ...members(40));
    assert.equal(await one("SCARD", "s"), ":40", end);
    await two(...end.split(" "));
    cluster.advance(2);
    await two("SADD", "s", ...members(20));
    assert.equal(await one("SCARD", "s"), ":20", end);
  }
  await two("DEL", "s");
  collect();
  await turn();
  assert.equal(sides[0].server.parts.indexes.bytes, 0);
});

test("an index includes writes to evicted pages", async (t) => {
  const { sides, one, two } = virtualRedis(t);
  await one("SADD", "s", ...members(200));
  assert.equal(await one("SCARD", "s"), ":200");
  evictPages(sides[0], "s");
  await two("SREM", "s", ...members(50));
  assert.equal(await one("SCARD", "s"), ":150");
  for (const side of sides) evictPages(side, "s");
  assert.match(String(await one("SCARD", "s")), /^-ERR a part of this key was evicted/);
});

test("counting keeps a key's pages from being evicted", async (t) => {
  const { cluster, sides, one } = virtualRedis(
    t,
    { isLocal: true },
    { replica: { countMax: 150 } },
  );
  const { node, service } = sides[0];
  await one("SADD", "s", ...members(100));
  const pages = () => service.keys.count("sessioncast.page:");
  const before = pages();
  for (let round = 0; round < 16; round++) {
    assert.equal(await one("SCARD", "s"), ":100");
    for (let turns = 0; turns < 10; turns++) await turn();
    for (const key of members(15).map((name) => `${name}:${round}`)) {
      service.create(key, [], { idleMs: 0, absoluteMs: 0 });
      node.replica.store.protect(key);
    }
    assert.equal(pages(), before);
    cluster.advance(limits.redisIndexMarkEveryMs);
  }
  assert(node.replica.counters.store.evicted > 100);
});

test("an index is not used once the cache of a backing store is stale", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, sides, one } = virtualRedis(t, {}, { backing });
  await one("SADD", "s", ...members(100));
  assert.equal(await one("SCARD", "s"), ":100");
  cluster.advance(2_000);
  backing.fails = (id) => id.startsWith("sessioncast.page:");
  sides[0].node.replica.backing?.invalidate();
  // The key is validated without its pages, as by a peer's copy.
  sides[0].service.resolve(["s"], "read", () => {});
  cluster.advance(100);
  assert.match(String(await one("SCARD", "s")), /^-TRYAGAIN .*backing store/);
  backing.fails = () => false;
  assert.equal(await one("SCARD", "s"), ":100");
});

test("indexes keep within their memory, and one that is too large displaces no other", async (t) => {
  useLimits({ ...smallPages, redisIndexPartBytes: 0, redisIndexMarkBytes: 0 });
  const indexBytesMax = 60_000;
  const { sides, one } = virtualRedis(t, { isLocal: true, indexBytesMax });
  const { counters, parts } = sides[0].server;
  const sizes = { a: 60, b: 60, c: 60, large: 250 };
  for (const [key, size] of Object.entries(sizes)) await one("SADD", key, ...members(size));
  const builds: number[] = [];
  for (const key of ["a", "b", "large", "a", "large", "c", "a", "b"] as const) {
    const before = counters.indexesBuilt;
    assert.equal(await one("SCARD", key), `:${sizes[key]}`);
    await turn();
    builds.push(counters.indexesBuilt - before);
    assert(parts.indexes.bytes <= indexBytesMax);
  }
  assert.deepEqual(builds, [1, 1, 1, 0, 0, 1, 0, 1]);
  assert.equal(counters.indexesEvicted, 3);
});

test("an emptied collection is searched for items once", async (t) => {
  const { sides, one } = virtualRedis(t, { isLocal: true });
  await one("SADD", "s", ...members(250));
  await one("SREM", "s", ...members(250));
  while (await lookUps(t, sides[0], turn).then(({ all }) => all > 0));
  const { all } = await lookUps(t, sides[0], async () =>
    assert.equal(await one("EXISTS", "s"), ":0"),
  );
  assert(all <= limits.redisEmptyPagesMax + 2, `${all} records`);
});

test("WATCH sees a peer's write to a page, and a transaction counts its own", async (t) => {
  const { one, two } = virtualRedis(t);
  await one("ZADD", "z", ...scored(200));
  const transact = async () => {
    for (const line of ["MULTI", "ZREM z m150", "ZCARD z"]) await one(...line.split(" "));
    return itemsOf(await one("EXEC"));
  };
  await one("WATCH", "z");
  await two("ZADD", "z", -1, "m199");
  assert.equal(await transact(), undefined);
  await one("WATCH", "z");
  assert.deepEqual(await transact(), [":1", ":199"]);
});

for (const [form, indexBytesMax] of [
  ["on the heap", 10_000_000],
  ["packed", 30_000],
] as const) {
  test(`a cache with an index ${form} reads a set while a peer adds pages`, async (t) => {
    useLimits({ ...smallPages, redisIndexPartBytes: 0, redisIndexMarkBytes: 0 });
    const backing = new MemoryBacking();
    // The reader has to fetch each new page, as it must just after it has missed a write.
    const replica = { isPage: () => false };
    const { cluster, sides, one, two } = virtualRedis(t, { indexBytesMax }, { backing, replica });
    await one("SADD", "s", ...members(1_500));
    cluster.advance(2_000);
    assert.equal(await two("SCARD", "s"), ":1500");
    const { mock } = t.mock.method(sides[1].service, "check");
    let [added, isReading] = [0, true];
    const add = async () => {
      while (isReading) await one("SADD", "s", `new ${added}`).then(() => added++);
    };
    const adding = add();
    try {
      for (let reads = 0; reads < 2_000 && added < 100; reads++) {
        const before = added;
        const reply = String(await two("SCARD", "s"));
        assert(Number(reply.slice(1)) >= 1_500 + before, reply);
        await turn();
      }
    } finally {
      isReading = false;
      await adding;
    }
    const checked = new Set(mock.calls.map(({ arguments: [id] }) => id));
    assert(added >= 100 && checked.size < added, `${checked.size} records for ${added} members`);
  });
}

test("a cache asks its peers for a page that the backing store has not got yet", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, sides, one, two } = virtualRedis(t, {}, { backing });
  await one("SADD", "s", ...members(100));
  cluster.advance(2_000);
  assert.equal(await two("SCARD", "s"), ":100");
  const [page = ""] = sides[1].service.keys.ids("sessioncast.page:", "", 1);
  const { store } = sides[1].node.replica;
  backing.records.delete(page);
  evictPages(sides[1], "s");
  assert(!store.has(page));
  assert.equal(await two("SCARD", "s"), ":100");
});

test("a cache reads a peer's new pages without the backing store", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, one, two } = virtualRedis(t, {}, { backing });
  cluster.advance(limits.underWayMs);
  await one("SADD", "s", ...members(20));
  assert.equal(await two("SCARD", "s"), ":20");
  backing.fails = (id) => id.startsWith("sessioncast.page:");
  await one("SADD", "s", ...members(200));
  assert.equal(await two("SCARD", "s"), ":200");
});

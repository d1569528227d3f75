/** Nodes with a backing store, through the Redis protocol. Time is virtual. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import type { Backing } from "../../../../src/core/backing/backing.ts";
import type { Store } from "../../../../src/core/store/store.ts";
import { walkState } from "../../../../src/disk/state-walk.ts";
import { flushesId } from "../../../../src/local/redis/keyspace/key-ids.ts";
import type { SessionService } from "../../../../src/local/service.ts";
import { StartHold } from "../../../../src/local/start-hold.ts";
import { wholeDelta } from "../../../../src/session/record.ts";
import { deltaCodec } from "../../../../src/wire/delta-codec.ts";
import { idOf } from "../../../support/generators/session-id.ts";
import { limits } from "../../../support/limits.ts";
import { type Ask, sortedItems, virtualRedis } from "../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import type { ClusterOptions } from "../../../support/virtual-cluster.ts";

const login = `scs:session:${idOf(1)}`;

const [ok, unavailable] = ["+OK", /^-TRYAGAIN .*backing store/];
const room = 50;

function backed(t: TestContext, options: Partial<ClusterOptions> = {}) {
  const backing = new MemoryBacking();
  const site = virtualRedis(t, {}, { backing, replica: { countMax: room }, ...options });
  let floods = 0;
  const { cluster, one } = site;
  return {
    ...site,
    backing,
    counters: (node: number) => cluster.node(node).replica.counters.backing,
    /** Has all nodes evict all that they hold, even sessions that somebody has come back for. */
    async flood() {
      cluster.advance(limits.underWayMs);
      const ids = Array.from({ length: 2 * room }, () => `flood:${floods++}`);
      for (const [at, id] of ids.entries()) {
        await one("SET", id, "x", "EX", 600);
        for (const { replica } of at < 1.5 * room ? cluster.live : []) replica.store.protect(id);
        cluster.advance(20);
      }
      cluster.advance(500);
    },
    isHeld: (id: string) => cluster.live.some(({ replica }) => replica.store.has(id)),
    restart(index: number): Ask {
      const node = cluster.nodes[index] ?? cluster.add();
      node.kill();
      node.start();
      assert(cluster.advanceUntil(() => cluster.ready, 60_000));
      return site.serve(node).connect();
    },
  };
}

test("a change is stored once for all nodes, and the changes of a round are batched", async (t) => {
  const { one, backing, cluster, counters } = backed(t);
  await one("SET", "a", "0");
  for (let turn = 1; turn <= 20; turn++) await one("SET", "a", turn);
  cluster.advance(2 * limits.backingTakeoverMs);
  assert.deepEqual([backing.writes, counters(1).takenOver], [2, 0]);
  for (const { replica } of cluster.nodes) assert.equal(replica.backing?.backlog.bytes, 0);
});

test("notices do not count as client messages", async (t) => {
  const { one, cluster } = backed(t);
  const counted = () => {
    const { published, received, givenUp } = cluster.node(0).replica.counters.messages;
    return { published, received, givenUp };
  };
  await one("SET", "a", "0");
  await one("PUBLISH", "news", "any");
  cluster.node(1).kill();
  cluster.advance(2 * limits.messageMsMax);
  assert.deepEqual(counted(), { published: 1, received: 0, givenUp: 0 });
});

test("a record that all nodes evicted is read once for all of them, and leaves no stub", async (t) => {
  const { one, two, backing, cluster, flood, isHeld } = backed(t);
  await one("HSET", "user", "name", "ada");
  await flood();
  assert(!isHeld("user"));
  const before = backing.reads;
  assert.equal(await two("HGET", "user", "name"), "ada");
  cluster.advance(1);
  assert.equal(await one("HGET", "user", "name"), "ada");
  // The second node has also looked for flushes.
  assert.equal(backing.reads - before, 2);
  const { writes } = backing;
  cluster.advance(1_000);
  assert.equal(backing.writes, writes);
  for (const { replica } of cluster.nodes) assert.equal(replica.store.stubs.size, 0);
  assert.equal(cluster.node(0).replica.counters.reconcile.rounds, 0);
});

test("a return visit to a session that a peer lacks does not count as a lost write there", async (t) => {
  const { one, cluster, counters } = backed(t, { each: [{ countMax: 1_000 }] });
  await one("SET", "user", "1");
  for (let index = 0; index < 2 * room; index++) {
    await one("SET", `other${index}`, "1");
    cluster.advance(20);
  }
  cluster.advance(limits.unbornRetentionMs + 10_000);
  assert.equal(await one("GET", "user"), "1");
  cluster.advance(2_000);
  assert.deepEqual(
    [cluster.node(1).replica.counters.stream.lateDeltas, counters(1).invalidations],
    [1, 0],
  );
});

test("concurrent readers share one load, and a miss is cached", async (t) => {
  const { one, sides, backing } = backed(t);
  await one("GET", "first");
  const before = backing.reads;
  const clients = [one, sides[0].connect(), sides[0].connect()];
  backing.delayMs = 5;
  assert.deepEqual(await Promise.all(clients.map((ask) => ask("GET", "none"))), [null, null, null]);
  assert.equal(await one("GET", "none"), null);
  assert.equal(backing.reads - before, 1);
});

test("a peer saves the unsaved writes of a writer that is gone", async (t) => {
  const { one, backing, cluster, restart } = backed(t);
  await one("SET", "first", "1");
  await one("SET", "a", "1");
  cluster.node(0).kill();
  assert(!backing.records.has("a"));
  cluster.advance(limits.backingTakeoverMs + 500);
  cluster.node(1).kill();
  assert.equal(await restart(0)("GET", "a"), "1");
});

test("a peer saves for a writer that does not reach the backing store", async (t) => {
  const { one, backing, cluster } = backed(t);
  backing.reaches = (node) => node === 1;
  cluster.advance(1_000);
  assert.equal(await one("SET", "a", "1"), ok);
  cluster.advance(limits.backingTakeoverMs + 500);
  assert(backing.records.has("a"));
});

test("a logout, conditions and counters hold for keys that no node has", async (t) => {
  const { one, two, flood, isHeld } = backed(t);
  for (const key of [login, "lock", "count"]) await one("SET", key, "7");
  await flood();
  assert(![login, "lock", "count"].some(isHeld));
  assert.equal(await two("SET", "lock", "mine", "NX"), null);
  assert.equal(await two("INCR", "count"), ":8");
  assert.equal(await two("DEL", login), ":1");
  await flood();
  assert.deepEqual([await one("GET", login), await one("GET", "count")], [null, "8"]);
});

test("a late save does not revive a logout that only the backing store remembers", async (t) => {
  const { one, cluster, restart } = backed(t);
  await one("SET", login, "in");
  await one("DEL", login);
  cluster.advance(500);
  cluster.node(1).kill();
  const fresh = restart(0);
  await fresh("SET", login, "late");
  assert.equal(await fresh("GET", login), null);
});

test("a node that was away serves nothing that was changed or deleted meanwhile", async (t) => {
  for (const how of ["asleep", "cut off"]) {
    const { one, two, cluster, flood, counters } = backed(t, { each: [{}, { countMax: 10_000 }] });
    for (const key of ["changed", "ended"]) await one("SET", key, "old");
    assert.equal(await two("GET", "ended"), "old");
    if (how === "asleep") cluster.node(1).sleep(9_000);
    else cluster.linked = () => false;
    await one("SET", "changed", "new");
    await one("DEL", "ended");
    await flood();
    // The writer cannot repeat what it has sent.
    const large = "x".repeat(500_000);
    for (let turn = 0; turn < 40; turn++) await one("SET", "large", `${turn}${large}`, "PX", 50);
    cluster.linked = () => true;
    const { consistency } = cluster.node(1).replica.counters;
    if (how === "asleep") assert(cluster.advanceUntil(() => consistency.pauses > 0, 9_000));
    else assert(cluster.advanceUntil(() => counters(1).invalidations > 0, 5_000));
    assert.deepEqual([await two("GET", "changed"), await two("GET", "ended")], ["new", null], how);
  }
});

test("a late create does not mark a record as up to date", async (t) => {
  const { one, cluster, flood, restart } = backed(t);
  await one("SET", "a", "old");
  const record = cluster.node(0).replica.store.peek("a") ?? assert.fail();
  record.detach();
  const create = wholeDelta(record);
  await one("SET", "a", "new");
  await flood();
  const joined = restart(1);
  cluster.advance(1_000);
  const { replica, now } = cluster.node(1);
  const applied = replica.store.apply(create, now.wallMs) ?? assert.fail();
  replica.backing?.streamed(
    [...replica.peers.up()][0] ?? assert.fail(),
    applied.record,
    create,
    now,
  );
  assert(!replica.backing?.isUsable("a"));
  assert.equal(await joined("GET", "a"), "new");
});

test("in a partition each side sees the other's writes through the backing store", async (t) => {
  const { one, two, cluster } = backed(t);
  await one("SET", "a", "old");
  cluster.linked = () => false;
  cluster.advance(limits.isolatedDownAfterMs);
  assert.equal(await two("GET", "a"), "old");
  await one("DEL", "a");
  cluster.advance(limits.backingUnsureMs + 500);
  assert.equal(await two("GET", "a"), null);
});

test("a node that was alone compares its memory once it meets another", async (t) => {
  const { backing, cluster, restart } = backed(t);
  for (const node of cluster.nodes) node.kill();
  cluster.linked = () => false;
  const [one, unmet] = [restart(0), restart(1)];
  await one("SET", "user", "in");
  cluster.advance(500);
  assert.equal(await unmet("DEL", "user"), ":1");
  cluster.advance(500);
  assert.equal(backing.records.get("user")?.life.alive, false);
  cluster.node(1).kill();
  cluster.linked = () => true;
  restart(1);
  assert.equal(await one("GET", "user"), null);
});

test("in an outage, cached keys and logins work, and no other key is reported as missing", async (t) => {
  const { one, two, backing, cluster, flood, restart } = backed(t);
  await one("SET", "cold", "1");
  await flood();
  await one("SET", "warm", "1");
  backing.reaches = () => false;
  cluster.advance(limits.backingValidMs + 1_000);
  assert.equal(await two("GET", "warm"), "1");
  for (const command of [
    ["GET", "cold"],
    ["GET", "none"],
    ["DEL", "cold"],
    ["SETNX", "cold", "2"],
    ["SCAN", "0"],
  ]) {
    assert.match(String(await two(...command)), unavailable);
  }
  assert.equal(await one("SET", "sess:new", "in", "EX", 600), ok);
  assert.equal(await one("HMSET", "spring:session:sessions:1", "creationTime", "1"), ok);
  assert.equal(await two("GET", "sess:new"), "in");
  // A deploy replaces both nodes.
  restart(0);
  const fresh = restart(1);
  assert.deepEqual([await fresh("GET", "warm"), await fresh("GET", "sess:new")], ["1", "in"]);
  backing.reaches = () => true;
  cluster.advance(2_000);
  assert.equal(await fresh("GET", "cold"), "1");
  assert(backing.records.has("sess:new"));
});

test("a full backlog refuses writes but not logouts, and drops nothing", async (t) => {
  const { one, two, backing, cluster } = backed(t, { replica: { bytesMax: 100_000 } });
  backing.reaches = () => false;
  cluster.advance(1_000);
  let count = 0;
  let reply = await one("SET", "k0", "x".repeat(500));
  while (reply === ok) reply = await one("SET", `k${++count}`, "x".repeat(500));
  assert.match(String(reply), /^-OOM nothing was written/);
  assert(count > 50);
  assert.equal(await one("DEL", `k${count - 1}`), ":1");
  cluster.advance(limits.backingTakeoverMs);
  cluster.node(0).kill();
  backing.reaches = () => true;
  cluster.advance(limits.backingTakeoverMs + 1_000);
  for (let index = 0; index < count - 1; index++)
    assert.equal(await two("STRLEN", `k${index}`), ":500");
  assert.deepEqual([await two("GET", `k${count - 1}`), await two("SET", "more", "1")], [null, ok]);
});

test("a node with a full backlog keeps what its reads have pulled, so that they are not stale", async (t) => {
  const each = [{ bytesMax: 2_000_000 }, { bytesMax: 100_000 }];
  const { one, sides, backing, cluster } = backed(t, { replica: {}, each });
  const ids = Array.from({ length: 300 }, (_, at) => `sess:${idOf(at)}`);
  const padded = (version: string) => version.padEnd(500, ".");
  for (const id of ids) await one("SET", id, padded("old"));
  cluster.advance(5_000);
  const run = backing.run.bind(backing);
  backing.run = (request, wallMs) => {
    backing.fails = () => request.kind === "save";
    return run(request, wallMs);
  };
  backing.delayMs = 50;
  const small = cluster.node(1).replica.backing;
  for (let at = 0; !small?.refusesDeltas; at++) {
    assert.equal(await one("SET", `filler:${at}`, padded("")), ok);
    cluster.advance(5);
  }
  for (const id of ids) assert.equal(await one("SET", id, padded("new")), ok);
  cluster.advance(1_000);
  const replies = await Promise.all(ids.map((id) => sides[1].connect()("GET", id)));
  // The node is so small that not all of these reads fit at once.
  const values = replies.filter((reply) => !String(reply).startsWith("-OOM"));
  assert.deepEqual(new Set(values), new Set([padded("new")]));
});

test("eviction skips unsaved records", async (t) => {
  const { one, backing, cluster, isHeld } = backed(t);
  for (let index = 0; index < room; index++) {
    await one("SET", `old${index}`, "1");
    cluster.node(0).replica.store.protect(`old${index}`);
    cluster.advance(20);
  }
  cluster.advance(500);
  backing.reaches = () => false;
  cluster.advance(1_000);
  const ids = Array.from({ length: 20 }, (_, index) => `new${index}`);
  for (const id of ids) await one("SET", id, "1");
  cluster.node(1).kill();
  assert(ids.every(isHeld));
});

test("a key that expires before it is saved does not come back", async (t) => {
  const { one, two, backing, cluster } = backed(t);
  await one("HSET", "a", "old", "1");
  cluster.advance(500);
  backing.reaches = () => false;
  await one("PEXPIRE", "a", 100);
  cluster.advance(3_000);
  backing.reaches = () => true;
  assert.equal(await two("EXISTS", "a"), ":0");
  await two("HSET", "a", "new", "1");
  cluster.advance(500);
  assert.deepEqual(sortedItems(await one("HKEYS", "a")), ["new"]);
  assert(!backing.records.get("a")?.attributes.some(({ name }) => name === "old"));
});

test("a key that expires before it is saved stays gone when only a later joiner is left", async (t) => {
  const { one, backing, cluster, restart } = backed(t);
  await one("SET", "a", "1");
  cluster.advance(500);
  backing.reaches = () => false;
  await one("PEXPIRE", "a", 100);
  cluster.advance(3_000);
  const joined = restart(1);
  cluster.node(0).kill();
  backing.reaches = () => true;
  cluster.advance(limits.isolatedDownAfterMs);
  assert.equal(await joined("EXISTS", "a"), ":0");
});

test("misses do not fill the backlog of a node whose audit cannot end", async (t) => {
  const { one, backing, cluster, flood, restart } = backed(t);
  for (let round = 0; round < 5; round++) await flood();
  backing.fails = (id) => id.startsWith("new");
  await one("SET", "new", "1");
  cluster.advance(500);
  const joined = restart(1);
  cluster.advance(500);
  const { backing: own } = cluster.node(1).replica;
  own?.invalidate();
  for (let at = 0; at < 8 * room; at++) assert.equal(await joined("GET", `flood:${at}`), "x");
  assert((own?.backlog.size ?? 0) <= 2 * room, `${own?.backlog.size}`);
});

test("deploys do not add to a backlog that cannot be saved", async (t) => {
  const { one, backing, cluster, flood, restart } = backed(t);
  for (let round = 0; round < 6; round++) await flood();
  backing.fails = (id) => id === "new";
  await one("SET", "new", "1");
  for (let deploy = 0; deploy < 6; deploy++) {
    cluster.advance(500);
    const joined = restart(deploy % 2);
    for (let at = 2 * room * deploy; at < 2 * room * (deploy + 1); at++) {
      assert.equal(await joined("GET", `flood:${at}`), "x");
    }
  }
  cluster.advance(500);
  for (const { replica } of cluster.nodes) {
    assert.deepEqual([...(replica.backing?.backlog.ids() ?? [])], ["new"]);
  }
  backing.fails = () => false;
  cluster.advance(500);
  assert(backing.records.has("new"));
});

test("many records that fail neither flood the backing store nor hold up another", async (t) => {
  const { one, backing, cluster, counters } = backed(t, { replica: { countMax: 100_000 } });
  const underWay = limits.backingBatchMax * limits.backingBatchesMax;
  const pairs = Array.from({ length: 10 * underWay }, (_, at) => [`bad${at}`, "1"]);
  assert.equal(await one("MSET", ...pairs.flat()), ok);
  backing.fails = (id) => id.startsWith("bad");
  cluster.advance(15 * limits.backingRoundMs);
  const before = counters(0).writesFailed;
  await one("SET", "good", "1");
  cluster.advance(2 * limits.backingRoundMs);
  assert(backing.records.has("good"));
  const failed = counters(0).writesFailed - before;
  assert(failed > 0 && failed <= 6 * underWay, `${failed}`);
});

test("one record that fails does not hold up the others", async (t) => {
  const { one, backing, cluster } = backed(t);
  await one("SET", "stuck", "1");
  backing.fails = (id) => id === "stuck";
  await one("SET", "stuck", "2");
  await one("SET", "other", "1");
  cluster.advance(500);
  assert(backing.records.has("other"));
  backing.fails = () => false;
  cluster.advance(1_500);
  for (const { replica } of cluster.nodes) assert.equal(replica.backing?.backlog.size, 0);
});

test("SCAN, KEYS, DBSIZE and flushes cover what no node holds", async (t) => {
  const { one, two, flood, cluster, restart, backing, sides } = backed(t);
  await one("SELECT", 3);
  await two("SELECT", 3);
  const members = Array.from({ length: 600 }, (_, index) => `m${index}`);
  await one("SADD", "set", ...members);
  for (const key of ["a", "gone"]) await one("SET", key, "1");
  await one("SELECT", 0);
  await flood();
  await two("DEL", "gone");
  await two("SET", "b", "1");
  assert.deepEqual(sortedItems(await two("KEYS", "*")), ["a", "b", "set"]);
  assert.deepEqual(await two("SCAN", 0, "TYPE", "set"), await two("SCAN", 0, "MATCH", "s*"));
  assert.deepEqual([await two("DBSIZE"), await one("DBSIZE")], [":3", `:${2 * room}`]);
  assert.equal(await two("SCARD", "set"), ":600");
  await two("FLUSHDB");
  await flood();
  for (let round = 0; round < 8; round++) {
    for (const { server } of sides) server.parts.garbage.step();
    cluster.advance(limits.redisGarbageAgeMs / 2);
  }
  const endless = [...backing.records.values()].filter(
    ({ life, expiry }) => life.alive && !expiry.idleDeadlineMs,
  );
  assert.deepEqual(
    endless.map(({ id }) => id),
    ["sessioncast.flushes"],
  );
  cluster.node(1).kill();
  const fresh = restart(0);
  await fresh("SELECT", 3);
  assert.deepEqual([await fresh("GET", "a"), await fresh("DBSIZE")], [null, ":0"]);
});

test("a read that arrives before a starting node reaches its backing store sees the flushes", async (t) => {
  const { one, cluster, backing, serve } = backed(t);
  await one("SET", login, "ada", "EX", 600);
  await one("FLUSHDB");
  cluster.advance(limits.backingTakeoverMs);
  for (const node of cluster.nodes) node.kill();
  backing.reaches = () => false;
  const node = cluster.node(0);
  node.start();
  const read = serve(node, new StartHold(() => false)).connect()("GET", login);
  backing.reaches = () => true;
  assert.equal(await read, null);
});

test("a node that has missed a flush finds it in the backing store, also for a lone command", async (t) => {
  const { one, two, cluster } = backed(t);
  await one("SET", login, "ada", "EX", 600);
  assert.equal(await two("GET", login), "ada");
  cluster.linked = () => false;
  cluster.advance(30_000);
  await one("FLUSHDB");
  cluster.advance(limits.backingValidMs + 5_000);
  assert.equal(await two("GET", login), null);
});

test("the last node saves everything before it stops, even after an outage", async (t) => {
  const { one, backing, cluster } = backed(t);
  cluster.node(1).kill();
  backing.reaches = () => false;
  cluster.advance(1_000);
  await one("SET", "a", "1");
  cluster.node(0).leave();
  cluster.advance(30_000);
  assert(cluster.node(0).running);
  backing.reaches = () => true;
  assert(cluster.advanceUntil(() => !cluster.node(0).running, 5_000));
  assert(backing.records.has("a"));
});

test("a backing store receives the sessions of nodes without one, and any that it has lost", async (t) => {
  const without = { backingStore: undefined };
  const { one, backing, cluster, restart } = backed(t, { each: [without, without] });
  await one("SET", "before", "1");
  const joined = restart(2);
  await one("SET", "during", "1");
  cluster.advance(limits.backingTakeoverMs + 500);
  assert.deepEqual([...backing.records.keys()].sort(), ["before", "during"]);
  backing.records.clear();
  backing.id += 1;
  cluster.advance(1_500);
  assert.deepEqual([backing.records.size, await joined("GET", "before")], [2, "1"]);
  assert(cluster.node(0).replica.counters.backing.foreignNotices > 0);
});

const lasting = { idleMs: 0, absoluteMs: 0 };

function save({ service }: { service: SessionService }, id: string, value: string): void {
  service.set(id, [{ name: "value", value }], lasting);
}

test("a new node finds writes that its peer has not saved yet", (t) => {
  const { sides, serve, backing, cluster } = backed(t);
  save(sides[0], "a", "old");
  cluster.advance(500);
  backing.reaches = (node) => node === 1;
  cluster.node(1).kill();
  save(sides[0], "a", "new");
  cluster.advance(10);
  cluster.linked = () => false;
  cluster.node(1).start();
  const { service } = serve(cluster.node(1));
  service.resolve(["a"], "read", () => {});
  cluster.advance(10);
  assert.notEqual(service.check("a"), undefined);
  cluster.linked = () => true;
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  assert.equal(service.get("a")?.attributes[0]?.value, "new");
});

test("a node that was away asks for the unsaved writes of a dead node", async (t) => {
  for (const how of ["asleep", "cut off"]) {
    const { one, two, backing, cluster } = backed(t, { nodes: 3 });
    await one("SET", "a", "in");
    cluster.advance(500);
    backing.reaches = (node) => node === 1;
    if (how === "asleep") cluster.node(1).sleep(2_000);
    else cluster.linked = (from, to) => from !== 1 && to !== 1;
    await one("DEL", "a");
    cluster.node(0).kill();
    cluster.advance(2 * limits.isolatedDownAfterMs);
    cluster.linked = () => true;
    cluster.advance(3_000);
    assert.equal(await two("GET", "a"), null, how);
  }
});

test("a write lost with its writer is noticed, even if the writer restarts at once", async (t) => {
  const { one, two, backing, cluster, restart } = backed(t);
  await one("SET", "a", "in");
  assert.equal(await two("GET", "a"), "in");
  cluster.advance(limits.backingTakeoverMs);
  cluster.linked = () => false;
  await one("DEL", "a");
  assert(cluster.advanceUntil(() => backing.records.get("a")?.life.alive === false, 2_000));
  cluster.linked = () => true;
  restart(0);
  assert.equal(await two("GET", "a"), null);
});

test("a node that stops does not leave its backlog to a peer with a gap", async (t) => {
  const { one, backing, cluster } = backed(t);
  backing.reaches = () => false;
  cluster.advance(1_000);
  cluster.linked = () => false;
  await one("SET", "a", "1");
  cluster.advance(2 * limits.isolatedDownAfterMs);
  cluster.linked = () => true;
  cluster.advance(limits.cautionMs);
  cluster.node(0).leave();
  cluster.advance(10_000);
  assert(cluster.node(0).running);
  backing.reaches = () => true;
  assert(cluster.advanceUntil(() => !cluster.node(0).running, 5_000));
  assert(backing.records.has("a"));
});

test("a node that stops does not leave a rollback to a peer that has not noticed it", async (t) => {
  const { one, backing, cluster } = backed(t);
  const rollBack = backing.snapshot();
  await one("SET", "a", "1");
  cluster.advance(limits.backingTakeoverMs + 1_000);
  rollBack();
  backing.reaches = () => false;
  cluster.node(0).replica.backing?.lostWrites();
  cluster.node(0).leave();
  cluster.advance(10_000);
  assert(cluster.node(0).running);
  backing.reaches = () => true;
  assert(cluster.advanceUntil(() => !cluster.node(0).running, 5_000));
  assert(backing.records.has("a"));
});

/** Restarts a node during an outage, with a disk that has the records of `source`, and stops it. */
async function stopAfterRestore(
  { backing, cluster, one }: ReturnType<typeof backed>,
  source: Store,
) {
  const node = cluster.node(1);
  backing.reaches = () => false;
  const blocks = [...walkState(source)].map((block) => Uint8Array.from(block));
  node.kill();
  node.start();
  const { restoration } = node.replica;
  restoration.begin();
  for (const block of blocks) restoration.take(block, node.now.wallMs, node.now);
  restoration.end();
  cluster.advance(30_000);
  for (let turn = 0; turn < 250; turn++) {
    await one("SET", "busy", turn);
    if (turn === 0) node.leave();
    cluster.advance(20);
  }
}

test("a node that has loaded its disk during an outage leaves to a peer with the same records", async (t) => {
  const site = backed(t);
  await site.one("SET", "a", "1");
  site.cluster.advance(limits.backingTakeoverMs);
  await stopAfterRestore(site, site.cluster.node(1).replica.store);
  assert(!site.cluster.node(1).running);
});

test("a node waits for the backing store with records of its disk that no peer has", async (t) => {
  const [site, earlier] = [backed(t), backed(t)];
  await earlier.one("SET", "a", "1");
  await stopAfterRestore(site, earlier.cluster.node(0).replica.store);
  site.backing.reaches = () => true;
  site.cluster.advance(5_000);
  assert.equal(await site.one("GET", "a"), "1");
});

test("a node that joins during an outage does not undo a logout behind a partition", async (t) => {
  const each = [{}, {}, { tombstonesMax: 20 }];
  const { one, backing, cluster, serve } = backed(t, { nodes: 3, each });
  const apart = serve(cluster.node(2)).connect();
  await one("SET", login, "1", "EX", 3_600);
  cluster.advance(2 * limits.backingTakeoverMs);
  cluster.linked = (from, to) => (from === 2) === (to === 2);
  cluster.advance(15_000);
  await apart("DEL", login);
  cluster.advance(1_100);
  for (let index = 2; index < 102; index++) {
    await apart("SET", `sess:${idOf(index)}`, "1");
    await apart("DEL", `sess:${idOf(index)}`);
  }
  cluster.advance(1_000);
  assert(!cluster.node(2).replica.store.has(login));
  backing.reaches = () => false;
  cluster.advance(2 * limits.downAfterMs);
  const node = cluster.add();
  node.start();
  cluster.advance(15_000);
  const ask = serve(node).connect();
  cluster.linked = () => true;
  cluster.advance(15_000);
  assert.match(String(await ask("GET", login)), unavailable);
});

test("a node that joins during an outage, and meets a peer late, serves what it has copied", async (t) => {
  const { one, backing, cluster, serve } = backed(t, { nodes: 3 });
  await serve(cluster.node(2)).connect()("SET", "a", "1");
  cluster.advance(limits.backingTakeoverMs);
  backing.reaches = () => false;
  cluster.advance(2 * limits.downAfterMs);
  await one("SET", "b", "2");
  cluster.node(2).sleep(2_000);
  const node = cluster.add();
  node.start();
  cluster.advance(15_000);
  const ask = serve(node).connect();
  assert.deepEqual([await ask("GET", "a"), await ask("GET", "b")], ["1", "2"]);
});

test("a logout that is older than all tombstones of a full node stays in its backlog", async (t) => {
  const { one, two, backing, cluster } = backed(t, { each: [{}, { tombstonesMax: 2 }] });
  const ids = [1, 2, 3].map((index) => `scs:session:${idOf(index)}`);
  for (const id of ids) await one("SET", id, "1");
  cluster.advance(limits.backingTakeoverMs);
  backing.reaches = () => false;
  cluster.linked = () => false;
  await one("DEL", login);
  cluster.advance(1_100);
  for (const id of ids.slice(1)) await two("DEL", id);
  cluster.linked = () => true;
  cluster.advance(2_000);
  const { store, backing: cache } = cluster.node(1).replica;
  assert(!store.has(login));
  assert.equal(cache?.backlog.spilled(login)?.life.alive, false);
});

test("an old cookie finds no session on a node that has no room for its tombstone", async (t) => {
  const { one, cluster, isHeld } = backed(t, { replica: { tombstonesMax: 2 } });
  for (const index of [1, 2, 3]) {
    await one("SET", `sess:${idOf(index)}`, "1");
    await one("DEL", `sess:${idOf(index)}`);
    cluster.advance(limits.backingTakeoverMs);
  }
  assert(!isHeld(login));
  assert.equal(await one("GET", login), null);
});

test("a node counts on from an increment that it has missed, and the peer in its reach has evicted", async (t) => {
  const replica = { countMax: room, nodesMin: 2 };
  const { cluster, serve, flood } = backed(t, { nodes: 3, replica });
  const hub = cluster.nodes.findIndex(({ replica }) => replica.leases.coordinator === replica.boot);
  const [holder, rival] = [1, 2].map((step) => serve(cluster.node((hub + step) % 3)).connect()) as [
    Ask,
    Ask,
  ];
  cluster.linked = (from, to) => from === hub || to === hub;
  cluster.advance(20_000);
  assert.equal(await rival("GET", "count"), null);
  assert.equal(await holder("INCR", "count"), ":1");
  await flood();
  assert(!cluster.node(hub).replica.store.has("count"));
  assert.equal(await rival("INCR", "count"), ":2");
});

test("a node counts on from an increment that its writer has evicted during a short cut", async (t) => {
  const { cluster, serve } = backed(t, { nodes: 3, replica: { countMax: 20 } });
  const at = cluster.nodes.findIndex(({ replica }) => replica.leases.coordinator === replica.boot);
  const [hub, writer, rival] = [cluster.node(at), cluster.node((at + 1) % 3), (at + 2) % 3];
  const [one, two] = [serve(writer).connect(), serve(cluster.node(rival)).connect()];
  await one("INCR", "count");
  cluster.advance(500);
  assert.equal(await two("GET", "count"), "1");
  cluster.advance(2_500);
  cluster.linked = (from, to) => from === at || to === at;
  const healMs = cluster.nowMs + 1_500;
  assert.equal(await one("INCR", "count"), ":2");
  cluster.advance(150);
  for (let index = 0; index < 20; index++) {
    await one("SET", `flood:${index}`, "x", "EX", 600);
    for (const { replica } of [hub, writer]) replica.store.protect(`flood:${index}`);
    cluster.advance(20);
  }
  cluster.advance(healMs - cluster.nowMs);
  assert(!hub.replica.store.has("count") && !writer.replica.store.has("count"));
  cluster.linked = () => true;
  assert.equal(await two("INCR", "count"), ":3");
});

test("a change of coordinator makes no increment wait for the backing store", async (t) => {
  const { cluster, serve } = backed(t, { nodes: 3 });
  const hub = cluster.nodes.findIndex(({ replica }) => replica.leases.coordinator === replica.boot);
  const node = cluster.node((hub + 1) % 3);
  const ask = serve(node).connect();
  await ask("INCR", "count");
  cluster.node(hub).leave();
  assert(cluster.advanceUntil(() => !cluster.node(hub).running, 5_000));
  const { backing, consistency, leases } = node.replica.counters;
  const [reads, pulls, behind] = [backing.reads, leases.remoteReads, consistency.remoteReads];
  assert.equal(await ask("INCR", "count"), ":2");
  assert.deepEqual([backing.reads, leases.remoteReads], [reads, pulls + 1]);
  assert.equal(consistency.remoteReads, behind, "a planned restart leads to no warning");
});

test("unsaved records over the limit still reach a joining node and the disk", async (t) => {
  const { one, backing, cluster, restart } = backed(t, { each: [{}, { countMax: 10 }] });
  backing.reaches = () => false;
  cluster.node(1).kill();
  cluster.advance(1_000);
  for (let index = 0; index < 20; index++) assert.equal(await one("SET", `k${index}`, "1"), ok);
  restart(1);
  const blocks = [...walkState(cluster.node(1).replica.store)];
  assert.equal(blocks.flatMap((block) => deltaCodec.decode(block) ?? []).length, 20);
  restart(0);
  cluster.node(1).kill();
  backing.reaches = () => true;
  cluster.advance(2_000);
  assert.equal(backing.records.size, 20);
});

test("a change that is saved and evicted before it is sent leaves no peer stale", async (t) => {
  const each = [{ countMax: 10, rateBytesPerSecondMax: 50_000 }];
  for (const others of [3, 20]) {
    const { one, two, sides, cluster, counters } = backed(t, { each });
    await one("SET", "a", "old");
    assert.equal(await two("GET", "a"), "old");
    for (let index = 0; index < 8; index++) save(sides[0], `idle${index}`, "");
    cluster.advance(500);
    save(sides[0], "large", "x".repeat(300_000));
    cluster.advance(1);
    sides[0].service.patch("a", [{ name: "mark", value: "new" }], [], undefined);
    for (let index = 0; index < 8; index++) sides[0].service.get(`idle${index}`);
    for (let index = 0; index < others; index++) {
      cluster.advance(2 * limits.backingRoundMs);
      save(sides[0], `other${index}`, "");
    }
    cluster.advance(15_000);
    await two("EXISTS", "a");
    assert(sides[1].service.get("a")?.attributes.some(({ name }) => name === "mark"));
    // While others can go, it stays until it is sent.
    assert.equal(counters(1).invalidations > 0, others > 10);
  }
});

test("after a rollback the nodes save their records again, tombstones first", async (t) => {
  const { one, backing, cluster } = backed(t, { replica: { countMax: 10_000 } });
  const users = Array.from({ length: 2 * limits.backingBatchMax }, (_, at) => `user:${at}`);
  await one("SET", login, "in");
  cluster.advance(500);
  const rollBack = backing.snapshot();
  for (const user of users) await one("SET", user, "in");
  await one("DEL", login);
  cluster.advance(1_000);
  rollBack();
  const order: string[] = [];
  backing.fails = (id) => order.push(id) < 0;
  for (const node of cluster.nodes) node.replica.backing?.lostWrites();
  for (const node of cluster.nodes) node.wake();
  cluster.advance(1_000);
  assert.equal(order[0], login);
  assert.equal(backing.records.get(login)?.life.alive, false);
  assert(users.every((user) => backing.records.has(user)));
});

test("a shard that is down fills the backlog with its own keys only, and never all of it", async (t) => {
  const { one, backing, cluster } = backed(t);
  cluster.advance(2 * limits.backingNoticeMs);
  backing.fails = (id) => id.startsWith("down:");
  const replies: unknown[] = [];
  for (let user = 0; user < room; user++) {
    replies.push(await one("SET", `down:${user}`, "in"));
    assert.equal(await one("SET", `up:${user}`, "in"), ok);
    cluster.advance(limits.backingTakeoverMs / 2);
  }
  assert.equal(replies[0], ok);
  assert.match(String(replies.at(-1)), unavailable);
});

test("the keys of other shards are served while the shard with the flushes is down", async (t) => {
  const { one, backing } = backed(t);
  await one("SET", login, "ada", "EX", 600);
  backing.fails = (id) => id === flushesId;
  // These misses would displace the node's knowledge that nothing was ever flushed.
  for (let first = 0; first <= limits.backingMissesMin; first += 512)
    await one("MGET", ...Array.from({ length: 512 }, (_, at) => `absent:${first + at}`));
  assert.equal(await one("GET", login), "ada");
  assert.equal(await one("SET", "other", "bob"), ok);
});

test("a PHP session lock is granted while the backing store is down", async (t) => {
  const { one, two, backing, cluster } = backed(t);
  const lock = `PHPREDIS_SESSION:${idOf(1)}_LOCK`;
  backing.reaches = () => false;
  cluster.advance(limits.underWayMs + 1_000);
  assert.equal(await one("SET", lock, "mine", "NX", "PX", 30_000), ok);
  assert.equal(await two("SET", lock, "theirs", "NX", "PX", 30_000), null);
  assert.match(String(await one("SET", "job_LOCK", "mine", "NX")), unavailable);
});

test("a transaction does not evict a key that it has yet to read", async (t) => {
  const { one, cluster } = backed(t);
  await one("SET", "total", "41");
  for (let key = 0; key < room - 5; key++) {
    await one("SET", `old:${key}`, "x");
    cluster.advance(20);
  }
  cluster.advance(1_000);
  await one("MULTI");
  for (let key = 0; key < 10; key++) await one("SET", `new:${key}`, "x");
  await one("INCR", "total");
  assert.equal(sortedItems(await one("EXEC")).at(-1), ":42");
});

test("a command's records are not evicted, even if all others are pinned", async (t) => {
  const { one, sides, cluster } = backed(t);
  const { service, node } = sides[0];
  await one("SET", "total", "41");
  cluster.advance(1_000);
  service.keys.markInUse().add(["total"]);
  for (let key = 0; key < 3 * room; key++) {
    service.create(idOf(key), [], { idleMs: 0, absoluteMs: 0 });
    assert(node.replica.store.has("total"), `after ${key} writes`);
  }
  assert.equal(node.replica.store.recordCount, room);
});

test("a node with gaps in the streams of many peers asks each of them", async (t) => {
  const nodes = limits.readSourcesMax + 2;
  // The order in which a node asks its peers is that in which it has met them.
  for (let index = 1; index < nodes; index++) {
    const { one, backing, cluster, serve } = backed(t, { nodes });
    const writer = cluster.node(index);
    const asks = cluster.nodes.map((node) => serve(node).connect());
    await one("SET", "count", "1");
    cluster.advance(1_000);
    // Loads succeed and saves fail, so only the writer has its write.
    const run = backing.run.bind(backing);
    backing.run = (request, wallMs) => {
      backing.fails = () => request.kind === "save";
      return run(request, wallMs);
    };
    const full = { get: () => limits.backlogFullForPeers, configurable: true };
    for (const [at, ask] of asks.entries()) {
      const others = cluster.nodes.filter((_, other) => other !== at);
      for (const { replica } of others) Object.defineProperty(replica.backing, "fullness", full);
      await ask("SET", cluster.node(at) === writer ? "count" : `other${at}`, "2");
      for (const { replica } of others) Reflect.deleteProperty(replica.backing ?? {}, "fullness");
    }
    assert.equal(await one("INCR", "count"), ":3", `the writer is node ${index}`);
  }
});

test("a node that has never reached the store does not serve what it has refused a write to", async (t) => {
  const { one, backing, cluster, restart, flood } = backed(t);
  await one("SET", "count", "1");
  backing.reaches = (node) => node === 0;
  const two = restart(1);
  cluster.advance(2 * limits.backingTakeoverMs);
  assert.equal(await two("GET", "count"), "1");
  const { replica } = cluster.node(1);
  Object.defineProperty(replica.backing, "fullness", { value: limits.backlogFullForPeers });
  await one("SET", "count", "2");
  await flood();
  assert(replica.store.has("count") && !cluster.node(0).replica.store.has("count"));
  assert.match(String(await two("GET", "count")), unavailable);
});

/** Has the node find that it has missed a write before each reply of the store that `isDue` picks. */
function invalidateDuringReads(t: TestContext, node: Backing, isDue: (reply: number) => boolean) {
  const answered = node.answered.bind(node);
  let replies = 0;
  t.mock.method(node, "answered", (...args: Parameters<Backing["answered"]>) => {
    if (isDue(replies++)) node.invalidate();
    answered(...args);
  });
}

test("a read outlasts the invalidations that the notices of twenty peers cause", async (t) => {
  const { one, two, backing, cluster, counters, flood } = backed(t);
  await one("SET", "a", "1");
  await flood();
  backing.delayMs = 5;
  invalidateDuringReads(t, cluster.node(1).replica.backing as Backing, (reply) => reply < 20);
  assert.equal(await two("GET", "a"), "1");
  assert.equal(counters(1).readsFailed, 0);
});

test("a read of several keys outlasts invalidations that hit them in turn", async (t) => {
  const { one, two, backing, cluster, flood } = backed(t);
  await one("MSET", "a", "1", "b", "2");
  await flood();
  assert.equal(await two("GET", "a"), "1");
  backing.delayMs = 5;
  const isDue = (reply: number) => reply < 40 && reply % 2 === 0;
  invalidateDuringReads(t, cluster.node(1).replica.backing as Backing, isDue);
  assert.deepEqual(sortedItems(await two("MGET", "a", "b")), ["1", "2"]);
});

test("a read that is invalidated without end fails in time", async (t) => {
  const { one, two, backing, cluster, flood } = backed(t);
  await one("SET", "a", "1");
  await flood();
  backing.delayMs = 5;
  invalidateDuringReads(t, cluster.node(1).replica.backing as Backing, () => true);
  const { reads } = backing;
  assert.match(String(await two("GET", "a")), unavailable);
  assert(backing.reads - reads <= 2 * (limits.backingReadMsMax / backing.delayMs + 1));
});

test("a node that leaves pulls nothing from a peer that has started meanwhile", async (t) => {
  const { two, cluster } = backed(t, { nodes: 3, each: [{ countMax: 10 }] });
  const [leaver, newcomer] = [cluster.node(0), cluster.node(2)];
  for (let key = 0; key < room / 2; key++) {
    await two("SET", `key:${key}`, "x");
    cluster.advance(100);
  }
  newcomer.kill();
  const { replica } = leaver;
  const { recordsReceived } = replica.counters.reconcile;
  // The newcomer sends it no notices, so it takes that for a node without the backing store.
  leaver.leave();
  newcomer.start();
  assert(cluster.advanceUntil(() => replica.hasLeft, 60_000));
  assert(replica.counters.reconcile.rounds > 0, "it offers what it has");
  assert.equal(replica.counters.reconcile.recordsReceived, recordsReceived);
});

test("a peer with a full backlog does not count as holding a conditional write", async (t) => {
  const { sides, cluster } = backed(t, { replica: { countMax: room, nodesMin: 2 } });
  const [{ service }, { node }] = sides;
  const isCertain = (id: string) => {
    let outcome: boolean | undefined;
    service.lease([id], (lease) => {
      service.create(id, [], { idleMs: 0, absoluteMs: 0 });
      lease?.release((certain) => {
        outcome = certain;
      });
    });
    assert(cluster.advanceUntil(() => outcome !== undefined, 10_000));
    return outcome;
  };
  assert.equal(isCertain("first"), true);
  Object.defineProperty(node.replica.backing, "fullness", { value: limits.backlogFullForPeers });
  assert.equal(isCertain("second"), false);
});

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Classifier } from "../../../../src/core/store/eviction/eviction-class.ts";
import { tombstoneWarnings } from "../../../../src/daemon/health/store-warnings.ts";
import { classifier } from "../../../../src/local/redis/sessions/eviction-classes.ts";
import { wholeDelta } from "../../../../src/session/record.ts";
import { briefTermOf } from "../../../../src/session/tombstone.ts";
import { idOf } from "../../../support/generators/session-id.ts";
import { virtualRedis } from "../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import type { VirtualNode } from "../../../support/virtual-cluster.ts";

const hourMs = 3_600_000;
const classify = classifier({ logoutRules: [], evictLast: [] });

function site(t: TestContext, key = "key") {
  const redis = virtualRedis(t, {}, { replica: { classify } });
  const { node } = redis.sides[0];
  const { store } = node.replica;
  /** A number among the commands lets that many seconds pass. */
  async function run(lines: string) {
    for (const line of lines.split("; ")) {
      if (Number(line) > 0) redis.cluster.advance(1_000 * Number(line));
      else await redis.one(...line.split(" ").map((word) => (word === "k" ? key : word)));
    }
  }
  /** Copies all records, and returns a function that merges the copies, as from an old disk. */
  function copy() {
    const copies = [...store.records.all()].map(wholeDelta);
    return () => copies.map((each) => store.apply(each, node.now.wallMs));
  }
  return { ...redis, store, run, copy };
}

function shorten(node: VirtualNode, id: string, idleMs = 2_000, value = "1"): void {
  const { sessions } = node.replica;
  const values = [
    { name: "v", value },
    { name: "", value: "ada" },
  ];
  sessions.create(id, values, { idleMs: hourMs, absoluteMs: 0 }, node.now);
  sessions.touch(id, idleMs, node.now);
  node.wake();
}

for (const lines of [
  "SET k 1 EX 20; 5; EXPIRE k 20; 5; SET k 2 EX 20",
  "SET k 1 EX 20; EXPIRE k 19",
  "INCR k; INCR k; EXPIRE k 20; 5; INCR k",
  "MULTI; HSET k f 1; EXPIRE k 20; EXEC",
  "SET k 1; EXPIRE k 20; 5; SET k 2; EXPIRE k 20",
  "SET k 1 NX EX 20; DEL k; SET k 2 NX EX 20",
  "SET k 1; 5; FLUSHDB",
]) {
  test(`${lines} leaves nothing behind`, async (t) => {
    const { run, sides } = site(t);
    await run(`${lines}; 25`);
    for (const { node } of sides) assert.equal(node.replica.store.has("key"), false);
  });
}

test("a lock that is taken again and again keeps the shortest tombstone", async (t) => {
  const { run, store } = site(t);
  for (let round = 0; round < 5; round++) await run("SET k 1 NX EX 30; DELIFEQ k 1; 0.3");
  await run("123");
  assert.equal(store.recordCount, 0);
});

test("a shortened key is kept unseen until its old end, and expires once", async (t) => {
  const { run, copy, store, one, sides } = site(t);
  await run("SET k 1 EX 60");
  const restore = copy();
  await run("EXPIRE k 1; 50");
  restore();
  assert.deepEqual([await one("GET", "key"), await one("DBSIZE")], [null, ":0"]);
  await run("15");
  assert.deepEqual([store.recordCount, sides[0].node.replica.counters.store.expired], [0, 1]);
});

test("a lock that has replaced a lasting value leaves a tombstone that outlasts it", async (t) => {
  const key = `sess:${idOf(1)}_LOCK`;
  const { run, copy, one, store } = site(t, key);
  await run("SET k old EX 3600; 5");
  const restore = copy();
  await run("SET k new EX 10; 1; DEL k; 300");
  // Nodes of 0.6.0 ignore a mark on a tombstone, so its term alone has to be long enough.
  assert.notEqual(briefTermOf((store.peek(key) ?? assert.fail()).life), 1);
  restore();
  assert.equal(await one("DBSIZE"), ":0");
});

test("an expiry is no logout, so the session can be saved again", async (t) => {
  const key = `scs:session:${idOf(1)}`;
  const { run, two, store } = site(t, key);
  await run("SET k 1 EX 3600; GET k; EXPIRE k 1; 5");
  assert(store.hasExpired(key));
  await run("SET k 2 EX 3600");
  assert.equal(await two("GET", key), "2");
});

for (const [key, count] of [
  [`scs:session:${idOf(1)}`, 2],
  ["small", 2],
  ["large", 400],
] as const) {
  test(`the emptied hash ${key} stays empty`, async (t) => {
    const { run, copy, one, collect } = site(t, key);
    const fields = Array.from({ length: count }, (_, at) => `f${at}`);
    await run(`HSET k ${fields.join(" 1 ")} 1; 5`);
    const restore = copy();
    await run(`HDEL k ${fields.join(" ")}`);
    for (let round = 0; round < 3; round++) collect();
    restore();
    assert.equal(await one("EXISTS", key), ":0");
  });
}

for (const lines of ["EXPIRE k 1", "EXPIRE k 20", "EXPIRE k 20; DEL k"]) {
  test(`a node that dies before ${lines} cannot bring the counter back`, async (t) => {
    const { run, copy, one, sides } = site(t, `sess:${idOf(1)}_LOCK`);
    await run("INCR k");
    const restore = copy();
    sides[1].node.kill();
    await run(`${lines}; 130`);
    restore();
    assert.equal(await one("DBSIZE"), ":0");
  });
}

test("a TTL that goes up and down does not pile up marks", async (t) => {
  const { run, store } = site(t);
  await run("HSET k f 1");
  for (let at = 0; at < 100; at++) await run(`EXPIRE k ${50 + 10 * at}; EXPIRE k 10`);
  assert((store.peek("key")?.attributes.length ?? 99) < 20);
});

test("a node that has missed the renewals of a shortened session logs nobody out", () => {
  const { cluster, nodes, read } = commandCluster();
  shorten(nodes[0], "s", 8_000);
  cluster.advance(100);
  cluster.linked = (from, to) => from !== 2 && to !== 2;
  for (let round = 0; round < 8; round++) {
    nodes[0].replica.sessions.touch("s", undefined, nodes[0].now);
    cluster.advance(3_000);
  }
  assert(nodes[2].replica.store.hasExpired("s"));
  cluster.linked = () => true;
  assert(cluster.advanceUntil(() => cluster.converged, 5_000));
  for (const node of nodes) assert.equal(read(node, "s"), "1");
  assert.equal(nodes[2].replica.sessions.destroyAll("ada", undefined, nodes[2].now).count, 1);
});

for (const isNewLife of [true, false]) {
  test(`deleting an expired record ${isNewLife ? "spares its next life" : "ends its renewals"}`, () => {
    const { cluster, nodes, read } = commandCluster();
    const [writer, , apart] = nodes;
    shorten(writer, "s", 8_000);
    cluster.advance(100);
    cluster.linked = (from, to) => isNewLife || (from !== 2 && to !== 2);
    if (!isNewLife) writer.replica.sessions.touch("s", hourMs, writer.now);
    cluster.advance(20_000);
    apart.replica.sessions.destroy("s", apart.now);
    cluster.advance(1_000);
    cluster.linked = () => false;
    const values = [{ name: "v", value: "2" }];
    if (isNewLife)
      writer.replica.sessions.create("s", values, { idleMs: hourMs, absoluteMs: 0 }, writer.now);
    writer.wake();
    cluster.advance(100);
    // This renewal overtakes the create.
    cluster.linked = () => true;
    writer.replica.sessions.touch("s", 2 * hourMs, writer.now);
    writer.wake();
    cluster.advance(10_000);
    for (const node of nodes) assert.equal(read(node, "s"), isNewLife ? "2" : undefined);
  });
}

test("a save that races with a shorter lifetime does not remove the mark", () => {
  const { cluster, nodes } = commandCluster();
  const save = ({ replica, now }: VirtualNode, value: string) =>
    replica.sessions.set("s", [{ name: "v", value }], { idleMs: hourMs, absoluteMs: 0 }, now);
  save(nodes[0], "1");
  // A later save would renew the session, and so replace the shorter lifetime.
  cluster.advance(500);
  nodes[0].replica.sessions.touch("s", 4_000, nodes[0].now);
  save(nodes[1], "2");
  cluster.advance(10_000);
  for (const { replica } of nodes) assert(replica.store.hasExpired("s"));
});

test("expired records displace no logout, and the loss of one is counted", () => {
  const { cluster, nodes, write } = commandCluster({ replica: { tombstonesMax: 10 } });
  write(nodes[0], "logout", "1");
  nodes[0].replica.sessions.destroy("logout", nodes[0].now);
  for (let at = 0; at < 30; at++) shorten(nodes[0], `s-${at}`);
  cluster.advance(10_000);
  const { store, counters } = nodes[1].replica;
  assert.deepEqual(
    [store.has("logout"), store.isIncomplete, cluster.converged],
    [true, false, true],
  );
  assert.equal(counters.store.tombstonesDropped, 21);
});

test("counters that are repeated out of order after a partition do not lose their TTL", async (t) => {
  const { run, cluster, two } = site(t);
  cluster.linked = () => false;
  await run("10; SET lasting 1");
  for (let at = 0; at < 20; at++) await run(`SET hits:${at} 1; 0.1; EXPIRE hits:${at} 5; 0.1`);
  await run("70");
  cluster.linked = () => true;
  await run("10");
  assert.deepEqual(await two("KEYS", "*"), { type: "*", items: ["lasting"] });
});

test("deleting an expired session is no logout either", async (t) => {
  const key = `scs:session:${idOf(1)}`;
  const { run, two } = site(t, key);
  await run("SET k 1 EX 3600; EXPIRE k 1; 5; DEL k; 5");
  await two("SET", key, 2);
  assert.equal(await two("GET", key), "2");
});

test("an expired record that a cache has no room for is absent, and no error", () => {
  const options = { backing: new MemoryBacking(), replica: { tombstonesMax: 1 } };
  const { cluster, nodes, write, read } = commandCluster(options);
  write(nodes[0], "logout", "1");
  nodes[0].replica.sessions.destroy("logout", nodes[0].now);
  shorten(nodes[0], "s");
  cluster.advance(10_000);
  assert.equal(read(nodes[1], "s"), undefined);
});

test("prolonging a lock's tombstone does not erase the next holder, who is on the way", async (t) => {
  const { run, store, sides } = site(t);
  await run("SETNX k 1; EXPIRE k 30; DEL k");
  const { floor, life } = store.peek("key") ?? assert.fail();
  sides[1].node.leave();
  await run("130");
  const kept = store.peek("key") ?? assert.fail();
  assert.deepEqual([kept.floor, kept.life.stamp.time], [floor, life.stamp.time]);
});

test("expired records evict no live session", () => {
  const { cluster, nodes, write } = commandCluster();
  const { store, counters } = nodes[0].replica;
  store.memory.memoryMax = 200_000;
  for (let at = 0; at < 130; at++) write(nodes[0], `live-${at}`, "x".repeat(1_000));
  for (let at = 0; at < 800; at++) {
    shorten(nodes[0], `s-${at}`);
    cluster.advance(100);
  }
  assert.equal(counters.store.evicted, 0);
});

test("expired sessions take their room from a cache that fills bytesMax", () => {
  const bytesMax = 200_000;
  const classify: Classifier = ({ id }) => (id.startsWith("page") ? 0 : "session");
  const { cluster, nodes, write } = commandCluster({ replica: { bytesMax, classify } });
  for (let at = 0; at < 15; at++) shorten(nodes[0], `user-${at}`, 2_000, "x".repeat(4_000));
  cluster.advance(10_000);
  for (let at = 0; at < 100; at++) write(nodes[0], `page-${at}`, "x".repeat(4_000));
  const { store, counters } = nodes[0].replica;
  assert.equal(counters.store.tombstonesDropped, 0);
  assert(store.memory.chargedBytes > 0.9 * bytesMax && store.memory.chargedBytes <= bytesMax);
});

test("expired keys use what sessions leave of bytesMax, and at least a share of it", () => {
  const bytesMax = 200_000;
  const classify: Classifier = ({ id }) => (id.startsWith("live") ? "session" : 0);
  const { cluster, nodes, write } = commandCluster({ replica: { bytesMax, classify } });
  const expire = (prefix: string) => {
    for (let at = 0; at < 100; at++) {
      shorten(nodes[0], `${prefix}-${at}`, 2_000, "x".repeat(4_000));
      cluster.advance(2_500);
    }
    cluster.advance(10_000);
  };
  const demandKept = (least: number, most: number) => {
    for (const { replica } of nodes) {
      const keptBytes = replica.store.memory.chargedBytes - replica.store.bytes;
      assert(keptBytes > least && keptBytes <= most, `${keptBytes} bytes are kept`);
      assert.equal(replica.counters.store.evicted, 0);
    }
    assert(cluster.converged);
  };
  expire("first");
  demandKept(0.9 * bytesMax, bytesMax);
  for (let at = 0; at < 44; at++) write(nodes[0], `live-${at}`, "x".repeat(4_000));
  cluster.advance(1_000);
  demandKept(bytesMax / 32, bytesMax / 16);
});

test("neither stubs nor a warning outlast what they stand for", () => {
  const { cluster, nodes } = commandCluster({ replica: { countMax: 5, tombstonesMax: 2 } });
  for (let at = 0; at < 20; at++) shorten(nodes[0], `s-${at}`);
  cluster.advance(10_000);
  const { replica, now } = nodes[0];
  assert.equal(replica.store.isIncomplete, false);
  const warnings = [0, 2 * hourMs].map((ms) => tombstoneWarnings(replica, now.wallMs + ms).length);
  assert.deepEqual(warnings, [1, 0]);
});

test("a plain write wins against an APPEND that has seen only its keep mark", async (t) => {
  const { cluster, serve } = virtualRedis(t, {}, { nodes: 3 });
  const isCoordinator = ({ replica }: VirtualNode) => replica.leases.coordinator === replica.boot;
  const [from, to] = cluster.nodes.filter((node) => !isCoordinator(node));
  const connect = (node?: VirtualNode) => serve(node ?? assert.fail()).connect();
  const [writer, appender] = [connect(from), connect(to)];
  const coordinator = connect(cluster.nodes.find(isCoordinator));
  for (const client of [writer, coordinator, appender]) await client("INCR", "warm");
  await writer("SET", "k", "old", "EX", 3_600);
  cluster.advance(50);
  cluster.linked = (one, other) => one !== from?.index || other !== to?.index;
  cluster.queue.push(cluster.nowMs + 40, () => {
    cluster.linked = () => true;
  });
  const saved = writer("SET", "k", "plain", "EX", 3_600);
  cluster.advance(4);
  await coordinator("EXPIRE", "k", 60);
  assert.deepEqual([await appender("APPEND", "k", "+"), await saved], [":4", "+OK"]);
  assert.equal(await appender("GET", "k"), "plain");
});

test("a node gets an evicted record back when it expires, and then rejects older copies", () => {
  const each = [{}, {}, { countMax: 2 }];
  const { cluster, nodes, held } = commandCluster({ each });
  const [writer, , full] = nodes;
  shorten(writer, "s", hourMs);
  const [older] = [...writer.replica.store.records.all()].map(wholeDelta);
  assert(older);
  writer.replica.sessions.touch("s", 10_000, writer.now);
  for (let at = 0; at < 5; at++) shorten(writer, `other-${at}`, hourMs);
  writer.wake();
  cluster.advance(5_000);
  assert(full.replica.store.hasStub("s"));
  cluster.advance(12_000);
  const rounds = () => nodes.map(({ replica }) => replica.counters.reconcile.rounds);
  const settled = rounds();
  full.replica.store.apply(older, full.now.wallMs);
  assert.equal(held(full, "s"), undefined);
  cluster.advance(120_000);
  assert.deepEqual(rounds(), settled);
});

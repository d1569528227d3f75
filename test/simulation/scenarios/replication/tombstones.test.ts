/** Clusters that have deleted more than they can remember. Time is virtual. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Classifier } from "../../../../src/core/store/eviction/eviction-class.ts";
import { tombstoneWarnings } from "../../../../src/daemon/health/store-warnings.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import type { VirtualNode } from "../../../support/virtual-cluster.ts";

const minuteMs = 60_000;

function createAndDelete(node: VirtualNode, id: string, ttlMs = 0, isMinor = true): void {
  const { sessions } = node.replica;
  sessions.create(id, [], { idleMs: 0, absoluteMs: ttlMs }, node.now);
  sessions.destroy(id, node.now, { isMinor });
  node.wake();
}

/** A cluster that has deleted so many keys, and has room for 20 tombstones and 100 stubs. */
function aged(deleted: number, isMinor: boolean, nodes = 3) {
  const site = commandCluster({ nodes: 3, replica: { tombstonesMax: 20, stubsMax: 100 } });
  if (nodes === 2) site.nodes[2].leave();
  for (let at = 0; at < deleted; at++) {
    createAndDelete(site.nodes[0], `old-${at}`, 0, isMinor);
    site.cluster.advance(100);
  }
  return site;
}

for (const [deleted, isMinor] of [60, 400].flatMap((n) =>
  [true, false].map((is) => [n, is] as const),
)) {
  const what = `${deleted} ${isMinor ? "released locks" : "logouts"}`;

  test(`after ${what} all nodes keep a write to a reused key`, () => {
    const { nodes, save, held } = aged(deleted, isMinor);
    const id = `old-${deleted - 30}`;
    assert.equal(save(nodes[0], id, "new").result, 2);
    for (const node of nodes) assert.equal(held(node, id), "new");
  });

  test(`after ${what} the last node answers for old and new ids`, () => {
    const { cluster, nodes, read } = aged(deleted, isMinor, 2);
    nodes[1].kill();
    cluster.advance(15_000);
    for (const id of ["old-0", `old-${deleted - 30}`, "new"]) {
      assert.equal(read(nodes[0], id), undefined);
    }
  });

  test(`after ${what} the nodes agree, stop reconciling, and let a new node join`, () => {
    const { cluster, nodes } = aged(deleted, isMinor);
    assert(cluster.converged);
    for (const { replica } of nodes) {
      assert.deepEqual(
        [replica.store.isIncomplete, replica.counters.reconcile.refills],
        [false, 0],
      );
    }
    cluster.add().start();
    assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 20_000));
    assert.equal(cluster.node(3).replica.store.isIncomplete, false);
  });
}

test("a dropped tombstone does not pass for an evicted session on a node that has some", () => {
  const { nodes, write } = commandCluster({ replica: { countMax: 10, tombstonesMax: 2 } });
  const { store } = nodes[0].replica;
  for (let at = 0; at < 20; at++) write(nodes[0], `session-${at}`, "1");
  const ids = ["first", "second", "third"];
  for (const id of ids) createAndDelete(nodes[0], id);
  assert(store.stubs.size > 0 && store.stubs.dead > 0);
  assert.deepEqual(
    ids.filter((id) => store.needsFetch(id)),
    [],
  );
});

test("the operator is told how long logouts are remembered, until the dropped ones would have ended", () => {
  const warningsOf = ({ replica, now }: VirtualNode, laterMs: number) =>
    tombstoneWarnings(replica, now.wallMs + laterMs).map(({ text }) => text);
  assert.deepEqual(warningsOf(aged(60, true).nodes[1], 0), []);
  const [, node] = aged(60, false).nodes;
  assert.match(warningsOf(node, 5 * minuteMs).join(), /only 5 of 43200 minutes/);
  assert.deepEqual(warningsOf(node, 43_201 * minuteMs), []);
});

test("a node that has joined drops the oldest logouts first", () => {
  const { cluster, nodes } = aged(0, false);
  for (let at = 0; at < 15; at++) {
    createAndDelete(nodes[0], `old-${at}`, 0, false);
    cluster.advance(2_000);
  }
  const joined = cluster.add();
  joined.start();
  cluster.advance(3_000);
  for (let at = 0; at < 12; at++) createAndDelete(nodes[0], `new-${at}`, 0, false);
  cluster.advance(100);
  const isKept = Array.from({ length: 15 }, (_, at) => joined.replica.store.has(`old-${at}`));
  assert.deepEqual(isKept, [...Array(7).fill(false), ...Array(8).fill(true)]);
});

test("a lone node that has dropped stubs denies no session, since any id may exist", () => {
  const each = [{ countMax: 10, stubsMax: 10 }];
  const { cluster, nodes, save, read } = commandCluster({ each });
  for (let at = 0; at < 50; at++) save(nodes[1], `s-${at}`, "1");
  assert(nodes[0].replica.store.stubs.isIncomplete);
  for (const node of nodes.slice(1)) node.kill();
  cluster.advance(15_000);
  for (const id of ["s-15", "s-35", "new"]) assert.equal(read(nodes[0], id), false, id);
});

test("a tombstone outlasts the deleted value, and only logouts and lasting keys keep theirs", () => {
  const { cluster, nodes } = commandCluster();
  const ttls = { lock: 30_000, page: 10 * minuteMs, hour: 60 * minuteMs, never: 0 };
  for (const [id, ttlMs] of Object.entries(ttls)) createAndDelete(nodes[0], id, ttlMs);
  createAndDelete(nodes[0], "logout", 30_000, false);
  const leftAfter = (ms: number) => {
    cluster.advance(ms);
    assert(cluster.converged);
    return [...Object.keys(ttls), "logout"].filter((id) => nodes[2].replica.store.has(id));
  };
  assert.deepEqual(leftAfter(1.5 * minuteMs), ["lock", "page", "hour", "never", "logout"]);
  assert.deepEqual(leftAfter(9.5 * minuteMs), ["page", "hour", "never", "logout"]);
  assert.deepEqual(leftAfter(6 * minuteMs), ["hour", "never", "logout"]);
});

test("a key whose TTL was shortened keeps its tombstone, since a disk may have the longer one", () => {
  const { cluster, nodes } = commandCluster();
  const { sessions, store } = nodes[0].replica;
  sessions.create("key", [], { idleMs: 600 * minuteMs, absoluteMs: 0 }, nodes[0].now);
  cluster.advance(5_000);
  sessions.touch("key", 30_000, nodes[0].now);
  sessions.destroy("key", nodes[0].now, { isMinor: true });
  cluster.advance(3 * minuteMs);
  assert(store.has("key"));
});

test("a key that is set again keeps the long tombstone of its earlier value", () => {
  const { cluster, nodes } = commandCluster();
  for (const [id, ttlMs] of [
    ["token", 600 * minuteMs],
    ["lock", 30_000],
  ] as const) {
    createAndDelete(nodes[0], id, ttlMs);
    cluster.advance(1_000);
    createAndDelete(nodes[1], id, 30_000);
  }
  cluster.advance(3 * minuteMs);
  assert.deepEqual(
    ["token", "lock"].map((id) => nodes[2].replica.store.has(id)),
    [true, false],
  );
});

test("a key that is deleted in a partition stays deleted, although the other side renews it", () => {
  const { cluster, nodes, held } = commandCluster();
  const renew = ({ replica, now }: VirtualNode) =>
    replica.sessions.set(
      "key",
      [{ name: "v", value: "1" }],
      { idleMs: 30_000, absoluteMs: 0 },
      now,
    );
  renew(nodes[0]);
  nodes[0].wake();
  cluster.advance(100);
  cluster.linked = (from, to) => from !== 2 && to !== 2;
  cluster.advance(5_000);
  nodes[0].replica.sessions.destroy("key", nodes[0].now, { isMinor: true });
  for (let round = 0; round < 20; round++) {
    renew(nodes[2]);
    cluster.advance(10_000);
  }
  assert(nodes[0].replica.store.has("key"));
  cluster.linked = () => true;
  cluster.advance(10_000);
  for (const node of nodes) assert.equal(held(node, "key"), undefined);
});

test("tombstones are evicted before sessions", () => {
  const { nodes, write } = commandCluster({ replica: { bytesMax: 900_000 } });
  const { store, counters } = nodes[0].replica;
  store.memory.memoryMax = 1_000_000;
  for (let at = 0; at < 1_400; at++) {
    for (let lock = 0; lock < 10; lock++) createAndDelete(nodes[0], `lock-${at}-${lock}`);
    if (at % 2 === 0) write(nodes[0], `s-${at}`, "x".repeat(1_000));
    assert(store.memory.chargedBytes <= 1_000_000);
  }
  assert.deepEqual([counters.store.evicted, store.live.size], [0, 700]);
});

test("logouts displace a cache, and give way to returning users", () => {
  const classify: Classifier = ({ id }) => (id.startsWith("cache") ? 0 : "kept");
  const { nodes, write } = commandCluster({ replica: { bytesMax: 2_000_000, classify } });
  const [node] = nodes;
  const { store, counters } = node.replica;
  store.memory.memoryMax = 1_000_000;
  for (let at = 0; at < 2_000; at++) {
    write(node, `cache-${at}`, "x".repeat(1_000));
    createAndDelete(node, `logout-${at}`, 0, false);
    createAndDelete(node, `lock-${at}`);
    assert(store.memory.chargedBytes <= 1_000_000);
  }
  assert.equal(counters.store.tombstonesDropped, 0);
  for (let at = 0; at < 690; at++) write(node, `user-${at}`, "x".repeat(1_000));
  assert.equal(store.live.countWith("user-"), 690);
  assert(counters.store.tombstonesDropped > 0 && store.memory.chargedBytes <= 1_000_000);
});

test("a node that joins takes all returning users, although logouts fill the rest of its memory", () => {
  const classify: Classifier = ({ id }) => (id.startsWith("user") ? "kept" : "session");
  const { cluster, nodes, write } = commandCluster({ replica: { classify } });
  for (const { replica } of nodes) replica.store.memory.memoryMax = 1_000_000;
  for (let at = 0; at < 6_000; at++) {
    if (at % 12 === 0) write(nodes[0], `user-${at}`, "x".repeat(1_000));
    if (at % 120 === 0) write(nodes[0], `visitor-${at}`, "x".repeat(1_000));
    createAndDelete(nodes[0], `logout-${at}`, 0, false);
  }
  cluster.advance(1_000);
  const joined = cluster.add();
  joined.start();
  const { store } = joined.replica;
  store.memory.memoryMax = 1_000_000;
  assert(cluster.advanceUntil(() => cluster.ready, 20_000));
  assert.deepEqual([store.live.countWith("user"), store.memory.bytesMax], [500, 937_500]);
});

test("the oldest tombstone of a key goes first, whatever its term", () => {
  const { cluster, nodes } = aged(5, true);
  for (let at = 0; at < 20; at++) {
    cluster.advance(1_100);
    createAndDelete(nodes[0], `lock-${at}`, 30_000);
  }
  cluster.advance(100);
  for (const { replica } of nodes) {
    assert.deepEqual([replica.store.has("old-4"), replica.store.has("lock-0")], [false, true]);
  }
});

/** Writes that wait for all peers, and what a peer answers that was left out. Time is virtual. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const large = "x".repeat(8_000);

test("a save takes one round trip, and one datagram to and from each peer", () => {
  const { cluster, nodes, save, held } = commandCluster();
  const before = cluster.datagrams;
  const { result, ms } = save(nodes[0], "s", "1");
  assert.deepEqual([result, cluster.datagrams - before, ms <= 0.6], [2, 4, true]);
  for (const node of nodes) assert.equal(held(node, "s"), "1");
});

test("a lost last datagram is sent again before a NAK would be", () => {
  const { cluster, nodes, save } = commandCluster();
  cluster.multicasts = () => false;
  const { result, ms } = save(nodes[0], "s", "1");
  assert.deepEqual([result, ms < 3], [2, true]);
});

test("a dead peer delays writes once, and they are counted", () => {
  const { nodes, save } = commandCluster();
  nodes[2].kill();
  const [first, second] = [save(nodes[0], "s", "1"), save(nodes[0], "s", "2")];
  assert.deepEqual([first.result, Math.round(first.ms), second.ms < 1], [1, 200, true]);
  assert.equal(nodes[0].replica.counters.consistency.unconfirmed, 2);
});

test("slow peers stay left out until they are fast again [slow]", () => {
  const { cluster, nodes, save } = commandCluster();
  cluster.faults.delayMs = 110;
  save(nodes[0], "s", "1");
  cluster.advance(3_000);
  assert.deepEqual(save(nodes[0], "s", "2"), { result: 0, ms: 0 });
  cluster.faults.delayMs = 0.1;
  cluster.advance(1_000);
  assert.equal(save(nodes[0], "s", "3").result, 2);
  assert(nodes[1].replica.reads.isFresh);
});

test("a peer knows that it is left out before a write is answered without it", () => {
  const { cluster, nodes, save, read } = commandCluster();
  cluster.passes = (_, to) => (to === 2 ? 600 : 1_500);
  assert.equal(save(nodes[0], "s", large).result, 1);
  cluster.passes = () => 1_500;
  assert.equal(read(nodes[2], "s"), large);
});

for (const pausedMs of [300, 10_000]) {
  for (const fate of ["lives", "is dead"]) {
    test(`after a pause of ${pausedMs} ms a node has a write whose writer ${fate} [slow]`, () => {
      const { cluster, nodes, save, read } = commandCluster();
      save(nodes[0], "s", "old");
      const awakeMs = cluster.nowMs + pausedMs;
      nodes[2].sleep(pausedMs);
      save(nodes[0], "s", large);
      if (fate === "is dead") nodes[0].kill();
      cluster.advance(awakeMs - cluster.nowMs + 0.001);
      assert.equal(read(nodes[2], "s"), large);
      assert(cluster.advanceUntil(() => nodes[2].replica.reads.isFresh, 10_000));
    });
  }
}

test("after a pause a node waits for replies that are queued behind older datagrams", () => {
  const { cluster, nodes, save, read } = commandCluster();
  save(nodes[0], "s", "old");
  const awakeMs = cluster.nowMs + 240;
  nodes[2].sleep(240);
  cluster.faults.delayMs = 200;
  save(nodes[0], "s", large);
  cluster.queue.push(awakeMs + 500, () => {
    cluster.faults.delayMs = 0.1;
  });
  cluster.advance(awakeMs - cluster.nowMs + 0.001);
  assert.equal(read(nodes[2], "s"), large);
});

test("a slow node that is left out waits for the peers that it still hears [slow]", () => {
  const { cluster, nodes, save, read } = commandCluster();
  save(nodes[0], "s", "old");
  cluster.faults.delayMs = 140;
  save(nodes[0], "other", "1");
  cluster.advance(500);
  cluster.passes = (_, to) => (to === 2 ? 600 : 1_500);
  save(nodes[0], "s", large);
  cluster.queue.push(cluster.nowMs + 600, () => {
    cluster.passes = () => 1_500;
  });
  assert.equal(read(nodes[2], "s"), large);
});

test("a node that hears its peers but is not heard answers from memory", () => {
  const { cluster, nodes, save, read } = commandCluster();
  save(nodes[0], "s", "1");
  cluster.linked = (from) => from !== 2;
  save(nodes[0], "other", "1");
  assert.equal(read(nodes[2], "s"), "1");
});

test("a second logout is not answered before the first has arrived everywhere", () => {
  const { cluster, nodes, save, held, replicate } = commandCluster();
  const [first, second, third] = nodes;
  save(first, "s", "in");
  cluster.linked = (from, to) => from !== 0 || to !== 2;
  first.replica.sessions.destroy("s", first.now);
  first.wake();
  cluster.advance(1);
  second.replica.sessions.destroy("s", second.now);
  replicate(second);
  assert.equal(held(third, "s"), undefined);
});

test("all members wait for a node by the time it is ready", () => {
  const { cluster, nodes, save } = commandCluster({ faults: { loss: 0.05 } });
  const joiner = cluster.add();
  joiner.start();
  for (let at = 0; joiner.replica.phase !== "ready"; at++) save(nodes[0], "s", `${at}`);
  for (const node of nodes) assert.equal(save(node, "s", node.address).result, 3);
});

test("a confirmed save causes no further heartbeats", () => {
  const { cluster, nodes, save } = commandCluster();
  const { membership } = nodes[0].replica.counters;
  const before = membership.heartbeatsSent;
  save(nodes[0], "s", "1");
  cluster.advance(400);
  assert(membership.heartbeatsSent - before <= 1, "only the regular one may come");
});

test("nodes that answer slowly are not flooded with repeats, and are awaited again later [slow]", () => {
  const { cluster, nodes, save, read } = commandCluster();
  cluster.faults.delayMs = 150;
  const before = cluster.datagrams;
  const endMs = cluster.nowMs + 10_000;
  for (let turn = 0; cluster.nowMs < endMs; turn++) {
    save(cluster.node(turn % 3), "s", `${turn}`);
    cluster.advance(500);
  }
  const perSecond = (cluster.datagrams - before) / 10;
  assert(perSecond < 150, `${perSecond} datagrams a second`);
  cluster.faults.delayMs = 0.1;
  cluster.advance(3_000);
  assert.equal(save(nodes[0], "s", "last").result, 2);
  assert.equal(read(nodes[1], "s"), "last");
});

/** Leases through the failures of holders and coordinators. Time is virtual. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { streamOf } from "../../../../src/core/stream/peer-stream.ts";
import { wholeDelta } from "../../../../src/session/record.ts";
import { limits } from "../../../support/limits.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const many = Array.from({ length: 500 }, (_, at) => `key-${at}`);

for (const [name, first, second] of [
  ["one key", ["a"], ["a"]],
  ["keys in another order", ["a", "b"], ["c", "b"]],
  ["one of very many keys", many, ["key-499"]],
  ["very many keys", ["key-499"], many],
] as const) {
  test(`a lease on ${name} is granted only after the previous one has ended [slow]`, () => {
    const { nodes, lease, release } = commandCluster();
    const earlier = lease(nodes[1], ...first).result;
    assert(earlier?.isValid(nodes[1].now.monotonicMs));
    assert(lease(nodes[2], ...second).result);
    assert.equal(earlier?.isValid(nodes[1].now.monotonicMs), false);
    assert.equal(release(nodes[1], earlier), false, "its outcome is uncertain");
  });
}

test("a lease on an unrelated or released key takes one round trip", () => {
  const { nodes, lease, release } = commandCluster();
  const { result } = lease(nodes[1], "a");
  assert(lease(nodes[2], "b").ms < 1);
  assert(release(nodes[1], result));
  assert(lease(nodes[2], "a").ms < 1);
});

test("leases resume within 3 s of the coordinator's death", () => {
  const { nodes, lease, release } = commandCluster();
  nodes[0].kill();
  const { result, ms } = lease(nodes[2], "a");
  assert(ms < 2_750 && release(nodes[2], result));
});

test("a new coordinator waits for its predecessor's leases to end", () => {
  const { cluster, nodes, lease } = commandCluster();
  const earlier = lease(nodes[2], "a").result;
  nodes[0].leave();
  assert(cluster.advanceUntil(() => !nodes[0].running, 1_000));
  assert(lease(nodes[1], "a").result);
  assert.equal(earlier?.isValid(nodes[2].now.monotonicMs), false);
});

test("the next lease holder sees a write that did not reach it", () => {
  const { cluster, nodes, lease, release, write, held } = commandCluster();
  cluster.linked = (from, to) => from + to !== 3;
  const { result } = lease(nodes[1], "a");
  write(nodes[1], "a", "1");
  assert(release(nodes[1], result));
  assert(lease(nodes[2], "a").result);
  assert.equal(held(nodes[2], "a"), "1");
});

test("a node that alone cannot reach the coordinator gets no lease", () => {
  const { cluster, nodes, lease } = commandCluster();
  cluster.linked = (from, to) => from + to !== 1;
  assert.equal(lease(nodes[1], "a").result, undefined);
  assert.equal(nodes[1].replica.counters.leases.timedOut, 1);
  assert(lease(nodes[2], "a").result);
});

for (const nodesMin of [1, 2]) {
  test(`with a minimum of ${nodesMin}, ${3 - nodesMin} of the sides of a partition succeed`, () => {
    const { cluster, nodes, lease, release, write } = commandCluster({ replica: { nodesMin } });
    cluster.linked = (from, to) => from !== 0 && to !== 0;
    const outcomes = [nodes[0], nodes[2]].map((node) => {
      const { result } = lease(node, "a");
      if (result === undefined) return false;
      write(node, "a", "mine");
      return release(node, result);
    });
    assert.deepEqual(outcomes, [nodesMin === 1, true]);
  });
}

test("with a minimum, a majority gets the unconfirmed write that a command has only read", () => {
  const { nodes, lease, release, write, held } = commandCluster({ replica: { nodesMin: 2 } });
  lease(nodes[2], "a");
  write(nodes[2], "a", "1");
  const record = nodes[2].replica.store.peek("a");
  assert(record);
  const delta = wholeDelta(record);
  nodes[2].kill();
  const { result } = lease(nodes[1], "a");
  // The write has reached one node, and anti-entropy has not spread it yet.
  nodes[1].replica.store.apply(delta, nodes[1].now.wallMs);
  assert(release(nodes[1], result));
  assert.equal(held(nodes[0], "a"), "1");
});

test("with a minimum, a cautious command is confirmed on a key older than the retention", () => {
  const replica = { nodesMin: 2, tombstoneRetentionMs: 60_000 };
  const { cluster, nodes, lease, release, save } = commandCluster({ replica });
  save(nodes[1], "a", "1");
  cluster.advance(replica.tombstoneRetentionMs + 1_000);
  nodes[0].kill();
  assert(release(nodes[1], lease(nodes[1], "a").result));
  assert.equal(nodes[2].replica.counters.stream.ancientDeltas, 0);
});

test("with a minimum, a peer that does not hear this node does not make each command a remote read", () => {
  const { cluster, nodes, lease, release, save } = commandCluster({ replica: { nodesMin: 2 } });
  const { peers, counters } = nodes[1].replica;
  const deaf = peers.get(nodes[2].replica.boot);
  assert(deaf);
  cluster.linked = (from, to) => from !== 1 || to !== 2;
  for (let turn = 0; turn < 20 && !streamOf(deaf).sync.isAhead; turn++) {
    save(nodes[2], "b", "1");
    cluster.advance(300);
  }
  assert(streamOf(deaf).sync.isAhead, "its writes no longer wait for this node");
  const command = () => assert(release(nodes[1], lease(nodes[1], "a").result));
  // The first command waits until the peer counts as out of reach.
  command();
  const before = counters.leases.remoteReads;
  for (let turn = 0; turn < 10; turn++) command();
  assert(counters.leases.remoteReads - before <= 1, "one read of a majority serves all");
});

/** Five nodes, of which the last reaches only the coordinator. Most have reported it as cut off. */
function withCutOffNode(nodesMin: number) {
  const commands = commandCluster({ nodes: 5, replica: { nodesMin } });
  const { cluster, nodes } = commands;
  const apart = cluster.node(4);
  cluster.linked = (from, to) => from !== apart.index || to === 0;
  const isAgreed = () => nodes[1].replica.slowPeers.reports.isAgreed("cutOff", apart.replica.boot);
  assert(cluster.advanceUntil(isAgreed, 10_000));
  return commands;
}

for (const nodesMin of [1, 3]) {
  const waits = nodesMin > 1 ? "outwaits" : "does not wait for";
  test(`with a minimum of ${nodesMin}, a new coordinator ${waits} a cut-off node's lease [slow]`, () => {
    const { cluster, nodes, lease, release } = withCutOffNode(nodesMin);
    nodes[0].leave();
    // A link returns, so that the node may soon reach the minimum and use a lease.
    cluster.linked = (from, to) => from !== 4 || to === 2;
    cluster.advance(1);
    const { result, ms } = lease(nodes[1], "a");
    assert(release(nodes[1], result));
    assert.equal(ms > limits.leaseMs - 100, nodesMin > 1, `${ms} ms`);
    assert(ms < limits.leaseMs + 100);
  });
}

for (const fault of ["dies", "turns deaf"]) {
  test(`beside a deaf node, leases resume within 3 s after the coordinator ${fault} [slow]`, () => {
    const replica = { nodesMin: 3 };
    const { cluster, nodes, lease, release } = commandCluster({ nodes: 5, replica });
    cluster.linked = (_, to) => to !== 0 && to !== 4;
    if (fault === "dies") nodes[0].kill();
    const { result, ms } = lease(nodes[2], "a");
    assert(ms < 3_000 && release(nodes[2], result), `${ms} ms`);
  });
}

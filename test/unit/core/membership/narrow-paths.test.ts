import assert from "node:assert/strict";
import { test } from "node:test";
import { narrowWarnings } from "../../../../src/daemon/health/peer-reachability.ts";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

/** Networks that pass no large datagrams, and tell nobody. */

const { datagramBytesMin, datagramBytesNarrow, datagramBytesUsual } = limits;
const lifetime = { idleMs: undefined, absoluteMs: undefined };

function write(cluster: VirtualCluster, node: VirtualNode, ids: readonly string[], bytes = 100) {
  const values = [{ name: "a", value: "v".repeat(bytes) }];
  for (const id of ids) node.replica.sessions.create(id, values, lifetime, cluster.now);
  node.wake();
}

const named = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, number) => `${prefix}-${number}`);

/** Behind which nothing larger passes to node 0, nor from it. */
const narrow = (bytes: number) => (from: number, to: number) =>
  from === 0 || to === 0 ? bytes : datagramBytesUsual;

/** What a node found out of the way to another. */
function sizeTo(node: VirtualNode, index: number): number | undefined {
  const peers = [...node.replica.peers.all()];
  return peers.find(({ name }) => name === `node-${index}`)?.path.datagramBytes;
}

function started(passes?: (from: number, to: number) => number): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 3, nodes: 3 });
  if (passes !== undefined) cluster.passes = passes;
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  return cluster;
}

for (const bytes of [datagramBytesMin, datagramBytesNarrow]) {
  test(`a node behind a path of ${bytes} bytes joins, receives everything and is heard [slow]`, () => {
    const cluster = started(narrow(bytes));
    const [late, other] = cluster.nodes;
    assert(late && other);
    late.kill();
    write(cluster, other, named("before", 2_000));
    write(cluster, other, ["large"], 700_000);
    cluster.advance(5_000);
    late.start();
    assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 5_000));
    assert.equal(late.replica.store.live.size, 2_001);
    cluster.advance(2_000);
    const reason = late.events.findLast(({ event }) => event === "ready");
    assert.deepEqual(reason, { event: "ready", reason: "in_sync", sessions: 2_001 });
    assert.deepEqual(
      [sizeTo(other, 0), sizeTo(other, 2), sizeTo(late, 1)],
      [bytes, datagramBytesUsual, bytes],
    );
    const tooLarge = cluster.tooLarge;
    write(cluster, other, named("to", 200));
    write(cluster, late, named("from", 200));
    write(cluster, late, ["from"], 400_000);
    assert(cluster.advanceUntil(() => cluster.converged, 1_000));
    assert.equal(late.replica.store.live.size, 2_402);
    assert.equal(cluster.tooLarge, tooLarge, "nothing is sent that does not pass");
    assert.equal(late.replica.counters.naks.sent + other.replica.counters.naks.sent, 0);
  });

  test(`a path that narrows to ${bytes} bytes under load is noticed at once [slow]`, () => {
    const cluster = started();
    const [node, other] = cluster.nodes;
    assert(node && other);
    write(cluster, other, named("before", 100));
    cluster.advance(1_000);
    cluster.passes = narrow(bytes);
    for (let round = 0; round < 100; round++) {
      write(cluster, other, named(`to-${round}`, 20));
      write(cluster, node, named(`from-${round}`, 20));
      cluster.advance(20);
    }
    assert.deepEqual([sizeTo(other, 0), sizeTo(node, 1)], [bytes, bytes]);
    assert(cluster.advanceUntil(() => cluster.converged, 3_000));
    assert.equal(node.replica.store.live.size, 4_100);
    const [warning, ...more] = narrowWarnings(other.replica.peers.all());
    assert.match(warning?.text ?? "", new RegExp(`: node-0 ${bytes};`));
    assert.deepEqual(more, []);
  });
}

test("a node that finds one path narrower checks all its other paths", () => {
  const cluster = started();
  cluster.advance(2_000);
  cluster.passes = narrow(datagramBytesNarrow);
  const [node] = cluster.nodes;
  const peer = [...(node?.replica.peers.all() ?? [])].find(({ name }) => name === "node-1");
  assert(node && peer);
  peer.path.startProbing(cluster.now.monotonicMs);
  cluster.advance(5_000);
  assert.deepEqual([sizeTo(node, 1), sizeTo(node, 2)], [datagramBytesNarrow, datagramBytesNarrow]);
});

test("a path that widens is used after a while", () => {
  const cluster = started(narrow(datagramBytesMin));
  cluster.advance(2_000);
  const [node, other] = cluster.nodes;
  assert(node && other);
  cluster.passes = () => datagramBytesUsual;
  cluster.advance(limits.pathRaiseMs);
  assert.deepEqual([sizeTo(other, 0), sizeTo(node, 1)], [datagramBytesUsual, datagramBytesUsual]);
  assert.deepEqual(narrowWarnings(other.replica.peers.all()), []);
});

test("a transfer continues in smaller chunks when its path narrows [slow]", () => {
  const cluster = new VirtualCluster({ seed: 3, nodes: 2, faults: { delayMs: 5 } });
  const [late, other] = cluster.nodes;
  assert(late && other);
  other.start();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  write(cluster, other, named("before", 10_000));
  cluster.advance(1_000);
  late.start();
  assert(cluster.advanceUntil(() => late.replica.store.live.size > 2_000, 5_000));
  cluster.passes = () => datagramBytesNarrow;
  assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 10_000));
  assert.equal(late.replica.store.live.size, 10_000);
});

test("neither loss nor silence shrinks datagrams, and an idle node sends no probes [slow]", () => {
  const cluster = started();
  cluster.faults.loss = 0.1;
  const [node, other] = cluster.nodes;
  assert(node && other);
  for (let round = 0; round < 200; round++) {
    write(cluster, other, named(`round-${round}`, 20));
    cluster.advance(20);
  }
  const blocked = (from: number, to: number) => from !== 0 && to !== 0;
  cluster.linked = blocked;
  cluster.advance(2_000);
  cluster.linked = () => true;
  cluster.faults.loss = 0;
  assert(cluster.advanceUntil(() => cluster.converged, 10_000));
  assert.equal(sizeTo(other, 0), datagramBytesUsual);
  cluster.advance(2_000);
  const { probesSent } = other.replica.counters.paths;
  cluster.advance(600_000);
  assert.equal(other.replica.counters.paths.probesSent, probesSent);
});

/** Checks the path from node 1 to node 0 again and again, and returns the size after each check. */
function checkedUnderLoss(cluster: VirtualCluster, checks: number): (number | undefined)[] {
  const node = cluster.nodes[1] ?? assert.fail();
  const { path } =
    [...node.replica.peers.all()].find(({ name }) => name === "node-0") ?? assert.fail();
  cluster.faults.loss = 0.3;
  return Array.from({ length: checks }, () => {
    const { checkedMs } = path;
    path.startProbing(cluster.now.monotonicMs);
    node.wake();
    assert(
      cluster.advanceUntil(() => path.checkedMs > checkedMs && path.tries === undefined, 60_000),
    );
    return path.datagramBytes;
  });
}

test("a path that loses a third of its datagrams is taken for narrow less than once in 200 checks [slow]", () => {
  const wrong = checkedUnderLoss(started(), 3_000).filter((bytes) => bytes !== datagramBytesUsual);
  assert(wrong.length < 3_000 / 200, `${wrong.length} checks`);
});

test("a path that loses a third of its datagrams is found to be narrow if it is", () => {
  const cluster = started();
  cluster.advance(2_000);
  cluster.passes = narrow(datagramBytesNarrow);
  assert.deepEqual(checkedUnderLoss(cluster, 1), [datagramBytesNarrow]);
});

test("lossy paths to many peers are found to be narrow before a message is given up [slow]", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 8 });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 10_000));
  cluster.advance(1_500);
  cluster.passes = narrow(datagramBytesNarrow);
  cluster.faults.loss = 0.1;
  const node = cluster.nodes[0] ?? assert.fail();
  const { messages, counters } = node.replica;
  for (let round = 0; round < 40; round++) {
    messages.publish(Buffer.from("channel"), Buffer.alloc(2_000), node.now.monotonicMs);
    node.wake();
    cluster.advance(250);
  }
  assert.equal(counters.messages.givenUp, 0);
});

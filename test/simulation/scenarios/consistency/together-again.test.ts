import { strict as assert } from "node:assert";
import { test } from "node:test";
import { roundsOf } from "../../../../src/core/reconcile/rounds.ts";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

/** What clients are told by nodes that are ready and have just come together. */

const lifetime = { idleMs: undefined, absoluteMs: undefined };
const written = [{ name: "a", value: "v" }];

/** Two nodes that were apart for long, and have sessions of their own from that time. */
function apart() {
  const cluster = new VirtualCluster({ seed: 8, nodes: 2, faults: { delayMs: 2, jitterMs: 1 } });
  const [one, two] = cluster.nodes;
  assert(one && two);
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  cluster.linked = () => false;
  cluster.advance(20_000);
  for (let number = 0; number < 5_000; number++) {
    one.replica.sessions.create(`one-${number}`, written, lifetime, cluster.now);
    two.replica.sessions.create(`two-${number}`, written, lifetime, cluster.now);
    if (number % 100 === 0) cluster.advance(2);
  }
  for (const node of cluster.nodes) node.wake();
  cluster.advance(10_000);
  cluster.linked = () => true;
  // Whoever sees the other first.
  const seesOther = (node: VirtualNode) => [...node.replica.peers.up()].length > 0;
  while (!seesOther(one) && !seesOther(two)) cluster.advance(1);
  const [first, other] = seesOther(one) ? [one, two] : [two, one];
  return { cluster, first, other, id: first === one ? "two-4999" : "one-4999" };
}

/** What a client is told: whether there is such a session; undefined: that nobody can tell. */
function ask(cluster: VirtualCluster, node: VirtualNode, id: string): boolean | undefined {
  const outcome = node.resolve(id);
  assert(cluster.advanceUntil(() => outcome() !== undefined, 2_000));
  if (outcome() !== "known") return undefined;
  return node.replica.sessions.get(id, cluster.now) !== undefined;
}

test("nodes that were partitioned do not report each other's sessions as missing while they compare", () => {
  const { cluster, first, id } = apart();
  assert.equal(first.replica.store.has(id), false);
  assert.equal(ask(cluster, first, id), true);
  assert.equal(ask(cluster, first, "nobody's"), false);
  assert(cluster.advanceUntil(() => cluster.converged, 20_000));
  cluster.advance(1_000);
  assert.equal(first.replica.reads.check("anything"), undefined);
});

test("a session is not reported as missing if no peer can be asked", () => {
  const { cluster, first, id } = apart();
  cluster.linked = () => false;
  assert.equal(ask(cluster, first, id), undefined);
});

test("a comparison finishes despite continuous writes", () => {
  const { cluster, first, other, id } = apart();
  let count = 0;
  const isSettled = () => {
    for (const node of [first, other]) {
      node.replica.sessions.create(`busy-${count++}`, written, lifetime, cluster.now);
      node.wake();
    }
    return (
      first.replica.reads.check("anything") === undefined &&
      other.replica.reads.check("anything") === undefined
    );
  };
  assert(cluster.advanceUntil(isSettled, 60_000));
  assert.equal(first.replica.store.has(id), true);
});

test("a node that briefly doubts its peers finishes comparing soon, however busy they are", () => {
  const cluster = new VirtualCluster({ seed: 9, nodes: 3, faults: { delayMs: 2, jitterMs: 1 } });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  const { replica } = cluster.node(0);
  let count = 0;
  /** Writes are always on their way, so that digests are never equal. */
  const busy = (ms: number) => {
    for (let passedMs = 0; passedMs < ms; passedMs++) {
      const node = cluster.node(count++ % 3);
      const values = [{ name: "a", value: String(count) }];
      node.replica.sessions.set(`busy-${count % 5}`, values, lifetime, cluster.now);
      node.wake();
      cluster.advance(1);
    }
  };
  busy(2_000);
  for (const peer of replica.peers.up()) {
    // Rounds that bring nothing new get as rare as that.
    roundsOf(peer).nextRoundMs = cluster.nowMs + limits.roundEveryMsMax;
    roundsOf(peer).markOutOfSync();
  }
  assert.equal(replica.reads.check("anything"), "maybe_elsewhere");
  busy(5_000);
  assert.equal(replica.reads.check("anything"), undefined);
});

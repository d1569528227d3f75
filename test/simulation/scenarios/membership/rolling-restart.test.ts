import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

/** Nodes that stop and start in the orders in which operators have them do that. */

const lifetime = { idleMs: undefined, absoluteMs: undefined };
const sessions = 20_000;

/** A cluster whose state takes seconds to transfer. */
function filled(nodes: number): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 5, nodes, faults: { delayMs: 4, jitterMs: 1 } });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  const written = [{ name: "a", value: "v".repeat(100) }];
  for (let number = 0; number < sessions; number++) {
    cluster
      .node(number % nodes)
      .replica.sessions.create(`s${number}`, written, lifetime, cluster.now);
    if (number % 100 === 99) cluster.advance(2);
  }
  for (const node of cluster.nodes) node.wake();
  assert(cluster.advanceUntil(() => cluster.converged, 20_000));
  return cluster;
}

/** Each node has all sessions, and none is known by a stub only. */
function checkWhole(cluster: VirtualCluster): void {
  assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 60_000));
  for (const node of cluster.nodes) assert.equal(node.replica.store.live.size, sessions);
}

function restart(cluster: VirtualCluster, index: number): void {
  const node = cluster.node(index);
  node.leave();
  assert(cluster.advanceUntil(() => !node.running, limits.handoverMsDefault + 10_000));
  cluster.advance(300);
  node.start();
}

for (const nodes of [2, 3, 5]) {
  test(`${nodes} nodes restarted one after the other, without a pause, lose nothing`, () => {
    const cluster = filled(nodes);
    for (let index = 0; index < nodes; index++) restart(cluster, index);
    checkWhole(cluster);
  });
}

/** Stops all nodes at once; a supervisor starts each one again soon after it has gone. */
function restartAll(cluster: VirtualCluster): void {
  for (const node of cluster.nodes) node.leave();
  const isStarted = cluster.nodes.map(() => false);
  const supervise = () => {
    for (const node of cluster.nodes) {
      if (node.running || isStarted[node.index] === true) continue;
      isStarted[node.index] = true;
      node.start();
    }
    return !isStarted.includes(false);
  };
  for (let passedMs = 0; passedMs < 60_000 && !supervise(); passedMs += 500) cluster.advance(500);
}

test("all nodes restarted at once lose nothing", () => {
  const cluster = filled(3);
  restartAll(cluster);
  checkWhole(cluster);
});

test("all nodes restarted at once lose nothing, even if each has just seen its peers in sync", () => {
  const cluster = filled(3);
  cluster.advance(5_000);
  const isSureOfPeers = ({ replica, now }: VirtualNode) =>
    [...replica.peers.up()].every(
      ({ lastHeardMs }) => now.monotonicMs < lastHeardMs + limits.successorSilentMs / 2,
    );
  assert(cluster.advanceUntil(() => cluster.nodes.every(isSureOfPeers), 60_000));
  restartAll(cluster);
  checkWhole(cluster);
});

test("the last node stops soon, and reports the sessions lost with it", () => {
  const cluster = filled(2);
  const [first, last] = cluster.nodes;
  assert(first && last);
  first.leave();
  cluster.advance(limits.leaveMsMax);
  assert.equal(first.running, false);
  last.leave();
  cluster.advance(limits.successorMs + limits.leaveMsMax);
  assert.equal(last.running, false);
  const told = last.events.find(({ event }) => event === "sessions_left_behind");
  assert.deepEqual(told, { event: "sessions_left_behind", sessions });
});

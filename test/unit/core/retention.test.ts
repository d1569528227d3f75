import assert from "node:assert/strict";
import { test } from "node:test";
import { roundsOf } from "../../../src/core/reconcile/rounds.ts";
import { membershipWarnings } from "../../../src/daemon/health/peer-liveness.ts";
import { limits } from "../../support/limits.ts";
import { peerBoot, peerHeartbeat, withReadyPeer } from "../../support/replica/lone-replica.ts";
import { VirtualCluster, type VirtualNode } from "../../support/virtual-cluster.ts";

const brief = { idleMs: 1_000, absoluteMs: undefined };
const [shortMs, longMs] = [4_000, 120_000];
const awayMs = limits.downAfterMs + limits.retentionFallsAfterMs;

/** Two nodes that remember for a short time, one that does for long, all ready. */
function cluster(): VirtualCluster {
  const each = [shortMs, shortMs, longMs].map((tombstoneRetentionMs) => ({ tombstoneRetentionMs }));
  const nodes = new VirtualCluster({ seed: 1, nodes: 3, each });
  nodes.startAll();
  nodes.advance(3_000);
  return nodes;
}

function destroyOn(node: VirtualNode, nodes: VirtualCluster): void {
  node.replica.sessions.create("s", [], brief, nodes.now);
  node.replica.sessions.destroy("s", nodes.now);
  node.wake();
}

function tombstonesOf(nodes: VirtualCluster): number[] {
  return nodes.live.map(({ replica }) => replica.store.tombstoneCount);
}

test("all nodes keep tombstones for the longest retention of any node", () => {
  const nodes = cluster();
  destroyOn(nodes.node(0), nodes);
  for (let passedMs = 0; passedMs < 60_000; passedMs += 1_000) {
    nodes.advance(1_000);
    assert.deepEqual(tombstonesOf(nodes), [1, 1, 1], `after ${passedMs} ms`);
    assert(nodes.converged);
  }
  nodes.advance(65_000);
  assert.deepEqual(tombstonesOf(nodes), [0, 0, 0]);
});

test("a joining node accepts tombstones older than its own retention", () => {
  const nodes = cluster();
  destroyOn(nodes.node(0), nodes);
  nodes.advance(30_000);
  nodes.node(1).kill();
  nodes.advance(100);
  nodes.node(1).start();
  assert(nodes.advanceUntil(() => nodes.ready && nodes.converged, 6_000));
  assert.deepEqual(tombstonesOf(nodes), [1, 1, 1]);
});

test("tombstones that others had dropped return with a node that kept them", () => {
  const nodes = cluster();
  nodes.linked = (from, to) => (from === 2) === (to === 2);
  destroyOn(nodes.node(2), nodes);
  nodes.advance(awayMs + shortMs + 10_000);
  assert.deepEqual(tombstonesOf(nodes), [0, 0, 1]);
  nodes.linked = () => true;
  assert(nodes.advanceUntil(() => nodes.converged, 10_000));
  assert.deepEqual(tombstonesOf(nodes), [1, 1, 1]);
});

test("after the node with the longest retention is gone, the others wait, then drop tombstones together", () => {
  const nodes = cluster();
  destroyOn(nodes.node(0), nodes);
  nodes.advance(10_000);
  nodes.node(2).kill();
  nodes.advance(limits.retentionFallsAfterMs);
  assert.deepEqual(tombstonesOf(nodes), [1, 1], "it may come back");
  nodes.advance(awayMs - limits.retentionFallsAfterMs + 2 * limits.expirySlotMs);
  assert.deepEqual(tombstonesOf(nodes), [0, 0]);
  assert(nodes.converged);
});

test("a node that restarts in time causes no loss of tombstones", () => {
  const nodes = cluster();
  destroyOn(nodes.node(0), nodes);
  for (let times = 0; times < 3; times++) {
    nodes.advance(10_000);
    nodes.node(2).kill();
    nodes.advance(10_000);
    nodes.node(2).start();
  }
  nodes.advance(5_000);
  assert.deepEqual(tombstonesOf(nodes), [1, 1, 1]);
  assert(nodes.converged);
});

test("a peer with a shorter retention changes nothing", () => {
  const lone = withReadyPeer();
  lone.receive(peerHeartbeat({ tombstoneRetentionMs: 5_000 }));
  lone.pass(4_000);
  assert.equal(lone.replica.store.tombstoneRetentionMs, 60_000);
});

test("a longer retention triggers a comparison with peers at once", () => {
  const lone = withReadyPeer();
  lone.receive(peerHeartbeat({ tombstoneRetentionMs: 90_000 }));
  const peer = lone.replica.peers.get(peerBoot);
  assert(peer !== undefined);
  [roundsOf(peer).roundPauseMs, roundsOf(peer).nextRoundMs] = [
    limits.roundEveryMsMax,
    lone.nowMs + 60_000,
  ];
  lone.pass(limits.expirySlotMs);
  assert.equal(lone.replica.store.tombstoneRetentionMs, 90_000);
  assert.deepEqual(
    [roundsOf(peer).roundPauseMs, roundsOf(peer).nextRoundMs],
    [limits.roundEveryMs, 0],
  );
});

test("the warnings name the differing setting and the nodes", () => {
  const nodes = cluster();
  const text =
    "sessions.tombstoneRetentionMs is 4000 here and 120000 on node-2: " +
    "the longest applies; use the same value on all nodes";
  assert.deepEqual(membershipWarnings(nodes.node(0).replica, "node-0"), [
    { code: "retention_differs", text, about: ["node-2"] },
  ]);
});

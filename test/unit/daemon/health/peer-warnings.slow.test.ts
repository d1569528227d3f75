import assert from "node:assert/strict";
import { test } from "node:test";
import type { GossipMode } from "../../../../src/core/membership/group.ts";
import { roundsOf } from "../../../../src/core/reconcile/rounds.ts";
import { peerWarnings } from "../../../../src/daemon/health/peer-warnings.ts";
import { limits } from "../../../support/limits.ts";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { WatchedNode } from "../../../support/replica/watched-node.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

const minute = 60_000;

type Linked = VirtualCluster["linked"];
const allWays: Linked = () => true;
/** What node 0 sends does not arrive at node 1. */
const oneWay: Linked = (from, to) => from !== 0 || to !== 1;

/** A cluster, and what the node of that index warns of. */
function started(nodes: number, index: number, linked = allWays, mode: GossipMode = "multicast") {
  const cluster = new VirtualCluster({ seed: 7, nodes, replica: { mode } });
  cluster.linked = linked;
  cluster.startAll();
  const addresses = cluster.nodes.map((_, at) => `node:${at}`);
  for (const [at, node] of cluster.nodes.entries()) {
    const others = addresses.filter((_, other) => other !== at);
    if (mode === "unicast")
      node.replica.membership.greeter.setSeeds(others, cluster.now.monotonicMs);
  }
  const { replica } = cluster.node(index);
  const watched = new WatchedNode(cluster, () => peerWarnings(replica.peers.all(), cluster.now));
  return { cluster, watched };
}

for (const mode of ["multicast", "unicast"] as const) {
  test(`${mode}: a peer that is heard but was never reached raises a warning until it answers`, () => {
    const { cluster, watched } = started(2, 0, oneWay, mode);
    assert.deepEqual(watched.pass(minute), ["warn peer_unreached"]);
    for (let times = 0; times < 100; times++) {
      assert.match(
        watched.texts.join(),
        /^node-1 \(node:1\): its traffic arrives, but it does not/,
      );
      assert.deepEqual(watched.pass(3_000), []);
    }
    cluster.linked = allWays;
    assert.deepEqual(watched.pass(minute), ["info peer_unreached_over"]);
  });

  test(`${mode}: a peer that stops hearing this node raises a warning until it hears it again`, () => {
    const { cluster, watched } = started(2, 0, allWays, mode);
    assert.deepEqual(watched.pass(minute), []);
    cluster.linked = oneWay;
    assert.deepEqual(watched.pass(minute), ["warn peer_unreached"]);
    for (let times = 0; times < 100; times++) {
      assert.equal(watched.texts.length, 1);
      assert.deepEqual(watched.pass(3_000), []);
    }
    cluster.linked = allWays;
    assert.deepEqual(watched.pass(minute), ["info peer_unreached_over"]);
  });
}

test("a peer that only other nodes hear raises a warning until this node hears it", () => {
  const { cluster, watched } = started(3, 1);
  assert.deepEqual(watched.pass(minute), []);
  cluster.linked = oneWay;
  assert.deepEqual(watched.pass(5 * minute), ["warn peer_vouched"]);
  cluster.linked = allWays;
  assert.deepEqual(watched.pass(minute), ["info peer_vouched_over"]);
});

test("a mismatch that anti-entropy cannot fix raises a warning until the digests match", () => {
  const { cluster, watched } = started(2, 0);
  watched.pass(minute);
  const transmit = cluster.transmit.bind(cluster);
  cluster.transmit = (from, to, bytes, via) => {
    // Less than nodes try to get through.
    if (bytes.length < 500) transmit(from, to, bytes, via);
  };
  const value = "x".repeat(900);
  cluster.node(1).replica.sessions.create(
    "large",
    [{ name: "a", value }],
    {
      idleMs: undefined,
      absoluteMs: undefined,
    },
    cluster.now,
  );
  cluster.node(1).wake();
  assert.deepEqual(watched.pass(10 * minute), ["warn digests_differ"]);
  cluster.transmit = transmit;
  assert.deepEqual(watched.pass(5 * minute), ["info digests_differ_over"]);
  assert(cluster.converged);
});

test("repeated replays of a dead boot do not raise a permanent warning", () => {
  const cluster = new VirtualCluster({ seed: 7, nodes: 2 });
  const records: { readonly atMs: number; readonly bytes: Buffer }[] = [];
  const transmit = cluster.transmit.bind(cluster);
  cluster.transmit = (from, to, bytes, via) => {
    if (from === 1) records.push({ atMs: cluster.nowMs, bytes: Buffer.from(bytes) });
    transmit(from, to, bytes, via);
  };
  cluster.node(1).start();
  cluster.advance(minute / 2);
  cluster.node(1).kill();
  const lengthMs = cluster.nowMs;
  const node = cluster.node(0);
  node.start();
  const watched = new WatchedNode(cluster, () =>
    peerWarnings(node.replica.peers.all(), cluster.now),
  );
  for (let round = 1; round <= 20; round++) {
    for (const { atMs, bytes } of records) {
      cluster.queue.push(atMs + round * lengthMs, () => node.deliver(bytes, 1, "multicast"));
    }
  }
  const told = watched.pass(4 * minute);
  assert.deepEqual(told.filter((line) => line.startsWith("info")).length, told.length / 2);
  assert([...node.replica.peers.all()].length > 0, "it is still heard");
  assert.deepEqual(watched.texts, []);
  assert.deepEqual(watched.pass(4 * minute), []);
});

test("a cluster with writes, packet loss and a restart raises no warning", {
  skip: withoutLongTests,
}, () => {
  const cluster = new VirtualCluster({ seed: 7, nodes: 3, faults: { loss: 0.02, delayMs: 40 } });
  cluster.startAll();
  const { replica } = cluster.node(0);
  const watched = new WatchedNode(cluster, () => peerWarnings(replica.peers.all(), cluster.now));
  const lifetime = { idleMs: undefined, absoluteMs: undefined };
  let writes = 0;
  const write = () => {
    for (const node of cluster.live) {
      const id = writes % 2 === 0 ? "hot" : `s-${writes % 5_000}`;
      node.replica.sessions.set(id, [{ name: "a", value: String(writes) }], lifetime, cluster.now);
      node.wake();
      writes += 1;
    }
    cluster.queue.push(cluster.nowMs + 30, write);
  };
  write();
  assert.deepEqual(watched.pass(3 * minute), []);
  for (const { mismatchSinceMs } of Array.from(replica.peers.up(), roundsOf)) {
    assert(cluster.nowMs >= mismatchSinceMs + limits.stalledPullMs, "digests were never equal");
  }
  cluster.node(1).leave();
  assert.deepEqual(watched.pass(4_000), []);
  cluster.node(1).start();
  assert.deepEqual(watched.pass(minute), []);
});

test("many greetings are no sign of a firewall while the peer joins", () => {
  const { cluster } = started(2, 0);
  cluster.advance(2_000);
  const [peer] = cluster.node(0).replica.peers.all();
  assert(peer);
  peer.reachability.greetings = limits.greetingsMax;
  assert.equal(peerWarnings([peer], cluster.now)[0]?.code, "peer_unreached");
  Object.assign(peer, { phase: "joining" });
  assert.deepEqual(peerWarnings([peer], cluster.now), []);
});

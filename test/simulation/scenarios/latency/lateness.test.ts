/** The retry budget and a node's own lateness must not weaken any promise. Time is virtual. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { inquiryOf } from "../../../../src/core/latency/inquiry.ts";
import { streamOf } from "../../../../src/core/stream/peer-stream.ts";
import { limits } from "../../../support/limits.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import type { VirtualCluster, VirtualNode } from "../../../support/virtual-cluster.ts";

/** The node loses a quarter of its time from now on. */
function makeLate(cluster: VirtualCluster, node: VirtualNode): void {
  const lag = () => {
    node.replica.health.lagged(15, node.now.monotonicMs);
    cluster.queue.push(cluster.nowMs + 60, lag);
  };
  lag();
  cluster.advance(6_000);
  assert(node.replica.health.isLate(node.now.monotonicMs));
}

function delayedRetries({ replica }: VirtualNode): number {
  return replica.counters.consistency.retriesDelayed;
}

test("a late node in a minority stops answering as soon as a punctual one would", () => {
  const { cluster, save, read } = commandCluster({ nodes: 5, replica: { nodesMin: 3 } });
  const late = cluster.node(4);
  save(late, "s", "old");
  makeLate(cluster, late);
  cluster.linked = (from, to) => from < 3 === to < 3;
  cluster.advance(limits.downAfterMs + limits.heartbeatMs);
  assert.equal(read(late, "s"), false);
});

test("a late node waits no longer for a deaf peer than a punctual one", () => {
  const { cluster, nodes, save } = commandCluster();
  makeLate(cluster, nodes[1]);
  cluster.linked = (_, to) => to !== 2;
  assert.equal(Math.round(save(nodes[1], "s", "1").ms), limits.barrierMsMax);
});

test("the only writer of 16 nodes has enough retries for 10 % loss", () => {
  const { cluster, nodes, save } = commandCluster({ nodes: 16 });
  cluster.faults.loss = 0.1;
  const times = Array.from({ length: 150 }, (_, at) => {
    cluster.advance(40);
    return save(nodes[1], `s${at}`, "1").ms;
  });
  assert(times.filter((ms) => ms > 50).length <= 3);
});

test("a busy coordinator has enough retries for 15 % loss", () => {
  const { cluster, nodes } = commandCluster();
  cluster.faults.loss = 0.15;
  for (let at = 0; at < 2_000; at++) {
    const node = cluster.node(1 + (at % 2));
    node.replica.leases.acquire([`k${at}`], node.now.monotonicMs, (lease) =>
      cluster.queue.push(cluster.nowMs, () => {
        lease?.release(node.now.monotonicMs, () => {});
        node.wake();
      }),
    );
    node.wake();
    cluster.advance(3);
  }
  assert.equal(delayedRetries(nodes[0]), 0);
});

test("leases resume within 3 s when the coordinator and four more of 16 nodes die", () => {
  const { cluster, lease } = commandCluster({ nodes: 16 });
  for (const node of cluster.nodes.slice(0, 5)) node.kill();
  const { result, ms } = lease(cluster.node(15), "a");
  assert(result && ms < 2_750, `${ms} ms`);
});

test("message retransmissions do not delay the retries of saves", () => {
  const { cluster, nodes, save } = commandCluster({ nodes: 4 });
  cluster.faults.loss = 0.1;
  const [{ replica }, channel, message] = [nodes[1], Buffer.from("c"), Buffer.alloc(10_000)];
  const times = Array.from({ length: 200 }, (_, at) => {
    replica.messages.publish(channel, message, nodes[1].now.monotonicMs, () => {});
    nodes[1].wake();
    cluster.advance(10);
    return save(nodes[1], `s${at}`, "1").ms;
  });
  assert(times.filter((ms) => ms > 50).length <= 4);
});

test("a peer whose clock was corrected counts as reachable before it has answered", () => {
  const { cluster, nodes } = commandCluster();
  const [peer] = nodes[1].replica.peers.up();
  assert(peer);
  const isInReachWithSkew = (skewMs: number) => {
    streamOf(peer).skewMs = skewMs;
    nodes[1].replica.tick(nodes[1].now);
    return inquiryOf(peer).unreachableSinceMs === Number.POSITIVE_INFINITY;
  };
  cluster.linked = () => false;
  assert.deepEqual([isInReachWithSkew(60_000), isInReachWithSkew(0)], [false, true]);
});

/** The node pauses five times a second from now on, and each answer takes longer than that. */
function starve(cluster: VirtualCluster, node: VirtualNode): void {
  cluster.faults.delayMs = 110;
  const pause = () => {
    node.replica.resumed(limits.pauseMsMin, node.now);
    node.wake();
    cluster.queue.push(cluster.nowMs + 200, pause);
  };
  pause();
}

test("a node that pauses constantly fails a read instead of holding it forever", () => {
  const { cluster, nodes, save, read } = commandCluster();
  save(nodes[0], "s", "1");
  starve(cluster, nodes[1]);
  assert.equal(read(nodes[1], "s"), false);
});

test("a node that pauses all the time keeps to its budget while nobody reads", () => {
  const { cluster, nodes } = commandCluster({ nodes: 16 });
  makeLate(cluster, nodes[1]);
  starve(cluster, nodes[1]);
  cluster.advance(3_000);
  const { consistency } = nodes[1].replica.counters;
  const before = consistency.retries;
  cluster.advance(5_000);
  assert(consistency.retries - before <= 5 * limits.retriesPerSecond);
});

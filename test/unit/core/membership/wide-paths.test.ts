/** Hosts with jumbo frames, between which these pass or not. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { narrowWarnings } from "../../../../src/daemon/health/peer-reachability.ts";
import { datagramBytesOf } from "../../../../src/net/interface-size.ts";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

const { datagramBytesNarrow, datagramBytesUsual, datagramBytesMax } = limits;

/** Three nodes once they know each other. */
function started(passes: number): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 3, nodes: 3 });
  cluster.datagramBytesMax = datagramBytesMax;
  cluster.passes = () => passes;
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  cluster.advance(2_000);
  return cluster;
}

/** The sizes that each node sends to each. */
function sizes(cluster: VirtualCluster): number[] {
  const peers = cluster.nodes.flatMap(({ replica }) => [...replica.peers.all()]);
  return [...new Set(peers.map(({ path }) => path.datagramBytes))];
}

test("with jumbo frames, updates are sent in a few large datagrams", () => {
  const sent = [datagramBytesMax, datagramBytesUsual].map((passes) => {
    const cluster = started(passes);
    assert.deepEqual(sizes(cluster), [passes]);
    const [node] = cluster.nodes;
    assert(node);
    const values = [{ name: "a", value: "v".repeat(100) }];
    const lifetime = { idleMs: undefined, absoluteMs: undefined };
    for (let id = 0; id < 2_000; id++) {
      node.replica.sessions.create(`s${id}`, values, lifetime, cluster.now);
    }
    node.wake();
    assert(cluster.advanceUntil(() => cluster.converged, 5_000));
    return node.replica.counters.stream.datagramsSent;
  });
  const [few = 0, many = 0] = sent;
  assert(few > 0 && few * 5 < many, `${few} and ${many}`);
});

test("without jumbo frames, the usual size is used, with no warning and no further probes [slow]", () => {
  const cluster = started(datagramBytesUsual);
  const [node] = cluster.nodes;
  assert(node);
  assert.deepEqual(narrowWarnings(node.replica.peers.all()), []);
  const { probesSent } = node.replica.counters.paths;
  cluster.advance(600_000);
  assert.equal(node.replica.counters.paths.probesSent, probesSent);
});

test("a path that starts to pass jumbo frames is detected", () => {
  const cluster = started(datagramBytesNarrow);
  assert.deepEqual(sizes(cluster), [datagramBytesNarrow]);
  cluster.passes = () => datagramBytesMax;
  cluster.advance(2 * limits.pathRaiseMs);
  assert.deepEqual(sizes(cluster), [datagramBytesMax]);
});

test("a host sends the largest datagrams that its interface does not fragment", () => {
  const sizeWith = (mtu: string) => datagramBytesOf("eth0", () => mtu);
  assert.equal(sizeWith("1500\n"), datagramBytesUsual);
  assert.equal(sizeWith("8239\n"), datagramBytesUsual);
  assert.equal(sizeWith("9001\n"), datagramBytesMax);
  assert.equal(sizeWith(""), datagramBytesUsual);
  const missing = () => {
    throw new Error("ENOENT");
  };
  assert.equal(datagramBytesOf("eth0", missing), datagramBytesUsual);
});

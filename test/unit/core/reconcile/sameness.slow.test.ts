/** What `sessioncast peers` says about the sessions of a peer. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { roundsOf } from "../../../../src/core/reconcile/rounds.ts";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

const lifetime = { idleMs: undefined, absoluteMs: undefined };

/** Nodes that each save one of a hundred sessions every `everyMs`, or never if that is 0. */
function site(nodes: number, everyMs: number) {
  const cluster = new VirtualCluster({ seed: 7, nodes });
  cluster.startAll();
  cluster.advance(10_000);
  let saves = 0;
  const save = (index: number, id: string, value: string) => {
    const { sessions } = cluster.node(index).replica;
    sessions.create(id, [], lifetime, cluster.now);
    sessions.patch(id, [{ name: "a", value }], [], cluster.now);
    cluster.node(index).wake();
  };
  const pass = (ms: number) => {
    for (const endMs = cluster.nowMs + ms; cluster.nowMs < endMs;) {
      for (let index = 0; index < nodes && everyMs > 0; index++)
        save(index, `s-${saves % 101}`, `${saves++}`);
      cluster.advance(everyMs || ms);
    }
  };
  /** What each node says about each of its peers. */
  const look = () =>
    cluster.nodes.flatMap(({ replica }) =>
      [...replica.peers.all()].map((peer) =>
        replica.hasSameSessions(peer, cluster.now.monotonicMs),
      ),
    );
  /** Makes each datagram take 30 ms longer, so that busy nodes always have writes in flight. */
  const transmit = cluster.transmit.bind(cluster);
  const network = { loses: (_: Uint8Array): boolean => false };
  cluster.transmit = (from, to, bytes, via) => {
    const copy = Buffer.from(bytes);
    if (!network.loses(copy))
      cluster.queue.push(cluster.nowMs + 30, () => transmit(from, to, copy, via));
  };
  return { cluster, network, save, pass, look };
}

for (const everyMs of [0, 200, 20]) {
  const load = everyMs === 0 ? "idle" : `saving every ${everyMs} ms`;

  test(`healthy nodes have the same sessions: ${load}`, () => {
    const { cluster, pass, look } = site(3, everyMs);
    for (let looks = 0; looks < 40; looks++) {
      pass(400);
      assert.deepEqual(look(), Array(6).fill(true), `look ${looks}`);
    }
    if (everyMs !== 20) return;
    for (const peer of cluster.node(0).replica.peers.all()) {
      const sinceMs = cluster.now.monotonicMs - roundsOf(peer).equalMs;
      assert(sinceMs > limits.sameForMs, "the load is such that digests are never equal");
    }
  });

  test(`one session that does not arrive shows on both nodes, until it does: ${load}`, () => {
    const { network, save, pass, look } = site(2, everyMs);
    pass(20_000);
    const value = "lost".repeat(100);
    network.loses = (bytes) => Buffer.from(bytes).includes("lostlost");
    save(0, "special", value);
    pass(8_000);
    for (let looks = 0; looks < 20; looks++) {
      assert.deepEqual(look(), [false, false], `look ${looks}`);
      pass(1_000);
    }
    network.loses = () => false;
    pass(2 * limits.roundEveryMsMax + 10_000);
    assert.deepEqual(look(), [true, true]);
  });
}

test("a peer that does not hear this node differs within seconds, on both sides", () => {
  const { cluster, pass, look } = site(2, 20);
  pass(20_000);
  cluster.linked = (from) => from !== 0;
  pass(5_000);
  assert.deepEqual(look(), [false, false]);
});

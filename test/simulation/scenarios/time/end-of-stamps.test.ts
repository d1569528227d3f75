/** Wrong host clocks must not take the cluster's time beyond the last date that stamps can hold. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { saltBytes } from "../../../../src/disk/block-head.ts";
import { BlockScanner } from "../../../../src/disk/block-scanner.ts";
import { BlockOpener, BlockSealer } from "../../../../src/disk/block-seal.ts";
import { walkState } from "../../../../src/disk/state-walk.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";
import { cluster as identity, ring } from "../../world/node-disk.ts";

const yearMs = 31_557_600_000;

/** A node that was started 40 years ahead, and whose host's clock was corrected while it ran. */
function nodeAhead() {
  const cluster = new VirtualCluster({ seed: 4, nodes: 2 });
  const [node, peer] = [cluster.node(0), cluster.node(1)];
  const create = (id: string) => {
    assert(cluster.advanceUntil(() => node.replica.phase === "ready", 20_000));
    const lifetime = { idleMs: 600_000, absoluteMs: undefined };
    assert(node.replica.sessions.create(id, [], lifetime, node.now).applied);
  };
  node.machineAheadMs = 40 * yearMs;
  node.start();
  create("before");
  node.machineAheadMs = 0;

  function restart(machineAheadMs: number) {
    const { store, time } = node.replica;
    const sealer = new BlockSealer(ring.use, identity, Buffer.alloc(saltBytes), time);
    const scanner = new BlockScanner(new BlockOpener(ring, identity));
    for (const content of walkState(store))
      scanner.feed(sealer.seal(content, node.now.wallMs, true));
    const block = scanner.next();
    assert(block);
    node.kill();
    node.machineAheadMs = machineAheadMs;
    node.start();
    const { restoration } = node.replica;
    restoration.begin();
    restoration.resumeTime(block, node.now);
    assert(restoration.take(block.content, block.wallMs, node.now));
    restoration.end();
    node.wake();
  }

  function expectService(live: readonly string[]) {
    create("after");
    peer.start();
    assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 20_000));
    const shown = ["before", "after"].filter((id) => peer.replica.sessions.get(id, peer.now));
    assert.deepEqual(shown, live);
  }
  return { node, restart, expectService };
}

test("a downtime that would lead beyond the last stamp is not added", () => {
  const { restart, expectService } = nodeAhead();
  restart(40 * yearMs);
  expectService(["before", "after"]);
});

test("sessions expire and new peers follow at a time that no host's clock may show", () => {
  const { restart, expectService } = nodeAhead();
  restart(15 * yearMs);
  expectService(["after"]);
});

test("a file that is dated beyond the last stamp is restored whole", () => {
  const { node, restart, expectService } = nodeAhead();
  node.replica.time.move(40 * yearMs);
  restart(0);
  expectService(["before", "after"]);
});

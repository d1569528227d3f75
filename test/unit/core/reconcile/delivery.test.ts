import assert from "node:assert/strict";
import { test } from "node:test";
import { Delivery } from "../../../../src/core/reconcile/delivery.ts";
import { walkState } from "../../../../src/disk/state-walk.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import {
  type ClusterOptions,
  VirtualCluster,
  type VirtualNode,
} from "../../../support/virtual-cluster.ts";

const ids = Array.from({ length: 300 }, (_, index) => `s-${index}`);
const lifetime = { idleMs: 0, absoluteMs: undefined };

function started(options: Partial<ClusterOptions> = {}): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 4, nodes: 3, ...options });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 20_000));
  cluster.advance(3_000);
  return cluster;
}

function importTo(node: VirtualNode): Delivery {
  const old = started({ nodes: 1 }).node(0);
  const writtenMs = node.now.wallMs - 1_000;
  for (const id of ids)
    old.replica.sessions.create(id, [], lifetime, { ...old.now, wallMs: writtenMs });
  const { replica } = node;
  const delivery = new Delivery(replica);
  for (const block of walkState(old.replica.store))
    replica.restoration.bring(block, writtenMs, node.now);
  for (const id of ids) delivery.add(replica.store.leafOf(id));
  node.wake();
  return delivery;
}

const isDone = (delivery: Delivery) => delivery.check().lacking.length === 0;
const heldBy = ({ replica }: VirtualNode) => ids.filter((id) => replica.store.has(id)).length;

test("an import is delivered only when every peer has it, although digests never match [slow]", () => {
  const cluster = started({ faults: { loss: 0.05, delayMs: 15 } });
  const delivery = importTo(cluster.node(0));
  let written = 0;
  const writeAndCheck = () => {
    for (const node of cluster.nodes) {
      node.replica.sessions.create(`new-${written++}`, [], lifetime, node.now);
      node.wake();
    }
    return isDone(delivery);
  };
  assert(cluster.advanceUntil(writeAndCheck, 30_000));
  assert.deepEqual(cluster.nodes.map(heldBy), [300, 300, 300]);
});

test("an import waits for a peer that stalls, and not for one that has died", () => {
  const cluster = started();
  cluster.node(1).pause(1_500, "both");
  cluster.node(2).kill();
  const delivery = importTo(cluster.node(0));
  cluster.advance(1_000);
  assert.deepEqual(delivery.check().lacking, ["node-1", "node-2"]);
  assert(cluster.advanceUntil(() => isDone(delivery), 30_000));
  assert.equal(heldBy(cluster.node(1)), 300);
});

test("a peer without room needs only to know of the sessions", () => {
  const cluster = started({ nodes: 2, each: [{}, { countMax: 100 }] });
  const delivery = importTo(cluster.node(0));
  assert(cluster.advanceUntil(() => isDone(delivery), 10_000));
  const { store } = cluster.node(1).replica;
  assert(ids.every((id) => store.has(id) || store.hasStub(id)));
});

test("an import into a cache is delivered when the backing store has it", () => {
  const backing = new MemoryBacking();
  const cluster = started({ backing });
  const peer = cluster.node(1);
  // The peer remembers that the backing store does not have this session.
  peer.resolve("s-7");
  cluster.advance(100);
  backing.reaches = () => false;
  const delivery = importTo(cluster.node(0));
  cluster.advance(2_000);
  assert.deepEqual(delivery.check().lacking, ["the backing store"]);
  backing.reaches = () => true;
  assert(cluster.advanceUntil(() => isDone(delivery), 10_000));
  assert.equal(backing.records.size, 300);
  peer.resolve("s-7");
  cluster.advance(100);
  assert.notEqual(peer.replica.sessions.get("s-7", peer.now), undefined);
});

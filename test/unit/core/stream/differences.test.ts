import assert from "node:assert/strict";
import { test } from "node:test";
import { Tag } from "../../../../src/protocol/frames.ts";
import { noise } from "../../../support/generators/edited-values.ts";
import { limits } from "../../../support/limits.ts";
import { peerHeartbeat, withReadyPeer } from "../../../support/replica/lone-replica.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import type { ClusterOptions, VirtualNode } from "../../../support/virtual-cluster.ts";

const body = noise(1, 8_192);
const page = (number: number) => `${body.slice(0, 300)}page=${number};${body.slice(300)}`;
const lifetime = { idleMs: 0, absoluteMs: 0 };
const countersOf = (node: VirtualNode) => node.replica.counters.stream;

function withSession(options: Partial<ClusterOptions> = {}) {
  const commands = commandCluster(options);
  commands.save(commands.nodes[0], "cart", page(0));
  return commands;
}

test("a small change takes one datagram, whichever node made the previous save [slow]", () => {
  const { nodes, save, held } = withSession();
  for (const [number, node] of [...nodes, ...nodes].entries()) {
    const { datagramsSent } = countersOf(node);
    assert.equal(save(node, "cart", page(number + 1)).result, 2);
    assert.equal(countersOf(node).datagramsSent, datagramsSent + 1);
    for (const each of nodes) assert.equal(held(each, "cart"), page(number + 1));
  }
  for (const node of nodes) assert.equal(countersOf(node).baseMisses, 0);
});

test("saves of one turn are sent as one difference from the peers' version", () => {
  const { nodes, write, save, held } = withSession();
  write(nodes[0], "cart", page(1));
  save(nodes[0], "cart", page(2));
  assert.deepEqual(
    [countersOf(nodes[1]).differencesReceived, countersOf(nodes[1]).baseMisses],
    [1, 0],
  );
  assert.equal(held(nodes[1], "cart"), page(2));
});

test("nodes that patch different attributes at once miss no base", () => {
  const { cluster, nodes } = commandCluster();
  const values = nodes.map(({ index }) => ({ name: `of ${index}`, value: page(0) }));
  nodes[0].replica.sessions.set("cart", values, lifetime, nodes[0].now);
  nodes[0].wake();
  cluster.advance(5);
  for (const { replica, now, index } of nodes) {
    replica.sessions.patch("cart", [{ name: `of ${index}`, value: page(1) }], [], now);
  }
  for (const node of nodes) node.wake();
  cluster.advance(5);
  assert(cluster.converged);
  for (const node of nodes) {
    assert.deepEqual([countersOf(node).differencesReceived, countersOf(node).baseMisses], [2, 0]);
  }
});

test("a peer without the base keeps its value, and confirms when it has the whole new one", () => {
  const { cluster, nodes, write, save, held } = withSession();
  const [first, second, third] = nodes;
  write(second, "cart", page(1));
  cluster.nowMs += 1;
  // The second node's save is still unsent, so its copy differs from the base of the next.
  const seen = new Set<string | undefined>();
  second.replica.store.observe(() => void seen.add(held(second, "cart")));
  const { result, ms } = save(first, "cart", page(2));
  assert.deepEqual([result, countersOf(second).baseMisses], [2, 1]);
  assert(ms < limits.barrierRetryMsMin);
  for (const node of [second, third]) assert.equal(held(node, "cart"), page(2));
  assert(!seen.has(undefined));
});

test("a peer that cannot get the whole value is left out, and gets it by anti-entropy [slow]", () => {
  const { cluster, nodes, write, save, held } = withSession();
  const [first, second] = nodes;
  cluster.linked = (from) => from !== second.index;
  write(second, "cart", page(1));
  second.wake();
  cluster.advance(1);
  cluster.linked = () => true;
  // Heartbeats and differences pass, the chunks of a transfer do not.
  const { unicast } = first;
  first.unicast = (address, frames) => {
    const isTransfer = frames.some((frame) => frame.tag === Tag.chunk && frame.transfer !== 0);
    if (!isTransfer) unicast.call(first, address, frames);
  };
  cluster.multicasts = (from) => from !== second.index;
  const { result } = save(first, "cart", page(2));
  assert(result < 2 && held(second, "cart") === page(1));
  cluster.advance(10);
  assert(!second.replica.reads.isFresh);
  cluster.advance(limits.transferSilenceMs + limits.baseMissMsMax);
  assert.equal(countersOf(second).baseMissesLost, 1);
  first.unicast = unicast;
  assert(cluster.advanceUntil(() => cluster.converged, 20_000));
  assert.equal(held(second, "cart"), page(2));
});

test("a node with only a stub pulls nothing", () => {
  const { nodes, save } = withSession({ each: [{}, { countMax: 1 }] });
  const [first, small] = nodes;
  save(first, "other", "value");
  assert(small.replica.store.hasStub("cart"));
  save(first, "cart", page(1));
  const { differencesReceived, stubDeltas, baseMisses } = countersOf(small);
  assert.deepEqual([differencesReceived, stubDeltas, baseMisses], [1, 1, 0]);
  assert(small.replica.store.hasStub("cart"));
});

test("a rotate after a save is sent in full, with the old id's tombstone", () => {
  const { nodes, write, save, replicate, held } = withSession();
  const [first, second] = nodes;
  save(first, "new", page(0));
  write(first, "new", page(1));
  first.replica.sessions.destroy("new", first.now);
  first.replica.sessions.rotate("cart", "new", first.now);
  replicate(first);
  assert.deepEqual([held(second, "new"), countersOf(first).differencesSent], [page(0), 0]);
});

test("values are sent in full if they have nothing in common, or if so configured", () => {
  const { nodes, save, held } = withSession({ each: [{}, { differences: false }] });
  save(nodes[1], "cart", page(1));
  save(nodes[0], "cart", noise(2, 8_192));
  for (const node of nodes) assert.equal(countersOf(node).differencesSent, 0);
  assert.equal(held(nodes[2], "cart"), noise(2, 8_192));
});

test("values are sent in full while a peer joins", () => {
  const lone = withReadyPeer();
  const save = (number: number) => {
    lone.replica.sessions.set("cart", [{ name: "v", value: page(number) }], lifetime, lone.now);
    lone.tick();
    return lone.replica.counters.stream.differencesSent;
  };
  assert.deepEqual([save(0), save(1)], [0, 1]);
  lone.receive(peerHeartbeat({ phase: "joining" }));
  assert.equal(save(2), 1);
});

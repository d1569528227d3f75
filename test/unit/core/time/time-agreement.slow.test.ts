import assert from "node:assert/strict";
import { test } from "node:test";
import { wrongClocks } from "../../../../src/core/time/wrong-clocks.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

const second = 1_000;
const hour = 3_600 * second;
const year = 8_766 * hour;
const halfAnHour = { idleMs: hour / 2, absoluteMs: undefined };
const value = [{ name: "a", value: "v" }];
/** By how much a machine's clock may be wrong; in the simulated year of 2027 the last is 1970. */
const faults = [30, 8, 3_600, -3_600, -30].map((seconds) => seconds * second);
const extremes = [50 * year, 80 * year, -57 * year];

function aheadOf(one: VirtualNode, two: VirtualNode): number {
  return Math.round(one.now.wallMs - two.now.wallMs);
}

function create(node: VirtualNode, id: string): void {
  assert(node.replica.sessions.create(id, value, halfAnHour, node.now).applied);
  node.wake();
}

function has(node: VirtualNode, id: string): boolean {
  return node.replica.sessions.get(id, node.now) !== undefined;
}

for (const aheadMs of [...faults, ...extremes]) {
  const by = `${Math.round(aheadMs / second)} s`;
  test(`a node that starts with its clock ${by} off adopts the cluster time at once`, () => {
    const nodes = new VirtualCluster({ seed: 1, nodes: 3 });
    const [first, second_, wrong] = [nodes.node(0), nodes.node(1), nodes.node(2)];
    first.start();
    second_.start();
    nodes.advance(2_000);
    create(first, "s");
    nodes.advance(100);
    wrong.machineAheadMs = aheadMs;
    wrong.start();
    assert(nodes.advanceUntil(() => wrong.replica.phase === "ready", 1_000));
    assert(has(wrong, "s"), "it has what there is");
    assert(Math.abs(aheadOf(wrong, first)) < 150);
    create(wrong, "t");
    nodes.advance(1_500);
    assert(has(first, "t") && has(second_, "t"), "its writes are heard");
    nodes.advance(5_000);
    assert(nodes.converged);
  });
}

for (const step of [hour, -hour]) {
  const way = step > 0 ? "forward" : "back";
  test(`setting a host's clock an hour ${way} does not affect its running node`, () => {
    for (const size of [1, 2, 3]) {
      const nodes = new VirtualCluster({ seed: 1, nodes: size });
      nodes.startAll();
      nodes.advance(2_000);
      create(nodes.node(0), "s");
      nodes.advance(100);
      const stepped = nodes.node(size - 1);
      stepped.machineAheadMs = step;
      nodes.advance(60_000);
      assert(has(stepped, "s"));
      assert(Math.abs(stepped.now.wallMs - nodes.now.wallMs) < 5);
      create(stepped, "t");
      nodes.advance(10);
      for (const node of nodes.nodes) assert(has(node, "t"));
      assert.equal(stepped.replica.counters.clock.recoveries, 0);
    }
  });
}

test("nodes agree on the time when all start together with differently wrong clocks", () => {
  const nodes = new VirtualCluster({ seed: 1, nodes: 5 });
  for (const [index, node] of nodes.nodes.entries()) {
    node.machineAheadMs = [0, hour, 0, -hour, -57 * year][index] ?? 0;
  }
  nodes.startAll();
  nodes.advance(5_000);
  for (const node of nodes.nodes) {
    assert(Math.abs(aheadOf(node, nodes.node(0))) < 250);
    create(node, `of-${node.index}`);
  }
  nodes.advance(100);
  for (const node of nodes.nodes) {
    for (const { index } of nodes.nodes) assert(has(node, `of-${index}`), `${index}`);
  }
  nodes.advance(5_000);
  assert(nodes.converged);
});

/** Two nodes that have each started alone, the second's machine so far off, and meet later. */
function strangers(aheadMs: number): VirtualCluster {
  const nodes = new VirtualCluster({ seed: 1, nodes: 2 });
  nodes.linked = () => false;
  nodes.node(1).machineAheadMs = aheadMs;
  nodes.startAll();
  nodes.advance(5_000);
  return nodes;
}

for (const aheadMs of [...faults, ...extremes]) {
  test(`writes of isolated nodes with clocks ${aheadMs / second} s apart keep their lifetimes`, () => {
    const nodes = strangers(aheadMs);
    const [left, right] = [nodes.node(0), nodes.node(1)];
    create(left, "left");
    create(right, "right");
    create(right, "ended");
    right.replica.sessions.destroy("ended", right.now);
    right.wake();
    nodes.advance(10_000);
    nodes.linked = () => true;
    nodes.advance(10_000);
    assert(nodes.converged);
    for (const node of nodes.nodes) {
      assert(has(node, "left") && has(node, "right") && !has(node, "ended"));
      create(node, `late-${node.index}`);
    }
    nodes.advance(100);
    for (const node of nodes.nodes) assert(has(node, "late-0") && has(node, "late-1"));
    // Twenty seconds old; half an hour of idle time and a window of 90 s.
    nodes.advance(hour / 2 - 25_000);
    for (const node of nodes.nodes) assert(has(node, "left") && has(node, "right"), "early");
    nodes.advance(100_000);
    for (const node of nodes.nodes) assert(!has(node, "left") && !has(node, "right"), "late");
  });
}

test("a logout on an isolated node whose clock is behind still ends the session on the others", () => {
  const nodes = new VirtualCluster({ seed: 1, nodes: 2 });
  const [right, wrong] = [nodes.node(0), nodes.node(1)];
  right.start();
  nodes.advance(2_000);
  create(right, "s");
  nodes.advance(1_000);
  nodes.linked = () => false;
  wrong.machineAheadMs = -hour;
  wrong.start();
  nodes.advance(100);
  // As it joins and does not know whether there is one.
  wrong.replica.sessions.destroy("s", wrong.now);
  wrong.wake();
  nodes.advance(3_000);
  nodes.linked = () => true;
  nodes.advance(10_000);
  assert(!has(right, "s") && !has(wrong, "s"));
  assert(nodes.converged);
});

test("a host that slept returns to the cluster time, and keeps its sessions", () => {
  const nodes = new VirtualCluster({ seed: 1, nodes: 3 });
  nodes.startAll();
  nodes.advance(2_000);
  const [awake, slept] = [nodes.node(0), nodes.node(2)];
  create(awake, "old");
  create(awake, "ended");
  create(awake, "used");
  nodes.advance(1_000);
  slept.sleep(hour);
  awake.replica.sessions.destroy("ended", awake.now);
  awake.wake();
  nodes.advance(hour - 1_000);
  create(awake, "new");
  nodes.advance(1_000);
  create(slept, "after");
  nodes.advance(10_000);
  assert(Math.abs(aheadOf(slept, awake)) < 250);
  for (const node of nodes.nodes) {
    assert(!has(node, "old") && !has(node, "ended"));
    assert(has(node, "new") && has(node, "after"));
  }
  assert(nodes.converged);
});

test("a host with a wrong clock is reported by itself and its peers until it is corrected", () => {
  const named = (node: VirtualNode) =>
    wrongClocks(node.replica.time, node.replica.peers, node.now).map(({ peer, aheadMs }) => [
      peer?.name ?? "own",
      Math.round(aheadMs / second),
    ]);
  for (const size of [2, 3, 4]) {
    const nodes = new VirtualCluster({ seed: 1, nodes: size });
    const [first, last] = [nodes.node(0), nodes.node(size - 1)];
    first.start();
    nodes.advance(2_000);
    last.machineAheadMs = -hour;
    for (const node of nodes.nodes.slice(1)) node.start();
    nodes.advance(2_000);
    assert.deepEqual(named(last), [["own", -3_600]]);
    assert.deepEqual(named(first), [[`node-${size - 1}`, -3_600]]);
    last.machineAheadMs = 0;
    nodes.advance(2_000);
    assert.deepEqual([named(first), named(last)], [[], []]);
  }
});

test("nodes that read their datagrams late blame no clock, unless one is wrong by more", () => {
  const nodes = new VirtualCluster({ seed: 1, nodes: 2 });
  nodes.faults.delayMs = 700;
  nodes.startAll();
  const blamed = () =>
    nodes.nodes.flatMap(({ replica, now }) => wrongClocks(replica.time, replica.peers, now)).length;
  for (let seconds = 0; seconds < 60; seconds++) {
    nodes.advance(second);
    assert.equal(blamed(), 0);
  }
  nodes.node(1).machineAheadMs = 30 * second;
  nodes.advance(5 * second);
  assert.equal(blamed(), 2);
});

test("no single host is blamed when the cluster time itself is wrong", () => {
  const nodes = new VirtualCluster({ seed: 1, nodes: 3 });
  for (const node of nodes.nodes) node.machineAheadMs = -57 * year;
  nodes.startAll();
  nodes.advance(2_000);
  for (const node of nodes.nodes) node.machineAheadMs = 0;
  nodes.advance(2_000);
  for (const { replica, now } of nodes.nodes) {
    assert.deepEqual(wrongClocks(replica.time, replica.peers, now), []);
  }
});

test("a host that has just woken up does not report sessions created meanwhile as missing", () => {
  const nodes = new VirtualCluster({ seed: 1, nodes: 2 });
  nodes.startAll();
  nodes.advance(2_000);
  const [awake, slept] = [nodes.node(0), nodes.node(1)];
  slept.sleep(hour);
  nodes.advance(hour - 1_000);
  create(awake, "new");
  nodes.advance(1_000);
  for (let ms = 0; ms < 5_000 && !has(slept, "new"); ms++) {
    assert.notEqual(slept.replica.reads.check("new"), undefined, "it has to be asked for");
    nodes.advance(1);
  }
  assert(has(slept, "new"));
});

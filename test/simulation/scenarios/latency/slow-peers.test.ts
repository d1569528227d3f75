/** Who is left out as slow, for how long, and who coordinates meanwhile. */
import { strict as assert } from "node:assert";
import { mock, test } from "node:test";
import { latencyOf } from "../../../../src/core/latency/peer-latency.ts";
import { RetryBudget } from "../../../../src/core/latency/retry-budget.ts";
import { limits } from "../../../support/limits.ts";
import { impair } from "../../world/impair.ts";
import type { SimNode } from "../../world/sim-node.ts";
import { CalmCluster } from "../calm-cluster.ts";

/** Each of the nodes saves ten times a second. */
function work(cluster: CalmCluster, forMs: number, nodes: readonly SimNode[] = cluster.nodes) {
  for (let passedMs = 0; passedMs < forMs; passedMs += 100) {
    for (const node of nodes) cluster.send(node, node.name, "plain", () => `${cluster.nowMs}`);
    cluster.pass(100);
  }
}

/** Delays all between these nodes and the others, in each direction. */
function moveAway(cluster: CalmCluster, indexes: readonly number[], ms: number) {
  const { network, nodes } = cluster;
  for (const far of indexes) {
    for (const { index } of nodes.filter((node) => !indexes.includes(node.index))) {
      network.slow.set(network.linkOf(far, index), ms);
      network.slow.set(network.linkOf(index, far), ms);
    }
  }
}

/** For each node, the numbers of the peers that it finds slow. */
function verdicts({ nodes }: CalmCluster): string[] {
  return nodes.map(({ life }) =>
    [...(life?.replica.peers.all() ?? [])]
      .flatMap((peer) => (latencyOf(peer).isSlow ? peer.name.slice(-1) : []))
      .sort()
      .join(),
  );
}

function coordinators({ nodes }: CalmCluster, of: readonly SimNode[] = nodes): number[] {
  return of.map(({ life }) =>
    nodes.findIndex((node) => node.life?.boot === life?.replica.leases.coordinator),
  );
}

function sum(cluster: CalmCluster, counter: "echoes" | "peersSlow" | "remoteReads"): number {
  const counts = cluster.nodes.map(({ life }) => life?.replica.counters.consistency[counter] ?? 0);
  return counts.reduce((all, count) => all + count);
}

test("a healthy cluster runs no latency measurements", () => {
  const cluster = new CalmCluster(4);
  const before = sum(cluster, "echoes");
  work(cluster, 3_000);
  assert.equal(sum(cluster, "echoes"), before);
});

test("nodes that write nothing confirm a report of a slow peer within a second", () => {
  const cluster = new CalmCluster(4);
  moveAway(cluster, [3], 20);
  const writer = cluster.nodes.slice(0, 1);
  for (let step = 0; step < 50 && verdicts(cluster)[0] === ""; step++) work(cluster, 100, writer);
  work(cluster, 1_000, writer);
  assert.deepEqual(verdicts(cluster), ["3", "3", "3", ""]);
});

test("a node follows the majority's verdict on a peer, and adds no vote to it", () => {
  const cluster = new CalmCluster(4);
  const { network } = cluster;
  for (const index of [1, 2]) network.slow.set(network.linkOf(3, index), 40);
  work(cluster, 5_000);
  assert.deepEqual(verdicts(cluster), ["3", "3", "3", ""]);
  network.slow.delete(network.linkOf(3, 1));
  work(cluster, limits.holdMs + 2_000);
  assert.deepEqual(verdicts(cluster), ["", "", "3", "2"]);
});

for (const offsetMs of [0, 250, 500, 750]) {
  test(`an unconfirmed report costs few probes, which find pauses at an offset of ${offsetMs} ms`, () => {
    const cluster = new CalmCluster(5);
    const writer = [cluster.node(1)];
    const { consistency } = cluster.node(0).life?.replica.counters ?? assert.fail();
    cluster.network.slow.set(cluster.network.linkOf(3, 1), 40);
    work(cluster, 20_000, writer);
    const before = consistency.echoes;
    work(cluster, 10_000, writer);
    assert.deepEqual(verdicts(cluster), ["", "3", "", "1", ""]);
    // Three peers are probed: the two ends of the link, and the control.
    const rounds = 10_000 / limits.echoUnconfirmedEveryMs;
    assert.equal(Math.round((consistency.echoes - before) / rounds), 3);
    cluster.pass(offsetMs);
    impair(cluster, cluster.node(3), { kind: "pausing", severity: 0 });
    work(cluster, 5_000, writer);
    assert.deepEqual(verdicts(cluster), ["3", "3", "3", "", "3"]);
  });
}

test("a slow peer is awaited again by a node whose only command has written nothing", () => {
  const cluster = new CalmCluster(4);
  const [idle, far] = [cluster.node(0), cluster.node(3)];
  moveAway(cluster, [3], 20);
  work(cluster, 5_000, cluster.nodes.slice(1, 3));
  cluster.send(idle, "absent", "conditional", (value) => value);
  cluster.pass(1_000);
  cluster.network.slow.clear();
  cluster.pass(limits.holdMs + 2_000);
  assert.equal(cluster.read(far, "absent").ms, 0);
});

test("a zone 5 ms away is normal", () => {
  const cluster = new CalmCluster(3);
  moveAway(cluster, [2], 5);
  work(cluster, 8_000);
  assert.equal(sum(cluster, "peersSlow"), 0);
  assert(cluster.save(cluster.node(0), "cart", "any").ms > 10);
});

test("a distant node waits for the others, and asks them before it reads", () => {
  const cluster = new CalmCluster(3);
  const [near, far] = [cluster.node(1), cluster.node(0)];
  moveAway(cluster, [0], 120);
  work(cluster, 5_000);
  assert.deepEqual(verdicts(cluster), ["", "0", "0"]);
  assert.deepEqual(coordinators(cluster), [1, 1, 1]);
  assert(cluster.save(far, "cart", "far").ms > 240);
  assert.deepEqual(cluster.read(near, "cart"), { reply: "done", value: "far", ms: 0 });
  assert(cluster.save(near, "cart", "near").ms < 1);
  assert.equal(cluster.read(far, "cart").value, "near");
  const counts = [near, far, near].map((node) => cluster.increment(node, "count").value);
  assert.deepEqual(counts, [undefined, "1", "2"]);
});

test("a slow node that falls seconds behind serves no stale data, and delays no peer", () => {
  const cluster = new CalmCluster(3);
  const { network } = cluster;
  const [healthy, slow] = [cluster.node(0), cluster.node(2)];
  moveAway(cluster, [2], 40);
  cluster.save(healthy, "cart", "old");
  work(cluster, 4_000);
  const late = cluster.send(slow, "own", "plain", () => "any");
  cluster.until(() => slow.life?.service.get("own") !== undefined);
  for (const index of [0, 1]) network.slow.set(network.linkOf(index, 2), 900);
  // Its receipts are lost, which is what an overflowing socket does.
  const receipts = mock.method(slow.life?.replica.barrier ?? assert.fail(), "onReceipt", () => {});
  work(cluster, 2_500, [healthy]);
  assert.deepEqual([late(), cluster.read(healthy, "own").ms], [undefined, 0]);
  receipts.mock.restore();
  for (let delayMs = 1_000; delayMs <= 2_600; delayMs += 200) {
    for (const index of [0, 1]) network.slow.set(network.linkOf(index, 2), delayMs);
    work(cluster, 1_000, [healthy]);
  }
  for (let version = 1; version <= 4; version++) {
    cluster.save(healthy, "cart", `${version}`);
    const { reply, value } = cluster.read(slow, "cart");
    assert(reply === "refused" || value === `${version}`, `it shows ${value} of ${version}`);
    work(cluster, 700, [healthy]);
  }
});

test("all nodes learn which peer is slow, even if only one node writes", () => {
  const cluster = new CalmCluster(4);
  impair(cluster, cluster.node(3), { kind: "throttled", severity: 0.7 });
  work(cluster, 6_000, [cluster.node(1)]);
  assert.deepEqual(verdicts(cluster), ["3", "3", "3", ""]);
  const { replica } = cluster.node(3).life ?? assert.fail();
  assert(replica.slowPeers.reports.isAgreed("slow", replica.boot));
});

for (const nodes of [2, 3]) {
  test(`${nodes} nodes that are all far apart wait for each other, and read locally`, () => {
    const cluster = new CalmCluster(nodes);
    for (const { index } of cluster.nodes) moveAway(cluster, [index], 120);
    work(cluster, 5_000);
    const remoteReads = sum(cluster, "remoteReads");
    work(cluster, 3_000);
    assert.deepEqual([sum(cluster, "peersSlow"), sum(cluster, "remoteReads")], [0, remoteReads]);
    cluster.save(cluster.node(0), "cart", "new");
    assert.deepEqual(cluster.read(cluster.node(1), "cart"), { reply: "done", value: "new", ms: 0 });
  });
}

test("loss on all links leaves nobody out as slow", () => {
  const cluster = new CalmCluster(5, { loss: 0.1 });
  work(cluster, 20_000);
  assert.equal(sum(cluster, "peersSlow"), 0);
});

test("only a minority is left out", () => {
  const cluster = new CalmCluster(5);
  moveAway(cluster, [3, 4], 40);
  work(cluster, 6_000);
  assert.deepEqual(verdicts(cluster), ["3,4", "3,4", "3,4", "", ""]);
  cluster.node(2).crash();
  work(cluster, 1_000, [cluster.node(0)]);
  assert.match(verdicts(cluster)[0] ?? "", /^[34]$/);
});

test("a slow node is awaited again as soon as the minimum needs it", () => {
  const cluster = new CalmCluster(3, {}, 2);
  moveAway(cluster, [2], 40);
  work(cluster, 6_000);
  cluster.node(1).crash();
  const replies = [1, 2, 3].map(() => cluster.increment(cluster.node(0), "count").reply);
  assert.deepEqual(replies, ["done", "done", "done"]);
  assert.equal(verdicts(cluster)[0], "");
});

test("a slow node is awaited again after a hold time, which doubles on a relapse", () => {
  const cluster = new CalmCluster(3);
  const heldMs = () => {
    moveAway(cluster, [2], 40);
    work(cluster, 4_000);
    cluster.network.slow.clear();
    const healedMs = cluster.nowMs;
    while (verdicts(cluster).join("") !== "") cluster.pass(100);
    return Math.round((cluster.nowMs - healedMs) / 1_000) * 1_000;
  };
  assert.deepEqual([heldMs(), heldMs()], [limits.holdMs, 2 * limits.holdMs]);
  cluster.pass(limits.heartbeatMs);
  cluster.save(cluster.node(0), "cart", "new");
  assert.deepEqual(cluster.read(cluster.node(2), "cart"), { reply: "done", value: "new", ms: 0 });
});

test("one pause is forgiven, and a second is not", () => {
  const cluster = new CalmCluster(3);
  const pause = () => {
    cluster.node(2).inbox.pause(cluster.nowMs + 1_000);
    work(cluster, 8_000, [cluster.node(0)]);
    return verdicts(cluster)[0];
  };
  assert.deepEqual([pause(), pause()], ["", "2"]);
});

test("a slow peer knows that it is left out before a write is answered without it", () => {
  const cluster = new CalmCluster(3);
  const [writer, slow] = [cluster.node(0), cluster.node(2)];
  moveAway(cluster, [2], 40);
  for (let version = 1; cluster.nowMs < 12_000; version++) {
    cluster.save(writer, "cart", `${version}`);
    assert.equal(cluster.read(slow, "cart").value, `${version}`);
  }
  assert.equal(verdicts(cluster)[0], "2");
});

test("a member that missed an increment reads it from peers, even without being told", () => {
  const cluster = new CalmCluster(3);
  const [one, other] = [cluster.node(1), cluster.node(2)];
  cluster.pass(limits.cautionMs);
  cluster.cut(one, other);
  const found = [one, other, one].map((node) => cluster.increment(node, "count").value);
  assert.deepEqual(found, [undefined, "1", "2"]);
});

for (const kind of ["deaf", "mute"] as const) {
  for (const nodesMin of [1, 2]) {
    test(`an idle coordinator that is ${kind} is replaced in 3 s, with a minimum of ${nodesMin}`, () => {
      const cluster = new CalmCluster(3, {}, nodesMin);
      const healthy = cluster.nodes.slice(1);
      impair(cluster, cluster.node(0), { kind, severity: 1 });
      cluster.pass(3_000);
      assert.deepEqual(coordinators(cluster, healthy), [1, 1]);
      const { reply, ms } = cluster.increment(cluster.node(2), "count");
      assert.deepEqual([reply, ms < 500], ["done", true]);
      cluster.pass(limits.isolatedDownAfterMs + limits.holdMs);
      assert(cluster.increment(cluster.node(2), "count").ms < 5);
    });
  }
}

test("a coordinator that only one of four peers hears is replaced", () => {
  const cluster = new CalmCluster(5);
  for (const index of [2, 3, 4]) cluster.network.blocked.add(cluster.network.linkOf(0, index));
  cluster.pass(3_000);
  assert.deepEqual(coordinators(cluster, cluster.nodes.slice(1)), [1, 1, 1, 1]);
  assert.equal(cluster.increment(cluster.node(4), "count").reply, "done");
});

test("one bad link changes no coordinator", () => {
  const cluster = new CalmCluster(4);
  cluster.cut(cluster.node(0), cluster.node(3));
  work(cluster, 8_000);
  assert.deepEqual(coordinators(cluster), [0, 0, 0, 0]);
});

test("five lost echoes do not cut off a peer that confirms writes, whatever the budget", (t) => {
  const cluster = new CalmCluster(3);
  const { peers, slowPeers } = cluster.node(0).life?.replica ?? assert.fail();
  const [peer = assert.fail()] = peers.all();
  const latency = latencyOf(peer);
  // The budget is used up, as while other peers are frozen.
  t.mock.method(RetryBudget.prototype, "spendSpare", (_: number, nowMs: number) => nowMs + 1_000);
  const replied = t.mock.method(latency.roundTrips, "replied", () => 0, { times: 5 });
  slowPeers.check(peer, cluster.nowMs);
  for (let passedMs = 0; passedMs < 2 * limits.leaseMs; passedMs += 100) {
    work(cluster, 100);
    assert.equal(latency.isCutOff, false);
  }
  assert.equal(replied.mock.callCount(), 5);
});

for (const [count, crashed, stepsAfter] of [
  [8, 3, 2],
  [16, 5, 1],
] as const) {
  test(`a coordinator that hears only multicast is replaced within 3 s, also after ${crashed} of ${count} crash`, () => {
    const cluster = new CalmCluster(count);
    const { network, nodes } = cluster;
    const step = () => {
      for (const node of nodes.slice(0, -crashed))
        cluster.send(node, node.name, "plain", () => `${cluster.nowMs}`);
      cluster.pass(500);
    };
    for (let steps = 0; steps < 2 + stepsAfter; steps++) {
      if (steps === 2) for (const node of nodes.slice(-crashed)) node.crash();
      step();
    }
    const send = network.unicast.bind(network);
    network.unicast = (to, packet) => {
      if (to !== 0 || packet.via !== "unicast") send(to, packet);
    };
    const answer = cluster.send(cluster.node(2), "lock", "conditional", () => "1");
    for (let steps = 0; steps < 6; steps++) step();
    assert.equal(answer()?.reply, "done");
  });
}

for (const [count, locks] of [
  [3, 2_000],
  [8, 1],
] as const) {
  test(`a coordinator that hears only multicast is also replaced in an idle cluster of ${count}`, () => {
    const cluster = new CalmCluster(count);
    const { network } = cluster;
    const send = network.unicast.bind(network);
    network.unicast = (to, packet) => {
      if (to !== 0 || packet.via !== "unicast") send(to, packet);
    };
    const answers = Array.from({ length: locks }, (_, at) =>
      cluster.send(cluster.node(2), `lock-${at}`, "conditional", () => "1"),
    );
    cluster.pass(5_000);
    assert.deepEqual(new Set(answers.map((answer) => answer()?.reply)), new Set(["done"]));
  });
}

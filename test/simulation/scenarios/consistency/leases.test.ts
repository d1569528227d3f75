/** Two coordinators never both grant, and commands wait no longer than the manual says. */
import { strict as assert } from "node:assert";
import { mock, test } from "node:test";
import { Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import type { SimNode } from "../../world/sim-node.ts";
import { CalmCluster } from "../calm-cluster.ts";

/** Counts on all of the nodes at the same moment, and returns what the certain commands found. */
function race(cluster: CalmCluster, nodes: readonly SimNode[]) {
  const answers = nodes.map((node) =>
    cluster.send(node, "count", "conditional", (value) => `${Number(value ?? 0) + 1}`),
  );
  const certain = answers.map((answer) => cluster.answerOf(answer));
  return certain.filter(({ reply }) => reply === "done").map(({ value }) => value);
}

/** Three nodes, of which the oldest is cut off for so long that the second coordinates. */
function withoutOldest() {
  const cluster = new CalmCluster(3, {}, 2);
  const [oldest, second, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  for (const other of [second, third]) cluster.cut(oldest, other);
  cluster.pass(limits.isolatedDownAfterMs + 1_000);
  assert.equal(cluster.increment(second, "count").reply, "done");
  return { cluster, oldest, second, third };
}

test("a node that meets an older coordinator no longer counts for its former one", () => {
  const { cluster, oldest, second, third } = withoutOldest();
  cluster.mend(oldest, third);
  cluster.pass(2 * limits.cautionMs);
  assert.deepEqual(race(cluster, [oldest, second]), ["1"]);
});

test("an old consent expires even if it was not withdrawn", () => {
  const { cluster, oldest, second, third } = withoutOldest();
  // The promise that the third node has made with its consent runs out.
  cluster.pass(limits.consentMs + limits.leaseMs + 100);
  cluster.mend(oldest, third);
  cluster.pass(2 * limits.cautionMs);
  assert.deepEqual(race(cluster, [oldest, second]), ["1"]);
});

test("a joining node counts for only one of two coordinators that do not see each other", () => {
  const { cluster, oldest, second, third } = withoutOldest();
  cluster.mend(oldest, third);
  cluster.pass(2 * limits.cautionMs);
  assert.equal(cluster.increment(oldest, "count").reply, "done");
  third.crash();
  third.start();
  third.life?.replica.join.notBefore(cluster.nowMs + 1_000);
  cluster.pass(20);
  assert.equal(third.life?.replica.phase, "joining");
  assert.deepEqual(race(cluster, [oldest, second]), ["2"]);
});

test("a node does not count for two coordinators while it changes over", () => {
  const { cluster, oldest, second, third } = withoutOldest();
  const busy = () => {
    cluster.send(second, "other", "conditional", () => `${cluster.nowMs}`);
    cluster.at(cluster.nowMs + 50, busy);
  };
  busy();
  cluster.mend(oldest, third);
  cluster.until(() => third.life?.replica.leases.coordinator === oldest.life?.boot);
  cluster.until(() => oldest.life?.replica.state === "ready");
  cluster.pass(100);
  assert.equal(race(cluster, [oldest, second]).length, 1);
});

test("the oldest node takes over at once when a partition heals", () => {
  const { cluster, oldest, second, third } = withoutOldest();
  cluster.network.blocked.clear();
  const follows = ({ life }: SimNode) => life?.replica.leases.coordinator === oldest.life?.boot;
  // Each command renews the consent that the third node has given to the second.
  while (![second, third].every(follows) || oldest.life?.replica.state !== "ready") {
    cluster.increment(second, "other");
    cluster.pass(20);
  }
  const { reply, value, ms } = cluster.increment(third, "count");
  assert.deepEqual([reply, value, ms < 200], ["done", "1", true]);
});

test("a coordinator that grants nothing asks for no consent", () => {
  const cluster = new CalmCluster(3, {}, 2);
  const sentInIdleTime = () => {
    const before = cluster.node(0).datagramsSent;
    cluster.pass(10_000);
    return cluster.node(0).datagramsSent - before;
  };
  assert(sentInIdleTime() <= 10_000 / limits.heartbeatMs + 2);
  const { reply, ms } = cluster.increment(cluster.node(1), "count");
  assert.deepEqual([reply, ms < 2], ["done", true]);
});

for (const nodesMin of [1, 2]) {
  test(`nodes that reach only the coordinator see each other's counts, with a minimum of ${nodesMin}`, () => {
    const cluster = new CalmCluster(3, {}, nodesMin);
    const [one, other] = [cluster.node(1), cluster.node(2)];
    other.crash();
    cluster.pass(limits.isolatedDownAfterMs);
    cluster.cut(one, other);
    other.start();
    cluster.pass(2 * limits.cautionMs);
    assert.deepEqual(one.life?.replica.discovery.unmet(), [], "gossip has not told it yet");
    const found = [one, other, one, other].map((node) => cluster.increment(node, "count").value);
    assert.deepEqual(found, [undefined, "1", "2", "3"]);
  });
}

test("a command that shares the wait for a lease has its own timeout", () => {
  const cluster = new CalmCluster(3, {}, 2);
  const node = cluster.node(2);
  const receive = node.life?.replica.receive.bind(node.life.replica) ?? assert.fail();
  // Grants are lost, while all other frames pass.
  const grants = mock.method(node.life?.replica ?? assert.fail(), "receive", ((
    datagram,
    ...rest
  ) => {
    const frames = datagram.frames.filter(({ tag }) => tag !== Tag.grant);
    receive({ ...datagram, frames }, ...rest);
  }) satisfies typeof receive);
  const first = cluster.send(node, "count", "conditional", () => "1");
  cluster.pass(limits.leaseWaitMsMax - 100);
  const second = cluster.send(node, "count", "conditional", () => "2");
  assert.equal(cluster.answerOf(first).reply, "refused");
  grants.mock.restore();
  assert.equal(cluster.answerOf(second).reply, "done");
});

test("a node that wakes during a failover gives the coordinator its full time", () => {
  const cluster = new CalmCluster(3);
  const [oldest, second, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  const wakeMs = cluster.nowMs + 1_000;
  third.inbox.pause(wakeMs);
  cluster.pass(600);
  oldest.crash();
  assert.equal(cluster.increment(second, "count").reply, "done");
  assert(cluster.nowMs > wakeMs + limits.leaseMs && cluster.nowMs < wakeMs + 3_000);
});

/** Rare cases in which a cluster has to act as one store, through the service of the sockets. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../support/limits.ts";
import { CalmCluster } from "../calm-cluster.ts";

function threeNodes() {
  const cluster = new CalmCluster(3);
  return [cluster, cluster.node(0), cluster.node(1), cluster.node(2)] as const;
}

test("a joining node answers no write before the members wait for it", () => {
  const [cluster, first, second, joiner] = threeNodes();
  cluster.save(first, "cart", "old");
  joiner.crash();
  cluster.network.clog(second.index, joiner.index, cluster.nowMs + 40);
  joiner.start();
  assert.equal(cluster.save(joiner, "cart", "new").reply, "done");
  assert.equal(cluster.read(second, "cart").value, "new");
});

test("a joining node gets writes that cannot reach its donor", () => {
  const [cluster, writer, donor, joiner] = threeNodes();
  // Each join picks its donor by chance.
  for (let join = 0; join < 6; join++) {
    cluster.save(writer, "cart", "old");
    joiner.crash();
    cluster.network.blocked.add(cluster.network.linkOf(writer.index, donor.index));
    cluster.save(writer, "cart", "new");
    joiner.start();
    cluster.until(() => joiner.life?.replica.phase === "ready");
    assert.equal(cluster.read(joiner, "cart").value, "new");
    cluster.network.blocked.clear();
    cluster.pass(limits.cautionMs);
  }
});

test("a node that is behind is not used as a donor for a while", () => {
  const [cluster, writer, donor, joiner] = threeNodes();
  const { network } = cluster;
  joiner.crash();
  network.slow.set(network.linkOf(writer.index, donor.index), limits.barrierMsMax + 20);
  cluster.save(writer, "cart", "any");
  cluster.pass(limits.heartbeatMs);
  network.blocked.add(network.linkOf(writer.index, joiner.index));
  joiner.start();
  cluster.pass(limits.cautionMs - 2 * limits.heartbeatMs);
  assert.equal(joiner.life?.replica.phase, "joining");
  cluster.until(() => joiner.life?.replica.phase === "ready");
});

test("a node that returns from a partition is no donor until it has a dead node's writes", () => {
  const [cluster, witness, returner, writer] = threeNodes();
  // Each join picks its donor by chance.
  for (let join = 0; join < 6; join++) {
    cluster.save(writer, "cart", "old");
    cluster.cut(returner, witness);
    cluster.cut(returner, writer);
    cluster.pass(limits.isolatedDownAfterMs + limits.cautionMs);
    cluster.save(writer, "cart", "new");
    writer.crash();
    cluster.network.blocked.clear();
    cluster.until(() => [...(returner.life?.replica.peers.up() ?? [])].length > 0);
    writer.start();
    cluster.until(() => writer.life?.replica.phase === "ready");
    assert.equal(cluster.read(writer, "cart").value, "new");
    cluster.pass(limits.cautionMs);
  }
});

test("a crash long after a peer fell silent keeps no healthy node from being a donor", () => {
  const [cluster, donor, returner, joiner] = threeNodes();
  cluster.save(donor, "cart", "old");
  for (const node of [donor, joiner]) cluster.cut(returner, node);
  cluster.pass(2 * limits.suspectAfterMs);
  joiner.crash();
  cluster.pass(limits.isolatedDownAfterMs);
  cluster.save(donor, "cart", "new");
  cluster.network.blocked.clear();
  cluster.until(() => [...(donor.life?.replica.peers.up() ?? [])].length > 0);
  assert.equal(donor.life?.replica.partitions.isMerging, false);
});

for (const fate of ["lives", "is dead", "is the only other node"]) {
  test(`a paused node gets the write of a node that started meanwhile and ${fate}`, () => {
    const [cluster, third, paused, newcomer] = threeNodes();
    cluster.save(paused, "cart", "old");
    newcomer.crash();
    if (fate === "is the only other node") third.crash();
    cluster.pass(limits.isolatedDownAfterMs + limits.cautionMs);
    paused.inbox.pause(cluster.nowMs + 2_500);
    cluster.pass(10);
    newcomer.start();
    cluster.until(() => newcomer.life?.replica.phase === "ready");
    cluster.save(newcomer, "cart", "new");
    if (fate === "is dead") newcomer.crash();
    assert(paused.paused);
    assert.equal(cluster.read(paused, "cart").value, "new");
  });
}

for (const [taken, awayMs] of [
  ["dead", 5_000],
  ["out of reach", 1_500],
] as const) {
  test(`a paused node gets the write of a peer that it had considered ${taken}`, () => {
    const cluster = new CalmCluster(2);
    const [paused, peer] = [cluster.node(0), cluster.node(1)];
    cluster.save(paused, "cart", "old");
    peer.inbox.pause(cluster.nowMs + awayMs);
    // A short pause makes it ask the peer, in vain.
    paused.inbox.pause(cluster.nowMs + limits.pauseMsMin + 10);
    cluster.pass(200);
    cluster.send(paused, "other", "plain", () => "any");
    cluster.pass(awayMs - 300);
    paused.inbox.pause(cluster.nowMs + 6_000);
    cluster.pass(4_500);
    assert.equal(cluster.save(peer, "cart", "new").reply, "done");
    assert(paused.paused);
    assert.equal(cluster.read(paused, "cart").value, "new");
  });
}

for (const [pausedMs, lateMs, value] of [
  [2_500, 1_500, "new"],
  [10_000, 1_500, "new"],
  [10_000, 10_000, undefined],
] as const) {
  test(`a node that wakes after ${pausedMs} ms gives no old value if the peers that it hears answer ${lateMs} ms late`, () => {
    const [cluster, writer, paused, third] = threeNodes();
    cluster.save(writer, "cart", "old");
    const wakeMs = cluster.nowMs + pausedMs;
    paused.inbox.pause(wakeMs);
    for (const peer of [writer, third]) cluster.cut(paused, peer);
    cluster.save(writer, "cart", "new");
    cluster.advance(wakeMs - 1_000);
    const { network } = cluster;
    for (const peer of [writer, third])
      network.blocked.delete(network.linkOf(peer.index, paused.index));
    cluster.at(wakeMs + lateMs, () => network.blocked.clear());
    const answer = cluster.read(paused, "cart");
    assert.deepEqual([answer.reply === "done", answer.value], [value !== undefined, value]);
  });
}

test("a paused node meets a newcomer that it had only just heard", () => {
  const [cluster, third, paused, newcomer] = threeNodes();
  cluster.save(paused, "cart", "old");
  newcomer.crash();
  newcomer.start();
  cluster.until(() => paused.life?.replica.peers.get(newcomer.life?.boot ?? "") !== undefined);
  const wakeMs = cluster.nowMs + limits.unprovenHeardMs + 100;
  paused.inbox.pause(wakeMs);
  cluster.cut(paused, newcomer);
  cluster.until(() => newcomer.life?.replica.phase === "ready");
  cluster.save(newcomer, "cart", "new");
  third.crash();
  cluster.advance(wakeMs);
  cluster.mend(paused, newcomer);
  cluster.pass(limits.heartbeatMs);
  assert.equal(paused.life?.gate.rejects.unanswered, undefined);
  assert.equal(cluster.read(paused, "cart").value, "new");
});

test("a newcomer gets the write of a node that has been paused since it was first heard", () => {
  // Jitter decides which datagrams a throttle would open in place of the answer to a ping.
  const cluster = new CalmCluster(3, { jitterMs: 1 });
  const [paused, newcomer] = [cluster.node(1), cluster.node(2)];
  const toPaused = cluster.network.linkOf(newcomer.index, paused.index);
  cluster.save(paused, "cart", "old");
  newcomer.crash();
  newcomer.start();
  cluster.until(() => newcomer.life?.replica.peers.get(paused.life?.boot ?? "") !== undefined);
  const wakeMs = cluster.nowMs + limits.unprovenHeardMs + 100;
  paused.inbox.pause(wakeMs);
  // A full receive buffer loses the pings of that time.
  cluster.network.blocked.add(toPaused);
  cluster.advance(wakeMs);
  cluster.network.blocked.delete(toPaused);
  assert.equal(cluster.save(paused, "cart", "new").reply, "done");
  assert.equal(cluster.read(newcomer, "cart").value, "new");
  assert.equal(newcomer.life?.gate.rejects.unanswered, undefined);
});

test("a dead peer that may know more does not make new sessions fail", () => {
  const [cluster, first, , dead] = threeNodes();
  cluster.save(first, "cart", "any");
  dead.crash();
  first.inbox.pause(cluster.nowMs + limits.ownPauseMsMin);
  assert.equal(cluster.save(first, "login", "any").reply, "done");
  assert(cluster.save(first, "next login", "any").ms < 5);
});

test("a read that waits for a dead peer succeeds once that has restarted", () => {
  const cluster = new CalmCluster(2);
  const [reader, peer] = [cluster.node(0), cluster.node(1)];
  cluster.save(reader, "cart", "any");
  peer.crash();
  reader.inbox.pause(cluster.nowMs + limits.ownPauseMsMin);
  const answer = cluster.send(reader, "unknown", "plain", (value) => value);
  cluster.until(() => reader.life?.replica.buffers.fetches === 1);
  // The last question has left by then.
  cluster.pass(limits.fetchMsMax - 200);
  peer.start();
  assert.equal(cluster.answerOf(answer).reply, "done");
});

test("a command that the majority has not confirmed is uncertain", () => {
  const cluster = new CalmCluster(3, {}, 2);
  const { network } = cluster;
  assert.equal(cluster.increment(cluster.node(0), "count").reply, "done");
  for (const other of [1, 2]) network.blocked.add(network.linkOf(0, other));
  assert.equal(cluster.increment(cluster.node(0), "count").reply, "uncertain");
});

test("a node that reaches only the coordinator gets a lease, but runs no command", () => {
  const cluster = new CalmCluster(5, {}, 3);
  const lonely = cluster.node(1);
  for (const other of cluster.nodes.slice(2)) cluster.cut(lonely, other);
  assert.equal(cluster.increment(lonely, "count").reply, "refused");
  assert.equal(cluster.read(cluster.node(0), "count").value, undefined);
});

test("a minority overwrites no lock of the majority", () => {
  const cluster = new CalmCluster(5, {}, 3);
  const { network, nodes } = cluster;
  const [former, next] = [cluster.node(0), cluster.node(2)];
  // The minority has heard the majority last, so it is the later one to notice the cut.
  for (const node of nodes) {
    cluster.save(node, "sign of life", node.name);
    cluster.pass(2);
  }
  for (const { index: few } of nodes.slice(0, 2)) {
    for (const { index: many } of nodes.slice(2)) {
      network.blocked.add(network.linkOf(few, many));
      network.blocked.add(network.linkOf(many, few));
    }
  }
  cluster.pass(limits.failoverMs - 100);
  const ofMajority = cluster.send(next, "lock", "conditional", (held) => held ?? "majority");
  cluster.until(() => next.life?.service.get("lock") !== undefined);
  cluster.pass(2);
  const ofMinority = cluster.send(former, "lock", "conditional", (held) => held ?? "minority");
  assert.equal(cluster.answerOf(ofMajority).reply, "done");
  cluster.answerOf(ofMinority);
  network.heal();
  cluster.pass(limits.cautionMs);
  assert.equal(cluster.read(next, "lock").value, "majority");
});

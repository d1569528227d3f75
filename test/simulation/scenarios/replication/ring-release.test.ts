import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../support/limits.ts";
import { CalmCluster } from "../calm-cluster.ts";

const freedAfterMs = 2 * (limits.repairKeptMs + limits.expirySlotMs);

function site() {
  const cluster = new CalmCluster(3);
  const [writer, peer] = [cluster.node(0), cluster.node(1)];
  const kept = () => writer.life?.replica.buffers.repairRingDatagrams;
  return { cluster, writer, peer, kept };
}

test("a frame that all peers have had time to ask for is freed, and none sooner", () => {
  const { cluster, writer, kept } = site();
  for (let round = 0; round < 4; round++) {
    cluster.save(writer, "cart", `item ${round}`);
    cluster.pass(limits.repairKeptMs - 100);
    assert.equal(kept(), 1);
    cluster.pass(freedAfterMs - limits.repairKeptMs + 100);
    assert.equal(kept(), 0);
  }
});

for (const [name, isOneWay] of [
  ["cut off", false],
  ["deaf", true],
] as const) {
  test(`a peer that was ${name} for minutes gets the frames that it missed by repair`, () => {
    const { cluster, writer, peer, kept } = site();
    const { network } = cluster;
    for (const other of [writer, cluster.node(2)]) {
      if (isOneWay) network.blocked.add(network.linkOf(other.index, peer.index));
      else cluster.cut(other, peer);
    }
    cluster.save(writer, "cart", "new");
    cluster.pass(4 * freedAfterMs);
    assert.equal(kept(), 1);
    network.blocked.clear();
    cluster.until(() => writer.life?.replica.counters.naks.repairsUnicast !== 0);
    cluster.pass(2 * freedAfterMs);
    assert.equal(kept(), 0);
  });
}

test("no frame is kept for a peer that has crashed and started again", () => {
  const { cluster, writer, peer, kept } = site();
  peer.crash();
  cluster.save(writer, "cart", "new");
  cluster.pass(freedAfterMs);
  peer.start();
  cluster.pass(2 * freedAfterMs);
  assert.equal(kept(), 0);
});

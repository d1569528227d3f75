/** With `nodesMin`, a node that returns from a minority gives errors or fresh reads. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { discoveryWarnings } from "../../../../src/daemon/health/discovery-warnings.ts";
import { limits } from "../../../support/limits.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

/** The first nodes are the largest possible minority, and have missed a save of the last one. */
function partitioned(nodes: number, seed = 1, ms = 10_000) {
  const nodesMin = (nodes + 1) / 2;
  const site = commandCluster({ seed, nodes, replica: { nodesMin } });
  const { cluster, save, read } = site;
  const [returner, writer] = [cluster.node(0), cluster.node(nodes - 1)];
  save(returner, "s", "old");
  cluster.linked = (from, to) => from < nodesMin - 1 === to < nodesMin - 1;
  cluster.advance(ms);
  save(writer, "s", "new");
  assert.equal(read(returner, "s"), false);
  const heal = () => {
    cluster.linked = () => true;
    const endMs = cluster.nowMs + 5_000;
    while (returner.replica.state !== "ready" && cluster.nowMs < endMs) cluster.advance(0.05);
  };
  return { ...site, returner, writer, heal };
}

for (const nodes of [3, 9]) {
  for (const isWriterDead of [false, true]) {
    test(`the first read after a partition of ${nodes} nodes has the save of a ${isWriterDead ? "dead" : "live"} node`, () => {
      for (let seed = 1; seed <= 4; seed++) {
        const { read, returner, writer, heal } = partitioned(nodes, seed, seed * 3_500);
        if (isWriterDead) writer.kill();
        heal();
        assert.equal(read(returner, "s"), "new", `seed ${seed}`);
      }
    });
  }
}

test("a command in the same turn as the first datagram of a peer is not answered from memory", () => {
  const { returner, heal } = partitioned(3, 1, 3_500);
  const { replica } = returner;
  const receive = replica.receive.bind(replica);
  const doubts: unknown[] = [];
  replica.receive = (...given) => {
    receive(...given);
    doubts.push(replica.reads.check("s"));
  };
  heal();
  assert(doubts.length > 0 && !doubts.includes(undefined));
});

test("a read fails if the network is back only for a moment", () => {
  const { cluster, read, returner, heal } = partitioned(3);
  heal();
  cluster.linked = (from, to) => from !== 0 && to !== 0;
  for (let reads = 0; reads < 20; reads++) {
    assert.equal(read(returner, "s"), false);
    cluster.advance(300);
  }
});

test("reads become local again", () => {
  const { cluster, returner, heal } = partitioned(3);
  heal();
  cluster.advance(limits.cautionMs + limits.heartbeatMs);
  assert.equal(returner.replica.reads.check("s"), undefined);
});

test("a returning node refuses reads for as long as its peers do not hear it", () => {
  const { cluster, read, returner, heal } = partitioned(3, 1, 3_500);
  cluster.linked = (from) => from !== 0;
  const endMs = cluster.nowMs + 3 * limits.cautionMs;
  while (cluster.nowMs < endMs) {
    assert.equal(read(returner, "s"), false);
    cluster.advance(100);
  }
  assert.equal(returner.replica.state, "joining");
  const warnings = discoveryWarnings(returner.replica, 2, cluster.nowMs);
  assert.match(warnings.find(({ code }) => code === "nodes_too_few")?.text ?? "", /too few answer/);
  heal();
  assert.equal(read(returner, "s"), "new");
});

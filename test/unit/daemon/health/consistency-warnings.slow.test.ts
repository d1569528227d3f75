import { strict as assert } from "node:assert";
import { test } from "node:test";
import { ConsistencyWarnings } from "../../../../src/daemon/health/consistency-warnings.ts";
import { latencyWarnings } from "../../../../src/daemon/health/latency-warnings.ts";
import { CalmCluster } from "../../../simulation/scenarios/calm-cluster.ts";
import { impair } from "../../../simulation/world/impair.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

test("a crash raises no warning, but a peer that stays left out is named", () => {
  const seen = ["crash", "cut"].map((fault) => {
    const { cluster, nodes, save } = commandCluster();
    const warnings = new ConsistencyWarnings();
    if (fault === "crash") nodes[2].kill();
    else cluster.linked = (from, to) => from + to !== 2;
    const all = Array.from({ length: 15 }, () => {
      save(nodes[0], "s", "1");
      cluster.advance(1_000);
      return warnings.look(nodes[0].replica, cluster.nowMs);
    });
    return [...new Set(all.flat().map(({ code, about }) => `${code} ${about}`))];
  });
  assert.deepEqual(seen, [[], ["peer_cut_off node-2", "writes_unconfirmed node-2"]]);
});

test("a command without a lease raises a warning for a while", () => {
  const { cluster, nodes, lease } = commandCluster();
  const warnings = new ConsistencyWarnings();
  cluster.linked = (from, to) => from + to !== 1;
  lease(nodes[1], "a");
  const codesAt = (nowMs: number) => warnings.look(nodes[1].replica, nowMs).map(({ code }) => code);
  assert.deepEqual(
    [codesAt(0), codesAt(10_000)],
    [["peer_cut_off", "leases_failing"], ["peer_cut_off"]],
  );
});

test("a distant node is named on all nodes, itself included", () => {
  const cluster = new CalmCluster(3);
  impair(cluster, cluster.node(2), { kind: "distant", severity: 0.5 });
  while (cluster.nowMs < 15_000) {
    cluster.save(cluster.node(0), "s", `${cluster.nowMs}`);
    cluster.pass(100);
  }
  const seen = cluster.nodes.map(({ life }) =>
    latencyWarnings(life?.replica ?? assert.fail()).map(({ code, about }) => [code, about]),
  );
  const named = [["peer_slow", ["node-2"]]];
  assert.deepEqual(seen, [named, named, [["node_slow", undefined]]]);
});

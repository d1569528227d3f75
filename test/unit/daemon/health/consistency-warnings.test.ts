import { strict as assert } from "node:assert";
import { test } from "node:test";
import { ConsistencyWarnings } from "../../../../src/daemon/health/consistency-warnings.ts";
import { commandCluster } from "../../../support/virtual-commands.ts";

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
  assert.deepEqual(seen, [[], ["writes_unconfirmed node-2"]]);
});

test("a command without a lease raises a warning for a while", () => {
  const { cluster, nodes, lease } = commandCluster();
  const warnings = new ConsistencyWarnings();
  cluster.linked = (from, to) => from + to !== 1;
  lease(nodes[1], "a");
  const codesAt = (nowMs: number) => warnings.look(nodes[1].replica, nowMs).map(({ code }) => code);
  assert.deepEqual([codesAt(0), codesAt(10_000)], [["leases_failing"], []]);
});

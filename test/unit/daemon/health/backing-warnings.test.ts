import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { BackingWarnings } from "../../../../src/daemon/health/backing-warnings.ts";
import { severityOf } from "../../../../src/daemon/health/warning-codes.ts";
import type { BackingLink } from "../../../../src/daemon/storage/backing-link.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

test("the warning about a single loss lasts until its shipped alert has fired", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 1, backing: new MemoryBacking() });
  cluster.startAll();
  cluster.advance(5_000);
  const link = {
    status: { unreadable: { foreign: 1, damaged: 0 }, shardsDown: [] },
    strangers: [],
    loss: { shard: "a", fromMs: 1, untilMs: 2 },
    rollbacks: 1,
    voids: 1,
  } as unknown as BackingLink;
  const rules = readFileSync("config/prometheus-alerts.yaml", "utf8");
  for (const code of ["backing_too_old", "backing_rolled_back", "backing_unreadable"]) {
    const rule = new RegExp(
      `expr:[>\\s-]+sessioncast_warning.severity="${severityOf(code)}".*\\n(?: *unless .*\\n)? *for: (\\d+)m`,
    );
    const [, minutes] = rule.exec(rules) ?? assert.fail(code);
    const warnings = new BackingWarnings();
    const isShown = (atMinutes: number) =>
      warnings
        .look(cluster.node(0).replica, link, "url", 60_000 * atMinutes)
        .some((each) => each.code === code);
    // A scrape and an evaluation may each take a minute.
    assert.deepEqual([0, Number(minutes) + 2, 120].map(isShown), [true, true, false], code);
  }
});

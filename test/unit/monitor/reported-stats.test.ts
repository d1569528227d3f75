import assert from "node:assert/strict";
import { test } from "node:test";
import { lossAtStop } from "../../../src/cli/bundle/stop-risk.ts";
import { heldKeys } from "../../../src/cli/commands/keys/key-rotation.ts";
import { formatOverview, formatWarnings } from "../../../src/cli/output/overview.ts";
import { peerTroubles } from "../../../src/cli/output/peer-table.ts";
import { History } from "../../../src/monitor/history.ts";
import { metricsOf } from "../../../src/monitor/metrics.ts";
import { presentPeers } from "../../../src/monitor/present-peers.ts";
import type { ReportedStats } from "../../../src/monitor/reported-stats.ts";
import { statusOf } from "../../../src/monitor/status.ts";

const stats: ReportedStats = {
  node: "a",
  state: "ready",
  keys: { uses: "0000aaaa", opens: ["1111bbbb"], older: [] },
  sessions: { count: 3, bytes: 300 },
  peers: [{ node: "b", state: "up", phase: "ready", confirmMs: 1, opens: [], missedShare: 0 }],
  unreachable: [{ node: "c", address: "10.0.0.3:1" }],
  warnings: ["no key"],
  warningCodes: ["no_key"],
  datagrams: { sent: 1, rejected: { wrong_key: 1 } },
  stream: { deltasSent: 1 },
  paths: { mode: "multicast" },
  disk: { isKeeping: true, directory: "/sessions" },
  backing: { unstored: 1, hits: 1 },
  local: { clients: 1 },
  waits: { boundsMs: [1], reads: { count: 1, sumMs: 1, buckets: [1] } },
  eventLoopDelayMs: { p50: 1 },
  memory: { residentBytes: 1 },
};

const oddValues = [undefined, null, "text", 7, true, [], [null], {}];

/** Returns copies of `value`, each with an odd value in place of one field or item, at any depth. */
function variantsOf(value: unknown): unknown[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, field]) =>
    [...oddValues, ...variantsOf(field)].map((odd) =>
      Object.assign(Array.isArray(value) ? [] : {}, value, { [name]: odd }),
    ),
  );
}

test("the readers of stats cope with any field that is missing or has another type", () => {
  const history = new History();
  for (const [at, variant] of (variantsOf(stats) as ReportedStats[]).entries()) {
    const report = { stats: variant, problems: [] };
    history.add(variant, 1_000 * at);
    const shown = [
      formatOverview(variant),
      formatWarnings(variant),
      lossAtStop(variant, "/elsewhere"),
      ...peerTroubles(presentPeers(variant), 80),
      ...metricsOf(report).flatMap(({ samples }) => samples.map(({ value }) => value)),
      ...Object.values(history.charts).map((values) => values.at(-1)),
    ];
    assert.doesNotMatch(shown.join(), /NaN/, JSON.stringify(variant));
    assert.equal(statusOf(report, { ...history, everyMs: 1 }).node?.name, String(variant.node));
    assert.equal(heldKeys(variant) !== undefined, typeof variant.keys?.uses === "string");
  }
});

/** This is never called. The build fails if one of its lines compiles. */
export function mistakes({ sessions, naks, peers, state }: ReportedStats): unknown[] {
  return [
    // @ts-expect-error The field is misspelt.
    sessions?.cuont,
    // @ts-expect-error The counter is misspelt.
    naks?.sequenceLost,
    // @ts-expect-error The value is misspelt.
    state === "raedy",
    // @ts-expect-error The group may be missing.
    sessions.count,
    // @ts-expect-error The field may be no number.
    (sessions?.count ?? 0) + 1,
    // @ts-expect-error The field may be no list.
    peers?.length,
  ];
}

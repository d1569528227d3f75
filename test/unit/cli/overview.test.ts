import assert from "node:assert/strict";
import { test } from "node:test";
import { formatOverview } from "../../../src/cli/output/overview.ts";
import { formatPeers, peerTroubles } from "../../../src/cli/output/peer-table.ts";
import type { PeerStats } from "../../../src/daemon/stats/stats.ts";
import { presentPeers } from "../../../src/monitor/present-peers.ts";
import { peerWith, statsWith } from "../../support/sample-stats.ts";

const mebi = 1_048_576;

const stats = statsWith({
  node: "a",
  cluster: "shop",
  version: "0.1.0",
  state: "ready",
  uptimeMs: 12_000_000,
  digest: "d1",
  sessions: { count: 3, bytes: 64 * mebi, bytesMax: 256 * mebi, stubs: 0 },
  memory: { residentBytes: 100 * mebi },
  local: { clients: 4 },
  warnings: [],
  warningCodes: [],
  peers: [peer("c", "down"), peer("b", "up")],
});

function peer(node: string, state: PeerStats["state"], address = `${node}:45883`): PeerStats {
  return peerWith({ node, state, address, digest: "d1", lastHeardMs: 100 });
}

function linesOf(text: string): string[] {
  return text.split("\n");
}

test("the overview shows health, contents and peers", () => {
  assert.equal(
    formatOverview(stats),
    [
      "a of cluster shop is ready; no warnings",
      "",
      "sessions  3, in 64 MiB of 256 MiB",
      "memory    100 MiB",
      "clients   4, commands included",
      "running   3h 20m, version 0.1.0",
      "peers     1 up with the same sessions, 1 down",
      "",
      "node  state  sessions  heard",
      "c     down   -         100 ms ago",
      "b     up     the same  100 ms ago",
      "",
      "All counters: sessioncast stats --all. More checks: sessioncast doctor",
    ].join("\n"),
  );
});

test("the overview counts the clients of Redis", () => {
  const local = { clients: 1, redis: { clients: 20 } };
  const text = formatOverview(statsWith({ ...stats, local }));
  assert.match(text, /^clients +21, of which 20 use the Redis protocol; commands included$/m);
});

test("the overview fits one screen with any number of warnings and peers", () => {
  const warning = "no key: any user of this machine can join the cluster, and read all sessions; ";
  for (const warnings of [0, 1, 2, 5, 30]) {
    for (const peers of [0, 1, 3, 12, 200]) {
      const text = formatOverview({
        ...stats,
        ...(peers === 12 ? { node: "n".repeat(64), cluster: "c".repeat(64) } : {}),
        warnings: Array(warnings).fill(warning.repeat(2)),
        warningCodes: Array(warnings).fill("some_name"),
        peers: Array.from({ length: peers }, (_, at) => peer("n".repeat(60) + at, "up")),
      });
      const lines = linesOf(text);
      assert.ok(lines.length <= 30, `${warnings} warnings, ${peers} peers: ${lines.length} lines`);
      for (const line of lines) assert.ok(line.length <= 80, line);
      if (warnings > 0) assert.match(text, /;\n.*no key: /);
      if (peers > 15) assert.match(text, /^and \d+ more: sessioncast peers$/m);
      if (warnings > 5) assert.match(text, /and \d+ more \(see --all\): some_name/);
    }
  }
});

test("a peer that is down hides behind a namesake only if the cluster does not miss it", () => {
  const peers = [peer("b", "up", "new:1"), peer("b", "down", "old:1")];
  const shown = (unreachable: { node: string; address: string }[]) =>
    presentPeers({ ...stats, peers, unreachable }).length;
  assert.deepEqual([shown([]), shown([{ node: "b", address: "old:1" }])], [1, 2]);
});

test("the peer table fits 100 columns, lists troubled peers first, and omits earlier boots", () => {
  const far = "[fd00:1234:5678:9abc:def0:1234:5678:9abc]:45883";
  const long = "ip-10-0-12-34.eu-central-1.compute.internal";
  const peers = presentPeers({
    ...stats,
    peers: [peer("b", "up"), peer("b", "down"), peer(long, "suspected", far), peer("c", "left")],
  });
  const text = formatPeers(peers, { digest: "d2", columnsMax: 100, addresses: true });
  assert.deepEqual(
    linesOf(text).map((line) => line.split(/ +/).slice(0, 3)),
    [
      ["node", "state", "sessions"],
      ["c", "left", "-"],
      ["ip-10-0-12-34.eu-…", "suspected", "-"],
      ["b", "up", "others"],
    ],
  );
  for (const line of linesOf(text)) assert.ok(line.length <= 100, line);
});

test("a peer's problem is shown below the table, with a remedy", () => {
  const far = { ...peer("b", "up"), multicastFault: "no multicast arrives", lags: true };
  const lines = peerTroubles([{ ...far, missedShare: 0.25 }, peer("c", "down")], 100);
  assert.deepEqual(lines, [
    "b: its multicast does not arrive: no multicast arrives",
    "b: misses 25 % of the datagrams sent to it: give it more CPU",
    "c: not responding: if it does not come back, start its sidecar",
  ]);
});

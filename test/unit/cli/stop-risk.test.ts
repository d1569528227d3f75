import assert from "node:assert/strict";
import { test } from "node:test";
import { lossAtStop, riskOfRestart } from "../../../src/cli/bundle/stop-risk.ts";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { statsWith } from "../../support/sample-stats.ts";

const directory = "/var/lib/sessioncast";
const alone = statsWith({ sessions: { count: 3 } });
const disk = { directory, isKeeping: true };
const peer = { node: "app-2", state: "up", phase: "ready", hasAll: true } as const;

function riskOf(stats: object, flags = {}): string {
  const all = { "gossip.keyFile": "/key", "sessions.directory": directory, ...flags };
  const { configuration } = loadConfiguration({ environment: {}, flags: all });
  return riskOfRestart({ ...alone, ...stats }, configuration) ?? "none";
}

test("a package restarts a node whose sessions are also elsewhere", () => {
  for (const stats of [
    { peers: [peer] },
    { peers: [peer, { node: "app-3", state: "down" }] },
    { disk },
    { disk, peers: [{ node: "app-2", state: "left" }] },
    { backing: { unstored: 0 } },
    { sessions: { count: 0 } },
  ]) {
    assert.equal(riskOf(stats), "none", JSON.stringify(stats));
  }
});

test("a package does not end the only copy", () => {
  for (const stats of [
    {},
    { peers: [{ ...peer, phase: "joining", hasAll: false }] },
    { disk: { ...disk, isKeeping: false } },
    { disk: { ...disk, fault: "ENOSPC" } },
  ] as const) {
    assert.match(riskOf(stats), /only copy of 3 sessions/, JSON.stringify(stats));
    assert.match(String(lossAtStop({ ...alone, ...(stats as object) }, directory)), /only copy/);
  }
  assert.match(riskOf({ disk }, { "sessions.directory": "" }), /only copy/);
});

test("a package restarts no node that would then wait for others", () => {
  assert.match(riskOf({ disk, state: "joining" }), /is joining/);
  assert.match(riskOf({ disk }, { "gossip.nodesMin": 2 }), /nodesMin/);
  assert.equal(riskOf({ peers: [peer] }, { "gossip.nodesMin": 2 }), "none");
  assert.match(riskOf({ disk, peers: [{ node: "app-2", state: "down" }] }), /no other server/);
  assert.match(riskOf({ disk, unreachable: [{ node: "app-2" }] }), /no other server/);
});

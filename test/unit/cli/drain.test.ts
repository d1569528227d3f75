import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { drain } from "../../../src/cli/commands/drain.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { statsWith } from "../../support/sample-stats.ts";

const minuteMs = 60_000;
const successor = { node: "app-2", state: "up", phase: "ready", hasAll: true };

/** A sidecar with three sessions that knows these peers, one list after the other. */
async function sidecarOf(t: TestContext, ...looks: readonly (readonly object[])[]) {
  const { path, service } = await serveFake(t);
  const rest = [...looks];
  t.mock.method(service, "stats", () => {
    return { ...statsWith({ sessions: { count: 3 } }), peers: rest.shift() ?? looks.at(-1) };
  });
  return path;
}

test("a node may stop as soon as another one has all of its sessions [slow]", async (t) => {
  const joining = { ...successor, phase: "joining", records: 1, hasAll: false };
  const path = await sidecarOf(t, [], [joining], [{ ...successor, hasAll: false }], [successor]);
  assert.equal(await drain(path, minuteMs), "app-1 may stop: app-2 has all 3 sessions, too");
});

const obstacles = [
  [[], /no other node is up, and this one has 3 sessions/],
  [[{ ...successor, state: "down", hasAll: false }], /no other node is up/],
  [
    [{ ...successor, phase: "joining", records: 1, hasAll: false }],
    /app-2 is joining, and has 1 so far/,
  ],
  [[{ ...successor, stubs: 2, hasAll: false }], /app-2 has evicted 2 sessions/],
  [[{ ...successor, hasAll: false }], /app-2 may lack some/],
] as const;
for (const [peers, reason] of obstacles) {
  test(`drain reports why a node may not stop yet: ${reason.source}`, async (t) => {
    const path = await sidecarOf(t, peers);
    await assert.rejects(drain(path, 0), { code: "E_NOT_DRAINED", message: reason });
  });
}

test("a node without sessions may stop alone", async (t) => {
  const { path, service } = await serveFake(t);
  t.mock.method(service, "stats", () => statsWith({ sessions: { count: 0 }, peers: [] }));
  assert.equal(await drain(path, 0), "app-1 may stop: it has no sessions");
});

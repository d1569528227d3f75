import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { waitUntilReady } from "../../../src/cli/process/wait-ready.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";

const forEver = { timeoutMs: Number.POSITIVE_INFINITY, pid: undefined };

test("the wait lasts until the sidecar is ready", async (t) => {
  const { service, path } = await serveFake(t);
  const states = ["joining", "joining", "ready"];
  const seen: string[] = [];
  t.mock.method(service, "stats", () => {
    const state = states.shift() ?? "asked too often";
    seen.push(state);
    return { state, sessions: { count: 1 } };
  });
  await waitUntilReady({ socket: path, ...forEver });
  assert.deepEqual(seen, ["joining", "joining", "ready"]);
});

test("the wait covers a sidecar that has not started yet", async (t) => {
  const path = socketPathFor(t);
  const waiting = waitUntilReady({ socket: path, ...forEver });
  const { service } = await serveFake(t, { path });
  t.mock.method(service, "stats", () => ({ state: "ready" }));
  await waiting;
});

test("the wait times out, and says what it was waiting for", async (t) => {
  const { service, path } = await serveFake(t);
  t.mock.method(service, "stats", () => ({ state: "joining", sessions: { count: 12 } }));
  await assert.rejects(
    waitUntilReady({ socket: path, timeoutMs: 1, pid: undefined }),
    /not ready after 1 ms: the sidecar is joining and has 12 sessions so far/,
  );
});

test("the wait ends when the process exits", async (t) => {
  const { pid } = spawnSync(process.execPath, ["--version"]);
  const wait = waitUntilReady({ socket: socketPathFor(t), ...forEver, pid });
  await assert.rejects(wait, new RegExp(`process ${pid} exited before it was ready`));
});

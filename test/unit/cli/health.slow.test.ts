import assert from "node:assert/strict";
import { createServer } from "node:net";
import { type TestContext, test } from "node:test";
import { isHealthy } from "../../../src/cli/health-probe.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { runCommand } from "../../support/processes/command-line.ts";

/** Exit codes of `health` and `health --ready`, which say nothing. */
async function healthOf(socket: string): Promise<(number | null)[]> {
  const [alive, ready] = await Promise.all([
    runCommand(["health", "--socket", socket]),
    runCommand(["health", "--ready"], { SESSIONCAST_SOCKET: socket }),
  ]);
  for (const { stdout, stderr } of [alive, ready]) assert.equal(stdout + stderr, "");
  return [alive.code, ready.code];
}

test("a joining sidecar is live but not ready", async (t) => {
  const { path, service } = await serveFake(t);
  assert.deepEqual(await healthOf(path), [0, 0]);
  service.state = "joining";
  assert.deepEqual(await healthOf(path), [0, 1]);
});

test("a busy sidecar that answers after three seconds is healthy", async (t) => {
  const { path } = await serveFake(t);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const health = isHealthy(path, true);
  t.mock.timers.tick(3_000);
  t.mock.timers.reset();
  assert.equal(await health, true);
});

test("neither a missing sidecar nor a silent process is healthy", async (t: TestContext) => {
  const path = socketPathFor(t);
  assert.deepEqual(await healthOf(path), [1, 1]);
  const server = createServer().listen(path);
  t.after(() => server.close());
  assert.deepEqual(await healthOf(path), [1, 1]);
});

test("invalid probe arguments get the usual usage error", async () => {
  const misspelled = await runCommand(["health", "--raedy"]);
  assert.equal(misspelled.code, 2);
  assert.match(misspelled.stderr, /Did you mean --ready\?/);
  assert.equal((await runCommand(["health", "--socket"])).code, 2);
  assert.equal((await runCommand(["health", "--socket=/nowhere/a.sock"])).code, 1);
});

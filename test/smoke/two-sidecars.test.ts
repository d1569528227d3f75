/** The main promise, on real processes. `cluster/` tests it under load and with faults. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutMulticast } from "../support/processes/multicast.ts";
import { ProcessCluster } from "../support/processes/sidecar-process.ts";

test("a session survives a kill of the sidecar that created it", async (t) => {
  const reason = await withoutMulticast();
  if (reason) return t.skip(reason);
  const cluster = await ProcessCluster.sealed();
  t.after(() => cluster.close());
  const first = await cluster.add("first").start();
  const second = await cluster.add("second").start();
  const options = { ack: 1, ackTimeoutMs: 10_000 };
  await (await first.client()).create("session", { user: "ada" }, options);

  await first.kill("SIGKILL");
  assert.deepEqual((await (await second.client()).get("session"))?.attributes, { user: "ada" });

  await first.start();
  assert.deepEqual((await (await first.client()).get("session"))?.attributes, { user: "ada" });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

test("a crawler evicts no renewed token, on any node", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const small = { SESSIONCAST_SESSIONS_COUNT_MAX: "100" };
  const one = await cluster.add("one", small).start();
  const two = await cluster.add("two", small).start();
  const client = await one.client();
  const token = String(await client.renew(await client.issue({ user: "ada" }, "1h"), "1h"));
  for (let at = 0; at < 300; at++) await client.create(`crawler-${at}`, {}, { ack: "all" });
  await one.kill("SIGKILL");
  assert.deepEqual((await (await two.client()).verify(token))?.attributes, { user: "ada" });
});

/** A logout counts on whatever node it is made, also before the login has arrived there. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const tries = 200;

test("a session destroyed on a node before it arrived there is destroyed on all nodes", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const nodes = [cluster.add("one"), cluster.add("two"), cluster.add("three")];
  await Promise.all(nodes.map((node) => node.start()));
  const clients = await Promise.all(nodes.map((node) => node.client()));
  for (let run = 0; run < tries; run++) {
    const [login, logout] = [clients[run % 3], clients[(run + 1) % 3]];
    await login?.create(`s${run}`, { user: "ada" });
    await logout?.destroy(`s${run}`);
  }
  await cluster.converged(0);
  const left = await Promise.all(clients.map((client) => client.count()));
  assert.deepEqual(left, [0, 0, 0]);
});

test("log out everywhere on a full node ends the sessions that only its peer still holds", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const nodes = [
    cluster.add("full", { SESSIONCAST_SESSIONS_COUNT_MAX: "100" }),
    cluster.add("roomy"),
  ];
  await Promise.all(nodes.map((node) => node.start()));
  const [full, roomy] = await Promise.all(nodes.map((node) => node.client()));
  assert(full && roomy);
  const ids = ["phone", "laptop", "tablet"];
  for (const id of ids) await full.create(id, {}, { owner: "ada", ack: "all" });
  for (let run = 0; run < 2 * tries; run++) await roomy.create(`s${run}`, {}, { ack: "all" });
  await eventually(
    async () => (await full.list({ owner: "ada" })).sessions.length === 0,
    "evicted",
  );
  const { count } = await full.destroyAll({ owner: "ada", except: "tablet", ack: "all" });
  const { sessions } = await roomy.list({ owner: "ada" });
  assert.deepEqual([count, sessions.map(({ id }) => id)], [2, ["tablet"]]);
});

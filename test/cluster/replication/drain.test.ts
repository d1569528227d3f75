import { strict as assert } from "node:assert";
import { test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { LoadWriter } from "../../support/processes/load-writer.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const sessions = 200;

test("a node that was drained under load may stop: the other has every write", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const one = await cluster.add("one").start();
  const client = await one.client();
  const ids = Array.from({ length: sessions }, (_, at) => `load-${at}`);
  await Promise.all(ids.map((id) => client.create(id, {}, { ack: "all" })));
  const drain = ["drain", "--socket", one.socket];
  const alone = await runCommand([...drain, "--timeout", "0"]);
  assert.equal(alone.code, 1);
  assert.match(alone.stderr, /no other node is up, and this one has 200 sessions.*E_NOT_DRAINED/);

  const two = await cluster.add("two").start();
  const writer = new LoadWriter(client, "by-one", sessions);
  await eventually(() => writer.writes > 1_000, "much is written");
  const drained = await runCommand(drain);
  assert.equal(drained.stderr, "");
  assert.equal(drained.stdout, "one may stop: two has all 200 sessions, too\n");
  await writer.stop();
  assert.equal(await one.kill(), 0);
  assert.deepEqual(await writer.lackedBy(await two.client()), []);
});

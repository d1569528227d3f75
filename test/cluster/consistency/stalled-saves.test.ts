/** Saves wait at a real sidecar that stalls, in each place where the kernel or a client keeps them. */
import { strict as assert } from "node:assert";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { limits } from "../../support/limits.ts";
import { holdSockets } from "../../support/processes/held-sockets.ts";
import { encodeCommand } from "../../support/redis/redis-replies.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually, until } from "../../support/until.ts";

const save = (key: string, value: string) => encodeCommand(["SET", key, value, "EX", "1800"]);

async function refusals(site: RedisSite): Promise<number> {
  const stats = await site.nodes[1]?.stats();
  return Object(stats).local.redis.refusals.writeOvertaken;
}

test("no save that has waited through a stall erases a later one", async (t) => {
  const site = await RedisSite.sealed(2);
  t.after(() => site.close());
  const [well = assert.fail(), stalled = assert.fail()] = site.nodes;
  const elsewhere = await site.connect(0);
  const open = await site.connect(1);
  const closed = await site.connect(1);
  const full = await site.connect(1);
  for (const client of [open, closed, full]) await client.ask("PING");
  const app = await connect({ socket: stalled.socket, timeoutMs: limits.localStallMsMin });
  t.after(() => app.close());
  await (await well.client()).create("cart", { items: "bag" }, { ack: "all" });

  stalled.signal("SIGSTOP");
  open.write(save("open", "old"));
  closed.write(save("closed", "old"));
  closed.close();
  // The kernel takes only a part of these reads, so the save stays in the client.
  const reads = 20_000;
  full.write(Buffer.concat(Array(reads).fill(encodeCommand(["GET", "another-user"]))));
  full.write(save("full", "old"));
  const unaccepted = Array.from({ length: 50 }, (_, at) => `unaccepted-${at}`);
  for (const key of unaccepted) (await site.connect(1)).write(save(key, "old"));
  await assert.rejects(app.set("cart", { items: "old" }), { code: "SESSIONCAST_TIMEOUT" });

  const keys = ["open", "closed", "full", ...unaccepted];
  for (const key of keys) assert.equal(await elsewhere.ask("SET", key, "new"), "+OK");
  await (await well.client()).set("cart", { items: "new" }, { ack: "all" });
  stalled.signal("SIGCONT");

  assert.match(String(await open.next()), /^-TRYAGAIN nothing was done/);
  for (let read = 0; read < reads; read++) await full.next();
  assert.match(String(await full.next()), /^-TRYAGAIN/);
  await eventually(async () => (await refusals(site)) === keys.length, "all saves are refused");
  assert.equal(Object(await stalled.stats()).local.refusals.writeOvertaken, 1);
  for (const key of keys) assert.equal(await open.ask("GET", key), "new", key);
  assert.deepEqual((await (await stalled.client()).get("cart"))?.attributes, { items: "new" });
  assert.equal(await open.ask("SET", "open", "newer"), "+OK");
});

test("a save at a held socket counts from the start of the process", async (t) => {
  const site = await RedisSite.sealed(2);
  t.after(() => site.close());
  const node = site.nodes[1] ?? assert.fail();
  const elsewhere = await site.connect(0);
  await node.kill();
  const held = holdSockets([site.socketOf(1), node.socket]);
  t.after(() => held.close());
  node.held = held;
  const overtaken = await site.connect(1);
  const other = await site.connect(1);
  overtaken.write(save("cart", "old"));
  other.write(save("other", "old"));

  // Node has begun its clock once it has further threads, long before the sidecar listens.
  const starting = node.start();
  await until(() => node.pid > 0);
  while (readdirSync(`/proc/${node.pid}/task`).length < 3);
  node.signal("SIGSTOP");
  const impatient = { socket: node.socket, timeoutMs: limits.localStallMsMin };
  await assert.rejects(async () => (await connect(impatient)).get("cart"));
  assert.equal(await elsewhere.ask("SET", "cart", "new"), "+OK");
  node.signal("SIGCONT");
  await starting;

  assert.match(String(await overtaken.next()), /^-TRYAGAIN/);
  assert.equal(await other.next(), "+OK");
  assert.equal(await elsewhere.ask("GET", "cart"), "new");
});

/** The recipes of storage.md, word for word, with an Express app whose users log in and out. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { openShop } from "../../support/frameworks/moving-shop.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { writePrivate } from "../../support/processes/key-files.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { certificateFor, startRedis } from "../../support/redis/engine-server.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis() || withoutLongTests;
const inMemory = { SESSIONCAST_SESSIONS_DIRECTORY: "" };
const [backupLines = "", pipe = ""] = procedure(
  "config/manual/storage.md",
  "Backups and moves",
  [2, 0],
).shellBlocks;
const [backUp = "", restore = ""] = backupLines.split("\n");

/** Starts a node and its app, on which ada, bob and cy log in, and bob logs out. */
async function open(t: TestContext, settings: Record<string, string> = inMemory) {
  const [shop, site] = await Promise.all([openShop(t), DiskSite.open()]);
  t.after(() => site.close());
  const node = await site.add("old-1", settings).start();
  const app = await shop.startNew(node.socket);
  await shop.logIn("ada", "bob", "cy");
  await shop.logOut("bob");
  const on = ({ socket }: SidecarProcess, script: string) =>
    shop.machine.run("", `export SESSIONCAST_SOCKET=${socket}\n${script}`);
  return { shop, site, node, app, on };
}

test("a restore keeps the logouts that its cluster saw, and in a new one no later ones", {
  skip,
}, async (t) => {
  const { shop, node, app, on } = await open(t);
  await on(node, backUp);
  await shop.logOut("cy");
  await on(node, restore);
  assert.deepEqual(await shop.loggedIn(), ["ada"]);
  await Promise.all([app.stop(), node.kill("SIGKILL")]);
  await on(await node.start(), restore);
  await shop.startNew(node.socket);
  assert.deepEqual(await shop.loggedIn(), ["ada", "cy"]);
});

test("the only node restarts, and users stay logged in and out", { skip }, async (t) => {
  procedure("config/manual/storage.md", "Restart the only node", [0, 3]);
  const { shop, node, app, on } = await open(t);
  await app.stop();
  await on(node, backUp);
  await node.kill();
  await on(await node.start(), restore);
  await shop.startNew(node.socket);
  assert.deepEqual(await shop.loggedIn(), ["ada", "cy"]);
});

test("users move to new servers, with a stopped node, and to a separate cluster", {
  skip,
}, async (t) => {
  const { shop, site, node, app, on } = await open(t);
  const near = await site.add("near").launch();
  await on(near, "sessioncast wait");
  await shop.logIn("dee", "eve");
  await shop.logOut("cy");
  await app.stop();
  await node.kill("SIGTERM");
  let next = await shop.startNew(near.socket);
  assert.deepEqual(await shop.loggedIn(), ["ada", "dee", "eve"]);

  await shop.logOut("dee");
  await next.stop();
  await near.kill();
  cpSync(site.directoryOf("near"), site.directoryOf("moved"), { recursive: true });
  const moved = await site.add("moved").start();
  next = await shop.startNew(moved.socket);
  assert.deepEqual(await shop.loggedIn(), ["ada", "eve"]);

  const apart = { ...inMemory, SESSIONCAST_GOSSIP_PORT: String(await freeUdpPort()) };
  const far = await site.add("new-1", apart).start();
  shop.machine.write("bin/ssh", `#!/bin/sh\nshift\nSESSIONCAST_SOCKET=${far.socket} exec "$@"\n`);
  await shop.logIn("flo");
  await shop.logOut("eve");
  await next.stop();
  assert.equal((await far.stats()).sessions.count, 0, "the clusters are separate");
  await on(moved, pipe);
  await shop.startNew(far.socket);
  assert.deepEqual(await shop.loggedIn(), ["ada", "flo"]);
});

test("a backing store is turned on and off, and users stay logged in and out", {
  skip,
}, async (t) => {
  const { shop, site, node, app, on } = await open(t);
  const { machine } = shop;
  const port = await freeTcpPort();
  const { file, settings } = certificateFor(machine.home, "engine", "DNS:localhost");
  const { redis } = await startRedis(t, { settings: ["--tls-port", `${port}`, ...settings] });
  await redis.ask("CONFIG", "SET", "requirepass", "hunter2");
  writePrivate(join(machine.home, "password"), "hunter2\n");
  cpSync(
    site.keys.environment("backed").SESSIONCAST_GOSSIP_KEY_FILE ?? "",
    join(machine.home, "cluster.key"),
  );
  // This stands for the node that the manual's block starts.
  const backed = site.add("backed");
  const [block = ""] = procedure("config/manual/storage.md", "Turning it on", [1, 0]).shellBlocks;
  const start = () =>
    machine.sh("", block.replace("sessions.example.com", `localhost:${port}`), {
      SESSIONCAST_BACKING_CA_FILE: file,
      SESSIONCAST_CLUSTER: site.cluster.name,
      SESSIONCAST_GOSSIP_PORT: String(site.cluster.port),
      SESSIONCAST_NODE: backed.node,
      SESSIONCAST_SOCKET: backed.socket,
    });
  const isStored = async () => {
    const { backing, state } = await backed.stats();
    return state === "ready" && Boolean(backing?.isReachable) && !backing?.unstored;
  };
  const first = start();
  await eventually(isStored, "the node reaches its backing store");
  await app.stop();
  await node.kill("SIGTERM");
  const next = await shop.startNew(backed.socket);
  await shop.logIn("dee", "eve");
  await shop.logOut("cy");
  await eventually(isStored, "all is stored");
  // Now only the backing store has the sessions.
  await machine.signal(first, "SIGKILL");
  const second = start();
  await eventually(isStored, "the node is back");
  await shop.logOut("dee");

  const { text } = procedure("config/manual/storage.md", "Turning it off", [0, 4]);
  await on(backed, codeIn(text, "sessioncast preload"));
  await node.start();
  await next.stop();
  await machine.signal(second, "SIGKILL");
  const keys = await redis.ask(
    "EVAL",
    "return redis.call('DEL', unpack(redis.call('KEYS', ARGV[1])))",
    "0",
    codeIn(text, "sc:").replace("CLUSTER", site.cluster.name),
  );
  assert.deepEqual([keys === ":0", await redis.ask("DBSIZE")], [false, ":0"]);
  await shop.startNew(node.socket);
  assert.deepEqual(await shop.loggedIn(), ["ada", "eve"]);
});

test("the setting for tokens keeps them in a full node", { skip }, async (t) => {
  const [line = ""] = procedure("config/manual/storage.md", "Eviction", [1, 0]).shellBlocks;
  const [, name = "", value = ""] = /^(\w+)='(.*)'$/m.exec(line) ?? [];
  const site = await RedisSite.start(1, { [name]: value, SESSIONCAST_SESSIONS_COUNT_MAX: "100" });
  t.after(() => site.close());
  const keys = await site.connect(0);
  await keys.ask("MSET", "token:1", "a", "refresh:1", "b", "other:1", "c");
  for (let at = 0; at < 500; at++) await keys.ask("SET", `page:${at}`, "x");
  const items = ["a", "b", null];
  assert.deepEqual(await keys.ask("MGET", "token:1", "refresh:1", "other:1"), { type: "*", items });
});

/** Real sidecars whose backing store is shared, old or down. The gate has the bridge's own tests. */
import { strict as assert } from "node:assert";
import { spawn, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { idOf } from "../../support/generators/session-id.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis() || withoutLongTests;

test("a rollback is reported with its time span, and undoes no logout", {
  skip: withoutRedis(),
}, async (t) => {
  const { url, redis } = await startRedis(t, { settings: ["--enable-debug-command", "yes"] });
  const site = await backedSite(t, url);
  const node = await site.start();
  const client = await node.client();
  await client.create("ended", {});
  await site.stored();
  await redis.ask("SAVE");
  await Promise.all([client.destroy("ended"), client.create("begun", {})]);
  await site.stored();
  await redis.ask("DEBUG", "RELOAD", "NOSAVE");
  await site.warns(node, "backing_rolled_back");
  assert.match((await node.stats()).warnings.join(), /logouts from 20\S+Z to 20\S+Z may be lost/);
  await site.stored();
  await site.killAll();
  const fresh = await (await site.start()).client();
  const found = await patiently(() => Promise.all([fresh.get("ended"), fresh.get("begun")]));
  assert.deepEqual(found.map(Boolean), [false, true]);
});

test("old content is used after a full shutdown, but not after the cluster ran without the store", {
  skip,
}, async (t) => {
  const { url, redis } = await startRedis(t);
  const site = await backedSite(t, url);
  const age = async () => {
    await redis.ask("DEL", `sc:${site.cluster.name}:marks:{3560}`);
    await redis.ask("HDEL", `sc:${site.cluster.name}:meta`, "used");
  };
  const has = async (id: string) => {
    const client = await (await site.start()).client();
    return (await patiently(() => client.get(id))) !== undefined;
  };
  await (await (await site.start()).client()).create("token", {});
  await site.stored();
  await site.killAll();
  await age();
  assert.equal(await has("token"), true);
  await site.killAll();
  await age();
  const plain = await site.add({ SESSIONCAST_BACKING_URL: "" }).start();
  await (await plain.client()).create("since", {});
  assert.equal(await has("token"), false);
  await site.warns(site.cluster.nodes.at(-1) ?? plain, "backing_too_old");
  await site.stored();
  await site.killAll();
  assert.deepEqual([await has("since"), await has("token")], [true, false]);
});

test("nodes that share an engine but have never met raise a warning", { skip }, async (t) => {
  const site = await backedSite(t, (await startRedis(t)).url);
  const one = await site.start();
  const two = await site.add({ SESSIONCAST_GOSSIP_PORT: `${await freeUdpPort()}` }).start();
  await Promise.all([site.warns(one, "backing_shared"), site.warns(two, "backing_shared")]);
  assert.match((await one.stats()).warnings.join(), /node-1.* the same backing store/);
});

test("with the manual's settings, PHP serves users in memory during an outage", {
  skip: skip || (spawnSync("php", ["--ri", "redis"]).status !== 0 && "phpredis is not installed"),
}, async (t) => {
  const { url, server } = await startRedis(t);
  const site = await backedSite(t, url);
  const { directory } = site.cluster;
  const socket = join(directory, "redis.sock");
  const node = await site.add({ SESSIONCAST_LOCAL_REDIS_SOCKET: socket }).start();
  await site.reaches(node);
  const ini = readFileSync("config/examples/php/php.ini", "utf8")
    .replace("/usr/share/sessioncast/", `${process.cwd()}/config/`)
    .replace("read_timeout=7", "read_timeout=60");
  writeFileSync(join(directory, "php.ini"), ini.replace("/run/sessioncast/redis.sock", socket));
  const page = '<?php if (session_start()) echo ++$_SESSION["n"]; else http_response_code(503);';
  writeFileSync(join(directory, "index.php"), page);
  const address = `127.0.0.1:${await freeTcpPort()}`;
  const argv = ["-c", directory, "-d", "display_errors=0", "-S", address, "-t", directory];
  const php = spawn("php", argv, { stdio: "ignore" });
  t.after(() => php.kill("SIGKILL"));
  await eventually(() => fetch(`http://${address}/none.txt`).then(Boolean), "PHP listens");
  const visit = (cookie = "") => fetch(`http://${address}/`, { headers: { cookie } });
  const cookie = (await visit()).headers.get("set-cookie")?.split(";")[0];
  await server.close();
  await site.warns(node, "backing_down");
  for (const other of ["", `PHPSESSID=${idOf("cold")}`]) assert((await visit(other)).status >= 500);
  assert.equal(await (await visit(cookie)).text(), "2");
});

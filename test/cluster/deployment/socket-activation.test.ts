import { strict as assert } from "node:assert";
import { once } from "node:events";
import { readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { limits } from "../../../src/local/limits.ts";
import { inCheckout } from "../../support/checkout.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { type HeldSockets, holdSockets } from "../../support/processes/held-sockets.ts";
import { writePrivate } from "../../support/processes/key-files.ts";
import { binPath, ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { settingOf, settingsOf } from "../../support/processes/unit-file.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";

const password = "0123456789abcdef0123456789abcdef";

async function site(t: TestContext) {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const inFolder = (name: string) => join(cluster.directory, name);
  const hold = (addresses: readonly (string | number)[], mode?: number): HeldSockets => {
    const held = holdSockets(addresses, mode);
    t.after(() => held.close());
    return held;
  };
  return { cluster, inFolder, hold };
}

test("connections made while no sidecar runs wait, and are then served", async (t) => {
  const { cluster, inFolder, hold } = await site(t);
  const [redis, port, passwordFile] = [inFolder("redis.sock"), await freeTcpPort(), inFolder("pw")];
  writePrivate(passwordFile, password);
  const node = cluster.add("a", {
    SESSIONCAST_LOCAL_REDIS_SOCKET: redis,
    SESSIONCAST_LOCAL_REDIS_PORT: `127.0.0.1:${port}`,
    SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: passwordFile,
  });
  node.held = hold([port, redis, node.socket]);
  const { ino } = statSync(redis);
  for (const signal of ["SIGINT", "SIGKILL", "SIGINT"] as const) {
    const [onSocket, onPort] = [await RedisClient.connect(redis), await RedisClient.connect(port)];
    const replies = Promise.all([onSocket.ask("ECHO", signal), onPort.ask("AUTH", password)]);
    await node.launch();
    assert.deepEqual(await replies, [signal, "+OK"]);
    assert(!(await node.stats()).warningCodes.includes("sockets_differ"));
    await node.kill(signal);
    assert.equal(statSync(redis).ino, ino);
  }
});

test("no request of a Node app fails through a restart", async (t) => {
  const { cluster, hold } = await site(t);
  const node = cluster.add("a");
  node.held = hold([node.socket]);
  await node.launch();
  const client = await connect({ socket: node.socket, timeoutMs: 60_000 });
  t.after(() => client.close());
  const before = node.pid;
  const ask = async () => {
    while ((await client.stats()).pid === before);
  };
  await Promise.all([ask(), ask(), ask(), node.kill().then(() => node.launch())]);
});

test("sockets that only the supervisor or only the settings name are reported", async (t) => {
  const { cluster, inFolder, hold } = await site(t);
  const [own, unnamed] = [inFolder("own.sock"), inFolder("unnamed.sock")];
  const node = cluster.add("a", { SESSIONCAST_LOCAL_REDIS_SOCKET: own });
  node.held = hold([node.socket, unnamed]);
  await node.launch();
  await (await RedisClient.connect(unnamed)).ended();
  assert.equal(await (await RedisClient.connect(own)).ask("ECHO", "here"), "here");
  const told = (await node.stats()).warnings.join("\n");
  assert(told.includes(`add ListenStream=${own} to`), told);
  assert(told.includes(`systemd holds ${unnamed}, which no setting names`), told);
  assert.deepEqual((await node.stats()).harmCodes, [], "one refused client is no lasting harm");
  await eventually(async () => {
    await (await RedisClient.connect(unnamed)).ended();
    return (await node.stats()).harmCodes?.includes("sockets_differ") === true;
  }, "clients that keep being refused are harm");
  rmSync(node.socket);
  assert((await node.stats()).warningCodes.includes("socket_lost"));
});

test("a sidecar that cannot start closes the connections that wait", async (t) => {
  const { inFolder, hold } = await site(t);
  const path = inFolder("a.sock");
  const held = hold([path]);
  const client = await RedisClient.connect(path);
  const child = held.spawn([process.execPath, binPath, "start", "--port", "none"]);
  t.after(() => child.kill("SIGKILL"));
  const [said] = await Promise.all([once(child.stderr ?? child, "data"), client.ended()]);
  assert.match(String(said), /gossip\.port|--port/);
});

test("an inherited socket that other users may open is refused", async (t) => {
  const { cluster, hold } = await site(t);
  const node = cluster.add("a");
  node.held = hold([node.socket], 0o666);
  assert.equal(await node.failToStart(), 1);
  assert.match(node.log, /mode 0666, wider than 0660\. Write SocketMode=0660 .*E_SOCKET_MODE/);
});

test("sockets that are meant for another process are left alone", async (t) => {
  const { inFolder, hold } = await site(t);
  const path = inFolder("a.sock");
  hold([path]);
  const { stderr } = await runCommand(["start", "--socket", path], {
    LISTEN_PID: "1",
    LISTEN_FDS: "1",
  });
  assert.match(stderr, /with exec in a wrapper script.*E_SOCKET_BUSY/);
});

test("the socket unit holds the service's socket, for the service's group", () => {
  const read = (name: string) => readFileSync(inCheckout(`config/sessioncast.${name}`), "utf8");
  const [socket, service] = [
    settingsOf(read("socket"), "Socket"),
    settingsOf(read("service"), "Service"),
  ];
  const path = settingOf(socket, "ListenStream");
  assert(service.get("Environment")?.includes(`SESSIONCAST_SOCKET=${path}`));
  assert.equal(settingOf(socket, "SocketGroup"), settingOf(service, "Group"));
  assert.equal(settingOf(socket, "SocketMode"), "0660");
  assert.equal(settingOf(service, "RuntimeDirectoryPreserve"), "yes");
});

test("a lone node with a disk lets Node apps wait at the held socket, but not forever", async (t) => {
  const disks = await DiskSite.open();
  t.after(() => disks.close());
  const node = disks.add("a", { SESSIONCAST_GOSSIP_NODES_MIN: "2" });
  const held = holdSockets([node.socket]);
  t.after(() => held.close());
  node.held = held;
  const beganMs = performance.now();
  await node.launch();
  assert.equal((await node.stats()).state, "joining");
  assert(performance.now() - beganMs >= limits.startHoldMs);
});

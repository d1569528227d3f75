import { strict as assert } from "node:assert";
import { once } from "node:events";
import { connect as connectSocket, type Socket } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "../../src/client/connect.ts";
import { Verb } from "../../src/local/protocol/messages.ts";
import { frameOf, helloFrame } from "../support/client/raw-client.ts";
import { limits } from "../support/limits.ts";
import { ProcessCluster } from "../support/processes/sidecar-process.ts";
import { eventually } from "../support/until.ts";

/** One sidecar, and an app whose requests must go on being served. */
async function shared(t: TestContext) {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const statsSocket = join(cluster.directory, "stats.sock");
  const environment = { SESSIONCAST_LOCAL_STATS_SOCKET: statsSocket };
  const sidecar = await cluster.add("one", environment).start();
  return { sidecar, statsSocket, client: await sidecar.client() };
}

/** Connections that read nothing once they have been greeted. */
async function greetedUnread(t: TestContext, path: string, count: number): Promise<Socket[]> {
  const sockets: Socket[] = [];
  t.after(() => {
    for (const socket of sockets) socket.destroy();
  });
  for (let one = 0; one < count; one++) {
    const socket = connectSocket(path).on("error", () => {});
    sockets.push(socket);
    socket.write(helloFrame);
    await once(socket, "data");
    socket.pause();
  }
  return sockets;
}

test("a hundred clients that read nothing stay within the shared buffer limit", async (t) => {
  const { sidecar, client } = await shared(t);
  await client.create("large", { text: "x".repeat(1_000_000) }, { ack: "local" });
  const gets = Array.from({ length: 15 }, (_, index) => frameOf([index + 2, Verb.get, "large"]));
  for (const socket of await greetedUnread(t, sidecar.socket, 100)) {
    socket.write(Buffer.concat(gets));
    await client.touch("large");
    const { backlogBytes = 0 } = (await sidecar.stats()).local;
    assert(backlogBytes <= limits.localHeldBytesMax, `${backlogBytes} bytes wait`);
  }
  await eventually(async () => {
    return Number((await sidecar.stats()).local.clientsCrowdedOut) > 50;
  }, "most of them are dropped");
  assert.match(sidecar.log, /client_dropped .*"?lastAsked"?[=:]"?get/);
});

test("unread watches stay within the shared buffer limit", async (t) => {
  const { sidecar, client } = await shared(t);
  const watches = Array.from({ length: 16 }, (_, index) => frameOf([index + 2, Verb.watch, ""]));
  for (const socket of await greetedUnread(t, sidecar.socket, 30)) {
    socket.write(Buffer.concat(watches));
  }
  await eventually(async () => (await sidecar.stats()).local.watching === 30, "they watch");
  for (let round = 0; ; round++) {
    const writes = Array.from({ length: 256 }, (_, at) =>
      client.set("s", { round, at }, { ack: "local" }),
    );
    await Promise.all(writes);
    const { backlogBytes = 0, clientsCrowdedOut = 0 } = (await sidecar.stats()).local;
    assert(backlogBytes <= limits.localHeldBytesMax, `${backlogBytes} bytes wait`);
    if (clientsCrowdedOut > 0) break;
    assert(round < 1_000, "none is dropped");
  }
});

test("a silent client of the stats socket is disconnected to make room for others", async (t) => {
  const { sidecar, statsSocket } = await shared(t);
  const silent = Array.from({ length: limits.localStatsClientsMax }, () =>
    connectSocket(statsSocket).on("error", () => {}),
  );
  t.after(() => {
    for (const socket of silent) socket.destroy();
  });
  await eventually(async () => {
    return Number((await sidecar.stats()).local.statsClients) >= limits.localStatsClientsMax;
  }, "all places are taken");
  await eventually(async () => {
    const monitor = await connect({ socket: statsSocket });
    const { state } = await monitor.stats();
    await monitor.close();
    return state === "ready";
  }, "another gets in");
});

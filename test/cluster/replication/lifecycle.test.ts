/** What real sidecars wait for when they start and stop. */
import { strict as assert } from "node:assert";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createConnection } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { eventually } from "../../support/until.ts";

const unavailable = { code: "SESSIONCAST_UNAVAILABLE" };
/** A sidecar that waits for this time keeps its test from ending. */
const patient = { SESSIONCAST_LOCAL_LINGER_MS: "1h", SESSIONCAST_GOSSIP_DISCOVERY_MS: "1h" };

async function openSite(context: TestContext): Promise<DiskSite> {
  const site = await DiskSite.open();
  context.after(() => site.close());
  return site;
}

test("only a node that served alone does not wait for listed peers, after a stop or a crash", async (context) => {
  const site = await openSite(context);
  const ports = [await freeUdpPort(), await freeUdpPort()];
  const add = (name: string, at: number) =>
    site.add(name, {
      ...patient,
      SESSIONCAST_GOSSIP_MODE: "unicast",
      SESSIONCAST_GOSSIP_PORT: String(ports[at]),
      SESSIONCAST_GOSSIP_PEERS: ports.map((port) => `127.0.0.1:${port}`).join(),
    });
  const [first, last] = await Promise.all([add("first", 0).start(), add("last", 1).start()]);
  const members = () => readFileSync(join(site.directoryOf("last"), "members"));
  /** The file is sealed, but only a node that serves alone keeps replacing it. */
  const renewsNote = async () => {
    for (const _ of ["a change", "the note", "its renewal"]) {
      const before = members();
      await eventually(() => !members().equals(before), "the note is renewed");
    }
  };
  await (await last.client()).create("stayer", {});
  await first.kill("SIGKILL");
  await renewsNote();
  for (const signal of ["SIGKILL", "SIGINT", "SIGINT"] as const) {
    await site.written(last);
    await last.kill(signal);
    assert.notEqual(await (await (await last.start()).client()).get("stayer"), undefined);
  }
  // Neither a crash beside a member nor a stop during the wait shows anything.
  await first.start();
  await site.written(first);
  await Promise.all([first.kill("SIGKILL"), last.kill("SIGKILL")]);
  for (const signal of ["SIGINT", "SIGKILL"] as const) {
    await first.launch();
    const { stderr } = await runCommand(["wait", "--socket", first.socket, "--timeout", "1s"]);
    assert.match(stderr, /E_NOT_READY/, signal);
    await first.kill(signal);
  }
});

test("the node that stopped first waits for the one that outlived it, under any name", async (context) => {
  const site = await openSite(context);
  const first = await site.add("first", patient).start();
  const last = await site.add("last", patient).start();
  await (await first.client()).create("leaver", {});
  await site.cluster.converged(1);
  await first.kill("SIGINT");
  assert(!readFileSync(join(site.directoryOf("first"), "members")).includes("last"), "sealed");
  await (await last.client()).destroy("leaver");
  await (await last.client()).create("comer", {});
  await site.written(last);
  await last.kill("SIGKILL");
  const client = await (await first.launch()).client();
  await assert.rejects(client.get("leaver"), unavailable);
  await assert.rejects(client.get("comer"), unavailable);
  const { stderr } = await runCommand(["wait", "--socket", first.socket, "--timeout", "1ms"]);
  assert.match(stderr, /last still ran when this node stopped/);
  const itsDirectory = { SESSIONCAST_SESSIONS_DIRECTORY: site.directoryOf("last") };
  await site.add("renamed", { ...patient, ...itsDirectory }).start();
  await site.cluster.converged(1);
  assert.equal(await client.get("leaver"), undefined);
  assert.notEqual(await client.get("comer"), undefined);
});

test("after SIGTERM apps on both sockets are served until they leave", async (context) => {
  const site = await openSite(context);
  const redisSocket = join(site.cluster.directory, "redis.sock");
  const node = site.add("node", { ...patient, SESSIONCAST_LOCAL_REDIS_SOCKET: redisSocket });
  const whileStopping = async (serve: () => Promise<void>) => {
    node.log = "";
    node.signal("SIGTERM");
    await eventually(() => node.log.includes("waiting_for_apps"), "the node lingers");
    await serve();
    await eventually(() => !node.running, "the node stops, though its stats are still read");
  };
  await node.start();
  const app = await connect({ socket: node.socket, timeoutMs: 60_000 });
  await whileStopping(async () => {
    await app.create("login", {});
    await app.close();
  });
  await node.start();
  const redis = createConnection(redisSocket);
  const ask = async (command: string) => {
    redis.write(`${command}\r\n`);
    return String(await once(redis, "data"));
  };
  await ask("PING");
  await whileStopping(async () => {
    assert.equal(await ask("EXISTS login"), ":1\r\n");
    redis.end();
  });
});

test("Ctrl-C waits for neither apps nor a successor", async (context) => {
  const site = await openSite(context);
  const node = await site
    .add("node", { ...patient, SESSIONCAST_GOSSIP_PEERS: "127.0.0.1" })
    .start();
  await (await node.client()).create("login", {});
  node.signal("SIGINT");
  await eventually(() => !node.running, "the node stops");
  assert.doesNotMatch(node.log, /waiting_for/);
});

test("below gossip.nodesMin a node fails its probe, and apps get errors", async (context) => {
  const site = await openSite(context);
  const start = (name: string) => site.add(name, { SESSIONCAST_GOSSIP_NODES_MIN: "2" }).start();
  const [one, two] = await Promise.all([start("one"), start("two")]);
  const client = await one.client();
  await two.kill("SIGKILL");
  await eventually(async () => (await one.stats()).state === "joining", "the loss is noticed");
  await assert.rejects(client.get("none"), unavailable);
  await assert.rejects(client.create("new", {}), unavailable);
  await assert.rejects(client.count(), unavailable);
  assert.equal((await runCommand(["health", "--ready", "--socket", one.socket])).code, 1);
  assert.match((await runCommand(["doctor", "--socket", one.socket])).stdout, /nodes_too_few/);
  await two.start();
  await site.cluster.converged();
  assert.equal(await client.get("none"), undefined);
});

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import type { Address } from "../../../src/core/outbox.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { startSidecar } from "../../../src/daemon/sidecar.ts";
import { Driver, type DriverOptions } from "../../../src/net/driver.ts";
import type { BootId } from "../../../src/protocol/frames.ts";
import { clusterIdentity, Keyring } from "../../../src/wire/keyring.ts";
import { testKey } from "../../support/generators/test-keys.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { writeKeys } from "../../support/processes/key-files.ts";
import { until } from "../../support/until.ts";

const material = { identity: testKey(1), use: testKey(2), open: [] };
const host = "127.0.0.1";
const silent = createLog({ level: "error", write: () => {}, now: Date.now });

interface Running {
  readonly driver: Driver;
  readonly address: Address;
  readonly wasCloned: () => boolean;
}

/** A node of the cluster on loopback that greets these addresses. */
async function startDriver(t: TestContext, boot: BootId, greets: Address[]): Promise<Running> {
  let cloned = false;
  const options: DriverOptions = {
    boot,
    seed: [1, 2, 3],
    cluster: clusterIdentity("default", material.identity),
    keyring: new Keyring(material),
    replica: {
      seeds: greets,
      discoveryMs: 0,
      name: `driver-${boot}`,
      bytesMax: 1 << 24,
      countMax: 1_000,
      tombstonesMax: 1_000,
      tombstoneRetentionMs: 60_000,
      stubsMax: 1_000,
      mode: "unicast",
      idleMsDefault: 60_000,
      absoluteMsDefault: 0,
    },
    uplink: {
      interfaces: () => ({}),
      follow: (used) => used,
      mode: "unicast",
      group: "239.255.83.67",
      port: 0,
      interface: { name: "lo", address: host, loopback: true },
      ttl: 1,
      receiveBufferBytes: 65_536,
      faultDropRate: 0,
    },
    seeds: {
      portDefault: 1,
      lookup: async (name) => [name],
      onFailure: () => {},
    },
    onEvent: () => {},
    onPaused: () => {},
    onCloned: () => {
      cloned = true;
    },
    onMoved: () => {},
  };
  const driver = new Driver(options);
  await driver.open();
  t.after(() => driver.close());
  return { driver, address: driver.transport?.address ?? "", wasCloned: () => cloned };
}

/** A whole sidecar that knows this node, and is known to it. */
async function startCopy(t: TestContext, witness: Running) {
  const directory = mkdtempSync(join(tmpdir(), "cloned-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const keyFile = join(directory, "key");
  writeKeys(keyFile, ["identity", 1], ["use", 2]);
  const port = await freeUdpPort();
  const environment = {
    SESSIONCAST_NODE: "copy",
    SESSIONCAST_LOCAL_SOCKET: join(directory, "s"),
    SESSIONCAST_GOSSIP_MODE: "unicast",
    SESSIONCAST_GOSSIP_PORT: `${port}`,
    SESSIONCAST_GOSSIP_PEERS: witness.address,
    SESSIONCAST_GOSSIP_KEY_FILE: keyFile,
  };
  const options = { ...loadConfiguration({ environment, flags: {} }), log: silent };
  const sidecar = await startSidecar(options);
  t.after(() => sidecar.close());
  const { peers } = witness.driver.replica;
  await until(() => [...peers.up()].some((peer) => peer.phase === "ready"));
  const [peer] = peers.up();
  return { sidecar, address: `${host}:${port}`, boot: peer?.boot ?? "" };
}

test("a clone exits with E_CLONED once it hears the original, which keeps running [slow]", async (t) => {
  const witness = await startDriver(t, "00000000bbbb00000000000b", []);
  const { sidecar, address, boot } = await startCopy(t, witness);
  const original = await startDriver(t, boot, [address]);
  const error = await sidecar.failed;
  assert.equal(error.code, "E_CLONED");

  const other = await startDriver(t, "00000000eeee00000000000e", [original.address]);
  const { replica } = other.driver;
  await until(() => replica.peers.get(boot)?.state === "up");
  const lifetime = { idleMs: undefined, absoluteMs: undefined };
  original.driver.replica.sessions.create("s", [], lifetime, original.driver.now());
  original.driver.wake();
  await until(() => replica.sessions.get("s", other.driver.now()) !== undefined);
  assert.equal(original.wasCloned(), false);
  assert.equal(other.wasCloned(), false);

  await sidecar.close();
  // All that the copy had to say has come before this.
  original.driver.transport?.unicast(witness.address, Buffer.from("marker"));
  await until(() => witness.driver.rejects.too_short === 1);
  const { phase } = witness.driver.replica.peers.get(boot) ?? {};
  assert.equal(phase, "ready", "it does not even take its leave");
});

test("an address that returns a node's greeting may be a balancer, until another listed one answers", async (t) => {
  const open = async () => {
    const socket = createSocket("udp4");
    t.after(() => socket.close());
    await once(socket.bind(0, host), "listening");
    return { socket, address: `${host}:${socket.address().port}` };
  };
  const [published, absent] = [await open(), await open()];
  published.socket.on("message", (bytes, { port }) => absent.socket.send(bytes, port, host));
  const first = await startDriver(t, "00000000aaaa00000000000a", [published.address]);
  await until(() => first.driver.replica.discovery.seeds.own.size > 0);
  assert.deepEqual(first.driver.replica.discovery.unanswered(), [published.address]);

  const greets = [published.address, absent.address, first.address];
  const { driver, wasCloned } = await startDriver(t, "00000000bbbb00000000000b", greets);
  await until(() => driver.replica.discovery.unanswered().length === 1);
  assert.deepEqual(driver.replica.discovery.unanswered(), [absent.address]);
  assert.deepEqual(driver.rejects, {});
  assert.equal(wasCloned(), false);
});

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { NetworkInterfaceInfo } from "node:os";
import { type TestContext, test } from "node:test";
import { OperatorError } from "../../../src/base/operator-error.ts";
import type { Interfaces } from "../../../src/net/interface-choice.ts";
import { followInterface } from "../../../src/net/interface-choice.ts";
import { Uplink } from "../../../src/net/uplink.ts";
import { limits } from "../../support/limits.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";

function on(address: string): Interfaces {
  const info: NetworkInterfaceInfo = {
    address,
    family: "IPv4",
    cidr: `${address}/8`,
    netmask: "255.0.0.0",
    mac: "00:00:00:00:00:00",
    internal: true,
  };
  return { lo: [info] };
}

/** A host whose interfaces change as the test says, and a node on it. */
class Host {
  readonly port: number;
  readonly moved: string[] = [];
  readonly heard: string[] = [];
  interfaces: Interfaces = on("127.0.0.1");
  #nowMs = 0;

  constructor(port: number) {
    this.port = port;
  }

  async open(t: TestContext): Promise<Uplink> {
    const options = {
      mode: "multicast",
      group: "239.255.83.67",
      port: this.port,
      interface: { name: "lo", address: "127.0.0.1", loopback: true },
      ttl: 1,
      receiveBufferBytes: 65_536,
      faultDropRate: 0,
      interfaces: () => this.interfaces,
      follow: (used: Parameters<typeof followInterface>[0], interfaces: Interfaces) =>
        followInterface(used, "lo", interfaces, "IPv4"),
      onMoved: (address: string) => this.moved.push(address),
    } as const;
    const uplink = await Uplink.open(options, (bytes) => this.heard.push(String(bytes)));
    t.after(() => uplink.close());
    return uplink;
  }

  /** Resolves when the node has looked at its interfaces. */
  async look(uplink: Uplink, isAlone = false): Promise<void> {
    this.#nowMs += limits.interfaceLookMs;
    uplink.tick(this.#nowMs, () => isAlone);
    await uplink.looked();
  }
}

async function canBind(address: string): Promise<boolean> {
  const socket = createSocket("udp4").bind(0, address);
  const isBound = await once(socket, "listening").then(Boolean, () => false);
  socket.close();
  return isBound;
}

test("the sockets are rebound only when the address changes", async (t) => {
  if (!(await canBind("127.0.0.2"))) return t.skip("loopback has one address only, as on macOS");
  const host = new Host(await freeUdpPort());
  const uplink = await host.open(t);
  await host.look(uplink);
  assert.deepEqual(host.moved, []);
  host.interfaces = on("127.0.0.2");
  await host.look(uplink);
  await host.look(uplink);
  assert.deepEqual(host.moved, [`127.0.0.2:${host.port}`]);
  assert.equal(uplink.address, `127.0.0.2:${host.port}`);
});

test("an address that works is not given up for one that cannot be bound", async (t) => {
  const host = new Host(await freeUdpPort());
  const uplink = await host.open(t);
  host.interfaces = on("203.0.113.1");
  await host.look(uplink);
  assert.deepEqual([uplink.trouble, host.moved], [undefined, []]);
});

test("without an interface nothing is sent, and the reason is known meanwhile", async (t) => {
  const host = new Host(await freeUdpPort());
  const uplink = await host.open(t);
  host.interfaces = {};
  await host.look(uplink);
  assert(uplink.trouble instanceof OperatorError);
  assert.equal(uplink.trouble.code, "E_INTERFACE");
  uplink.multicast(Buffer.from("lost"));
  uplink.unicast("127.0.0.1:9", Buffer.from("lost"));
  assert.equal(uplink.counters.sent, 0);
  host.interfaces = on("127.0.0.1");
  await host.look(uplink);
  assert.equal(uplink.trouble, undefined);
  assert.deepEqual(host.moved, [`127.0.0.1:${host.port}`]);
});

test("a failure to list the interfaces changes nothing", async (t) => {
  const host = new Host(await freeUdpPort());
  const uplink = await host.open(t);
  Object.defineProperty(host, "interfaces", {
    get: () => {
      throw new Error("too many open files");
    },
  });
  await host.look(uplink);
  assert.deepEqual([uplink.trouble, host.moved], [undefined, []]);
});

test("a node that nobody reaches takes the port of the group once it is free", async (t) => {
  const host = new Host(await freeUdpPort());
  const other = createSocket("udp4").bind(host.port, "127.0.0.1");
  await once(other, "listening");
  const uplink = await host.open(t);
  assert.equal(uplink.address, `127.0.0.1:${host.port + 1}`);
  await host.look(uplink, true);
  assert.deepEqual(host.moved, [], "it is taken still");
  other.close();
  await once(other, "close");
  await host.look(uplink, false);
  assert.deepEqual(host.moved, [], "its peers know it where it is");
  await host.look(uplink, true);
  assert.deepEqual(host.moved, [`127.0.0.1:${host.port}`]);
});

import assert from "node:assert/strict";
import { createSocket, Socket } from "node:dgram";
import { once } from "node:events";
import { test } from "node:test";
import { openTransport, type TransportOptions } from "../../../src/net/udp-transport.ts";
import { freeUdpPort } from "../../support/processes/free-port.ts";
import { withoutMulticast } from "../../support/processes/multicast.ts";

const onLoopback: TransportOptions = {
  mode: "unicast",
  group: "239.255.83.67",
  port: 0,
  interface: { name: "lo", address: "127.0.0.1", loopback: true },
  ttl: 1,
  receiveBufferBytes: 65_536,
  faultDropRate: 0,
};

test("a send to an unusable address is counted, and stops nothing", async (t) => {
  const transport = await openTransport(onLoopback, () => {});
  t.after(() => transport.close());
  transport.unicast("127.0.0.1:0", Buffer.from("nowhere"));
  assert.equal(transport.counters.sendErrors, 1);
  assert.equal(transport.counters.lastSendError, "ERR_SOCKET_BAD_PORT");
  const receiver = createSocket("udp4");
  t.after(() => receiver.close());
  receiver.bind(0, "127.0.0.1");
  await once(receiver, "listening");
  transport.unicast(`127.0.0.1:${receiver.address().port}`, Buffer.from("somewhere"));
  const [bytes] = await once(receiver, "message");
  assert.equal(String(bytes), "somewhere");
});

test("the first node on a host takes the group's port, and others take the next ports", async (t) => {
  const options = { ...onLoopback, mode: "multicast", port: await freeUdpPort() } as const;
  const ports: string[] = [];
  for (let count = 0; count < 3; count++) {
    const transport = await openTransport(options, () => {});
    t.after(() => transport.close());
    ports.push(transport.address);
  }
  assert.deepEqual(
    ports,
    [0, 1, 2].map((count) => `127.0.0.1:${options.port + count}`),
  );
  // Peers are told one port of a node that they do not find by the group.
  const alone = openTransport({ ...options, mode: "unicast" }, () => {});
  await assert.rejects(alone, { code: "E_BIND" });
});

test("a source filter limits the group to some hosts, and removing it admits all", async (t) => {
  const reason = await withoutMulticast();
  if (reason) return t.skip(reason);
  const waiting: ((text: string) => void)[] = [];
  const options = { ...onLoopback, mode: "multicast", port: await freeUdpPort() } as const;
  const transport = await openTransport(options, (bytes) => waiting.shift()?.(String(bytes)));
  t.after(() => transport.close());
  const heardOf = (...texts: string[]): Promise<string> => {
    const heard = new Promise<string>((resolve) => waiting.push(resolve));
    for (const text of texts) transport.multicast(Buffer.from(text));
    return heard;
  };
  assert.equal(await heardOf("everybody is heard"), "everybody is heard");
  assert(transport.narrow(new Set(["127.0.0.1", "127.0.0.9"])));
  assert.equal(await heardOf("this host is"), "this host is");
  assert(transport.narrow(new Set(["127.0.0.9"])));
  transport.multicast(Buffer.from("it is not"));
  transport.rejoin();
  transport.multicast(Buffer.from("nor now"));
  transport.widen();
  assert.equal(await heardOf("it is again"), "it is again");
  assert.equal(transport.counters.socketErrors, 0);
});

test("all hosts are heard if the OS rejects the source filter", async (t) => {
  const reason = await withoutMulticast();
  if (reason) return t.skip(reason);
  const waiting: ((text: string) => void)[] = [];
  const options = { ...onLoopback, mode: "multicast", port: await freeUdpPort() } as const;
  const transport = await openTransport(options, (bytes) => waiting.shift()?.(String(bytes)));
  t.after(() => transport.close());
  assert(transport.narrow(new Set(["127.0.0.9"])));
  const tooMany = Array.from({ length: 5_000 }, (_, index) => {
    return `10.0.${index >> 8}.${index % 256}`;
  });
  assert.equal(transport.narrow(new Set(tooMany)), false);
  assert.equal(transport.counters.socketErrors, 1);
  const heard = new Promise<string>((resolve) => waiting.push(resolve));
  transport.multicast(Buffer.from("this host is"));
  assert.equal(await heard, "this host is");
});

test("a receive buffer that the system refuses is halved, but not below the default", async (t) => {
  let bytes = 0;
  let bytesMax = 0;
  t.mock.method(Socket.prototype, "getRecvBufferSize", () =>
    process.platform === "linux" ? 2 * bytes : bytes,
  );
  t.mock.method(Socket.prototype, "setRecvBufferSize", (asked: number) => {
    if (asked > bytesMax) throw new Error("ENOBUFS");
    bytes = asked;
  });
  const granted: number[] = [];
  for (bytesMax of [5_000_000, 1_500_000, 70_000]) {
    bytes = 70_000;
    const transport = await openTransport({ ...onLoopback, receiveBufferBytes: 2 ** 22 }, () => {});
    granted.push(transport.receiveBufferBytes);
    await transport.close();
  }
  assert.deepEqual(granted, [2 ** 22, 2 ** 20, 70_000]);
});

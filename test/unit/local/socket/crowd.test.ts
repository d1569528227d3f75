import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ServerOptions } from "../../../../src/local/native/server.ts";
import { type ServedFake, serveFake } from "../../../support/client/local-server.ts";
import { frameOf, RawClient } from "../../../support/client/raw-client.ts";
import { limits, useLimits } from "../../../support/limits.ts";
import { until } from "../../../support/until.ts";

type LogLine = readonly [string, Readonly<Record<string, string | number>>];

async function serveLogged(t: TestContext, options: Partial<Omit<ServerOptions, "service">>) {
  const lines: LogLine[] = [];
  const log = (event: string, fields: LogLine[1]) => lines.push([event, fields]);
  return { ...(await serveFake(t, { ...options, log })), lines };
}

function many(count: number): Record<string, Buffer> {
  return Object.fromEntries(
    Array.from({ length: count }, (_, index) => [`a${index}`, Buffer.from([1])]),
  );
}

async function closedBySidecar(client: RawClient): Promise<unknown[]> {
  const reply = client.reply();
  await client.closed;
  return (await reply) as unknown[];
}

test("a client that sends no hello is disconnected with the reason", async (t) => {
  useLimits({ localHelloMsMax: 20 });
  t.after(() => useLimits({}));
  const { path, server } = await serveFake(t);
  const silent = await RawClient.connect(t, path);
  const [, , code] = await closedBySidecar(silent);
  assert.equal(code, "SESSIONCAST_PROTOCOL");
  assert.equal(server.counters.refusals.helloMissing, 1);
  await until(() => server.clients === 0);
});

test("the last connection slots are granted only briefly", async (t) => {
  useLimits({ localShortStayMsMax: 20 });
  t.after(() => useLimits({}));
  const { path, server } = await serveFake(t, { clientsMax: 8 });
  const staying: RawClient[] = [];
  for (let one = 0; one < 7; one++) staying.push(await RawClient.greet(t, path));
  const operator = await RawClient.greet(t, path);
  const [, , code] = await closedBySidecar(operator);
  assert.equal(code, "SESSIONCAST_UNAVAILABLE");
  for (const client of staying) assert.deepEqual(await client.ask([2, 11]), [2, 0, null]);
  assert.equal(server.clients, 7);
});

/** Has the client ask for so many bytes that it does not read. */
async function askUnread({ server }: ServedFake, client: RawClient, times: number): Promise<void> {
  const { requests } = server.counters;
  client.socket.pause();
  client.send(...Array.from({ length: times }, (_, index) => frameOf([index + 10, 2, "large"])));
  await until(() => server.counters.requests === requests + times || client.socket.destroyed);
}

test("the largest user of the shared buffer budget is dropped first, and reported", async (t) => {
  const heldBytesMax = 8_000_000;
  const served = await serveLogged(t, { heldBytesMax });
  const { path, server, lines } = served;
  const clients: RawClient[] = [];
  for (let one = 0; one < 4; one++) clients.push(await RawClient.greet(t, path));
  const [reader, little, most, last] = clients as [RawClient, RawClient, RawClient, RawClient];
  await reader.ask([2, 3, "large", { a: Buffer.alloc(1_000_000) }, null, null]);
  await askUnread(served, little, 2);
  await askUnread(served, most, 5);
  assert.equal(server.counters.clientsDropped, 0);
  // The time that a client has been behind weighs too, and a stall must not decide by that.
  for (const each of server.connections.all) {
    Object.defineProperty(each, "behindSinceMs", { get: () => Infinity, set: () => {} });
  }
  last.socket.pause();
  last.send(...[10, 11, 12].map((requestId) => frameOf([requestId, 2, "large"])));
  await until(() => server.counters.clientsDropped === 1);
  await until(() => server.clients === 3);
  assert(server.heldBytes <= heldBytesMax, `${server.heldBytes} bytes wait`);
  assert.equal(server.counters.clientsCrowdedOut, 1);
  const [[event, { backlogBytes = 0, ...fields }] = ["", {}]] = lines;
  assert.equal(event, "client_dropped");
  assert.deepEqual(fields, {
    socket: path,
    reason: "total client buffer limit exceeded",
    lastAsked: "get",
  });
  assert(Number(backlogBytes) > 4_000_000);
  most.socket.resume();
  await most.closed;
  assert.deepEqual(await reader.ask([20, 11]), [20, 0, null]);
  little.socket.resume();
  for (const requestId of [10, 11]) {
    assert.equal(((await little.reply()) as unknown[])[0], requestId);
  }
});

test("a partial request counts against the budget like unread output", async (t) => {
  const { path, server } = await serveFake(t, { heldBytesMax: 500_000 });
  const client = await RawClient.greet(t, path);
  const half = frameOf([2, 3, "s", { a: Buffer.alloc(900_000) }, null, null]);
  client.send(half.subarray(0, 800_000));
  await client.closed;
  assert.equal(server.counters.clientsCrowdedOut, 1);
});

test("unread events count against the budget", async (t) => {
  const { path, server, service } = await serveFake(t, { heldBytesMax: 500_000 });
  const client = await RawClient.greet(t, path);
  await client.ask([2, 14, ""]);
  client.socket.pause();
  const id = "x".repeat(400);
  for (let told = 0; server.counters.clientsCrowdedOut === 0; told++) {
    assert(told < 100_000, "it is not dropped");
    service.tell(id, "changed");
    if (told % 100 === 0) await new Promise(setImmediate);
  }
  await until(() => server.watching === 0);
});

test("large requests share a turn with few others, small ones with many", async (t) => {
  const { path, service } = await serveFake(t);
  const [large, small] = [await RawClient.greet(t, path), await RawClient.greet(t, path)];
  await large.ask([2, 3, "s", {}, null, null]);
  const patches = Array.from({ length: 60 }, (_, index) =>
    frameOf([index + 10, 5, "s", many(256), []]),
  );
  service.calls.length = 0;
  large.send(...patches);
  await until(() => service.calls.length > 0);
  const reply = small.ask([2, 2, "s"]);
  await reply;
  // It has not waited for what a turn of small requests would take.
  const before = service.calls.indexOf("get");
  assert(before < limits.localRequestsPerTurnMax / 2, `${before} large requests came first`);
  for (let each = 0; each < 60; each++) await large.reply();
});

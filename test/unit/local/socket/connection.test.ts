/** Slow, greedy and early-closing clients, with the same expectations on both local sockets. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { describe, type TestContext, test } from "node:test";
import { startServer } from "../../../../src/local/native/server.ts";
import { Verb } from "../../../../src/local/protocol/messages.ts";
import { startRedisServer } from "../../../../src/local/redis/server/redis-server.ts";
import { ownerAndGroup } from "../../../../src/local/socket/socket-access.ts";
import { socketPathFor } from "../../../support/client/local-server.ts";
import { frameOf, helloFrame } from "../../../support/client/raw-client.ts";
import { encodeCommand } from "../../../support/redis/redis-replies.ts";
import { LoneReplica } from "../../../support/replica/lone-replica.ts";
import { loneService } from "../../../support/replica/lone-service.ts";
import { until } from "../../../support/until.ts";

const native = {
  start: startServer,
  hello: helloFrame,
  set: (id: string, text: string) =>
    frameOf([2, Verb.set, id, { a: Buffer.from(text) }, null, null]),
  get: (id: string) => frameOf([3, Verb.get, id]),
  destroy: (id: string) => frameOf([4, Verb.destroy, id]),
};
const redis = {
  start: startRedisServer,
  hello: encodeCommand(["PING"]),
  set: (id: string, text: string) => encodeCommand(["SET", id, text]),
  get: (id: string) => encodeCommand(["GET", id]),
  destroy: (id: string) => encodeCommand(["DEL", id]),
};
type Protocol = typeof native | typeof redis;

const times = (count: number, bytes: Buffer): Buffer[] => Array(count).fill(bytes);

function send(socket: Socket, ...requests: Buffer[]): Promise<unknown> {
  return new Promise((resolve) => socket.write(Buffer.concat(requests), resolve));
}

/** Ends the client's side, and returns the marks of the values that it is then sent. */
async function readToEnd(socket: Socket): Promise<string[]> {
  const text = Buffer.concat(await socket.end().toArray()).toString("latin1");
  return [...text.matchAll(/<(large|login)>/g)].map(([, mark]) => mark ?? "");
}

/** A server with the sessions "large" and "login". Those in `unknown` have to be fetched. */
async function serve(t: TestContext, protocol: Protocol, bounds = {}) {
  const lone = new LoneReplica();
  lone.settle();
  const unknown = new Set<string>();
  const fetches: (() => void)[] = [];
  const reasons: unknown[] = [];
  const server = await protocol.start({
    path: socketPathFor(t),
    access: ownerAndGroup,
    service: {
      ...loneService(lone),
      check: (id) => (unknown.has(id) ? "joining" : undefined),
      resolve: (ids, _need, done) =>
        ids.some((id) => unknown.has(id)) ? fetches.push(done) : done(),
    },
    log: (_, { reason }) => reasons.push(reason),
    unsentBytesMax: 100_000,
    stalledMsMax: 600_000,
    ...bounds,
  });
  t.after(() => server.close());
  /** Connects a client that reads nothing until the test says so. */
  const open = async (...requests: Buffer[]) => {
    const socket = connect(server.path).on("error", () => {});
    t.after(() => socket.destroy());
    await once(socket, "connect");
    await send(socket, protocol.hello, ...requests);
    return socket;
  };
  const large = protocol.set("large", "<large>".padEnd(500_000, "x"));
  await readToEnd(await open(large, protocol.set("login", "<login>")));
  await until(() => server.clients === 0);
  const has = (id: string) => lone.replica.sessions.get(id, lone.now) !== undefined;
  return { server, open, has, unknown, fetches, reasons };
}

function earlyClosing(protocol: Protocol): void {
  const { get, set, destroy } = protocol;

  test("a paused client that closes loses no command that was read", async (t) => {
    const { server, open, has } = await serve(t, protocol);
    const client = await open(...times(5, get("large")), destroy("login"));
    await until(() => server.counters.clientsPaused === 1);
    client.destroy();
    await until(() => server.clients === 0);
    assert.equal(has("login"), false);
  });

  test("a paused client that closes loses no command sent during the pause", async (t) => {
    const { server, open, has } = await serve(t, protocol);
    const client = await open(...times(5, get("large")));
    await until(() => server.counters.clientsPaused === 1);
    await send(client, destroy("login"));
    client.destroy();
    await until(() => server.clients === 0);
    assert.equal(has("login"), false);
  });

  test("a long pipeline runs to its end, though its client reads no reply", async (t) => {
    const { server, open, has } = await serve(t, protocol);
    const ids = Array.from({ length: 3_000 }, (_, index) => `id-${index}`);
    (await open(...ids.map((id) => set(id, "value".repeat(3))))).destroy();
    await until(() => has("id-0") && server.clients === 0);
    assert.equal(ids.filter(has).length, ids.length);
  });

  test("a command that waits for peers runs after its client has gone", async (t) => {
    const { server, open, has, unknown, fetches } = await serve(t, protocol);
    unknown.add("login");
    const client = await open(destroy("login"));
    await until(() => fetches.length === 1);
    client.destroy();
    // By the end of another client the server has seen the end of this one.
    await readToEnd(await open());
    unknown.clear();
    fetches[0]?.();
    await until(() => server.clients === 0);
    assert.equal(has("login"), false);
  });

  test("a client that half-closes gets every reply", async (t) => {
    const { open, unknown, fetches } = await serve(t, protocol);
    unknown.add("login");
    const replies = readToEnd(await open(...times(3, get("large")), get("login")));
    await Promise.race([replies, until(() => fetches.length === 1)]);
    await readToEnd(await open());
    unknown.clear();
    fetches[0]?.();
    assert.deepEqual(await replies, ["large", "large", "large", "login"]);
  });
}

function slowAndGreedy(protocol: Protocol): void {
  const { get, set } = protocol;

  test("a slow reader is paused with bounded memory, while others are served", async (t) => {
    const { server, open } = await serve(t, protocol);
    const slow = await open(...times(20, get("large")), get("login"));
    await until(() => server.counters.clientsPaused === 1);
    assert.deepEqual(await readToEnd(await open(get("login"))), ["login"]);
    assert(server.heldBytes < 700_000, `${server.heldBytes} bytes wait`);
    assert.deepEqual(await readToEnd(slow), [...Array(20).fill("large"), "login"]);
  });

  test("a client that never reads is dropped", async (t) => {
    const { server, open, reasons } = await serve(t, protocol, { stalledMsMax: 20 });
    await open(...times(5, get("large")));
    await until(() => server.counters.clientsDropped === 1 && server.clients === 0);
    assert.deepEqual(reasons, ["does not read"]);
  });

  test("the client with the largest buffer is dropped when the total is over the limit", async (t) => {
    const bounds = { unsentBytesMax: 8_000_000, heldBytesMax: 4_000_000 };
    const { server, open, reasons } = await serve(t, protocol, bounds);
    const modest = await open();
    await open(...times(20, get("large")));
    await until(() => server.counters.clientsCrowdedOut === 1);
    assert.deepEqual(reasons, ["total client buffer limit exceeded"]);
    await send(modest, get("login"));
    assert.deepEqual(await readToEnd(modest), ["login"]);
  });

  test("a long pipeline does not keep another client waiting for its end", async (t) => {
    const { server, open, has } = await serve(t, protocol);
    const [greedy, modest] = [await open(), await open()];
    await until(() => server.clients === 2);
    void send(greedy, ...times(2_000, get("none")), set("last", ""));
    void send(modest, set("modest", ""));
    await until(() => has("modest"));
    assert.equal(has("last"), false);
    await until(() => has("last"));
  });
}

for (const [name, protocol] of Object.entries({ native, redis })) {
  describe(`the ${name} socket`, () => {
    earlyClosing(protocol);
    slowAndGreedy(protocol);
  });
}

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync } from "node:fs";
import { createServer, type Server, Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { reportError } from "../../../src/cli/output/report-error.ts";
import {
  type Client,
  connect,
  createClient,
  SessioncastError,
} from "../../../src/client/connect.ts";
import type { Connection, Encode } from "../../../src/client/connection.ts";
import { PendingRequests } from "../../../src/client/pending-requests.ts";
import { startServer } from "../../../src/local/native/server.ts";
import { Verb } from "../../../src/local/protocol/messages.ts";
import { OutputBuffer } from "../../../src/local/protocol/output-buffer.ts";
import { decodeNilReply } from "../../../src/local/protocol/reply-codec.ts";
import { encodeFlat } from "../../../src/local/protocol/request-encoder.ts";
import { clientVersions, type Versions } from "../../../src/local/protocol/versions.ts";
import { catchThrown } from "../../support/catch-thrown.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { frameOf, greetingFrame } from "../../support/client/raw-client.ts";
import { scriptedService } from "../../support/client/scripted-service.ts";
import { limits } from "../../support/limits.ts";
import { TestProcess } from "../../support/processes/test-process.ts";

const hour = 3_600_000;

function refusal(code: string) {
  return (error: unknown) => error instanceof SessioncastError && error.code === code;
}

const unavailable = refusal("SESSIONCAST_UNAVAILABLE");

/** A sidecar that answers as the test says, or not at all. */
async function serveRaw(t: TestContext, onChunk: (socket: Socket) => void) {
  const path = socketPathFor(t);
  const sockets = new Set<Socket>();
  const server: Server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {});
    socket.on("data", () => onChunk(socket));
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { path, sockets };
}

function isServerSide(socket: Socket): boolean {
  return "server" in socket && socket.server !== null;
}

/** An idle client does not keep the process alive, which is too early for a test that listens. */
function stayAlive(t: TestContext): void {
  const timer = setInterval(() => {}, hour);
  t.after(() => clearInterval(timer));
}

function clientFor(t: TestContext, socket: string, timeoutMs = hour): Client {
  const client = createClient({ socket, timeoutMs });
  t.after(() => client.close());
  return client;
}

test("a socket permission error is not reported as a missing sidecar", async (t) => {
  const { path } = await serveFake(t);
  chmodSync(path, 0);
  // Root may use whatever there is.
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid?.(54_321);
  const error = await connect({ socket: path, timeoutMs: 1_000 }).catch((reason) => reason);
  if (isRoot) process.seteuid?.(0);
  assert.ok(unavailable(error), String(error));
  const remedy = "Add the user to the group of the socket and its directory";
  assert.equal(error.message, `this user may not use the socket ${path}. ${remedy}`);
  const written = t.mock.method(process.stderr, "write", () => true);
  assert.equal(reportError(error), 1);
  written.mock.restore();
  const [text] = written.mock.calls[0]?.arguments ?? [];
  assert.match(
    String(text),
    /socket \S+\. Run this with sudo.* group .*\(SESSIONCAST_UNAVAILABLE\)/,
  );
});

test("without a sidecar everything rejects at once, long before the timeout", async (t) => {
  const path = socketPathFor(t);
  await assert.rejects(connect({ socket: path, timeoutMs: hour }), unavailable);
  const client = clientFor(t, path);
  await assert.rejects(client.get("s-1"), unavailable);
  await assert.rejects(client.create("s-1", {}), unavailable);
  await assert.rejects(client.ping(), unavailable);
});

test("a sidecar that does not greet before the timeout counts as unavailable", async (t) => {
  const { path } = await serveRaw(t, () => {});
  await assert.rejects(connect({ socket: path, timeoutMs: 20 }), unavailable);
  await assert.rejects(clientFor(t, path, 20).get("s-1"), (error: unknown) => {
    return unavailable(error) || refusal("SESSIONCAST_TIMEOUT")(error);
  });
});

test("after a break, the next sidecar's greeting is awaited beyond the timeout", async (t) => {
  const { path, sockets } = await serveRaw(t, (socket) => {
    if (sockets.size === 1) socket.end(greetingFrame());
  });
  const client = clientFor(t, path, 500);
  stayAlive(t);
  await Promise.all([client.ready(), once(client, "disconnect")]);
  const ready = client.ready();
  // A client that has met no sidecar begins later, and gives up at the usual time.
  await assert.rejects(connect({ socket: path, timeoutMs: 600 }), unavailable);
  for (const socket of sockets) if (socket.writable) socket.write(greetingFrame());
  await ready;
});

test("an unanswered request times out, and the connection stays open", async (t) => {
  let chunks = 0;
  const { path } = await serveRaw(t, (socket) => {
    chunks += 1;
    if (chunks === 1) socket.write(greetingFrame());
    // The late answer to the request that timed out comes with that to the next.
    if (chunks === 3) socket.write(Buffer.concat([frameOf([3, 0, 1]), frameOf([4, 0, 2])]));
  });
  const client = await connect({ socket: path, timeoutMs: 500 });
  t.after(() => client.close());
  await assert.rejects(client.count(), refusal("SESSIONCAST_TIMEOUT"));
  assert.equal(await client.count(), 2);
});

test("a request that timed out is forgotten", async () => {
  let emptied = 0;
  const pending = new PendingRequests(
    1,
    () => {
      emptied += 1;
    },
    () => {},
  );
  pending.start();
  const ids: number[] = [];
  const outcomes = [1, 2, 3].map(() => {
    return new Promise((_, reject) => {
      ids.push(
        pending.add(
          () => assert.fail(),
          () => assert.fail(),
          reject,
        ),
      );
    });
  });
  const keepAlive = setInterval(() => {}, hour);
  for (const outcome of outcomes) await assert.rejects(outcome, refusal("SESSIONCAST_TIMEOUT"));
  clearInterval(keepAlive);
  assert.equal(new Set(ids).size, 3);
  assert.equal(pending.size, 0);
  assert.equal(emptied, 1);
  for (const id of ids) assert.equal(pending.take(id), undefined);
});

test("a disconnect rejects requests in flight and notifies listeners", async (t) => {
  stayAlive(t);
  const { path, sockets } = await serveRaw(t, (socket) => {
    if (socket.bytesWritten === 0) socket.write(greetingFrame());
    else socket.destroy();
  });
  const client = await connect({ socket: path, timeoutMs: hour });
  t.after(() => client.close());
  const disconnected = once(client, "disconnect");
  const requests = await Promise.allSettled([client.get("s-1"), client.ping(), client.count()]);
  for (const request of requests) {
    assert.ok(request.status === "rejected" && unavailable(request.reason));
  }
  await disconnected;
  assert.ok(sockets.size >= 1);
});

test("the client reconnects after a disconnect", async (t) => {
  stayAlive(t);
  const first = await serveFake(t);
  const client = await connect({ socket: first.path, timeoutMs: hour });
  t.after(() => client.close());
  const disconnected = once(client, "disconnect");
  await first.server.close();
  await disconnected;
  await assert.rejects(client.ping(), unavailable);
  const connected = once(client, "connect");
  await serveFake(t, { path: first.path });
  await connected;
  await client.ping();
});

test("a request does not wait for the back-off", async (t) => {
  const path = socketPathFor(t);
  const client = clientFor(t, path);
  for (let attempt = 0; attempt < 10; attempt++) await assert.rejects(client.ping(), unavailable);
  await serveFake(t, { path });
  await client.ping();
});

test("a lazy client emits connection events only after its first attempt", async (t) => {
  const path = socketPathFor(t);
  const client = clientFor(t, path);
  const events: string[] = [];
  client.on("connect", () => events.push("connect"));
  client.on("disconnect", () => events.push("disconnect"));
  await assert.rejects(client.ping(), unavailable);
  await assert.rejects(client.ping(), unavailable);
  assert.deepEqual(events, ["disconnect"]);
  await serveFake(t, { path });
  await client.ping();
  assert.deepEqual(events, ["disconnect", "connect"]);
  await client.close();
  assert.deepEqual(events, ["disconnect", "connect", "disconnect"]);
});

test("a listener that throws does not break the connection", async (t) => {
  const { path, server } = await serveFake(t);
  const client = clientFor(t, path);
  const { thrown, restore } = catchThrown();
  t.after(restore);
  const fail = (text: string) => () => {
    throw new Error(text);
  };
  client.on("connect", fail("connect"));
  client.on("disconnect", fail("disconnect"));
  // In the same read as the answer to the greeting come those to the requests.
  await Promise.all(Array.from({ length: 20 }, () => client.ping()));
  assert.equal(server.counters.connections, 1);
  await client.close();
  assert.deepEqual(thrown.map(String), ["Error: connect", "Error: disconnect"]);
});

test("close rejects pending and later requests, and is idempotent", async (t) => {
  const { path } = await serveFake(t);
  const client = await connect({ socket: path, timeoutMs: hour });
  const inFlight = client.get("s-1");
  assert.equal(client.close(), client.close());
  await assert.rejects(inFlight, refusal("SESSIONCAST_CLOSED"));
  await assert.rejects(client.get("s-1"), refusal("SESSIONCAST_CLOSED"));
  await assert.rejects(client.ready(), refusal("SESSIONCAST_CLOSED"));
  await client.close();
});

test("requests of one turn are sent in one write, even before the client has connected", async (t) => {
  const { path } = await serveFake(t);
  const client = clientFor(t, path);
  const write = t.mock.method(Socket.prototype, "write");
  // The reports of the test runner leave through a socket as well, and so do the replies.
  const writes = () =>
    write.mock.calls.filter(({ this: socket }) => {
      return socket !== process.stdout && socket instanceof Socket && !isServerSide(socket);
    }).length;
  await Promise.all(Array.from({ length: 20 }, () => client.ping()));
  // The greeting, and right behind it all the rest.
  assert.equal(writes(), 2);
  // The first of all leaves at once, and the others follow it.
  const { clientRequestsPerWrite } = limits;
  await Promise.all(Array.from({ length: clientRequestsPerWrite }, () => client.ping()));
  assert.equal(writes(), 4);
  await Promise.all(Array.from({ length: clientRequestsPerWrite + 2 }, () => client.ping()));
  assert.equal(writes(), 7);
  const both = [client.ping(), client.ping()];
  assert.equal(writes(), 8);
  await Promise.all(both);
  assert.equal(writes(), 9);
});

test("an app's fake timers keep no request back, even if they precede the import", async (t) => {
  const { path } = await serveFake(t);
  t.mock.timers.enable({ apis: ["setImmediate"] });
  const late = await import(`../../../src/client/connection.ts?${"late"}`);
  const connection: Connection = new late.Connection({ path, timeoutMs: hour });
  t.after(() => connection.close());
  await connection.ready();
  const encode: Encode = (writer, id) => encodeFlat(writer, id, Verb.ping);
  await Promise.all([1, 2].map(() => connection.request(encode, decodeNilReply)));
});

test("close sends the requests that have waited for their write", async (t) => {
  const { path } = await serveFake(t);
  const client = await connect({ socket: path, timeoutMs: hour });
  const sendTo = t.mock.method(OutputBuffer.prototype, "sendTo");
  const destroys = Promise.allSettled([client.destroy("s-1"), client.destroy("s-2")]);
  assert.equal(sendTo.mock.callCount(), 1);
  void client.close();
  assert.equal(sendTo.mock.callCount(), 2);
  await destroys;
});

test("a protocol mismatch is distinguished from a missing sidecar", async (t) => {
  const refusing = await serveRaw(t, (socket) => {
    socket.end(frameOf([1, 1, "SESSIONCAST_PROTOCOL", "this sidecar speaks version 2"]));
  });
  const expected = refusal("SESSIONCAST_PROTOCOL");
  await assert.rejects(connect({ socket: refusing.path, timeoutMs: hour }), expected);
  await assert.rejects(clientFor(t, refusing.path).get("s-1"), expected);
  const babbling = await serveRaw(t, (socket) => socket.write("220 smtp.example.org ESMTP\r\n"));
  await assert.rejects(connect({ socket: babbling.path, timeoutMs: hour }), expected);
});

test("client and sidecar speak a version that both know", async (t) => {
  const { highest } = clientVersions;
  const { path } = await serveFake(t, { versions: { lowest: 1, highest: highest + 3 } });
  const client = await connect({ socket: path, timeoutMs: hour });
  t.after(() => client.close());
  assert.equal((await client.hello()).protocol, highest);
});

const strangers: [string, (own: Versions) => Versions, string][] = [
  ["newer", ({ highest }) => ({ lowest: highest + 1, highest: highest + 2 }), "client"],
  ["older", ({ lowest }) => ({ lowest: 1, highest: lowest - 1 }), "sidecar"],
];

for (const [what, versionsOf, side] of strangers) {
  test(`the client suggests a remedy for a sidecar that is only ${what}`, async (t) => {
    const { path } = await serveFake(t, { versions: versionsOf(clientVersions) });
    const refused = (error: unknown) =>
      refusal("SESSIONCAST_PROTOCOL")(error) &&
      /the sidecar speaks .+, the client .+: /.test(String(error)) &&
      String(error).endsWith(`upgrade the ${side}`);
    await assert.rejects(connect({ socket: path, timeoutMs: hour }), refused);
    await assert.rejects(clientFor(t, path).get("s-1"), refused);
  });
}

test("the client rejects a sidecar that chooses a version it did not offer", async (t) => {
  const { lowest, highest } = clientVersions;
  for (const chosen of [lowest - 1, highest + 1, "2", undefined]) {
    const { path } = await serveRaw(t, (socket) => {
      if (socket.bytesWritten === 0) socket.write(greetingFrame(chosen ?? null));
      else assert.fail("a request was sent");
    });
    await assert.rejects(clientFor(t, path).count(), refusal("SESSIONCAST_PROTOCOL"));
  }
});

test("a malformed reply rejects its request", async (t) => {
  const { path } = await serveRaw(t, (socket) => {
    if (socket.bytesWritten === 0) socket.write(greetingFrame());
    else socket.write(frameOf([3, 0, "twelve"]));
  });
  const client = await connect({ socket: path, timeoutMs: hour });
  t.after(() => client.close());
  await assert.rejects(client.count(), refusal("SESSIONCAST_PROTOCOL"));
});

test("a client over the connection limit gets the reason", async (t) => {
  const { path } = await serveFake(t, { clientsMax: 0 });
  await assert.rejects(connect({ socket: path, timeoutMs: hour }), /limit of connections/);
});

test("the client's send buffer is bounded when the sidecar does not read", async (t) => {
  const { path } = await serveRaw(t, (socket) => {
    socket.pause();
    socket.write(greetingFrame());
  });
  const client = await connect({ socket: path, timeoutMs: hour });
  const large = Buffer.alloc(1_000_000);
  const writes = Array.from({ length: 100 }, (_, index) => client.set(`s-${index}`, { large }));
  const rejected = await Promise.any(
    writes.map((write) => write.then(() => assert.fail(), String)),
  );
  assert.match(rejected, /is not reading requests fast enough/);
  await client.close();
  const outcomes = await Promise.allSettled(writes);
  assert.ok(outcomes.every((outcome) => outcome.status === "rejected"));
});

test("an invalid timeout is rejected at once", () => {
  for (const timeoutMs of [0, -1, Number.NaN, Number.POSITIVE_INFINITY]) {
    assert.throws(() => createClient({ timeoutMs }), refusal("SESSIONCAST_INVALID"));
  }
});

const endings: [string, string][] = [
  ["with an open connection", `await (await connect({ socket, timeoutMs: 60_000 })).ping();`],
  [
    "while it tries to reconnect",
    `await createClient({ socket: socket + "x" }).ping().catch(() => {});`,
  ],
  ["without ever using its client", `createClient({ socket });`],
];

for (const [what, script] of endings) {
  test(`a process ends by itself ${what}`, async (t) => {
    const { path } = await serveFake(t);
    const module = new URL("../../../src/client/connect.ts", import.meta.url).href;
    const source = `
      import { connect, createClient } from ${JSON.stringify(module)};
      const socket = ${JSON.stringify(path)};
      ${script}
      process.stdout.write("done");`;
    const app = TestProcess.spawn([process.execPath, "--input-type=module", "-e", source]);
    t.after(() => app.stop());
    assert.deepEqual([await app.ended, app.output], [0, "done"]);
  });
}

test("a process stays alive until its requests are answered", async (t) => {
  const path = socketPathFor(t);
  const service = scriptedService();
  const server = await startServer({ path, service });
  t.after(() => server.close());
  const module = new URL("../../../src/client/connect.ts", import.meta.url).href;
  const source = `
    import { createClient } from ${JSON.stringify(module)};
    void createClient({ socket: ${JSON.stringify(path)}, timeoutMs: 60_000 }).create("s-1", { a: 1 });`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source]);
  const [exitCode] = await once(child, "exit");
  assert.equal(exitCode, 0);
  assert.deepEqual(service.calls, ["create"]);
});

test("the first request does not time out because the app blocked its own process", async (t) => {
  const { path } = await serveFake(t);
  const timeoutMs = 1000;
  const client = createClient({ socket: path, timeoutMs });
  t.after(() => client.close());
  const reading = client.get("s-1");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, timeoutMs + 50);
  assert.equal(await reading, undefined);
});

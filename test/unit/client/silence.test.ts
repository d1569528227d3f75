import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Unpackr } from "msgpackr";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { connect, createClient } from "../../../src/client/connect.ts";
import { limits as localLimits } from "../../../src/local/limits.ts";
import { FrameSplitter } from "../../../src/local/protocol/framing.ts";
import { storesFeature, Verb } from "../../../src/local/protocol/messages.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { frameOf, greetingFrame } from "../../support/client/raw-client.ts";
import { limits } from "../../support/limits.ts";
import { until } from "../../support/until.ts";

const timedOut = { code: "SESSIONCAST_TIMEOUT" };
const timeoutMs = limits.fetchMsMax + 100;
const unpackr = new Unpackr({ useRecords: false });

type Frame = [requestId: number, verb: number];
type Answer = (socket: Socket, frame: Frame, connection: number) => void;

/** Takes whatever comes and answers as the test says; tells which verbs came. */
async function serveSome(t: TestContext, answer: Answer) {
  const path = socketPathFor(t);
  const verbs: number[] = [];
  let connections = 0;
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    connections += 1;
    const connection = connections;
    const splitter = new FrameSplitter(limits.localFrameBytesMax);
    sockets.add(socket);
    socket.on("error", () => {});
    socket.on("data", (chunk: Buffer) => {
      splitter.feed(chunk);
      while (splitter.next()) {
        const { buffer, start, end } = splitter;
        const frame = unpackr.unpack(buffer.subarray(start, end)) as Frame;
        verbs.push(frame[1]);
        answer(socket, frame, connection);
      }
    });
  });
  await new Promise<void>((resolve) => server.listen(path, resolve));
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return { path, verbs, connections: () => connections };
}

function greet(socket: Socket, [, verb]: Frame): void {
  if (verb === Verb.hello) socket.write(greetingFrame());
}

/** Returns the function that lets time pass for the client. */
function stopClock(t: TestContext) {
  let nowMs = Math.ceil(performance.now());
  t.mock.method(performance, "now", () => nowMs);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  return async (ms: number) => {
    nowMs += ms;
    t.mock.timers.tick(ms);
    // The verdict comes after what may lie in the socket was read.
    for (let turns = 0; turns < 2; turns++) await setImmediate();
  };
}

test("the client stops sending to a hung sidecar, and notifies the app [slow]", async (t) => {
  const { path, verbs, connections } = await serveSome(t, (socket, frame, connection) => {
    if (connection === 1) greet(socket, frame);
  });
  const client = await connect({ socket: path, timeoutMs });
  t.after(() => client.close());
  const disconnected = once(client, "disconnect");
  const first = client.create("s", { a: 1 }, { ack: "local" });
  const rejects = assert.rejects(first, timedOut);
  await until(() => verbs.includes(Verb.create));
  let isSettled = false;
  const second = client.touch("s").finally(() => {
    isSettled = true;
  });
  const both = Promise.all([rejects, assert.rejects(second, timedOut)]);
  await disconnected;
  await setImmediate();
  assert.equal(isSettled, true, "what waits is given up with the connection");
  await both;
  for (let count = 0; count < 2; count++) await assert.rejects(client.set("s", { a: 2 }));
  assert.ok(connections() > 1);
  const other = verbs.filter((verb) => verb !== Verb.hello);
  assert.deepEqual(other, [Verb.create, Verb.touch]);
});

test("the client reconnects to a hung sidecar that resumes", async (t) => {
  const { path } = await serveSome(t, (socket, frame, connection) => {
    greet(socket, frame);
    if (connection > 1 && frame[1] === Verb.count) socket.write(frameOf([frame[0], 0, 5]));
  });
  const client = await connect({ socket: path, timeoutMs });
  t.after(() => client.close());
  const connected = once(client, "connect");
  await assert.rejects(client.count(), timedOut);
  const alive = setInterval(() => {}, 3_600_000);
  t.after(() => clearInterval(alive));
  await connected;
  assert.equal(await client.count(), 5);
});

test("one timeout does not mark a sidecar as hung if it answers other requests", async (t) => {
  const { path, connections } = await serveSome(t, (socket, frame) => {
    greet(socket, frame);
    if (frame[1] === Verb.ping) socket.write(frameOf([frame[0], 0, null]));
  });
  const client = await connect({ socket: path, timeoutMs });
  t.after(() => client.close());
  const count = assert.rejects(client.count(), timedOut);
  await client.ping();
  await count;
  await client.ping();
  assert.equal(connections(), 1);
});

test("a sidecar is not marked as hung while it may be waiting for its peers", async (t) => {
  const { path, verbs, connections } = await serveSome(t, (socket, frame) => {
    greet(socket, frame);
    if (frame[1] === Verb.ping) socket.write(frameOf([frame[0], 0, null]));
  });
  const wait = stopClock(t);
  const client = await connect({ socket: path, timeoutMs: limits.fetchMsMax / 2 });
  t.after(() => client.close());
  const count = assert.rejects(client.count(), timedOut);
  await until(() => verbs.includes(Verb.count));
  await wait(limits.fetchMsMax - 1);
  await count;
  await client.ping();
  assert.equal(connections(), 1);
});

for (const isAnswering of [true, false]) {
  const outcome = isAnswering ? "outlasts the timeout" : "times out";
  test(`a write that waits for peers ${outcome} if the sidecar is ${isAnswering ? "alive" : "silent"}`, async (t) => {
    let confirm = () => {};
    const { path, verbs } = await serveSome(t, (socket, frame) => {
      greet(socket, frame);
      const reply = (result: unknown) => socket.write(frameOf([frame[0], 0, result]));
      if (frame[1] === Verb.destroy) confirm = () => reply([true, 0, 0, 2]);
      if (frame[1] === Verb.ping && isAnswering) reply(null);
    });
    const wait = stopClock(t);
    const client = await connect({ socket: path, timeoutMs });
    t.after(() => client.close());
    const write = client.destroy("s").catch((error) => error.code);
    await until(() => verbs.includes(Verb.destroy));
    await wait(timeoutMs / limits.pingsPerTimeout);
    await until(() => verbs.includes(Verb.ping));
    await wait(0);
    await wait(timeoutMs - timeoutMs / limits.pingsPerTimeout);
    // This is how long a sidecar may wait behind a large session.
    if (isAnswering) await wait(limits.confirmMsMax);
    confirm();
    const confirmed = { applied: true, stamp: undefined, confirmations: 2 };
    assert.deepEqual(await write, isAnswering ? confirmed : timedOut.code);
  });
}

test("a call by owner outlasts the timeout while it waits for its turn", async (t) => {
  const replies: (() => void)[] = [];
  const { path, verbs } = await serveSome(t, (socket, frame) => {
    greet(socket, frame);
    const reply = (result: unknown) => socket.write(frameOf([frame[0], 0, result]));
    if (frame[1] === Verb.destroyAll) replies.push(() => reply([0, 0, 0, true]));
    if (frame[1] === Verb.list) replies.push(() => reply([[], ""]));
    if (frame[1] === Verb.ping) reply(null);
  });
  const wait = stopClock(t);
  const client = await connect({ socket: path, timeoutMs });
  t.after(() => client.close());
  const owner = "ada";
  const calls = [client.destroyAll({ owner, ack: "local" }), client.list({ owner })];
  const outcomes = Promise.allSettled(calls);
  await until(() => verbs.includes(Verb.list));
  await wait(1);
  await client.ping();
  await wait(2 * timeoutMs);
  for (const reply of replies) reply();
  assert.deepEqual(
    (await outcomes).map(({ status }) => status),
    ["fulfilled", "fulfilled"],
  );
});

/** A client whose reads a starting sidecar holds. Time passes in steps, with each ping answered. */
async function heldReads(t: TestContext) {
  const replies: (() => void)[] = [];
  const sidecar = { isAlive: true };
  const { path, verbs, connections } = await serveSome(t, (socket, [id, verb]) => {
    const reply = (result: unknown) => socket.write(frameOf([id, 0, result]));
    if (verb === Verb.hello) socket.write(greetingFrame(undefined, "joining"));
    if (verb === Verb.get) replies.push(() => reply(null));
    if (verb === Verb.count) replies.push(() => reply(0));
    if (verb === Verb.list) replies.push(() => reply([[], ""]));
    if (verb === Verb.ping && sidecar.isAlive) reply(null);
  });
  const wait = stopClock(t);
  const client = await connect({ socket: path });
  t.after(() => client.close());
  const pass = async (ms: number) => {
    const stepMs = limits.clientTimeoutMsDefault / limits.pingsPerTimeout;
    for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
      await wait(stepMs);
      for (let turns = 0; turns < 4; turns++) await wait(0);
    }
  };
  const read = async () => {
    const calls = [client.get("s"), client.count(), client.list()];
    const outcomes = calls.map((call) => call.then(() => "done").catch(({ code }) => code));
    await until(() => verbs.includes(Verb.list));
    return { outcomes: Promise.all(outcomes) };
  };
  const answer = () => {
    for (const reply of replies) reply();
  };
  return { sidecar, pass, read, answer, connections };
}

for (const idleMs of [0, 1_000]) {
  test(`reads from ${idleMs} ms after the greeting outwait the hold of a starting sidecar`, async (t) => {
    const { pass, read, answer, connections } = await heldReads(t);
    await pass(idleMs);
    const { outcomes } = await read();
    await pass(localLimits.startHoldMs + limits.fetchMsMax - idleMs);
    answer();
    assert.deepEqual(await outcomes, ["done", "done", "done"]);
    assert.equal(connections(), 1);
  });
}

for (const cause of ["the starting sidecar is silent", "the hold is over"]) {
  test(`reads time out as usual if ${cause}`, async (t) => {
    const { sidecar, pass, read, answer } = await heldReads(t);
    if (cause === "the hold is over") await pass(limits.heldReadMsMax);
    else sidecar.isAlive = false;
    const { outcomes } = await read();
    await pass(limits.clientTimeoutMsDefault);
    answer();
    assert.deepEqual(await outcomes, Array(3).fill(timedOut.code));
  });
}

test("the default timeout is at most one second", async (t) => {
  const { path, verbs } = await serveSome(t, greet);
  assert.ok(limits.clientTimeoutMsDefault <= 1_000);
  const wait = stopClock(t);
  const client = createClient({ socket: path });
  t.after(() => client.close());
  const outcomes: unknown[] = [];
  const ask = () => client.count().catch(({ code }) => outcomes.push(code));
  const first = ask();
  await until(() => verbs.includes(Verb.count));
  await wait(limits.clientTimeoutMsDefault - 1);
  assert.deepEqual(outcomes, []);
  await wait(1);
  assert.deepEqual(outcomes, ["SESSIONCAST_TIMEOUT"]);
  await first;
});

for (const timeoutMs of [undefined, 5_000]) {
  const then = timeoutMs ? "waits again, if the app has set one" : "fails at once until it is over";
  test(`a store outwaits a stall, and after its timeout ${then}`, async (t) => {
    let held: (() => void)[] | undefined;
    const { path } = await serveSome(t, (socket, [id, verb]) => {
      const greeting = greetingFrame(undefined, "ready", [storesFeature]);
      const miss = frameOf([id, 0, [null, false]]);
      const other = verb === Verb.load ? miss : frameOf([id, 0, null]);
      const reply = () => socket.write(verb === Verb.hello ? greeting : other);
      if (held) held.push(reply);
      else reply();
    });
    const resume = () => {
      for (const reply of held ?? []) reply();
      held = undefined;
    };
    const wait = stopClock(t);
    const store = new SessioncastStore({ socket: path, timeoutMs });
    t.after(() => store.close());
    const get = () => store.get("s").catch(({ code }: { code: string }) => code);
    await store.client.ready();
    held = [];
    const late = get();
    await wait(4_999);
    resume();
    assert.equal(await late, null);

    held = [];
    const first = get();
    await wait(5_000);
    assert.equal(await first, "SESSIONCAST_TIMEOUT");
    const second = get();
    await wait(0);
    resume();
    assert.equal(await second, timeoutMs ? null : "SESSIONCAST_UNAVAILABLE");
    await store.client.ready();
    assert.equal(await get(), null);
  });
}

test("a store waits for the sidecar of --persist, whose socket is gone during a restart", async (t) => {
  const path = join(socketPathFor(t), "../project.sock");
  const wait = stopClock(t);
  const store = new SessioncastStore({ socket: path });
  t.after(() => store.close());
  const session = store.get("s").catch((error: unknown) => error);
  await wait(1_000);
  await serveFake(t, { path });
  await wait(1_000);
  assert.equal(await session, null);
});

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { connect, createClient, type SessionEvent } from "../../../src/client/connect.ts";
import { startServer } from "../../../src/local/native/server.ts";
import { EventKind } from "../../../src/local/protocol/messages.ts";
import { catchThrown } from "../../support/catch-thrown.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { frameOf, RawClient } from "../../support/client/raw-client.ts";
import { limits } from "../../support/limits.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { until } from "../../support/until.ts";

async function connected(t: TestContext) {
  const fake = await serveFake(t);
  const client = await connect({ socket: fake.path, timeoutMs: 60_000 });
  t.after(() => client.close());
  const events: SessionEvent[] = [];
  const listener = (event: SessionEvent) => events.push(event);
  return { ...fake, client, events, listener };
}

test("a watch reports changes to sessions under its prefix from any client", async (t) => {
  const { client, service, events, listener } = await connected(t);
  const watch = await client.watch({ prefix: "app:" }, listener);
  await client.create("app:1", { a: 1 });
  await client.create("other:1", { a: 1 });
  await client.patch("app:1", { set: { a: 2 } });
  await client.destroy("app:1");
  for (const change of ["created", "touched", "evicted", "expired"] as const) {
    service.tell("app:2", change);
  }
  await until(() => events.length === 5);
  assert.deepEqual(
    events.map(({ type, id }) => `${type} ${id}`),
    ["created app:1", "changed app:1", "destroyed app:1", "created app:2", "expired app:2"],
  );
  await watch.close();
  await watch.close();
  await client.create("app:3", {});
  await client.ping();
  assert.equal(events.length, 5);
  assert.equal(service.isObserved, false);
});

test("several watches of one client are independent", async (t) => {
  const { client, events, listener } = await connected(t);
  const all: SessionEvent[] = [];
  await client.watch({}, (event) => all.push(event));
  await client.watch({ prefix: "a" }, listener);
  await client.create("a-1", {});
  await client.create("b-1", {});
  await until(() => all.length === 2);
  assert.deepEqual(
    events.map(({ id }) => id),
    ["a-1"],
  );
});

test("a connection watches a bounded number of valid prefixes, with or without a sidecar", async (t) => {
  const absent = createClient({ socket: socketPathFor(t) });
  t.after(() => absent.close());
  const invalid = { code: "SESSIONCAST_INVALID" };
  for (const client of [(await connected(t)).client, absent]) {
    const watch = (prefix: string) => client.watch({ prefix }, () => {});
    await assert.rejects(watch("x".repeat(limits.sessionIdBytesMax + 1)), invalid);
    const first = await watch("0");
    for (let count = 1; count < limits.watchesPerClientMax; count++) await watch(`${count}`);
    await assert.rejects(watch("more"), invalid);
    await first.close();
    await watch("more");
  }
});

test("any number of watches may have one prefix, and each ends by itself", async (t) => {
  const { client, service, events, listener } = await connected(t);
  const count = 2 * limits.watchesPerClientMax;
  const start = () => client.watch({ prefix: "app:" }, listener);
  const [first, ...others] = await Promise.all(Array.from({ length: count }, start));
  await first?.close();
  await client.create("app:1", {});
  await client.ping();
  assert.equal(events.length, count - 1);
  await Promise.all(others.map((watch) => watch.close()));
  assert.equal(service.isObserved, false);
});

test("a watch may begin before the sidecar runs, and first reports that events may be missing", async (t) => {
  const path = socketPathFor(t);
  const client = createClient({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  const types: string[] = [];
  await client.watch({}, ({ type }) => types.push(type));
  await (await client.watch({ prefix: "s" }, () => types.push("of a closed watch"))).close();
  await serveFake(t, { path });
  await until(() => types.length > 0);
  await client.create("s", {});
  await client.ping();
  assert.deepEqual(types, ["missed", "created"]);
});

test("a watch resumes after a disconnect, and reports that events may be missing", async (t) => {
  const { client, server, service, path, events, listener } = await connected(t);
  const alive = setInterval(() => {}, 3_600_000);
  t.after(() => clearInterval(alive));
  await client.watch({}, listener);
  await server.close();
  const second = await startServer({ path, service });
  t.after(() => second.close());
  await until(() => events.length === 1);
  assert.deepEqual(events, [{ type: "missed", id: "" }]);
  await client.create("s", {});
  await until(() => events.length === 2);
  assert.deepEqual(events[1], { type: "created", id: "s" });
});

test("a watcher that does not read is told that it missed events", async (t) => {
  const { path, service, server } = await serveFake(t, { unsentBytesMax: 50_000 });
  const raw = await RawClient.greet(t, path);
  await raw.ask([2, 14, ""]);
  await raw.ask([3, 3, "large", { a: Buffer.alloc(100_000) }, null, null]);
  await raw.reply();
  raw.socket.pause();
  raw.send(...Array.from({ length: 50 }, (_, index) => frameOf([index + 10, 2, "large"])));
  await until(() => service.calls.filter((call) => call === "get").length > 2);
  for (let count = 0; count < limits.eventsPerTurnMax + 5; count++) service.tell("s", "changed");
  raw.socket.resume();
  const kinds: unknown[] = [];
  for (let replies = 0; replies < 50;) {
    const [, status, content] = (await raw.reply()) as [number, number, unknown[][]];
    if (status === 0) replies += 1;
    else kinds.push(...content.map(([kind]) => kind));
  }
  if (kinds.length === 0) {
    const [, , content] = (await raw.reply()) as [number, number, unknown[][]];
    kinds.push(...content.map(([kind]) => kind));
  }
  assert.equal(kinds[0], EventKind.missed);
  assert.equal(server.counters.eventsMissed, 1);
  assert.ok(kinds.length < 10);
});

test("a listener that throws does not break the connection", async (t) => {
  const { client } = await connected(t);
  const { thrown, restore } = catchThrown();
  await client.watch({}, () => {
    throw new Error("of the app");
  });
  await client.create("s", {});
  await until(() => thrown.length === 1);
  restore();
  await client.ping();
});

test("a watch started before the client connects reports later events", async (t) => {
  const { path, service } = await serveFake(t);
  const client = createClient({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  const events: SessionEvent[] = [];
  await client.watch({}, (event) => events.push(event));
  service.tell("s", "created");
  await until(() => events.some(({ type }) => type === "created"));
});

test("any number of events in one turn is split into frames that a client accepts [slow]", async (t) => {
  const { client, service, events, listener } = await connected(t);
  const count = 20_000;
  const id = (index: number) => `${"x".repeat(240)}${index}`;
  await client.watch({}, listener);
  for (let index = 0; index < count; index++) service.tell(id(index), "expired");
  await until(() => events.length === count);
  assert.equal(events.at(-1)?.id, id(count - 1));
});

test("a watch keeps the process alive until it is closed, even without a sidecar", async (t) => {
  const { path, service, server } = await serveFake(t);
  const module = new URL("../../../src/client/connect.ts", import.meta.url).href;
  const source = `
    import { connect } from ${JSON.stringify(module)};
    const client = await connect({ socket: ${JSON.stringify(path)}, timeoutMs: 60_000 });
    client.on("disconnect", () => process.stdout.write("alone "));
    const watch = await client.watch({}, ({ type }) => {
      process.stdout.write(type);
      void watch.close();
    });
    process.stdout.write("watching ");`;
  const app = TestProcess.spawn([process.execPath, "--input-type=module", "-e", source]);
  t.after(() => app.stop());
  const has = (text: string) => app.until(() => app.output.includes(text), text);
  await has("watching");
  await server.close();
  await has("alone");
  const second = await startServer({ path, service });
  t.after(() => second.close());
  assert.deepEqual([await app.ended, app.output], [0, "watching alone missed"]);
});

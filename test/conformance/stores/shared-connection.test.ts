/** Stores share one connection, and each behaves as if it had its own. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { createClient } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { frameworks } from "../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { eventually } from "../../support/until.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc");

async function openSidecar(t: TestContext) {
  const { path, server } = await serveFake(t);
  const options = { socket: path, timeoutMs: 60_000 };
  const open = (more = {}) => {
    const store = new SessioncastStore({ ...options, ...more });
    t.after(() => store.close());
    return store;
  };
  return { server, options, open, connections: () => server.connections.count };
}

function afterCollection(condition: () => boolean, what: string): Promise<void> {
  return eventually(() => {
    collectGarbage();
    return condition();
  }, what);
}

test("the stores of all frameworks use one connection, which the last one closes", async (t) => {
  const { options, connections } = await openSidecar(t);
  const stores = [...frameworks, ...webFrameworks].map((framework, at) =>
    framework.openStore({ ...options, prefix: `${at}:`, tokenPrefix: `${at}:token:` }),
  );
  for (const store of stores) {
    await Promise.all(stores.slice(stores.indexOf(store)).map(({ client }) => client.ping()));
    assert.equal(connections(), 1);
    await store.close();
    await assert.rejects(store.client.ping(), { code: "SESSIONCAST_CLOSED" });
  }
  await eventually(() => connections() === 0, "the connection is closed");
});

test("stores with other connection options have connections of their own", async (t) => {
  const { open, connections } = await openSidecar(t);
  const others = [{}, { timeoutMs: 50_000 }, { nearCache: { maxCount: 1, maxBytes: "1MB" } }];
  for (const more of others) await open(more).client.ping();
  assert.equal(connections(), others.length);
});

test("closing one store's client ends its watches, and leaves the other stores alone", async (t) => {
  const { open } = await openSidecar(t);
  const [closed, kept] = [open(), open()];
  const seen: string[] = [];
  await closed.client.watch({}, ({ id }) => seen.push(`closed ${id}`));
  await kept.client.watch({}, ({ id }) => seen.push(`kept ${id}`));
  kept.on("disconnect", () => seen.push("kept disconnect"));
  closed.client.on("disconnect", () => seen.push("closed disconnect"));
  const pending = kept.set("first", { cookie: {} });
  await closed.client.close();
  await pending;
  await eventually(() => seen.includes("kept first"), "the other watch reports");
  assert.deepEqual(seen, ["closed disconnect", "kept first"]);
});

test("a module with a watch may be loaded again and again, but a closed store cannot watch", async (t) => {
  const { open } = await openSidecar(t);
  const [loads, seen] = [25, new Set<number>()];
  for (let load = 0; load < loads; load++) await open().client.watch({}, () => seen.add(load));
  await open().set("id", { cookie: {} });
  await eventually(() => seen.size === loads, "each watch reports");
  const { client } = open();
  await client.close();
  await assert.rejects(
    client.watch({}, () => {}),
    { code: "SESSIONCAST_CLOSED" },
  );
});

test("a store that joins an open connection emits its events too", async (t) => {
  const { open, server } = await openSidecar(t);
  await open().client.ping();
  const later = open();
  await once(later, "connect");
  await Promise.all([once(later, "disconnect"), server.close()]);
});

test("stores that the app drops hold no connection, and no listener of its client [slow]", async (t) => {
  const { options, connections } = await openSidecar(t);
  const client = createClient(options);
  t.after(() => client.close());
  const dropped: WeakRef<object>[] = [];
  const serve = async (given: object) => {
    const store = new SessioncastStore(given).on("disconnect", () => {});
    dropped.push(new WeakRef(store));
    await store.set("id", { cookie: {} });
  };
  for (let page = 0; page < 50; page++) await Promise.all([serve(options), serve({ client })]);
  assert(connections() <= 2 && client.listenerCount("connect") <= 1);
  await afterCollection(() => dropped.every((store) => !store.deref()), "the stores are garbage");
  await afterCollection(() => connections() === 1, "only the app's own client is connected");
  await afterCollection(() => client.eventNames().length === 0, "the client has no listeners");
});

test("a watch goes on when the app has dropped its store [slow]", async (t) => {
  const { options, open } = await openSidecar(t);
  const seen: string[] = [];
  const start = async () => {
    const store = new SessioncastStore(options);
    return [new WeakRef(store), await store.client.watch({}, ({ id }) => seen.push(id))] as const;
  };
  const [store, watch] = await start();
  t.after(() => watch.close());
  await afterCollection(() => !store.deref(), "the store is garbage");
  await open({ timeoutMs: 50_000 }).set("id", { cookie: {} });
  await eventually(() => seen.includes("id"), "the watch reports");
});

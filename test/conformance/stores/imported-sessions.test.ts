/** The stores beside keys of Redis clients. cluster/frameworks has the real `import`. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { storeMarkName, stringName } from "../../../src/base/stored-names.ts";
import { SessioncastError } from "../../../src/client/connect.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const owner = ({ user }: { user?: string }) => user;
const imported = { [stringName]: JSON.stringify({ cookie: {}, user: "ada" }) };

async function open(t: TestContext, options: object = {}): Promise<SessioncastStore> {
  const { sockets } = await virtualSidecars(t);
  const store = new SessioncastStore({ socket: sockets[0], timeoutMs: 60_000, ...options });
  t.after(() => store.close());
  return store;
}

for (const options of [{ merge: true }, { owner }]) {
  test(`a slow save undoes no logout that keeps an imported id, with ${Object.keys(options)}`, async (t) => {
    const store = await open(t, { prefix: "sess:", importedDatabase: 0, ...options });
    await store.client.create("sess:a", imported);
    const [slow, logout] = [await store.get("a"), await store.get("a")];
    delete logout.user;
    await store.set("a", logout);
    await store.set("a", Object.assign(slow, { cart: "tea" }));
    assert.equal((await store.get("a")).user, undefined);
  });
}

test("destroyAll ends the sessions that connect-redis has stored in the sidecar", async (t) => {
  const store = await open(t, { prefix: "sess:", importedDatabase: 0, owner });
  await store.client.create("sess:a", imported);
  await store.destroyAll("ada");
  assert.equal(await store.get("a"), null);
});

for (const [prefix, db] of [
  ["shop:", 0],
  ["shop:", 2],
  ["", 0],
] as const) {
  test(`an upgrade changes no login under "${prefix}" after an earlier import of database ${db}`, async (t) => {
    const store = await open(t, { prefix, client: { sendCommand() {}, options: { db } } });
    // A store of 0.7.0 has taken these keys for empty sessions, and has saved into two of them.
    const saved = { ...imported, ...(prefix && { [storeMarkName]: prefix }) };
    const records = { unused: imported, out: saved, again: { ...saved, user: "bob" } };
    const users = [];
    for (const [id, attributes] of Object.entries(records)) {
      await store.client.create(prefix + id, attributes);
      users.push((await store.get(id))?.user);
    }
    assert.deepEqual(users, [undefined, undefined, "bob"]);
    assert.deepEqual((await store.all()).map(owner).filter(Boolean), ["bob"]);
    await store.clear();
    assert.equal(await store.get("again"), null);
  });
}

test("a logout can be repeated while the backing store cannot tell of an import", async (t) => {
  const store = await open(t);
  await store.set("a", { cookie: {} });
  t.mock.method(store.client, "get", async () => {
    throw new SessioncastError("SESSIONCAST_UNAVAILABLE", "the backing store has not answered");
  });
  await store.destroy("a");
  await assert.doesNotReject(store.destroy("a"));
});

test("a later import adds nothing to a session that a store of 0.7.0 has saved", async (t) => {
  const store = await open(t, { prefix: "shop:", importedDatabase: 0 });
  await store.client.create("shop:out", { ...imported, [storeMarkName]: "shop:" });
  assert.equal((await store.get("out")).user, undefined);
});

test("a session that a store has read needs neither the import's mark nor the option", async (t) => {
  const store = await open(t, { prefix: "shop:", importedDatabase: 0, owner });
  await store.client.create("shop:a", imported);
  const [session, parallel] = await Promise.all([store.get("a"), store.get("a")]);
  assert.deepEqual(Object.keys(parallel).sort(), ["cookie", "user"]);
  await store.touch("a", session);
  const later = new SessioncastStore({ client: store.client, prefix: "shop:", owner });
  assert.deepEqual([(await later.get("a"))?.user, await later.ids()], ["ada", ["a"]]);
  assert.equal((await later.destroyAll("ada")).count, 1);
});

test("length lists no keys under the empty prefix, unless some were imported", async (t) => {
  const store = await open(t, { prefix: "" });
  await store.set("a", { cookie: {} });
  const list = t.mock.method(store.client, "list");
  assert.deepEqual([await store.length(), list.mock.callCount()], [1, 0]);
});

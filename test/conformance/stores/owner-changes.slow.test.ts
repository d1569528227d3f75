/** A login may keep the id. The saves of the previous user must never end up in the next one's session. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { ownerMarkOf } from "../../../src/adapters/engine/owner-marks.ts";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  type Framework,
  frameworks,
  type Routes,
  type Site,
  shown,
} from "../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const owner = ({ user }: { user?: string }) => user;
const bobWithoutCode = { user: "bob", hasCode: false };

const routes: Routes = async (path, session, gate) => {
  const [, action = "", value] = path.split("/");
  if (path.endsWith("/slowly")) await gate.pass();
  if (action === "password") Object.assign(session.data(), { user: value, hasCode: false });
  if (action === "document") session.data().user = { id: value, toJSON: () => ({ _id: value }) };
  if (action === "code") session.data().hasCode = true;
  if (action === "put") session.data()[String(value)] = 1;
  if (action === "fail")
    Object.assign(session.data(), { user: undefined, large: "x".repeat(8_400_000) });
  if (action === "steps") {
    Object.assign(session.data(), { user: value, hasCode: false });
    await session.save();
    await gate.pass();
    session.data().hasCode = true;
  }
  if (action === "forget") delete session.data().user;
  return shown(session.data());
};

async function openSites(t: TestContext, framework: Framework, options: StoreOptions) {
  const { sockets, cluster, pass } = await virtualSidecars(t);
  const stores = sockets.map((socket) =>
    framework.openStore({ socket, timeoutMs: 60_000, ...options }),
  );
  t.after(() => Promise.all(stores.map((store) => store.close())));
  const [a, b] = (await Promise.all(
    stores.map((store) => framework.serve(t, store, { routes })),
  )) as [Site, Site];
  const jar = new CookieJar();
  const visit = async (site: Site, path: string) => {
    const { status, body } = await jar.visit(site.origin + path);
    assert.equal(status, 200, path);
    return body;
  };
  /** Begins a request that has loaded its session. Returns a function that lets it save. */
  const begin = async (site: Site, path: string) => {
    const [arrival, response] = [site.gate.arrival(), visit(site, `${path}/slowly`)];
    await arrival;
    return () => {
      site.gate.release();
      return response;
    };
  };
  const show = () =>
    Promise.all(
      [a, b].map(({ origin }) =>
        jar
          .copy()
          .visit(`${origin}/show`)
          .then(({ body }) => body),
      ),
    );
  return { a, b, visit, begin, show, cluster, pass, stores, jar };
}

const all = [...frameworks, ...webFrameworks];
/** The other frameworks merge through the same code as one of these. */
const merging = all.filter(({ name }) => /^(?:express|koa|standard|@fastify.session$)/.test(name));

for (const [framework, merge] of [
  ...all.map((each) => [each, false] as const),
  ...merging.map((each) => [each, true] as const),
]) {
  const name = merge ? `${framework.name} with merge` : framework.name;
  const open = (t: TestContext, options: StoreOptions = {}) =>
    openSites(t, framework, { owner, merge, ...options });
  const ofBoth = merge && { two: 1 };
  for (const first of ["/password/ada", "/put/guest"]) {
    test(`${name}: a second factor after ${first} does not pass to the next user, in either order`, async (t) => {
      const { a, b, visit, begin, show } = await open(t);
      const kept = first === "/put/guest" ? { guest: 1 } : {};
      await visit(a, first);
      for (const other of [a, b]) {
        const endCode = await begin(a, "/code");
        await visit(other, "/password/bob");
        await endCode();
        const [seen, elsewhere] = await show();
        assert.deepEqual(elsewhere, seen);
        assert.deepEqual({ ...kept, ...Object(seen) }, { ...kept, ...bobWithoutCode });
        await visit(a, "/password/ada");
        const endLogin = await begin(a, "/password/bob");
        await visit(other, "/code");
        await endLogin();
        for (const each of await show()) assert.equal(Object(each).hasCode, false);
        await visit(a, "/password/ada");
      }
    });
  }

  test(`${name}: a slow request does not bring back a user whom the app has removed`, async (t) => {
    const { a, b, visit, begin, show, stores } = await open(t);
    await visit(a, "/password/ada");
    const endCode = await begin(a, "/code");
    await visit(b, "/forget");
    await endCode();
    assert.deepEqual(await show(), [{ hasCode: false }, { hasCode: false }]);
    assert.deepEqual((await stores[0]?.client.list({ owner: "ada" }))?.sessions, []);
  });

  test(`${name}: saves of two users on both sides of a partition are not mixed`, async (t) => {
    const { a, b, visit, show, cluster, pass } = await open(t, {
      consistency: "local",
    });
    await visit(a, "/password/ada");
    pass(100);
    cluster.linked = () => false;
    pass(30_000);
    await visit(b, "/password/bob");
    pass(100);
    await visit(a, "/code");
    cluster.linked = () => true;
    pass(10_000);
    const later = merge ? {} : { user: "ada", hasCode: true };
    assert.deepEqual(await show(), [later, later]);
  });

  test(`${name}: a login wins against a save that another node has accepted before it knew`, async (t) => {
    const { a, b, visit, show, cluster, pass, stores } = await open(t);
    await visit(a, "/password/ada");
    const [ofA, ofB] = stores.map((store) => store.client);
    assert(ofA && ofB);
    const [{ id = "" } = {}] = (await ofA.list({ owner: "ada" })).sessions;
    const ofAda = { ...(await ofA.get(id))?.attributes, hasCode: true };
    const set = ofB.set.bind(ofB);
    t.mock.method(ofB, "set").mock.mockImplementationOnce(async (_id, values, options) => {
      cluster.linked = () => false;
      const result = await set(id, values, { ...options, ack: "local" });
      pass(5);
      if (!merge) await ofA.set(id, ofAda, { owner: "ada", ack: "local" });
      else
        await ofA.patch(id, { set: { [ownerMarkOf("ada")]: true, hasCode: true }, ack: "local" });
      cluster.linked = () => true;
      pass(10_000);
      return result;
    });
    await visit(b, "/password/bob");
    assert.deepEqual(await show(), [bobWithoutCode, bobWithoutCode]);
  });

  test(`${name}: a read waits until a login has overwritten the save that crossed it`, async (t) => {
    const { a, visit, stores } = await open(t);
    await visit(a, "/password/bob");
    const client = stores[0]?.client;
    assert(client);
    const [{ id = "" } = {}] = (await client.list({ owner: "bob" })).sessions;
    const stored = await client.get(id);
    const attributes = { ...stored?.attributes, hasCode: true, "sessioncast.savedBy:": true };
    t.mock
      .method(client, "get")
      .mock.mockImplementationOnce(async () => ({ ...stored, attributes }) as never);
    assert.deepEqual(await visit(a, "/show"), bobWithoutCode);
  });

  for (const form of [(id?: string) => id, String]) {
    test(`${name}: a user keeps the session if JSON makes the owner ${typeof form(undefined)}`, async (t) => {
      const { a, b, visit, stores } = await open(t, {
        owner: ({ user }) => user && form(user.id),
      });
      for (const path of ["/document/bob", "/document/ada", "/show", "/put/one"])
        await visit(a, path);
      assert.deepEqual(await visit(b, "/show"), { user: { _id: "ada" }, one: 1 });
      assert.equal((await stores[0]?.destroyAll("ada"))?.count, 1);
    });
  }

  test(`${name}: the saves of one user are stored, also after a change of the user`, async (t) => {
    const { a, b, visit, begin, show } = await open(t);
    for (const user of ["ada", "bob"]) await visit(a, `/password/${user}`);
    const end = await begin(a, "/put/one");
    await visit(b, "/put/two");
    await end();
    assert.deepEqual((await show())[1], { ...bobWithoutCode, one: 1, ...ofBoth });
  });

  test(`${name}: a session from before the owner option is saved, and its logout holds`, async (t) => {
    const { a, b, visit, begin, show, stores } = await open(t);
    const client = stores[0]?.client;
    assert(client);
    const forgetOwner = async () => {
      const [{ id = "" } = {}] = (await client.list({ owner: "ada" })).sessions;
      const unset = Object.keys((await client.get(id))?.attributes ?? {}).filter((key) =>
        key.includes("savedBy"),
      );
      await client.patch(id, { owner: null, unset, ack: "all" });
    };
    await visit(a, "/password/ada");
    await forgetOwner();
    const endPut = await begin(a, "/put/one");
    await visit(b, "/put/two");
    await endPut();
    assert.deepEqual((await show())[0], { user: "ada", hasCode: false, one: 1, ...ofBoth });
    for (const [slow, quick] of [
      ["/code", "/forget"],
      ["/forget", "/code"],
    ] as const) {
      await visit(a, "/password/ada");
      await forgetOwner();
      const end = await begin(a, slow);
      await visit(b, quick);
      await end();
      assert.equal(Object((await show())[0]).user, undefined, slow);
    }
  });

  test(`${name}: a login's later save does not pass to the user whom it had replaced`, async (t) => {
    const { a, b, visit, show } = await open(t);
    await visit(a, "/password/ada");
    const [arrival, steps] = [a.gate.arrival(), visit(a, "/steps/bob")];
    await arrival;
    await visit(b, "/password/ada");
    a.gate.release();
    await steps;
    assert.deepEqual((await show())[0], { user: "ada", hasCode: false });
  });

  test(`${name}: destroyAll finds a session whose logout has failed`, async (t) => {
    const { a, visit, stores, jar } = await open(t);
    await visit(a, "/password/ada");
    assert.equal((await jar.copy().visit(`${a.origin}/fail`)).status, 500);
    assert.equal((await stores[0]?.destroyAll("ada"))?.count, 1);
  });

  test(`${name}: a save does not start an expired session again`, async (t) => {
    const { a, visit, begin, show, pass, stores } = await open(t);
    await visit(a, "/password/ada");
    const [client, end] = [stores[0]?.client, await begin(a, "/code")];
    for (const { id } of (await client?.list())?.sessions ?? [])
      await client?.touch(id, { idleMs: 10, ack: "all" });
    pass(20);
    await end();
    assert.deepEqual(await show(), [{}, {}]);
  });

  test(`${name}: a logout that follows a login is not overwritten as if it had crossed it`, async (t) => {
    const { a, b, visit, show, stores } = await open(t);
    await visit(a, "/password/ada");
    const client = stores[0]?.client;
    assert(client);
    const set = client.set.bind(client);
    t.mock.method(client, "set").mock.mockImplementationOnce(async (...given) => {
      const result = await set(...given);
      await visit(b, "/forget");
      return result;
    });
    await visit(a, "/password/bob");
    assert.equal(Object((await show())[0]).user, undefined);
  });

  test(`${name}: without owner, a save removes a guessed owner, and keeps a named one`, async (t) => {
    const { a, visit, stores } = await open(t, { owner: undefined });
    await visit(a, "/password/ada");
    const client = stores[0]?.client;
    assert(client);
    const [{ id = "" } = {}] = (await client.list()).sessions;
    const ownerAfter = async (path: string) => {
      await visit(a, path);
      const stored = await client.get(id);
      return [stored?.owner, Object.keys(stored?.attributes ?? {}).includes(ownerMarkOf("ada"))];
    };
    assert.deepEqual(await ownerAfter("/show"), [undefined, false]);
    await client.patch(id, { owner: "ada", set: { [ownerMarkOf("ada")]: "guess" } });
    assert.deepEqual(await ownerAfter("/show"), ["ada", true]);
    assert.deepEqual(await ownerAfter("/put/one"), [undefined, false]);
    await client.patch(id, { owner: "42", set: { [ownerMarkOf("ada")]: "guess" } });
    assert.deepEqual(await ownerAfter("/put/two"), ["42", false]);
  });
}

for (const framework of all) {
  const { name } = framework;

  test(`${name}: without owner the last save wins whole, and a read overwrites nothing`, async (t) => {
    const { a, b, visit, begin, show } = await openSites(t, framework, {});
    await visit(a, "/password/ada");
    const endCode = await begin(a, "/code");
    await visit(b, "/password/bob");
    await endCode();
    assert.deepEqual((await show())[1], { user: "ada", hasCode: true });
    const endRead = await begin(a, "/show");
    await visit(b, "/password/bob");
    await endRead();
    assert.deepEqual(await show(), [bobWithoutCode, bobWithoutCode]);
  });

  test(`${name}: without owner, destroyAll rejects, and that of another app spares the session`, async (t) => {
    const { a, visit, show, stores } = await openSites(t, framework, {});
    await visit(a, "/password/bob");
    const refusal = { code: "SESSIONCAST_INVALID", message: /such as owner: \(session\) =>/ };
    await assert.rejects(stores[1]?.destroyAll("bob") as never, refusal);
    await framework.openStore({ client: stores[1]?.client, owner }).destroyAll("bob");
    assert.deepEqual(await show(), [bobWithoutCode, bobWithoutCode]);
  });
}

test("Koa: a new id that the app does not await leaves the browser free", async (t) => {
  const framework = frameworks.find(({ name }) => name === "koa-session") as Framework;
  const store = framework.openStore({
    socket: (await virtualSidecars(t)).sockets[0],
    timeoutMs: 60_000,
  });
  t.after(() => store.close());
  let renewed: Promise<unknown> | undefined;
  const { origin } = await framework.serve(t, store, {
    async routes(path, session, gate) {
      if (path === "/renew") renewed = session.regenerate().catch(() => {});
      return routes(path, session, gate);
    },
  });
  const jar = new CookieJar();
  for (const path of ["/password/ada", "/renew"]) await jar.visit(origin + path);
  await renewed;
  await jar.visit(`${origin}/put/token`);
  assert.deepEqual((await jar.visit(`${origin}/show`)).body, { token: 1 });
});

import assert from "node:assert/strict";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import express, { type Express, type Request, type Response } from "express";
import session, { type CookieOptions, type SessionOptions } from "express-session";
import {
  SessioncastStore,
  type SessioncastStoreOptions,
  type StoredSession,
} from "../../../src/adapters/express.ts";
import { createClient } from "../../../src/client/connect.ts";
import { startServer } from "../../../src/local/native/server.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import {
  lifeMs,
  type ScriptedService,
  scriptedService,
} from "../../support/client/scripted-service.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";
import { limits } from "../../support/limits.ts";

/** What the app keeps in its sessions. */
interface Visitor {
  user?: string;
  visits?: number;
  seen?: string[];
}

/** Longer than a busy machine makes anybody wait; only a hang takes as long. */
const timeoutMs = 60_000;
const maxAge = 60_000;

interface Site {
  readonly store: SessioncastStore;
  readonly service: ScriptedService;
  /** Requests like a browser: keeps the cookie. */
  visit(path: string): Promise<{ status: number; body: string; cookie: string }>;
  forgetCookie(): void;
}

function visitor(request: Request): Visitor {
  return request.session as Visitor;
}

function routes(app: Express): void {
  const body = (request: Request) => {
    const { user, visits } = visitor(request);
    return { user, visits };
  };
  app.get("/login", (request, response) => {
    visitor(request).user = "ada";
    visitor(request).visits = 0;
    response.json(body(request));
  });
  app.get("/read", (request, response) => void response.json(body(request)));
  app.get("/see", (request, response) => {
    const { seen = [] } = visitor(request);
    seen.push(`page-${seen.length}`);
    visitor(request).seen = seen;
    response.json(seen);
  });
  app.get("/visit", (request, response) => {
    visitor(request).visits = (visitor(request).visits ?? 0) + 1;
    response.json(body(request));
  });
  app.get("/remember", (request, response) => {
    request.session.cookie.maxAge = 10 * maxAge;
    visitor(request).user = "ada";
    response.json(body(request));
  });
  app.get("/regenerate", (request, response) => {
    const before = request.sessionID;
    request.session.regenerate((error) => {
      if (error) throw error;
      visitor(request).user = "grace";
      response.json({ ...body(request), changed: request.sessionID !== before });
    });
  });
  app.get("/logout", (request, response) => {
    request.session.destroy((error) => response.json({ error: error ?? null }));
  });
  app.get("/reload", (request, response) => {
    visitor(request).user = "nobody";
    request.session.reload((error) => response.json({ ...body(request), error: error ?? null }));
  });
  app.get("/unset", (request, response) => {
    Reflect.deleteProperty(request, "session");
    response.json({});
  });
  app.get("/has-session", (request, response) => {
    response.json({ has: request.session !== undefined });
  });
}

async function serveSite(
  t: TestContext,
  options: {
    readonly cookie?: CookieOptions;
    readonly session?: Partial<SessionOptions>;
    readonly store?: SessioncastStoreOptions;
  } = {},
): Promise<Site> {
  const { path, service } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs, ...options.store });
  t.after(() => store.close());
  const app = express();
  app.use(
    session({
      store,
      secret: "of the test",
      resave: false,
      saveUninitialized: false,
      cookie: options.cookie ?? { maxAge },
      ...options.session,
    }),
  );
  routes(app);
  app.use((error: Error, _request: Request, response: Response, _next: () => void) => {
    response.status(500).json({ failed: error.message });
  });
  const listening = app.listen(0, "127.0.0.1");
  t.after(() => {
    listening.close();
    listening.closeAllConnections();
  });
  await once(listening, "listening");
  const { port } = listening.address() as AddressInfo;
  let cookie = "";
  return {
    store,
    service,
    forgetCookie() {
      cookie = "";
    },
    async visit(target) {
      const response = await fetch(`http://127.0.0.1:${port}${target}`, { headers: { cookie } });
      const received = response.headers.get("set-cookie") ?? "";
      if (received !== "") cookie = received.split(";")[0] ?? "";
      return { status: response.status, body: await response.text(), cookie: received };
    },
  };
}

/** Time passes for the sidecar and for the app, and for nobody else. */
function clockOf(t: TestContext, { service }: Site): (ms: number) => void {
  t.mock.timers.enable({ apis: ["Date"], now: service.nowMs });
  return (ms) => {
    service.nowMs += ms;
    t.mock.timers.tick(ms);
  };
}

/** Calls a method that calls back. */
function ask<T>(work: (callback: (error?: unknown, result?: T) => void) => void) {
  return new Promise<T | undefined>((resolve, reject) => {
    work((error, result) => {
      if (error) reject(error);
      else resolve(result);
    });
  });
}

function storeOf(t: TestContext, options: SessioncastStoreOptions) {
  const store = new SessioncastStore({ timeoutMs, ...options });
  t.after(() => store.close());
  return {
    store,
    get: (id: string) => ask<StoredSession | null>((done) => store.get(id, done)),
    set: (id: string, data: object) => ask((done) => store.set(id, data, done)),
    touch: (id: string, data: object) => ask((done) => store.touch(id, data, done)),
    all: async () =>
      (await ask<(StoredSession & { id: string })[]>((done) => store.all(done))) ?? [],
    length: () => ask<number>((done) => store.length(done)),
    clear: () => ask((done) => store.clear(done)),
  };
}

/** The store looks whether an import may have left another copy of the session. */
const markReads = ["get", "get"];

test("a login is stored, changed and read back [slow]", async (t) => {
  const site = await serveSite(t);
  assert.equal((await site.visit("/read")).body, "{}");
  assert.equal(site.service.count(), 0);
  const login = await site.visit("/login");
  assert.match(login.cookie, /^connect\.sid=/);
  assert.equal(site.service.count(), 1);
  assert.equal((await site.visit("/visit")).body, '{"user":"ada","visits":1}');
  assert.equal((await site.visit("/visit")).body, '{"user":"ada","visits":2}');
  assert.equal((await site.visit("/read")).body, '{"user":"ada","visits":2}');
  assert.equal((await site.visit("/reload")).body, '{"user":"ada","visits":2,"error":null}');
  site.forgetCookie();
  assert.equal((await site.visit("/read")).body, "{}");
});

test("a read touches the session without writing, and extends its life", async (t) => {
  const site = await serveSite(t);
  const pass = clockOf(t, site);
  await site.visit("/login");
  pass(maxAge - 10_000);
  site.service.calls.length = 0;
  await site.visit("/read");
  assert.deepEqual(site.service.calls, ["get", "touch"]);
  pass(maxAge - 10_000);
  assert.equal((await site.visit("/read")).body, '{"user":"ada","visits":0}');
});

test("an unused session expires at the exact millisecond", async (t) => {
  const site = await serveSite(t, { cookie: { maxAge: 1_234 } });
  const pass = clockOf(t, site);
  await site.visit("/login");
  pass(lifeMs(1_234) - 1);
  assert.equal((await site.visit("/read")).body, '{"user":"ada","visits":0}');
  pass(lifeMs(1_234));
  assert.equal((await site.visit("/read")).body, "{}");
  pass(limits.expirySlotMs);
  assert.equal(site.service.count(), 0);
});

test("regenerate gives a new id, and the old session is gone", async (t) => {
  const site = await serveSite(t);
  await site.visit("/login");
  const old =
    site.service.list({ prefix: "", owner: undefined, limit: 10, cursor: "" }).sessions[0]?.id ??
    "";
  const { body } = await site.visit("/regenerate");
  assert.equal(body, '{"user":"grace","changed":true}');
  assert.equal((await site.visit("/read")).body, '{"user":"grace"}');
  assert.equal(site.service.get(old), undefined);
  assert.equal(site.service.count(), 1);
});

test("logout destroys the session", async (t) => {
  const site = await serveSite(t);
  await site.visit("/login");
  assert.equal((await site.visit("/logout")).body, '{"error":null}');
  assert.equal(site.service.count(), 0);
  assert.equal((await site.visit("/read")).body, "{}");
});

test("a session with a browser-session cookie expires after an idle day", async (t) => {
  const site = await serveSite(t, { cookie: {} });
  const pass = clockOf(t, site);
  await site.visit("/login");
  const day = 86_400_000;
  for (let days = 0; days < 2; days += 1) {
    pass(lifeMs(day) - 1_000);
    assert.equal((await site.visit("/read")).body, '{"user":"ada","visits":0}');
  }
  pass(lifeMs(day));
  assert.equal((await site.visit("/read")).body, "{}");
});

test("with resave a request that changed nothing writes nothing, and unset destroys", async (t) => {
  const site = await serveSite(t, { session: { unset: "destroy", resave: true } });
  // A renewal is skipped only just after the last one, so the clock stands still.
  clockOf(t, site);
  await site.visit("/login");
  // The first response shows that the cookie is not repeated.
  await site.visit("/read");
  site.service.calls.length = 0;
  await site.visit("/read");
  await site.visit("/unset");
  assert.deepEqual(site.service.calls, ["get", "get", "logOut"]);
  assert.equal(site.service.count(), 0);
});

test("a longer lifetime applies from the session's next use", async (t) => {
  const site = await serveSite(t);
  const pass = clockOf(t, site);
  await site.visit("/login");
  await site.visit("/remember");
  for (let uses = 0; uses < 3; uses += 1) {
    pass(9 * maxAge);
    assert.equal((await site.visit("/read")).body, '{"user":"ada","visits":0}');
  }
  pass(11 * maxAge);
  assert.equal((await site.visit("/read")).body, "{}");
});

test("an id that the app generates again holds a new session, not the old one", async (t) => {
  const site = await serveSite(t, { session: { genid: () => "of-the-app" } });
  await site.visit("/login");
  await site.visit("/logout");
  site.forgetCookie();
  await site.visit("/login");
  assert.equal((await site.visit("/read")).body, '{"user":"ada","visits":0}');
  await site.store.client.patch("of-the-app", { set: { visits: 7, secret: "of ada" } });
  site.forgetCookie();
  await site.visit("/login");
  const stored = await site.store.client.get("of-the-app");
  const names = ["cookie", "user", "visits"];
  assert.deepEqual(Object.keys(stored?.attributes ?? {}).sort(), names);
  assert.equal(stored?.attributes.visits, 0);
});

test("several session() middlewares stay separate while sharing one client", async (t) => {
  const { path, service } = await serveFake(t);
  const client = createClient({ socket: path, timeoutMs });
  t.after(() => client.close());
  const app = express();
  for (const name of ["shop", "admin"]) {
    const store = new SessioncastStore({ client, prefix: `${name}:` });
    const options = { secret: name, resave: false, saveUninitialized: false, name };
    app.use(`/${name}`, session({ ...options, store }));
  }
  app.use((request, response) => {
    visitor(request).visits = (visitor(request).visits ?? 0) + 1;
    response.json(visitor(request).visits);
  });
  const listening = app.listen(0, "127.0.0.1");
  t.after(() => listening.close());
  await once(listening, "listening");
  const origin = `http://127.0.0.1:${(listening.address() as AddressInfo).port}`;
  const jar = new CookieJar();
  for (const visits of [1, 2]) {
    for (const name of ["shop", "admin"]) {
      assert.equal((await jar.visit(`${origin}/${name}`)).body, visits);
    }
  }
  const { sessions } = service.list({ prefix: "", owner: undefined, limit: 10, cursor: "" });
  assert.deepEqual(sessions.map(({ id }) => id.split(":")[0]).sort(), ["admin", "shop"]);
});

test("another program's attribute with a reserved session name survives a merge", async (t) => {
  const site = await serveSite(t, { store: { merge: true } });
  const { client } = site.store;
  await client.create("s-1", { save: "a file", visits: 1, cookie: {} });
  const loaded = await ask<session.Session & Visitor>((done) => site.store.load("s-1", done));
  assert(loaded);
  loaded.visits = 2;
  await ask((done) => site.store.set("s-1", loaded, done));
  const { cookie, ...stored } = (await client.get("s-1"))?.attributes ?? {};
  assert.deepEqual(stored, { save: "a file", visits: 2 });
});

test("set accepts the names of session methods, like express-session's own store", async (t) => {
  const { path } = await serveFake(t);
  const { get, set } = storeOf(t, { socket: path });
  const data = { cookie: {}, id: "s-1", user: "ada", reload: "a page", toString: 1 };
  await set("s-1", { ...data, save() {}, touch: () => {} });
  assert.deepEqual(await get("s-1"), data);
  await set("s-2", { cookie: {}, save: "a file" });
  assert.deepEqual(await get("s-2"), { cookie: {}, save: "a file" });
});

test("with merge, set patches if the session object came from get, and replaces otherwise", async (t) => {
  const { path, service } = await serveFake(t);
  const { get, set } = storeOf(t, { socket: path, merge: true });
  await set("s-1", { cookie: {}, user: "ada" });
  const found = (await get("s-1")) ?? {};
  await set("s-1", { cookie: {}, cart: "book" });
  await set("s-1", Object.assign(found, { visits: 1 }));
  assert.deepEqual(await get("s-1"), { cookie: {}, cart: "book", visits: 1 });
  assert.deepEqual(service.calls, [
    "create",
    ...markReads,
    "get",
    // The object may be a copy of a session that `logout --all` has ended since, so the store asks.
    "get",
    "create",
    "update",
    ...markReads,
    "patch",
    "get",
  ]);
});

test("the request's next save resends the changes of a failed save", async (t) => {
  const path = socketPathFor(t);
  const service = scriptedService();
  const first = await startServer({ path, service });
  const { store, get, set } = storeOf(t, { socket: path });
  await set("s-1", { cookie: {}, user: "ada", coupon: "half" });
  const loaded = await get("s-1");
  assert(loaded);
  loaded.user = "grace";
  delete loaded.coupon;
  await first.close();
  await assert.rejects(set("s-1", loaded), { code: "SESSIONCAST_UNAVAILABLE" });
  const second = await startServer({ path, service });
  t.after(() => second.close());
  await store.client.ready();
  await set("s-1", loaded);
  assert.deepEqual(await get("s-1"), { cookie: {}, user: "grace" });
});

test("sessions are JSON, as in other stores", async (t) => {
  const { path } = await serveFake(t);
  const { get, set } = storeOf(t, { socket: path });
  const expires = new Date(Date.now() + maxAge);
  const data = {
    cookie: { originalMaxAge: maxAge, expires, httpOnly: true, path: "/" },
    at: new Date(0),
    map: new Map([["a", 1]]),
    nested: { list: [1, undefined, { none: undefined }] },
    gone: undefined,
  };
  await set("s-1", data);
  assert.deepEqual(await get("s-1"), JSON.parse(JSON.stringify(data)));
  assert.equal(await get("s-2"), null);
  const isNamed = { code: "SESSIONCAST_INVALID", message: /"big"/ };
  await assert.rejects(set("s-3", { ...data, big: 10n }), isNamed);
});

test("saving an expired session stores nothing, and removes the stored one", async (t) => {
  const { path, service } = await serveFake(t);
  const { set, touch } = storeOf(t, { socket: path });
  const ending = (inMs: number) => ({ cookie: { expires: new Date(Date.now() + inMs) } });
  await set("s-1", ending(maxAge));
  await set("s-2", ending(maxAge));
  await set("s-3", ending(-1));
  assert.equal(service.count(), 2);
  await set("s-1", ending(-1));
  await touch("s-2", ending(-1));
  assert.equal(service.count(), 0);
});

test("a destroyed, cleared or expired id starts a new session", async (t) => {
  const { path } = await serveFake(t);
  const { store, get, set, clear } = storeOf(t, { socket: path });
  const ends = {
    destroy: (id: string) => ask((done) => store.destroy(id, done)),
    clear,
    expiry: (id: string) => set(id, { cookie: { expires: new Date(Date.now() - 1) } }),
  };
  for (const [id, end] of Object.entries(ends)) {
    await set(id, { cookie: {}, user: "ada" });
    const before = (await get(id)) ?? {};
    await end(id);
    // Who had loaded it does not bring it back.
    await set(id, Object.assign(before, { cart: "book" }));
    assert.equal(await get(id), null, id);
    await set(id, { cookie: {}, user: "bob" });
    assert.deepEqual(await get(id), { cookie: {}, user: "bob" }, id);
  }
});

test("a skipped touch still calls back, and always asynchronously", async (t) => {
  const { path, service } = await serveFake(t);
  const { store, set, touch } = storeOf(t, { socket: path });
  const session = { cookie: { originalMaxAge: maxAge, expires: new Date(Date.now() + maxAge) } };
  await set("s-1", session);
  service.calls.length = 0;
  await touch("s-1", session);
  let isReturned = false;
  const answered = new Promise<boolean>((resolve) => {
    store.touch("s-1", session, () => resolve(isReturned));
  });
  isReturned = true;
  assert.equal(await answered, true);
  assert.deepEqual(service.calls, []);
});

test("touch neither creates nor overwrites", async (t) => {
  const { path, service } = await serveFake(t);
  const { get, set, touch } = storeOf(t, { socket: path });
  const later = { cookie: { expires: new Date(Date.now() + 10 * maxAge) }, user: "eve" };
  await touch("s-1", later);
  assert.equal(service.count(), 0);
  const soon = new Date(Date.now() + maxAge);
  await set("s-1", { cookie: { originalMaxAge: maxAge, expires: soon }, user: "ada" });
  const stamp = service.get("s-1")?.stamp;
  await touch("s-1", later);
  assert.deepEqual(service.get("s-1")?.stamp, stamp);
  const found = await get("s-1");
  assert.equal(found?.user, "ada");
  // The cookie that is read back ends when the session does, not when it was stored to end.
  const { expires } = (found?.cookie ?? {}) as { expires: string };
  const endMs = new Date(expires).getTime();
  assert.ok(endMs > soon.getTime() + 8 * maxAge);
});

test("all, length and clear keep to the prefix", async (t) => {
  const { path, service } = await serveFake(t);
  const mine = storeOf(t, { socket: path, prefix: "mine:" });
  const plain = storeOf(t, { socket: path });
  assert.deepEqual(await mine.all(), []);
  await mine.set("a", { cookie: {}, user: "ada" });
  await mine.set("b", { cookie: {}, user: "bob" });
  await plain.set("other", { cookie: {}, user: "eve" });
  const found = (await mine.all()).sort((left, right) => (left.id < right.id ? -1 : 1));
  assert.deepEqual(found, [
    { id: "a", cookie: {}, user: "ada" },
    { id: "b", cookie: {}, user: "bob" },
  ]);
  assert.equal(await mine.length(), 2);
  assert.equal(await plain.length(), 1);
  await mine.clear();
  assert.equal(await mine.length(), 0);
  assert.equal(service.count(), 1);
  await plain.clear();
  assert.equal(service.count(), 0);
});

test("a store without a prefix covers only the sessions of such stores", async (t) => {
  const { path, service } = await serveFake(t);
  const { store, set, all, length, clear } = storeOf(t, { socket: path });
  const { client } = store;
  await set("own", { cookie: {}, user: "ada" });
  await set("bare", { user: "bob" });
  // This is how stores have always written their sessions.
  await client.create("stored", { cookie: {}, user: "eve" });
  await storeOf(t, { socket: path, prefix: "blog:" }).set("other", { cookie: {} });
  await client.issue({ user: "ada" }, "1h");
  await client.lock("invoice", { ttlMs: "1h" });
  await client.increment("tries", "count");
  const own = ["bare", "own", "stored"];
  assert.deepEqual([(await all()).map(({ id }) => id), await store.ids()], [own, own]);
  service.calls.length = 0;
  assert.equal(await length(), 3);
  // A read would let the sessions of a crawler count as those of returning users.
  assert.deepEqual(service.calls, markReads);
  await clear();
  assert.deepEqual([await length(), service.count()], [0, 4]);
});

test("a store ignores the sessions of a store with an overlapping prefix", async (t) => {
  const { path } = await serveFake(t);
  const [shop, other] = ["shop", "shop2"].map((prefix) => storeOf(t, { socket: path, prefix }));
  assert(shop && other);
  await shop.set("2a", { cookie: {}, user: "ada" });
  await other.set("b", { cookie: {}, user: "bob" });
  // Another program, or an older one, has not said whose it is.
  await shop.store.client.create("shopold", { cookie: {}, user: "old" });
  assert.deepEqual((await shop.all()).map(({ id }) => id).sort(), ["2a", "old"]);
  assert.deepEqual(
    (await other.all()).map(({ id }) => id),
    ["b"],
  );
  assert.deepEqual([await shop.length(), await other.length()], [2, 1]);
  assert.deepEqual(await shop.get("old"), { cookie: {}, user: "old" });
  await shop.clear();
  assert.deepEqual([await shop.length(), await other.length()], [0, 1]);
  assert.deepEqual(await other.get("b"), { cookie: {}, user: "bob" });
});

test("an unmarked session gets its prefix mark with its next change, without an extra write", async (t) => {
  const { path, service } = await serveFake(t);
  const { store, get, set } = storeOf(t, { socket: path, prefix: "shop" });
  await store.client.create("shopold", { cookie: {}, name: "old" });
  for (const name of ["ada", "ada"])
    await set("old", Object.assign((await get("old")) ?? {}, { name }));
  assert.equal((await store.client.get("shopold"))?.attributes["sessioncast.prefix"], "shop");
  assert.deepEqual(service.calls.slice(1, -1), ["get", "update", "get"]);
});

test("undecodable sessions are still counted and cleared", async (t) => {
  const { path, service } = await serveFake(t);
  const { length, clear } = storeOf(t, { socket: path, prefix: "shop" });
  const lifetime = { idleMs: undefined, absoluteMs: undefined };
  service.create("shop1", [{ name: "a", value: "\xc1" }], lifetime);
  assert.equal(await length(), 1);
  await clear();
  assert.equal(service.count(), 0);
});

test("clear and length go through all pages [slow]", async (t) => {
  const { path, service } = await serveFake(t);
  const { set, length, clear, all } = storeOf(t, { socket: path, prefix: "p:" });
  const ids = Array.from({ length: 2_500 }, (_, index) => `s-${index}`);
  await Promise.all(ids.map((id) => set(id, { cookie: {} })));
  assert.equal(await length(), 2_500);
  assert.equal((await all()).length, 2_500);
  await clear();
  assert.equal(service.count(), 0);
});

test("a session stored by another program loads without a cookie", async (t) => {
  const site = await serveSite(t);
  const client = site.store.client;
  await client.create("s-1", { user: "ada" });
  const loaded = await ask<session.Session & Visitor>((done) => site.store.load("s-1", done));
  assert.equal(loaded?.user, "ada");
  assert.equal(loaded?.id, "s-1");
  assert.equal(loaded?.cookie.path, "/");
  assert.equal(typeof loaded?.save, "function");
});

test("without a sidecar requests get an error or no session, never a hang", async (t) => {
  const path = socketPathFor(t);
  const { store, get } = storeOf(t, { socket: path, timeoutMs: 3_600_000 });
  const events: string[] = [];
  store.on("connect", () => events.push("connect"));
  store.on("disconnect", () => events.push("disconnect"));
  assert.deepEqual(events, []);
  await assert.rejects(get("s-1"), { code: "SESSIONCAST_UNAVAILABLE" });
  assert.deepEqual(events, ["disconnect"]);
  const connected = once(store, "connect");
  await serveFake(t, { path });
  assert.equal(await get("s-1"), null);
  await connected;
  assert.deepEqual(events, ["disconnect", "connect"]);
});

test("an error handler may answer a failed save after the client has left", async (t) => {
  const { store } = storeOf(t, { socket: socketPathFor(t) });
  const sessions = session({ store, secret: "secret", resave: false, saveUninitialized: false });
  const app = express().use(store.consistent(sessions));
  const leaving = new AbortController();
  app.get("/", (request, response) => {
    Object.assign(request.session, { user: "ada" });
    response.on("close", () => response.send("done"));
    leaving.abort();
  });
  const handled = new Promise<Response>((resolve) =>
    app.use((_error: unknown, _request: Request, response: Response, _next: unknown) =>
      resolve(response),
    ),
  );
  await assert.rejects(fetch(await listen(t, app), { signal: leaving.signal }));
  const response = await handled;
  assert.doesNotThrow(() => response.status(503).json({}));
});

test("disconnect and connect events reach the app, but not express-session", async (t) => {
  const site = await serveSite(t);
  await site.visit("/login");
  let heard = 0;
  site.store.on("disconnect", () => {
    heard += 1;
  });
  site.store.emit("disconnect");
  assert.equal(heard, 1);
  // Else it would serve requests without `req.session`, whatever the policy says.
  assert.equal((await site.visit("/has-session")).body, '{"has":true}');
});

test("callbacks are asynchronous, run once, are optional, and may throw", async (t) => {
  const { path } = await serveFake(t);
  const { store, get } = storeOf(t, { socket: path });
  let calls = 0;
  const thrown = new Promise((resolve) => {
    const listeners = process.listeners("uncaughtException");
    process.removeAllListeners("uncaughtException");
    process.once("uncaughtException", (error) => {
      for (const listener of listeners) process.on("uncaughtException", listener);
      resolve(error);
    });
  });
  const failure = new Error("of the app");
  store.get("s-1", () => {
    calls += 1;
    throw failure;
  });
  assert.equal(calls, 0);
  assert.equal(await thrown, failure);
  assert.equal(calls, 1);
  store.set("s-1", { cookie: {}, user: "ada" });
  store.touch("s-1", { cookie: {} });
  store.destroy("s-1");
  store.clear();
  assert.equal(await get("s-1"), null);
  assert.equal(calls, 1);
});

test("a client may be shared, and the store does not close it", async (t) => {
  const { path } = await serveFake(t);
  const client = createClient({ socket: path, timeoutMs });
  t.after(() => client.close());
  const store = new SessioncastStore({ client });
  await store.close();
  await client.ping();
  assert.equal(client.listenerCount("connect"), 0);
});

test("with a near cache a session is mutable as usual, and is read once", async (t) => {
  const nearCache = { maxCount: 100, maxBytes: 1_000_000 };
  const site = await serveSite(t, { store: { nearCache } });
  await site.visit("/login");
  await site.visit("/read");
  const gets = () => site.service.calls.filter((call) => call === "get").length;
  const before = gets();
  assert.equal((await site.visit("/read")).body, '{"user":"ada","visits":0}');
  assert.equal(gets(), before);
  for (const seen of [1, 2, 3]) {
    assert.equal(JSON.parse((await site.visit("/see")).body).length, seen);
  }
});

test("a request with a non-string sessionID saves nothing, as in express-session", async (t) => {
  const { path, service } = await serveFake(t);
  for (const isWrapped of [true, false]) {
    const { store } = storeOf(t, { socket: path });
    const sessions = session({ store, secret: "s", resave: false, saveUninitialized: false });
    const app = express().use(isWrapped ? store.consistent(sessions) : sessions);
    app.use((request, response) => {
      Object.assign(request, { sessionID: 7 });
      visitor(request).user = "ada";
      if (request.path === "/stream") response.write(" ");
      response.end("{}");
    });
    const origin = await listen(t, app);
    for (const page of ["/", "/stream"]) await new CookieJar().visit(origin + page);
    assert.equal(service.count(), 0);
  }
});

/** What apps do with a plain store, beyond what their framework asks of it. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { request as httpRequest } from "node:http";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import express, { type Request, type Response } from "express";
import expressSession from "express-session";
import fastify from "fastify";
import { fastifyBearer } from "../../../src/adapters/bearer.ts";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { warningsOf } from "../../support/client/warnings-of.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  frameworks,
  Gate,
  listen,
  onExpress,
  onKoa,
  unwrappedFastifies,
} from "../../support/frameworks/framework-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

async function open(t: TestContext, framework: Framework, options: object = {}) {
  const { sockets, pass } = await virtualSidecars(t);
  const store = framework.openStore({ socket: sockets[0], timeoutMs: 60_000, ...options });
  t.after(() => store.close());
  return { store: store as SessioncastStore, pass, jar: new CookieJar() };
}

for (const framework of [...frameworks, ...unwrappedFastifies]) {
  test(`${framework.name}: destroying the old id of a login leaves the new session`, async (t) => {
    const { store, jar } = await open(t, framework);
    const destroy = framework.name === "koa-session" ? store.destroy : promisify(store.destroy);
    const { origin } = await framework.serve(t, store, {
      async routes(path, session, gate) {
        const oldId = session.id() ?? "";
        const body = await act(path, session, gate);
        if (path === "/login/ada") await Reflect.apply(destroy, store, [oldId]);
        return body;
      },
    });
    for (const path of ["/login/guest", "/login/ada"]) await jar.visit(origin + path);
    assert.deepEqual((await jar.visit(`${origin}/show`)).body, { user: "ada" });

    // Since 11.2, Fastify's first id is the `sessionStoreId`, which names the session for good.
    const isStoreId = framework.name.includes("fastify") && !framework.name.includes("11.1");
    const other = new CookieJar();
    for (const path of ["/put/user/guest", "/login/ada"]) await other.visit(origin + path);
    assert.deepEqual((await other.visit(`${origin}/show`)).body, isStoreId ? {} : { user: "ada" });
  });
}

/** Returns a function that lets virtual time pass, and runs the timers of an open request in it. */
function timeWithRenewals(t: TestContext, store: SessioncastStore, pass: (ms: number) => void) {
  const timers = t.mock.method(globalThis, "setTimeout");
  return async (ms: number) => {
    for (const endMs = Date.now() + ms; Date.now() < endMs;) {
      const timer = timers.mock.calls.findLast((call) => call.arguments[0]?.name === "renew");
      const [renew, afterMs = ms] = timer?.arguments ?? [];
      clearTimeout(timer?.result);
      timers.mock.resetCalls();
      pass(Math.min(Math.ceil(afterMs), endMs - Date.now()));
      await renew?.();
      await store.client.ping();
    }
  };
}

for (const framework of frameworks) {
  for (const rolling of [true, false]) {
    const isRenewed = rolling || framework === onExpress || framework === onKoa;
    test(`${framework.name}: a slow save ${isRenewed ? "renews" : "does not renew"} its session, with rolling: ${rolling}`, async (t) => {
      const { store, jar, pass } = await open(t, framework);
      const { origin, gate } = await framework.serve(t, store, { maxAge: 40_000, rolling });
      await jar.visit(`${origin}/put/user/ada`);
      pass(30_000);
      const wait = timeWithRenewals(t, store, pass);
      const [arrival, slow] = [gate.arrival(), jar.visit(`${origin}/hold/file/one`)];
      await arrival;
      // With any store, Fastify counts the new cookie from the start of the request.
      await wait(framework.name.includes("fastify") ? 25_000 : 65_000);
      assert.deepEqual(
        (await jar.copy().visit(`${origin}/show`)).body,
        {},
        "it has ended meanwhile",
      );
      gate.release();
      await slow;
      const { body } = await jar.visit(`${origin}/show`);
      assert.deepEqual(body, isRenewed ? { user: "ada", file: "one" } : {});
    });
  }
}

for (const framework of frameworks) {
  test(`${framework.name}: a slow save undoes no logout that came after the idle timeout`, async (t) => {
    const { store, jar, pass } = await open(t, framework);
    const { origin, gate } = await framework.serve(t, store, { maxAge: 40_000, rolling: true });
    await jar.visit(`${origin}/put/user/ada`);
    pass(30_000);
    const wait = timeWithRenewals(t, store, pass);
    const [arrival, slow] = [gate.arrival(), jar.copy().visit(`${origin}/hold/file/one`)];
    await arrival;
    await wait(25_000);
    await jar.copy().visit(`${origin}/logout`);
    gate.release();
    await slow;
    assert.deepEqual((await jar.visit(`${origin}/show`)).body, {});
  });
}

test("a page does not end a session whose last use only another node knows", async (t) => {
  const { sockets, pass } = await virtualSidecars(t);
  const serve = async (socket: string | undefined) => {
    const store = new SessioncastStore({ socket, timeoutMs: 60_000 });
    t.after(() => store.close());
    return onExpress.serve(t, store, { maxAge: 40_000, rolling: true });
  };
  const [a, b, jar] = [await serve(sockets[0]), await serve(sockets[1]), new CookieJar()];
  await jar.visit(`${a.origin}/put/user/ada`);
  pass(4_000);
  await jar.visit(`${a.origin}/show`);
  pass(38_000);
  const timers = t.mock.method(globalThis, "setTimeout");
  const [arrival, page] = [b.gate.arrival(), jar.visit(`${b.origin}/wait`)];
  await arrival;
  await timers.mock.calls.find((call) => call.arguments[0]?.name === "renew")?.arguments[0]?.();
  b.gate.release();
  assert.deepEqual((await page).body, { user: "ada" });
  assert.deepEqual((await jar.visit(`${b.origin}/show`)).body, { user: "ada" });
});

for (const kind of [
  "silent stream",
  "poll",
  "upload",
  "upload without a session",
  "save after a logout",
]) {
  test(`past the idle timeout, only an upload keeps its user: ${kind}`, async (t) => {
    const { store, jar, pass } = await open(t, onExpress, {
      owner: (data: { user?: string }) => data.user,
    });
    const options = { secret: "s", resave: false, saveUninitialized: false, rolling: true };
    const sessions = expressSession({ ...options, store, cookie: { maxAge: 40_000 } });
    const gate = new Gate();
    const app = express().use(store.consistent(sessions), async (request, response) => {
      if (request.path === "/open") {
        if (/poll|without/.test(kind)) Object.assign(request, { session: null });
        await gate.pass();
      }
      response.json(Object.assign(request.session ?? {}, request.query).user ?? "nobody");
    });
    const origin = await listen(t, app);
    await jar.visit(`${origin}/?user=ada`);
    const [wait, arrival, isSave] = [
      timeWithRenewals(t, store, pass),
      gate.arrival(),
      /save/.test(kind),
    ];
    const headers = { cookie: `connect.sid=${jar.value("connect.sid")}` };
    const slow = httpRequest(`${origin}/open${isSave ? "?a=1" : ""}`, { method: "POST", headers });
    if (/upload/.test(kind)) slow.write("the first part");
    else slow.end();
    await arrival;
    await wait(120_000);
    if (isSave) await store.destroyAll("ada");
    gate.release();
    await text((await once(slow.end(), "response"))[0]);
    assert.equal((await jar.visit(origin)).body, kind === "upload" ? "ada" : "nobody");
  });
}

/** Returns the delays of the renewals that a request schedules for a session of one hour. */
async function renewalsOf(t: TestContext, store: SessioncastStore, framework: Framework) {
  const jar = new CookieJar();
  const site = await framework.serve(t, store, { maxAge: 3_600_000, cookie: { renew: true } });
  await jar.visit(`${site.origin}/put/user/ada`);
  const timers = t.mock.method(globalThis, "setTimeout");
  await jar.visit(`${site.origin}/show`);
  return timers.mock.calls.flatMap(({ arguments: [run, ms] }) => (run?.name === "renew" ? ms : []));
}

test("a request renews nothing if the app has replaced the store's touch", async (t) => {
  const { store } = await open(t, onExpress);
  store.touch = (_id, _session, done) => done?.();
  assert.deepEqual(await renewalsOf(t, store, onExpress), []);
});

test("with Koa's renew, a session is not renewed before its cookie would be", async (t) => {
  const { store } = await open(t, onKoa);
  const [afterMs = 0] = await renewalsOf(t, store, onKoa);
  assert.equal(Math.round(afterMs / 60_000), 30);
});

test("with merge: false, an open stream does not undo a logout that keeps the id", async (t) => {
  const { store } = await open(t, onExpress, { merge: false });
  const sessions = expressSession({ store, secret: "s", resave: false, saveUninitialized: false });
  const streams: [Request, Response][] = [];
  const app = express().use(store.consistent(sessions), (request, response) => {
    Object.assign(request.session, request.query);
    if (request.path !== "/events") return void response.end();
    streams.push([request, response]);
    response.writeHead(200).write("first");
  });
  const origin = await listen(t, app);
  const [cookie = ""] = (await fetch(`${origin}/?user=ada`)).headers.getSetCookie();
  const events = (
    await fetch(`${origin}/events?early=1`, { headers: { cookie } })
  ).body?.getReader();
  await events?.read();
  await fetch(`${origin}/?user=`, { headers: { cookie } });
  for (const [request, response] of streams) {
    Object.assign(request.session, { late: "1" });
    response.write("second");
  }
  await events?.read();
  const [{ user, early }] = await store.all();
  assert.deepEqual({ user, early }, { user: "", early: "1" });
});

test("destroyAll is complete only for an id", async (t) => {
  const { store } = await open(t, onExpress, { owner: () => undefined });
  const isComplete = async (user: unknown) => (await store.destroyAll(user as string)).complete;
  const row = { toJSON: () => ({ id: 7 }), toString: () => "ada" };
  for (const user of [undefined, null, false, Number.NaN, row, [1, 2], Promise.resolve(7), () => 7])
    assert.equal(await isComplete(user), false, String(user));
  for (const user of [0, "7", 7n, { toJSON: () => "7" }, { toString: () => "7" }])
    assert.equal(await isComplete(user), true, String(user));
});

test("the options of connect-redis work, or are named in a warning", async (t) => {
  const warnings = await warningsOf(async () => {
    const options = { client: { sendCommand() {} }, ttl: 10, disableTouch: true, scanCount: 9 };
    const { store, pass } = await open(t, onExpress, options);
    await store.set("a", { cookie: {} });
    for (const ids of [["a"], []]) {
      pass(7_000);
      await store.touch("a", { cookie: {} });
      assert.deepEqual(await store.ids(), ids);
    }
    await new SessioncastStore({
      ttl: () => 1,
      disableTTL: true,
      serializer: JSON,
    } as object).close();
  });
  const names = warnings.map((text) => /ignores "(\w+)": \w/.exec(text)?.[1]);
  assert.deepEqual(names, ["client", "ttl", "disableTTL", "serializer"]);
});

test("without a callback, the methods of Fastify's store return promises", async (t) => {
  const store = new FastifyStore({ socket: (await serveFake(t)).path, timeoutMs: 60_000 });
  t.after(() => store.close());
  await store.set("a", { user: "ada" });
  assert.equal((await store.get("a")).user, "ada");
  await store.destroy("a");
  assert.equal(await store.get("a"), null);
});

test("Fastify's 503 does not show the socket", async (t) => {
  const store = new FastifyStore({ socket: socketPathFor(t), timeoutMs: 50, owner: () => "ada" });
  t.after(() => store.close());
  const app = fastify()
    .get("/session", () => promisify(store.get).call(store, "a"))
    .get("/logout", () => store.destroyAll("ada"))
    .get("/token", { onRequest: fastifyBearer(store.client) }, () => "");
  t.mock.method(store.client, "verify", () => store.client.get("a"));
  for (const url of ["/session", "/logout", "/token"]) {
    const { statusCode, message } = (
      await app.inject({ url, headers: { authorization: "Bearer a" } })
    ).json();
    assert.deepEqual([statusCode, message], [503, "the session store is unavailable"]);
  }
});

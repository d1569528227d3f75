/** An app that moves from another store keeps its subclasses, promises, deadlines and streams. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { get, type IncomingMessage, type Server } from "node:http";
import { createRequire } from "node:module";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import express, { type Express, type RequestHandler } from "express";
import session, { type SessionOptions } from "express-session";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { limits } from "../../../src/adapters/limits.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { Gate, listen } from "../../support/frameworks/framework-sites.ts";
import { deferringHead, headerListener } from "../../support/frameworks/generated-handlers.ts";
import { HashingStore } from "../../support/frameworks/subclasses.ts";
import { eventually } from "../../support/until.ts";

const require = createRequire(import.meta.url);
const timeoutMs = 60_000;
const settings = { secret: "of the test", resave: false, saveUninitialized: false };
const valuesOf = (request: { session: object }) => request.session as Record<string, unknown>;

interface AppOptions {
  readonly Store?: typeof SessioncastStore;
  readonly options?: Partial<SessionOptions>;
  readonly earlier?: RequestHandler;
  readonly socket?: string;
  readonly merge?: boolean;
}

async function open(
  t: TestContext,
  { Store = SessioncastStore, options, earlier, socket, merge }: AppOptions = {},
) {
  const { path, service } = await serveFake(t);
  const store = new Store({ socket: socket ?? path, timeoutMs, merge });
  t.after(() => store.close());
  const sessions = store.consistent(session({ ...settings, ...options, store }));
  const app: Express = express().set("env", "test");
  if (earlier) app.use(earlier);
  app
    .use(sessions)
    .get("/user", (request, response) => void response.json(valuesOf(request).user ?? null));
  app.get("/login", (request, response) => {
    request.session.regenerate(() => {
      valuesOf(request).user = "ada";
      response.json({});
    });
  });
  const [origin, jar] = [await listen(t, app), new CookieJar()];
  const visit = async (target: string, browser = jar) =>
    (await browser.visit(origin + target)).body;
  return { app, store, service, sessions, origin, jar, visit, socket: path };
}

test("without a callback, the methods return promises", async (t) => {
  const { store } = await open(t);
  const ada = { cookie: {}, user: "ada" };
  for (const id of ["a", "b"]) await store.set(id, ada);
  await store.touch("a", ada);
  assert.deepEqual([await store.get("a"), await store.get("c")], [ada, null]);
  assert.equal((await store.load("a")).user, "ada");
  await store.destroy("a");
  assert.deepEqual([await store.all(), await store.length()], [[{ ...ada, id: "b" }], 1]);
  await store.clear();
  assert.equal(await store.length(), 0);
});

test("a promise rejects in an outage, and one that nobody awaits does not end the app", async (t) => {
  const store = new SessioncastStore({ socket: socketPathFor(t), timeoutMs: 50 });
  t.after(() => store.close());
  store.destroy("unawaited");
  for (const call of [
    store.get("a"),
    store.set("b", { user: 1 }),
    store.destroy("c"),
    store.length(),
  ]) {
    await assert.rejects(call, { code: "SESSIONCAST_UNAVAILABLE" });
  }
});

test("an id that cannot exist has no session, also with a prefix and a near cache", async (t) => {
  const store = new SessioncastStore({
    socket: (await serveFake(t)).path,
    timeoutMs,
    prefix: "shop",
    nearCache: { maxCount: 9, maxBytes: "1MB" },
  });
  t.after(() => store.close());
  const odd = [undefined, null, false, "", { toString: 1 }, "\ud800", "x".repeat(252)];
  for (const id of odd as string[]) {
    if (!id) await store.set(id, { a: 1 });
    assert.deepEqual([await store.get(id), await store.ids()], [null, []]);
    await store.touch(id, {});
    await store.destroy(id);
  }
  await store.set("x".repeat(251), { a: 1 });
  assert.equal((await store.get("x".repeat(251))).a, 1);
  await assert.rejects(store.set("x".repeat(252), {}), { code: "SESSIONCAST_INVALID" });
});

test("an app without an error handler answers 503 while its sidecar is away", async (t) => {
  const store = new SessioncastStore({ socket: socketPathFor(t), timeoutMs: 50 });
  t.after(() => store.close());
  const app = express()
    .set("env", "test")
    .use(store.consistent(session({ ...settings, store })));
  app.use(
    (request, response) => void response.send(String(Object.assign(request.session, { a: 1 }))),
  );
  assert.equal((await fetch(await listen(t, app))).status, 503);
});

test("regenerate ends the old id through the destroy of a subclass", async (t) => {
  const { visit, jar, store } = await open(t, { Store: HashingStore });
  await visit("/login");
  const old = jar.copy();
  await visit("/login");
  assert.deepEqual(
    [await visit("/user"), await visit("/user", old), await store.length()],
    ["ada", null, 1],
  );
});

for (const savesFirst of [true, false]) {
  test(`a new id ${savesFirst ? "after a save" : "at once"} that the app does not await leaves the browser free`, async (t) => {
    const { app, visit } = await open(t);
    app.get("/logout", (request, response) => {
      const renew = () => request.session.regenerate(() => {});
      delete valuesOf(request).user;
      if (savesFirst) request.session.save(renew);
      else renew();
      response.json({});
    });
    app.get(
      "/form",
      (request, response) => void response.json(Object.assign(request.session, { user: "guest" })),
    );
    for (const path of ["/login", "/logout", "/form"]) await visit(path);
    assert.equal(await visit("/user"), "guest");
  });
}

for (const [user, shown] of [
  [0, 0],
  [Object.create({ toJSON: () => "65f0" }), "65f0"],
]) {
  test(`the user ${shown} stays logged in after a double click`, async (t) => {
    const { app, visit, jar } = await open(t);
    const gate = new Gate();
    app.get("/as", async (request, response) => {
      await promisify(request.session.regenerate).call(request.session);
      valuesOf(request).user = user;
      await promisify(request.session.save).call(request.session);
      if ("slow" in request.query) await gate.pass();
      response.json({});
    });
    await visit("/login");
    const other = jar.copy();
    const [first, arrival] = [visit("/as?slow", other), gate.arrival()];
    await arrival;
    await visit("/as");
    gate.release();
    await first;
    assert.deepEqual([await visit("/user"), await visit("/user", other)], [shown, shown]);
  });
}

test("a response without a cookie, as to a WebSocket, leaves the next one's guarded", async (t) => {
  const { app, visit, jar, sessions, origin } = await open(t, { options: { rolling: true } });
  const gate = new Gate();
  app.get("/slow", async (_request, response) => void response.json((await gate.pass()) ?? {}));
  await visit("/login");
  const cookie = `connect.sid=${jar.value("connect.sid")}`;
  const upgrade = { getHeader() {}, setHeader() {}, writeHead() {} };
  await new Promise((done) =>
    sessions({ url: "/", headers: { cookie } } as never, upgrade as never, done),
  );
  upgrade.writeHead();
  const [slow, arrival] = [fetch(`${origin}/slow`, { headers: { cookie } }), gate.arrival()];
  await arrival;
  await visit("/login");
  gate.release();
  assert.deepEqual((await slow).headers.getSetCookie(), []);
});

test("a stream serializes its session a bounded number of times, and saves its last change", async (t) => {
  const { app, visit, origin, jar } = await open(t);
  let serialized = 0;
  app.get("/rows", (request, response) => {
    valuesOf(request).probe = { toJSON: () => void serialized++ };
    for (let row = 0; row < 1_000; row++) {
      valuesOf(request).user = row;
      response.write("row");
    }
    response.end();
  });
  await visit("/login");
  await (
    await fetch(`${origin}/rows`, {
      headers: { cookie: `connect.sid=${jar.value("connect.sid")}` },
    })
  ).text();
  assert(serialized < 3 * limits.streamChecksPerSecondMax, String(serialized));
  assert.equal(await visit("/user"), 999);
});

test("with merge, a stream that falls silent after a burst still saves its change [slow]", async (t) => {
  const { app, visit, origin, jar } = await open(t, { merge: true });
  app.get("/events", (request, response) => {
    for (let row = 0; row <= limits.streamChecksPerSecondMax; row++) response.write("event");
    valuesOf(request).user = "bob";
    response.write("event");
  });
  await visit("/login");
  await fetch(`${origin}/events`, {
    headers: { cookie: `connect.sid=${jar.value("connect.sid")}` },
  });
  await eventually(async () => (await visit("/user")) === "bob", "the change is saved");
});

test("a slow request that saves nothing new and streams does not repeat an ended cookie", async (t) => {
  const { app, visit, jar, socket } = await open(t, { options: { rolling: true } });
  const gate = new Gate();
  app.get("/slow", async (request, response) => {
    await gate.pass();
    request.session.save(() => response.writeHead(200).end("{}"));
  });
  await visit("/login");
  const [slow, arrival] = [visit("/slow"), gate.arrival()];
  await arrival;
  // Another process, whose touches this one does not know of.
  await (await open(t, { socket })).visit("/login", jar);
  gate.release();
  await slow;
  assert.equal(await visit("/user"), "ada");
});

test("a login that has run into its deadline does not end the retry's session", async (t) => {
  const { app, visit } = await open(t);
  const late = new Promise<() => Promise<unknown>>((resolve) => {
    app.get("/late", (request, response) => {
      response.json({});
      resolve(promisify(request.session.regenerate).bind(request.session));
    });
  });
  for (const path of ["/login", "/late", "/login"]) await visit(path);
  await (await late)();
  assert.equal(await visit("/user"), "ada");
});

test("an error page has no header that a listener has made for the withdrawn page", async (t) => {
  const { app, origin } = await open(t, { earlier: headerListener("earlier") });
  app.get("/", (request, response) => {
    valuesOf(request).large = "x".repeat(8_400_000);
    response.send("page");
  });
  const { status, headers } = await fetch(origin);
  assert.deepEqual([status, headers.get("X-earlier")], [500, null]);
});

test("reloads and new ids add no hooks to an open response", async (t) => {
  const { app, visit } = await open(t);
  app.get("/events", async (request, response) => {
    const hooks = () => [response.writeHead, response.write, response.end];
    const before = hooks();
    await promisify(request.session.reload).call(request.session);
    await promisify(request.session.regenerate).call(request.session);
    response.json(hooks().every((hook, at) => hook === before[at]));
  });
  await visit("/login");
  assert.equal(await visit("/events"), true);
});

test("the error page for a failed save is readable behind compression", async (t) => {
  const { app, origin } = await open(t, { earlier: require("compression")() });
  app.get("/:status", (request, response) => {
    valuesOf(request).large = "x".repeat(8_400_000);
    response.status(Number(request.params.status)).send("y".repeat(5_000));
  });
  for (const status of [200, 204]) {
    const response = await fetch(`${origin}/${status}`, {
      headers: { "accept-encoding": "gzip", connection: "close" },
    });
    assert.match(
      `${response.status} ${await response.text().catch(String)}`,
      /^500 .*SessioncastError/s,
    );
  }
});

test("the error page has its own status behind middleware that defers the headers", async (t) => {
  const { app, origin } = await open(t, { earlier: deferringHead });
  app.get("/", (request, response) => {
    valuesOf(request).large = "x".repeat(8_400_000);
    response.send("page");
  });
  const response = await fetch(origin);
  assert.match(`${response.status} ${await response.text()}`, /^500 .*SessioncastError/s);
});

test("a graceful shutdown does not cut a body that has waited for a logout", async (t) => {
  const { app, service, origin, visit, jar } = await open(t);
  await visit("/login");
  const waiting: { server?: Server; confirm?: () => void } = {};
  t.mock.method(service, "replicate", (_ack: unknown, done: (peers: number) => void) => {
    waiting.confirm = () => done(2);
    return true;
  });
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  const body = Buffer.alloc(32e6);
  app.get("/export", (request, response) => {
    waiting.server = request.socket.server as Server;
    request.session.destroy(() => {});
    response.end(body);
  });
  const request = get(`${origin}/export`, {
    headers: { cookie: `connect.sid=${jar.value("connect.sid")}` },
  });
  await eventually(() => waiting.confirm !== undefined, "the logout waits");
  nowMs += 600_000;
  const closed = once(waiting.server?.close() as Server, "close");
  waiting.confirm?.();
  const [response] = (await once(request, "response")) as [IncomingMessage];
  assert.equal((await buffer(response)).length, body.length);
  await closed;
});

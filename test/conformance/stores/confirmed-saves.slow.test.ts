/** By default, no byte of a response leaves before all nodes have its save or logout. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { PassThrough, Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import fastifyCookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import express, { type Request, type Response } from "express";
import expressSession from "express-session";
import fastify from "fastify";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { Client } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";
import type { ScriptedService } from "../../support/client/scripted-service.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { frameworks, listen } from "../../support/frameworks/framework-sites.ts";
import { binPath } from "../../support/processes/sidecar-process.ts";
import { surveyWith } from "../../support/sample-reports.ts";
import { eventually } from "../../support/until.ts";

const timeoutMs = 60_000;
const secret = "a secret of at least thirty-two characters";

interface Site {
  readonly origin: string;
  readonly service: ScriptedService;
  readonly client: Client;
  readonly cookie: string;
}

async function logIn(origin: string, path: string): Promise<string> {
  const { headers } = await fetch(origin + path);
  return headers
    .getSetCookie()
    .map((each) => each.split(";")[0])
    .join("; ");
}

/** Asks by a bare socket, which shows the first byte. `received` ends when the server closes. */
function ask(t: TestContext, { origin, cookie }: Site, path: string) {
  const socket: Socket = connect(Number(new URL(origin).port), "127.0.0.1");
  t.after(() => socket.destroy());
  socket.write(`GET ${path} HTTP/1.1\r\nHost: a\r\nCookie: ${cookie}\r\nConnection: close\r\n\r\n`);
  let text = "";
  socket.setEncoding("latin1").on("data", (chunk: string) => {
    text += chunk;
  });
  return { socket, received: once(socket, "close").then(() => text) };
}

/** Returns the whole response, having seen that none of it came while peers were silent. */
async function heldResponse(t: TestContext, site: Site, path: string): Promise<string> {
  const waiting: ((peers: number) => void)[] = [];
  const replicate = t.mock.method(site.service, "replicate", (_ack: unknown, done: () => void) => {
    waiting.push(done);
    return true;
  });
  const { socket, received } = ask(t, site, path);
  await eventually(() => waiting.length > 0, `${path} waits for peers`);
  // Whatever was written before the save has been read after these round trips.
  for (let trip = 0; trip < 3; trip++) await site.client.ping();
  assert.equal(socket.bytesRead, 0, path);
  replicate.mock.restore();
  for (const done of waiting) done(2);
  return received;
}

for (const framework of frameworks) {
  test(`${framework.name}: saves and logouts wait for all nodes, and a touch does not`, async (t) => {
    const { path, service } = await serveFake(t);
    const store = framework.openStore({ socket: path, timeoutMs });
    t.after(() => store.close());
    const { origin } = await framework.serve(t, store, { rolling: true });
    const site = { origin, service, client: store.client, cookie: await logIn(origin, "/put/a/1") };
    const replicate = t.mock.method(service, "replicate");
    t.mock.timers.enable({ apis: ["Date"], now: Date.now() + 60_000 });
    assert.match(await ask(t, site, "/show").received, /"a":"1"/);
    t.mock.timers.reset();
    assert.deepEqual([service.calls.at(-1), replicate.mock.callCount()], ["touch", 0]);
    replicate.mock.restore();
    for (const page of ["/put/cart/book", "/logout", "/login/ada"]) {
      assert.match(await heldResponse(t, site, page), /^HTTP\/1.1 200/);
    }
  });

  test(`${framework.name}: with "local" and "session" nothing waits for other nodes`, async (t) => {
    const { path, service } = await serveFake(t);
    const replicate = t.mock.method(service, "replicate");
    for (const consistency of ["local", "session"] as const) {
      const store = framework.openStore({
        socket: path,
        timeoutMs,
        consistency,
        consistencySecret: secret,
      });
      t.after(() => store.close());
      const { origin } = await framework.serve(t, store);
      const jar = new CookieJar();
      for (const page of ["/login/ada", "/put/a/1", "/logout"]) await jar.visit(origin + page);
    }
    assert.deepEqual([service.calls.includes("logOut"), replicate.mock.callCount()], [true, 0]);
  });
}

const large = "x".repeat(300_000);

/** Ways to answer after the session has changed, and how each response ends. */
const pages: Record<string, [(request: Request, response: Response) => unknown, RegExp]> = {
  redirect: [(_request, response) => response.redirect("/home"), /302 .*Redirecting to \/home$/s],
  bare: [(_request, response) => response.writeHead(303, { Location: "/" }).end(), /303 /],
  flushed: [
    (_request, response) => {
      response.flushHeaders();
      setImmediate(() => response.end("done"));
    },
    /done\r\n0\r\n\r\n$/,
  ],
  piped: [
    (_request, response) =>
      Readable.from(["a", large, large, "z"]).pipe(response.set("Content-Length", "600002")),
    /\r\n\r\nax{600000}z$/,
  ],
  filtered: [(_request, response) => response.send(`${large}z`), /\r\n\r\nx{300000}z$/],
  chunked: [
    (_request, response) => Readable.from(["a", large, "z"]).pipe(response),
    /z\r\n0\r\n\r\n$/,
  ],
  cutOff: [
    ({ socket }, response) => [
      response.write("a"),
      setImmediate(() => socket.destroy() && response.end("b")),
    ],
    /\r\na\r\n$/,
  ],
  unawaitedSave: [({ session }, response) => [session.save(), response.redirect("/")], /302 /],
  unawaitedLogout: [
    ({ session }, response) => [session.destroy(() => {}), response.redirect("/")],
    /302 /,
  ],
  unset: [
    (request, response) => [Reflect.deleteProperty(request, "session"), response.redirect("/")],
    /302 /,
  ],
};

/** Passes the body through a stream, as `compression` does, which stops while the socket is full. */
function throughStream(_request: Request, response: Response, next: () => void): void {
  const { write, end } = response;
  const stream = new PassThrough();
  stream.on("data", (chunk) => write.call(response, chunk, "latin1") || stream.pause());
  stream.on("end", () => end.call(response, "", "latin1"));
  response.on("drain", () => stream.resume());
  response.write = (chunk: string) => stream.write(chunk);
  response.end = (chunk?: unknown) => stream.end(chunk) && response;
  next();
}

async function serveApp(t: TestContext, isWrapped: boolean) {
  const { path, service } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs });
  t.after(() => store.close());
  const settings = { store, secret, resave: false, saveUninitialized: false };
  const sessions = expressSession({ ...settings, unset: "destroy" });
  const app = express().use("/filtered", throughStream);
  app.use(isWrapped ? store.consistent(sessions) : sessions);
  app.get("/undone", (request, response) => {
    Object.assign(request.session, { page: "changed" });
    response.write("a");
    Object.assign(request.session, { page: "login" });
    response.end();
  });
  app.get("/:page", (request, response) => {
    const { page } = request.params;
    Object.assign(request.session, { page });
    if (page === "login") response.end();
    else pages[page]?.[0](request, response);
  });
  const errors: unknown[] = [];
  app.use((error: { code: string }, _request: Request, response: Response, _next: unknown) => {
    errors.push(error.code);
    if (!response.headersSent) response.status(503).end();
  });
  const origin = await listen(t, app);
  const visit = async () => ({
    origin,
    service,
    client: store.client,
    cookie: await logIn(origin, "/login"),
  });
  return { visit, errors };
}

for (const isWrapped of [true, false]) {
  const how = isWrapped ? "with" : "without";
  test(`Express ${how} the wrapper holds redirects, early headers and streams`, async (t) => {
    const { visit, errors } = await serveApp(t, isWrapped);
    for (const [page, [, ending]] of Object.entries(pages)) {
      assert.match(await heldResponse(t, await visit(), `/${page}`), ending, page);
    }
    assert.deepEqual(errors, []);
  });

  test(`Express ${how} the wrapper answers pipelined requests in order`, async (t) => {
    const site = await (await serveApp(t, isWrapped)).visit();
    const first = `/bare HTTP/1.1\r\nHost: a\r\n\r\nGET`;
    assert.match(await heldResponse(t, site, `${first} /piped`), /^HTTP\/1.1 303 .*ax{600000}z$/s);
  });

  test(`Express ${how} the wrapper saves a change that undoes an early save`, async (t) => {
    const site = await (await serveApp(t, isWrapped)).visit();
    await ask(t, site, "/undone").received;
    const [{ id = "" } = {}] = (await site.client.list()).sessions;
    assert.equal((await site.client.get(id))?.attributes.page, "login");
  });
}

test("with the wrapper, a page whose save failed does not reach the browser", async (t) => {
  const { visit, errors } = await serveApp(t, true);
  const site = await visit();
  const refusal = { applied: false, stamp: undefined, refusal: "too_large" } as const;
  t.mock.method(site.service, "update", () => refusal);
  assert.match(await ask(t, site, "/redirect").received, /^HTTP\/1.1 503/);
  for (const page of ["/bare", "/flushed", "/piped"])
    assert.equal(await ask(t, site, page).received, "", page);
  assert.deepEqual(errors, Array(4).fill("SESSIONCAST_TOO_LARGE"));
});

test("without the wrapper, a page whose save failed is cut off", async (t) => {
  const { visit, errors } = await serveApp(t, false);
  const site = await visit();
  const refusal = { applied: false, stamp: undefined, refusal: "too_large" } as const;
  t.mock.method(site.service, "update", () => refusal);
  for (const page of ["/redirect", "/bare", "/flushed", "/piped"])
    assert.equal(await ask(t, site, page).received, "", page);
  assert.deepEqual(errors, Array(4).fill("SESSIONCAST_TOO_LARGE"));
});

test("a stream whose saves always overlap still sends, and sees its client leave", async (t) => {
  const { path, service } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs });
  t.after(() => store.close());
  let [sendEvent, isClosed] = [() => {}, false];
  t.mock.method(service, "replicate", (_ack: unknown, done: (peers: number) => void) => {
    if (!isClosed) sendEvent();
    setImmediate(done, 2);
    return true;
  });
  const app = express().use(
    expressSession({ store, secret, resave: false, saveUninitialized: false }),
  );
  app.use(({ session }, response) => {
    let count = 0;
    sendEvent = () => [Object.assign(session, { count: count++ }).save(), response.write("event")];
    response.on("close", () => {
      isClosed = true;
    });
    sendEvent();
  });
  const { socket } = ask(t, { origin: await listen(t, app), cookie: "" } as Site, "/");
  await eventually(() => socket.bytesRead > 0, "an event arrives");
  socket.destroy();
  await eventually(() => isClosed, "the response closes");
});

test("Fastify with the wrapper waits for a logout that the app does not await", async (t) => {
  const { path, service } = await serveFake(t);
  const store = new FastifyStore({ socket: path, timeoutMs });
  const app = fastify({ forceCloseConnections: true });
  t.after(() => Promise.all([app.close(), store.close()]));
  await app.register(fastifyCookie);
  await app.register(store.consistent(fastifySession), {
    store,
    secret,
    cookie: { secure: false },
  });
  app.get("/login", async () => "in");
  app.get("/logout", (request, reply) => {
    request.session.destroy(() => {});
    return reply.redirect("/");
  });
  const origin = await app.listen({ port: 0, host: "127.0.0.1" });
  const site = { origin, service, client: store.client, cookie: await logIn(origin, "/login") };
  assert.match(await heldResponse(t, site, "/logout"), /302 /);
});

test("write commands wait for all nodes", async (t) => {
  const { path, service } = await serveFake(t);
  const client = new Client({ socket: path, timeoutMs });
  t.after(() => client.close());
  await client.create("of-ada", {}, { owner: "ada" });
  service.callParts.survey = () => surveyWith({ lacksOwners: false });
  const { mock } = t.mock.method(service, "replicate");
  for (const command of ["set s-1 a=1", "rotate s-1 s-2", "destroy s-2", "logout ada"]) {
    mock.resetCalls();
    await promisify(execFile)(process.execPath, [binPath, ...command.split(" "), "--socket", path]);
    assert(mock.callCount() > 0, command);
  }
});

/** A regeneration does not wait for peers where the response is held. That response then waits in its place. */
import assert from "node:assert/strict";
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect } from "node:net";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import fastifyCookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import express from "express";
import expressSession from "express-session";
import fastify from "fastify";
import Koa from "koa";
import koaSession from "koa-session";
import { SessioncastStore as ExpressStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { SessioncastStore as KoaStore } from "../../../src/adapters/koa.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";
import { until } from "../../support/until.ts";

const secret = "a secret of at least thirty-two characters";

/** What a page can do in each framework. */
interface Exchange {
  session(): object;
  regenerate(): Promise<unknown>;
  send(body: string | Readable): unknown;
  /** Takes the response over from the framework. */
  raw(): ServerResponse;
}
type Page = (exchange: Exchange) => Promise<unknown>;
type Options = { readonly socket: string; readonly timeoutMs: number };
type Store = ExpressStore | FastifyStore | KoaStore;
type Serve = (t: TestContext, options: Options, page: Page) => Promise<[string, Store]>;

const serveExpress =
  (isWrapped: boolean): Serve =>
  async (t, options, page) => {
    const store = new ExpressStore(options);
    const sessions = expressSession({ store, secret, resave: false, saveUninitialized: false });
    const app = express().set("env", "test");
    app.use(isWrapped ? store.consistent(sessions) : sessions).use((request, response) =>
      page({
        session: () => request.session,
        regenerate: () => promisify(request.session.regenerate).call(request.session),
        send: (body) => (typeof body === "string" ? response.send(body) : body.pipe(response)),
        raw: () => response,
      }),
    );
    return [await listen(t, app), store];
  };

const servers: Record<string, Serve> = {
  Express: serveExpress(true),
  "Express without the wrapper": serveExpress(false),
  async Fastify(t, options, page) {
    const [store, app] = [new FastifyStore(options), fastify({ forceCloseConnections: true })];
    t.after(() => app.close());
    const settings = { store, secret, cookie: { secure: false }, saveUninitialized: false };
    await app.register(fastifyCookie).register(store.consistent(fastifySession), settings);
    app.get("/", async (request, reply) => {
      await page({
        session: () => request.session,
        regenerate: () => request.session.regenerate(),
        send: (body) => void reply.send(body),
        raw: () => reply.hijack().raw,
      });
      return reply;
    });
    return [await app.listen({ port: 0, host: "127.0.0.1" }), store];
  },
  async Koa(t, options, page) {
    const [store, app] = [new KoaStore(options), new Koa({ keys: [secret] })];
    app.silent = true;
    app.use(koaSession({ store }, app)).use((ctx) =>
      page({
        session: () => ctx.session,
        regenerate: () => ctx.session.regenerate(),
        send: (body) => Object.assign(ctx, { body }),
        raw: () => Object.assign(ctx, { status: 200, respond: false }).res as ServerResponse,
      }),
    );
    return [await listen(t, app.callback()), store];
  },
};

const setUser = ({ session }: Exchange) => Object.assign(session(), { user: "ada" });
/** How a page goes on after its regeneration. Each answers "welcome". */
const pages: Record<string, (exchange: Exchange) => unknown> = {
  "a login": (exchange) => setUser(exchange) && exchange.send("welcome"),
  "a page that saves nothing": ({ send }) => send("welcome"),
  "a second regeneration": ({ regenerate, send }) => regenerate().then(() => send("welcome")),
  "a stream": ({ send }) => send(Readable.from(["welcome", "!"])),
  "a login's stream": (exchange) =>
    setUser(exchange) && exchange.send(Readable.from(["welcome", "!"])),
  "a response that the app writes itself": ({ raw }) => {
    const response = raw();
    response.flushHeaders();
    response.end("welcome");
  },
};

/** Starts a request that regenerates a stored session, while the peers are silent. */
async function regenerating(t: TestContext, serve: Serve, then: (exchange: Exchange) => unknown) {
  const { path, service } = await serveFake(t);
  let [isFirst, hasRegenerated] = [true, false];
  const [origin, store] = await serve(t, { socket: path, timeoutMs: 60_000 }, async (exchange) => {
    if (isFirst) return Object.assign(exchange.session(), { cart: "book" }) && exchange.send("");
    await exchange.regenerate();
    hasRegenerated = true;
    return then(exchange);
  });
  t.after(() => store.close());
  const lines = (await fetch(origin)).headers.getSetCookie();
  const cookie = lines.map((line) => line.split(";")[0]).join("; ");
  const [{ id = "" } = {}] = (await store.client.list()).sessions;
  isFirst = false;

  const waiting: (() => void)[] = [];
  const replicate = t.mock.method(
    service,
    "replicate",
    (_ack: unknown, done: (peers: number) => void) => {
      waiting.push(() => done(2));
      return true;
    },
  );
  // A bare socket shows the first byte.
  const socket = connect(Number(new URL(origin).port), "127.0.0.1").setEncoding("latin1");
  t.after(() => socket.destroy());
  socket.write(`GET / HTTP/1.1\r\nHost: a\r\nCookie: ${cookie}\r\nConnection: close\r\n\r\n`);
  let text = "";
  socket.on("data", (chunk: string) => {
    text += chunk;
  });
  const received = once(socket, "close").then(() => text);
  return {
    service,
    store,
    id,
    waiting,
    replicate,
    socket,
    received,
    hasRegenerated: () => hasRegenerated,
  };
}

for (const [framework, serve] of Object.entries(servers)) {
  for (const [name, page] of Object.entries(pages)) {
    test(`${framework}: ${name} waits for the peers to have the end of the old id`, async (t) => {
      const site = await regenerating(t, serve, page);
      const { store, id, waiting, socket } = site;
      await until(() => waiting.length > 0 || socket.bytesRead > 0);
      // Whatever was written before the wait has been read after these round trips.
      for (let trip = 0; trip < 3; trip++) assert.equal(await store.client.get(id), undefined);
      assert.deepEqual([site.hasRegenerated(), socket.bytesRead], [true, 0]);
      site.replicate.mock.restore();
      for (const confirm of waiting) confirm();
      assert.match(await site.received, /^HTTP\/1.1 200.*welcome/s);
    });

    test(`${framework}: ${name} is withheld if that confirmation fails`, async (t) => {
      const { replicate, received } = await regenerating(t, serve, page);
      replicate.mock.mockImplementation(() => false);
      // It is an error page where the framework can still send one, and otherwise the connection closes.
      const text = await received;
      assert.match(text, /^$|^HTTP\/1.1 50[03]/);
      assert.doesNotMatch(text, /welcome/);
    });
  }
}

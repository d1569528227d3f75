/** A store only delays a response. Generated handlers run with ours, and with a plain store. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import type { RequestListener, ServerResponse } from "node:http";
import { createRequire } from "node:module";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { setImmediate as soon } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import fastifyCookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import { getRequestListener, type HttpBindings } from "@hono/node-server";
import type { Express, NextFunction, Request, Response } from "express";
import expressSession from "express-session";
import fastify from "fastify";
import { Hono, type MiddlewareHandler } from "hono";
import Koa from "koa";
import koaSession from "koa-session";
import { SessioncastStore as ExpressStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { SessioncastStore as HonoStore, type SessionEnv } from "../../../src/adapters/hono.ts";
import { SessioncastStore as KoaStore } from "../../../src/adapters/koa.ts";
import { Client } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";
import {
  deferringHead,
  headerListener,
  large,
  type Play,
  pieces,
  type Script,
  type Steps,
  serveScripts,
} from "../../support/frameworks/generated-handlers.ts";
import { HashingStore } from "../../support/frameworks/subclasses.ts";
import { fc, tries } from "../../support/generators/seeded-fast-check.ts";
import { withoutLongTests } from "../../support/long-tests.ts";

const require = createRequire(import.meta.url);
const secret = "a secret of at least thirty-two characters";
const file = fileURLToPath(import.meta.url);
const change = (session: object | null | undefined) =>
  void Object.assign(session ?? {}, { value: randomUUID() });
const owner = ({ user }: { user?: string }) => user;
const called = (begin: (done: () => void) => unknown) => new Promise<void>(begin);

/** Without a client, the app has the plain store. */
type AppOf = (play: Play, client?: Client) => RequestListener | Promise<RequestListener>;

/** A handler has some steps before its answer, the answer, and some steps after it. */
function handlers(before: string, answers: string, after: string) {
  const oneOf = (names: string) => fc.constantFrom(...names.split(" "));
  return fc
    .tuple(
      fc.constantFrom(["change"], ["change"], []),
      fc.array(oneOf(`change header status wait ${before}`), { maxLength: 3 }),
      fc.constantFrom(...Array<string[]>(9).fill([]), ["leave"]),
      oneOf(answers),
      fc.array(oneOf(after), { maxLength: 2 }),
    )
    .map((parts) => parts.flat());
}

async function compare(
  t: TestContext,
  appOf: AppOf,
  steps: fc.Arbitrary<string[]>,
  always: string[][] = [],
) {
  const client = new Client({ socket: (await serveFake(t)).path, timeoutMs: 60_000 });
  t.after(() => client.close());
  const plain = await serveScripts(t, (play) => appOf(play));
  const ours = await serveScripts(t, (play) => appOf(play, client));
  const method = fc.constantFrom("GET", "GET", "GET", "HEAD");
  // The client of a HEAD request leaves when it has the headers, which would race with the handler.
  const scripts: fc.Arbitrary<Script> = fc
    .record({ steps, method, hasSession: fc.boolean() })
    .filter((each) => each.method === "GET" || !each.steps.includes("flush"));
  const isSame = fc.property(scripts, async (script) => {
    const expected = await plain(script);
    const { page, seen } = await ours(script);
    assert.deepEqual(page, expected.page);
    assert.deepEqual(seen, expected.seen);
  });
  const examples = always.map((each): [Script] => [
    { steps: each, method: "GET", hasSession: false },
  ]);
  await fc.assert(isSame, { ...tries(80), examples });
}

function expressSteps(request: Request, response: Response, next: NextFunction): Steps {
  return {
    change: () => change(request.session),
    save: () => request.session && called((done) => request.session.save(done)),
    regenerate: () => request.session && called((done) => request.session.regenerate(done)),
    reload: () => request.session && called((done) => request.session.reload(done)),
    logIn: () => void Object.assign(request.session ?? {}, { user: randomUUID() }),
    saveUnawaited: () => request.session?.save(),
    logOutUnawaited: () => request.session?.destroy(() => {}),
    unset: () => Reflect.deleteProperty(request, "session"),
    header: () => response.type("text").append("X-Step", "1").cookie("other", "1"),
    status: () => response.status(response.statusCode === 401 ? 200 : 401),
    head: () => response.writeHead(201, "Made", { "Content-Type": "text/plain" }),
    flush: () => response.flushHeaders(),
    write: () => response.write("a") || "full",
    fill: () =>
      response.write(large) || called((done) => response.on("drain", done)).then(() => "full"),
    send: () => response.json({ sent: true }),
    sendLarge: () => response.send(large),
    redirect: () => response.redirect("/home"),
    end: () => response.end(),
    endWithText: () => response.end("text"),
    default: () => response.headersSent || response.sendStatus(204),
    pipe: () => pieces().pipe(response),
    file: () =>
      response.headersSent ? response.end() : response.sendFile(file, { dotfiles: "allow" }),
    next: () => next(),
  };
}

const beforeEnd =
  "save regenerate reload logIn saveUnawaited logOutUnawaited unset head flush write fill";

/** The response ends while a save or logout is pending, without express-session's own save. */
const unawaited = ["saveUnawaited", "logOutUnawaited"].map((step) => [
  "change",
  "header",
  step,
  "endWithText",
]);

const afterClientLeft = ["send", "end"].map((answer) => [
  "change",
  "saveUnawaited",
  "leave",
  answer,
  "header",
]);

function expressHandlers(isRolling: boolean, isDeferring: boolean) {
  // Ours does not repeat the cookie of a session that has ended, since it might replace a login's.
  const late = `change header status head send end default next throw${isRolling ? "" : " logOutUnawaited"}`;
  // A second answer would race with any store while the headers are deferred.
  const after = isDeferring ? "change" : late;
  return fc.oneof(
    { weight: 3, arbitrary: handlers(beforeEnd, "send sendLarge redirect end endWithText", after) },
    { weight: 1, arbitrary: handlers(beforeEnd, "pipe pipe file throw", "change") },
  );
}

for (const name of ["express-4", "express"]) {
  const rolling = name === "express";
  for (const wrapper of [undefined, "all", "session"] as const) {
    for (const compression of ["no", "earlier", "later", "earlier deferring", "later deferring"]) {
      const isDeferring = compression.endsWith("deferring");
      const wrapping = isDeferring ? deferringHead : require("compression")();
      const appOf: AppOf = (play, client) => {
        const Store = compression === "later" ? HashingStore : ExpressStore;
        const options = {
          consistency: wrapper,
          consistencySecret: secret,
          owner,
          merge: rolling || !isDeferring,
        };
        const store = client && new Store({ client, ...options });
        const sessions = expressSession({
          store: store ?? new expressSession.MemoryStore(),
          secret,
          resave: false,
          saveUninitialized: false,
          rolling,
          unset: "destroy",
        });
        const app: Express = require(name)().set("env", "test");
        if (compression.startsWith("earlier")) app.use(wrapping);
        app.use(headerListener("earlier"));
        app.use(store && wrapper ? store.consistent(sessions) : sessions, headerListener("later"));
        if (compression.startsWith("later")) app.use(wrapping);
        app.use((request, response, next) => {
          play(response, expressSteps(request, response, next)).catch((error) => {
            // Express would close the connection, which races with zlib.
            if (compression !== "no" && response.headersSent) response.end();
            // Express shows the stack, which differs between the stores.
            else next(Object.assign(error, { stack: error.code }));
          });
        });
        return app;
      };
      const how = wrapper ? `the wrapper for "${wrapper}"` : "no wrapper";
      test(
        `${name} with ${how} and ${compression} compression`,
        { skip: isDeferring && wrapper !== "all" && withoutLongTests },
        (t) =>
          compare(t, appOf, expressHandlers(rolling, isDeferring), [
            ...afterClientLeft,
            ...unawaited,
          ]),
      );
    }
  }
}

/** Fastify's own store answers at once, which no store outside the process can do. */
function slowMemoryStore(): fastifySession.SessionStore {
  const store = new fastifySession.MemoryStore();
  return new Proxy(store, {
    get(_store, name) {
      const method = Reflect.get(store, name);
      if (typeof method !== "function") return method;
      return (...given: unknown[]) => setImmediate(() => method.apply(store, given));
    },
  });
}

for (const isWrapped of [false, true]) {
  const appOf: AppOf = async (play, client) => {
    const store = client && new FastifyStore({ client });
    const app = fastify();
    await app.register(fastifyCookie);
    await app.register(store && isWrapped ? store.consistent(fastifySession) : fastifySession, {
      store: store ?? slowMemoryStore(),
      secret,
      cookie: { secure: false },
    });
    app.get("/", async (request, reply) => {
      const closed = called((done) => reply.raw.on("close", done));
      const late = (act: () => unknown) => () =>
        reply.raw.destroyed || closed.then(() => void act());
      await play(reply.raw, {
        change: () => change(request.session),
        save: () => request.session?.save(),
        regenerate: () => request.session?.regenerate(),
        logOut: () => request.session?.destroy(),
        header: () => reply.header("X-Step", "1").setCookie("other", "1"),
        status: () => reply.code(401),
        send: () => reply.send({ sent: true }),
        end: () => reply.send(),
        redirect: () => reply.redirect("/home"),
        pipe: () => reply.send(pieces()),
        file: () => reply.send(createReadStream(file)),
        next: () => reply.callNotFound(),
        // With any store that answers later, a second reply during the save crashes Fastify.
        sendAgain: late(() => reply.send("again")),
        throwLater: late(() => assert.fail("of the handler")),
        raw: () => reply.hijack().raw.end("raw"),
      });
      return reply;
    });
    await app.ready();
    return app.routing;
  };
  test(`Fastify ${isWrapped ? "with" : "without"} the wrapper`, (t) =>
    compare(
      t,
      appOf,
      handlers(
        "save regenerate logOut",
        "send end redirect pipe file next raw throw",
        "change header status sendAgain throwLater",
      ),
    ));
}

test("Koa", (t) => {
  const stored = new Map<string, unknown>();
  const plain = {
    get: (id: string) => soon(structuredClone(stored.get(id))),
    set: (id: string, session: unknown) => soon(void stored.set(id, session)),
    destroy: (id: string) => soon(void stored.delete(id)),
  };
  const appOf: AppOf = (play, client) => {
    const app = Object.assign(new Koa({ keys: [secret] }), { silent: true });
    app.use(koaSession({ store: client ? new KoaStore({ client }) : plain }, app));
    app.use((ctx) =>
      play(ctx.res as ServerResponse, {
        change: () => change(ctx.session),
        save: () => ctx.session?.manuallyCommit(),
        regenerate: () => ctx.session?.regenerate(),
        logOut: () => Object.assign(ctx, { session: null }),
        header: () => ctx.set("X-Step", "1"),
        status: () => Object.assign(ctx, { status: 401 }),
        send: () => Object.assign(ctx, { body: { sent: true } }),
        redirect: () => ctx.redirect("/home"),
        pipe: () => Object.assign(ctx, { body: pieces() }),
        file: () => Object.assign(ctx, { body: createReadStream(file) }),
        raw: () => Object.assign(ctx, { respond: false }).res.end("raw"),
      }),
    );
    return app.callback();
  };
  return compare(
    t,
    appOf,
    handlers(
      "save regenerate regenerate logOut",
      "send redirect pipe file raw raw throw",
      "change header status send throw",
    ),
  );
});

test("Hono", (t) => {
  /** Hono has no store of its own. This one keeps nothing, and gives a new session a cookie. */
  const plain: MiddlewareHandler = async (c, next) => {
    const data = await soon({});
    c.set("session", { data, save: soon });
    await next();
    await soon();
    if (c.req.header("cookie") || !("value" in data)) return;
    c.header("Set-Cookie", "s=1; Path=/; HttpOnly; SameSite=lax", { append: true });
  };
  const appOf: AppOf = (play, client) => {
    const app = new Hono<SessionEnv & { Bindings: HttpBindings }>();
    app.use(
      client
        ? new HonoStore({ prefix: "", client, cookie: { name: "s", secure: false } }).middleware
        : plain,
    );
    app.onError((error, c) => c.text(error.message, 500));
    app.get("/", async (c) => {
      let answer: globalThis.Response | undefined;
      const answering = (make: () => globalThis.Response) => () => {
        answer = make();
      };
      await play(c.env.outgoing, {
        change: () => change(c.var.session.data),
        save: () => c.var.session.save(),
        header: () => c.header("Set-Cookie", "other=1", { append: true }),
        status: () => c.status(401),
        send: answering(() => c.json({ sent: true })),
        redirect: answering(() => c.redirect("/home")),
        immutable: answering(() => globalThis.Response.redirect("http://localhost/", 302)),
        pipe: answering(() =>
          c.body(Readable.toWeb(pieces().map((each) => Buffer.from(each))) as ReadableStream),
        ),
      });
      return answer ?? c.notFound();
    });
    return getRequestListener(app.fetch, { overrideGlobalObjects: false });
  };
  return compare(
    t,
    appOf,
    handlers("save", "send redirect immutable pipe wait throw", "change header status send throw"),
  );
});

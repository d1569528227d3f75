import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import fastifyCookie from "@fastify/cookie";
import fastifySession from "@fastify/session";
import express, { type NextFunction, type Request, type Response } from "express";
import expressSession, { type Session, type Store } from "express-session";
import fastify from "fastify";
import Koa from "koa";
import koaSession from "koa-session";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import { SessioncastStore as ExpressStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { SessioncastStore as KoaStore } from "../../../src/adapters/koa.ts";
import { fastifyMetadataName as metadataName } from "../../../src/base/stored-names.ts";
import type { Adapters } from "./release-adapters.ts";

/** What the site may do with the session of a request, whichever framework it is of. */
export interface SessionAccess {
  data(): Record<string, unknown>;
  save(): Promise<unknown>;
  /** Only the web stores ask whether this is a further step of a login, which keeps all values. */
  regenerate(isFurtherStep?: boolean): Promise<unknown>;
  destroy(): Promise<unknown>;
  /** What the manual says to pass as `except`. */
  id(): string | undefined;
  /** Only Express and Fastify can read the session again. */
  reload?(): Promise<unknown>;
  /** Only the web stores give a new id and values in one call. */
  login?(values: Record<string, unknown>, isFurtherStep?: boolean): Promise<unknown>;
}

/** Handles a request of the site, and returns the body of its response. */
export type Routes = (path: string, session: SessionAccess, gate: Gate) => Promise<object>;

/** Holds requests of `/hold/...` in the handler until the test lets them go. */
export class Gate {
  #arrived: (() => void) | undefined;
  #release: (() => void) | undefined;

  /** Resolves when the next request has loaded its session and is being held. */
  arrival(): Promise<void> {
    return new Promise((resolve) => {
      this.#arrived = resolve;
    });
  }

  release(): void {
    this.#release?.();
  }

  pass(): Promise<void> {
    const released = new Promise<void>((resolve) => {
      this.#release = resolve;
    });
    this.#arrived?.();
    return released;
  }
}

export interface Site {
  readonly origin: string;
  readonly gate: Gate;
  /** Errors that the framework handed to the app's error handler. */
  readonly errors: { readonly code?: string }[];
}

export interface SiteOptions {
  readonly maxAge?: number;
  readonly rolling?: boolean;
  readonly resave?: boolean;
  /** Further attributes of the session's cookie. */
  readonly cookie?: object;
  /** The id of a new session; drawn by the framework if left out. */
  readonly drawId?: () => string;
  /** `act` by default. */
  readonly routes?: Routes;
}

export interface FrameworkStore {
  readonly client: ExpressStore["client"];
  on(event: string, listener: (error?: { code?: string }) => void): unknown;
  destroyAll: ExpressStore["destroyAll"];
  close(): Promise<void>;
}

export interface Framework {
  readonly name: string;
  /** The cookie that holds the session id. */
  readonly cookieName: string;
  /** Whether a regenerated session starts empty. */
  readonly startsEmpty?: boolean;
  /** With `older`, the store is that of an earlier release. */
  openStore(options: StoreOptions, older?: Adapters): FrameworkStore;
  serve(t: TestContext, store: FrameworkStore, options?: SiteOptions): Promise<Site>;
}

const maxAgeDefault = 600_000;

/** `/put/name/value`, `/hold/name/value`, `/remove/name`, `/login/name/how`, `/wait`, `/logout`, `/show`. */
export async function act(path: string, session: SessionAccess, gate: Gate): Promise<object> {
  const [, action, name = "", value] = path.split("/");
  if (action === "hold" || action === "wait" || value === "late") await gate.pass();
  if (action === "login") {
    // Express and Fastify begin an empty session, so an app carries the cart over by itself.
    const { cart } = value === undefined ? { cart: undefined } : session.data();
    await session.regenerate();
    if (cart !== undefined) session.data().cart = cart;
    if (value === "admin") session.data().role = value;
    session.data().user = name;
    await session.save();
  }
  if (action === "renew") await session.regenerate(true);
  if (action === "logout") await session.destroy();
  if (action === "remove") delete session.data()[name];
  if (action === "push") (session.data()[name] as unknown[]).push(value);
  if (action === "list") session.data()[name] = [];
  if (action === "put" || action === "hold") session.data()[name] = value;
  return action === "logout" ? {} : shown(session.data());
}

export function shown(session: object): object {
  const own = Object.entries(JSON.parse(JSON.stringify(session)) as object);
  return Object.fromEntries(own.filter(([name]) => name !== "cookie" && name !== metadataName));
}

export async function listen(t: TestContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  // On a slow machine the server would close an idle connection just as the client reuses it.
  server.keepAliveTimeout = 0;
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export const statusOf = (error: unknown): number => Object(error).status ?? 500;

function called(work: (done: (error?: unknown) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    work((error) => (error ? reject(error) : resolve()));
  });
}

function expressAccess(request: Request): SessionAccess {
  const session = () => request.session;
  return {
    data: () => session() as unknown as Record<string, unknown>,
    save: () => called((done) => session().save(done)),
    regenerate: () => called((done) => session().regenerate(done)),
    destroy: () => called((done) => session().destroy(done)),
    reload: () => called((done) => session().reload(done)),
    id: () => request.sessionID,
  };
}

/** An Express app with any store, also one of others. */
export async function serveExpress(
  t: TestContext,
  store: Store,
  options: SiteOptions = {},
  around = <M extends object>(middleware: M): M => middleware,
): Promise<Site> {
  const gate = new Gate();
  const errors: { code?: string }[] = [];
  const app = express().set("trust proxy", true);
  const { maxAge = maxAgeDefault, rolling = false, resave = false, drawId, routes = act } = options;
  const cookie = { maxAge, ...options.cookie };
  const base = { secret: "of the test", saveUninitialized: false, store };
  const genid = drawId && { genid: drawId };
  app.use(around(expressSession({ ...base, resave, rolling, cookie, ...genid })));
  app.use((request: Request, response: Response, next: NextFunction) => {
    routes(request.path, expressAccess(request), gate).then((body) => response.json(body), next);
  });
  app.use((error: { code?: string }, _request: Request, response: Response, _next: unknown) => {
    errors.push(error);
    if (!response.headersSent) response.status(statusOf(error)).json({ code: error.code });
  });
  return { origin: await listen(t, app), gate, errors };
}

export const onExpress: Framework = {
  name: "express-session",
  cookieName: "connect.sid",
  startsEmpty: true,
  openStore: (options, older) => new (older?.express.SessioncastStore ?? ExpressStore)(options),
  serve(t, store, options) {
    const own = store as ExpressStore;
    const around = <M extends object>(middleware: M) => own.consistent(middleware as never) as M;
    return serveExpress(t, own, options, around);
  },
};

function fastifyAccess(request: { session: unknown }): SessionAccess {
  const session = () =>
    request.session as Session & { destroy(): Promise<void>; sessionId: string };
  return {
    data: () => session() as unknown as Record<string, unknown>,
    save: () => Promise.resolve(session().save()),
    regenerate: () => Promise.resolve(session().regenerate(undefined as never)),
    destroy: () => session().destroy(),
    reload: () => Promise.resolve(session().reload(undefined as never)),
    id: () => session().sessionId,
  };
}

const fastifyWith = (name: string, plugin: typeof fastifySession, isWrapped = true): Framework => ({
  name,
  cookieName: "sessionId",
  startsEmpty: true,
  openStore: (options, older) => new (older?.fastify.SessioncastStore ?? FastifyStore)(options),
  async serve(
    t,
    store,
    { maxAge = maxAgeDefault, rolling = true, cookie, drawId, routes = act } = {},
  ) {
    const gate = new Gate();
    const errors: { code?: string }[] = [];
    const app = fastify({ forceCloseConnections: true, trustProxy: true });
    t.after(() => app.close());
    const own = store as FastifyStore;
    await app.register(fastifyCookie);
    await app.register(isWrapped ? own.consistent(plugin) : plugin, {
      store: own,
      secret: "a secret of at least thirty-two characters",
      cookie: { secure: false, maxAge, ...cookie },
      rolling,
      saveUninitialized: false,
      ...(drawId && { idGenerator: drawId }),
    });
    app.setErrorHandler((error: { code?: string }, _request, reply) => {
      errors.push(error);
      return reply.status(statusOf(error)).send({ code: error.code });
    });
    app.get("/*", (request) => routes(request.url, fastifyAccess(request), gate));
    app.post("/*", (request) => routes(request.url, fastifyAccess(request), gate));
    await app.listen({ port: 0, host: "127.0.0.1" });
    const { port } = app.server.address() as AddressInfo;
    return { origin: `http://127.0.0.1:${port}`, gate, errors };
  },
});

export const onFastify = fastifyWith("@fastify/session", fastifySession);
/** The oldest supported version regenerates in another way. Its types would clash with the others. */
const oldPlugin = createRequire(import.meta.url)("fastify-session-11.1");
const onOldFastify = fastifyWith("@fastify/session 11.1", oldPlugin);
export const unwrappedFastifies = [
  fastifyWith("@fastify/session without the wrapper", fastifySession, false),
  fastifyWith("@fastify/session 11.1 without the wrapper", oldPlugin, false),
];

// koa-session does not declare the property that it adds to the context.
declare module "koa" {
  interface DefaultContext {
    // biome-ignore lint/suspicious/noExplicitAny: each test keeps other values
    session: any;
  }
}

function koaAccess(ctx: Koa.Context): SessionAccess {
  const session = () => ctx.session as { save(): Promise<void>; regenerate(): Promise<void> };
  return {
    data: () => ctx.session as Record<string, unknown>,
    save: () => session().save(),
    regenerate: () => session().regenerate(),
    destroy: async () => {
      ctx.session = null;
    },
    id: () => ctx.session?.externalKey,
  };
}

export const onKoa: Framework = {
  name: "koa-session",
  cookieName: "koa.sess",
  openStore: (options, older) => new (older?.koa.SessioncastStore ?? KoaStore)(options),
  async serve(
    t,
    store,
    { maxAge = maxAgeDefault, rolling = false, cookie, drawId, routes = act } = {},
  ) {
    const gate = new Gate();
    const errors: { code?: string }[] = [];
    const app = new Koa({ proxy: true });
    app.keys = ["of the test"];
    app.use(async (ctx, next) => {
      try {
        await next();
      } catch (error) {
        errors.push(error as { code?: string });
        ctx.status = statusOf(error);
        ctx.body = { code: (error as { code?: string }).code };
      }
    });
    const genid = drawId && { genid: drawId };
    app.use(koaSession({ store: store as KoaStore, maxAge, rolling, ...cookie, ...genid }, app));
    app.use(async (ctx) => {
      ctx.body = await routes(ctx.path, koaAccess(ctx), gate);
    });
    return { origin: await listen(t, app.callback()), gate, errors };
  },
};

export const frameworks: readonly Framework[] = [onExpress, onFastify, onOldFastify, onKoa];

/** What the app's functions throw reaches its error handler. An uncaught error would fail a test. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import express, { type RequestHandler } from "express";
import expressSession from "express-session";
import Koa from "koa";
import koaSession from "koa-session";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as KoaStore } from "../../../src/adapters/koa.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { warningsOf } from "../../support/client/warnings-of.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  frameworks,
  listen,
  type Routes,
} from "../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";

const timeoutMs = 60_000;
const owner = ({ user }: { user?: string }) => user;
const fail = () => assert.fail("of the app");
const objectId = { toJSON: () => "65f0c0ffee" };
const large = "x".repeat(8_400_000);
const circle: Record<string, unknown> = {};
circle.self = circle;

async function open(t: TestContext, framework: Framework, user: unknown, options: StoreOptions) {
  const store = framework.openStore({ socket: (await serveFake(t)).path, timeoutMs, ...options });
  t.after(() => store.close());
  const routes: Routes = async (path, session, gate) => {
    if (path !== "/") return act(path, session, gate);
    await session.regenerate();
    session.data().user = user;
    return {};
  };
  return { store, ...(await framework.serve(t, store, { routes })) };
}

for (const framework of [...frameworks, ...webFrameworks]) {
  for (const [what, user, options, remedy] of [
    ["an owner that is an object", { id: 1 }, { owner }, /return only the id/],
    ["an owner() that throws", "ada", { owner: fail }, /must accept every session/],
    ["an async owner()", "ada", { owner: (async () => fail()) as never }, /cannot be async/],
    ["a circular value", circle, {}, /circular|itself/i],
  ] as const) {
    test(`${framework.name}: ${what} fails only the request [slow]`, async (t) => {
      const { origin, errors } = await open(t, framework, user, options);
      assert.equal((await fetch(origin)).status, 500);
      assert.match(String(errors[0]), remedy);
    });
  }

  test(`${framework.name}: an ObjectId is an owner, also after it was stored as text [slow]`, async (t) => {
    const { origin, store } = await open(t, framework, objectId, { owner });
    const jar = new CookieJar();
    await jar.visit(origin);
    assert.deepEqual((await jar.visit(`${origin}/put/a/1`)).body, { user: "65f0c0ffee", a: "1" });
    await assert.rejects(store.destroyAll({ id: 1 } as never), /such as user.id/);
    await store.destroyAll(objectId);
    assert.deepEqual((await jar.visit(`${origin}/show`)).body, {});
  });

  test(`${framework.name}: destroyAll finds an id object that the app has stored by String() [slow]`, async (t) => {
    const id = { toJSON: () => "ZfA=", toString: () => "65f0" };
    const { origin, store } = await open(t, framework, String(id), { owner });
    const jar = new CookieJar();
    await jar.visit(origin);
    assert.equal((await store.destroyAll(id)).count, 1);
    assert.deepEqual((await jar.visit(`${origin}/show`)).body, {});
  });
}

/** The app has no error handler of its own, so Express answers outside of any `try`. */
async function expressPage(
  t: TestContext,
  isWrapped: boolean,
  handler: RequestHandler,
  Store = SessioncastStore,
) {
  const store = new Store({ socket: (await serveFake(t)).path, timeoutMs, owner });
  t.after(() => store.close());
  const ids = ["first", "second"];
  const genid = () => ids.shift() ?? fail();
  const sessions = expressSession({
    store,
    genid,
    secret: "s",
    resave: false,
    saveUninitialized: false,
  });
  const app = express()
    .set("env", "test")
    .use(isWrapped ? store.consistent(sessions) : sessions, handler);
  const response = await fetch(await listen(t, app));
  return `${response.status} ${await response.text()}`;
}

for (const isWrapped of [true, false]) {
  test(`Express ${isWrapped ? "with" : "without"} the wrapper shows why a login failed`, async (t) => {
    const logIn: RequestHandler = (request, _response, next) =>
      request.session.regenerate(() => Object.assign(request.session, { user: {} }).save(next));
    assert.match(await expressPage(t, isWrapped, logIn), /^500 .*return only the id/s);
    const useUpIds: RequestHandler = (request, _response, next) =>
      request.session.regenerate(() => request.session.regenerate(next));
    assert.match(await expressPage(t, isWrapped, useUpIds), /^500 .*of the app/s);
  });
}

test("Express: an error of a deferred end reaches the error handler", async (t) => {
  const page = await expressPage(t, true, (request, response) => {
    Object.assign(request.session, { user: "ada" });
    Object.assign(response, { statusMessage: "two\nlines" }).end();
  });
  assert.match(page, /^500 .*Invalid character in statusMessage/s);
});

test("Express: a failed save is an error also if the handler ignores it or goes on", async (t) => {
  const handlers: RequestHandler[] = [
    ({ session }, response) => [Object.assign(session, { large }).save(), response.json({})],
    ({ session }, response) => Object.assign(session, { user: {} }).save(() => response.json({})),
    ({ session }, response, next) => [
      Object.assign(session, { user: {} }),
      response.json({}),
      next(),
    ],
  ];
  for (const each of handlers)
    assert.match(await expressPage(t, true, each), /^500 .*SessioncastError/s);
});

test("Express: an app may answer a failed save itself", async (t) => {
  const refuse: RequestHandler = ({ session }, response) =>
    Object.assign(session, { large }).save(() => response.status(413).send("too much"));
  for (const isWrapped of [true, false])
    assert.equal(await expressPage(t, isWrapped, refuse), "413 too much");
});

test("Express: a subclass of the store decides whether a save has failed", async (t) => {
  const saving =
    (user: unknown): RequestHandler =>
    ({ session }, response) => [Object.assign(session, { user }), response.send("ok")];
  let calls = 0;
  class Contrary extends SessioncastStore {
    override set(id: string, session: object, callback?: (error?: unknown) => void): void {
      calls += 1;
      setImmediate(() => super.set(id, session, (error) => callback?.(error ? null : new Error())));
    }
  }
  assert.match(await expressPage(t, true, saving("ada"), Contrary), /^500/);
  assert.equal(await expressPage(t, true, saving({}), Contrary), "200 ok");
  assert.equal(calls, 2);
});

test("Koa: a replaced session whose owner is an object fails only the request", async (t) => {
  const store = new KoaStore({ socket: (await serveFake(t)).path, timeoutMs, owner });
  t.after(() => store.close());
  const app = Object.assign(new Koa({ keys: ["s"] }), { silent: true });
  app.use(koaSession({ store }, app)).use(async (ctx) => {
    await ctx.session?.regenerate();
    Object.assign(ctx, { session: { user: ctx.path === "/" ? "ada" : {} }, body: {} });
  });
  const origin = await listen(t, app.callback());
  const cookie = (await fetch(origin)).headers.getSetCookie().join("; ");
  assert.equal((await fetch(`${origin}/object`, { headers: { cookie } })).status, 500);
});

test("a listener that throws outside of a request causes a warning", async (t) => {
  const store = new SessioncastStore().on("disconnect", fail);
  t.after(() => store.close());
  const warnings = await warningsOf(() => store.client.emit("disconnect"));
  assert.match(warnings.join(), /"disconnect" event must catch its errors/);
});

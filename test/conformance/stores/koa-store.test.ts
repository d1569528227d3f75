/** What only koa-session asks of its store. */

import assert from "node:assert/strict";
import { test } from "node:test";
import Koa from "koa";
import koaSession from "koa-session";
import { SessioncastStore } from "../../../src/adapters/koa.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { lifeMs } from "../../support/client/scripted-service.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";

test("koa-session sees the sidecar's expiry, and a touch extends it", async (t) => {
  const { path, service } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs: 60_000 });
  t.after(() => store.close());
  t.mock.timers.enable({ apis: ["Date"], now: service.nowMs });
  const session = { user: "ada", _expire: service.nowMs + 60_000, _maxAge: 60_000 };
  await store.set("k", session, 70_000, { ctx: {} });
  assert.deepEqual(await store.get("k"), session);
  await store.client.touch("k", { idleMs: 100_000 });
  assert.equal((await store.get("k"))?._expire, service.nowMs + 100_000);
  // The sidecar still has it: then it is not over, whatever this clock says.
  t.mock.timers.tick(1_000_000);
  assert.equal((await store.get("k"))?._expire, Date.now() + 1_000);
});

test("a session with a browser-session cookie uses the store's idle time", async (t) => {
  const { path, service } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs: 60_000, idleMs: 5_000 });
  t.after(() => store.close());
  await store.set("k", { user: "ada", _session: true }, "session", { ctx: {} });
  assert.deepEqual(await store.get("k"), { user: "ada", _session: true });
  service.nowMs += lifeMs(5_000);
  assert.equal(await store.get("k"), undefined);
});

test("another program's attribute with a name that koa-session cannot hold survives a merge", async (t) => {
  const { path } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs: 60_000, merge: true });
  t.after(() => store.close());
  await store.client.create("k", { _trace: 1, length: 2, name: "ada", cart: "book" });
  const ctx = {};
  await store.get("k", undefined, { ctx });
  await store.set("k", { name: "grace", _maxAge: 60_000 }, 70_000, { ctx });
  assert.deepEqual((await store.client.get("k"))?.attributes, {
    _trace: 1,
    length: 2,
    name: "grace",
    _maxAge: 60_000,
  });
});

test("a session expires with its cookie, not at the later time that koa-session passes", async (t) => {
  const { path, service } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs: 60_000 });
  t.after(() => store.close());
  await store.set("k", { user: "ada", _maxAge: 60_000 }, 70_000, { ctx: {} });
  service.nowMs += lifeMs(60_000);
  assert.equal(await store.get("k"), undefined);
});

test("a destroyed key can be recreated, but not by a request that had loaded it", async (t) => {
  const { path } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs: 60_000 });
  t.after(() => store.close());
  await store.set("k", { user: "ada" }, 70_000, { ctx: {} });
  const slow = {};
  await store.get("k", undefined, { ctx: slow });
  await store.destroy("k", { ctx: {} });
  await store.set("k", { user: "ada", cart: "book" }, 70_000, { ctx: slow });
  assert.equal(await store.get("k"), undefined);
  await store.set("k", { user: "grace" }, 70_000, { ctx: {} });
  assert.deepEqual(await store.get("k"), { user: "grace" });
});

test("with renew, a short session gets a new cookie once half of its time is over [slow]", async (t) => {
  const { path, service } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, timeoutMs: 60_000 });
  t.after(() => store.close());
  const app = new Koa({ keys: ["of the test"] });
  app.use(koaSession({ store, renew: true, maxAge: 2_000 }, app));
  app.use((ctx) => {
    ctx.session.user = "ada";
    ctx.body = {};
  });
  const origin = await listen(t, app.callback());
  t.mock.timers.enable({ apis: ["Date"], now: service.nowMs });
  const jar = new CookieJar();
  const cookiesAfter = async (ms: number) => {
    service.nowMs += ms;
    t.mock.timers.tick(ms);
    return (await jar.visit(origin)).cookies.length;
  };
  assert.deepEqual([await cookiesAfter(0), await cookiesAfter(900)], [2, 0]);
  assert.deepEqual([await cookiesAfter(300), await cookiesAfter(900)], [2, 0]);
});

test("a middleware that copies the session hands nothing to the next user", async (t) => {
  const { path } = await serveFake(t);
  const owner = ({ user }: { user?: string }) => user;
  const store = new SessioncastStore({ socket: path, timeoutMs: 60_000, owner });
  t.after(() => store.close());
  const app = new Koa({ keys: ["of the test"] });
  app.use(koaSession({ store }, app)).use((ctx) => {
    const [, user, role] = ctx.path.split("/");
    if (user) Object.assign(ctx.session, { needsCode: true });
    ctx.session = { ...ctx.session } as never;
    if (user) Object.assign(ctx.session, { user }, role && { role });
    ctx.body = ctx.session.toJSON();
  });
  const [origin, jar] = [await listen(t, app.callback()), new CookieJar()];
  for (const login of ["/ada/admin", "/bob"]) await jar.visit(origin + login);
  assert.deepEqual((await jar.visit(`${origin}/`)).body, { user: "bob", needsCode: true });
});

test("a logout and a login in one request keep a first step that names no user yet", async (t) => {
  const { path } = await serveFake(t);
  const store = new SessioncastStore({
    socket: path,
    timeoutMs: 60_000,
    owner: ({ user }) => user,
  });
  t.after(() => store.close());
  const app = new Koa({ keys: ["secret"] });
  app.use(koaSession({ store }, app));
  app.use(async (ctx) => {
    const session = Object(ctx.session);
    if (ctx.path === "/switch") {
      delete session.account;
      await session.manuallyCommit();
      await session.regenerate();
    }
    if (ctx.query.account) {
      await session.regenerate();
      session.account = ctx.query.account;
    }
    ctx.body = { account: session.account };
  });
  const [origin, jar] = [await listen(t, app.callback()), new CookieJar()];
  await jar.visit(`${origin}/login?account=ada`);
  await jar.visit(`${origin}/switch?account=bob`);
  assert.deepEqual((await jar.visit(`${origin}/show`)).body, { account: "bob" });
});

/** Which calls of `destroy` are a logout, and so end the session of a parallel login. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import express from "express";
import expressSession from "express-session";
import type { SessioncastStore } from "../../../src/adapters/express.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  frameworks,
  Gate,
  listen,
  unwrappedFastifies,
} from "../../support/frameworks/framework-sites.ts";
import { AuditingStore } from "../../support/frameworks/subclasses.ts";

const optionsFor = async (t: TestContext) => ({
  socket: (await serveFake(t)).path,
  timeoutMs: 60_000,
});

/** Holds a login whose path ends in `/open` between its save and its answer. */
const loginGate = new Gate();

/** Starts a guest's session. It is regenerated once, since in Fastify its first id would name all later ones too. */
const guest = "/login/guest";

/** Logs in while a slow request has the old id, and returns what the browser sees after both. */
async function race({ origin, gate }: { origin: string; gate: Gate }, slow: string, login: string) {
  const jar = new CookieJar();
  await jar.visit(origin + guest);
  const [arrival, answer] = [gate.arrival(), jar.copy().visit(origin + slow)];
  await arrival;
  const [saved, loggedIn] = [loginGate.arrival(), jar.visit(origin + login)];
  await Promise.race([saved, loggedIn]);
  gate.release();
  await answer;
  loginGate.release();
  await loggedIn;
  return (await jar.visit(`${origin}/show`)).body;
}

async function open(t: TestContext, framework: Framework, prefix = "") {
  const store = framework.openStore(await optionsFor(t)) as SessioncastStore;
  t.after(() => store.close());
  for (const name of ["get", "set", "destroy"] as const) {
    const method = store[name];
    store[name] = (id: string, ...rest: unknown[]) =>
      Reflect.apply(method, store, [prefix + id, ...rest]);
  }
  const site = await framework.serve(t, store, {
    async routes(path, session, gate) {
      const id = session.id() ?? "";
      const body = await act(path, session, gate);
      if (path.endsWith("/open")) await loginGate.pass();
      if (path.endsWith("/destroy")) await store.destroy(id);
      return path === "/id" ? { id } : body;
    },
  });
  return { ...site, store };
}

for (const framework of [...frameworks, ...unwrappedFastifies]) {
  test(`${framework.name}: a request that calls store.destroy spares a parallel login [slow]`, async (t) => {
    const seen = await race(await open(t, framework), "/wait/destroy", "/login/ada");
    assert.deepEqual(seen, { user: "ada" });
  });

  test(`${framework.name}: store.destroy ends its id, and not the login that has replaced it [slow]`, async (t) => {
    const [{ origin, store }, jar] = [await open(t, framework), new CookieJar()];
    await jar.visit(origin + guest);
    const { id } = Object((await jar.visit(`${origin}/id`)).body);
    await jar.visit(`${origin}/login/ada`);
    await store.destroy(id);
    assert.deepEqual((await jar.visit(`${origin}/show`)).body, { user: "ada" });
    await store.destroy(Object((await jar.visit(`${origin}/id`)).body).id);
    assert.deepEqual((await jar.visit(`${origin}/show`)).body, {});
  });

  test(`${framework.name}: the session's own logout beats an unanswered login [slow]`, async (t) => {
    assert.deepEqual(
      await race(await open(t, framework), "/logout/me/late", "/login/ada/open"),
      {},
    );
  });

  test(`${framework.name}: a login can destroy its old id while a slow request has it [slow]`, async (t) => {
    const seen = await race(await open(t, framework), "/wait", "/login/ada/destroy");
    assert.deepEqual(seen, { user: "ada" });
  });
}

for (const framework of [...frameworks, ...unwrappedFastifies]) {
  // Later versions compare the id with the one in the session.
  if (!framework.name.includes("11.1")) continue;
  test(`${framework.name}: a logout beats a login in a store that changes the ids`, async (t) => {
    const site = await open(t, framework, "tenant:");
    assert.deepEqual(await race(site, "/logout/me/late", "/login/ada/open"), {});
  });
}

for (const [name, logout, login] of [
  ['unset: "destroy" beats a login in a subclass that destroys later', "/unset", "/login"],
  ["a logout beats a login that still streams its page", "/destroy", "/login/stream"],
] as const) {
  test(name, async (t) => {
    const [store, gate] = [new AuditingStore(await optionsFor(t)), new Gate()];
    t.after(() => store.close());
    const options = { store, secret: "s", resave: false, saveUninitialized: false };
    const app = express().use(expressSession({ ...options, unset: "destroy" }));
    app.use(async (request, response) => {
      const { path } = request;
      if (path === login) await store.regenerate(request);
      if (path !== "/show") Object.assign(request.session, { user: "ada" });
      if (path === login) await store.set(request.sessionID, request.session);
      if (path === "/login/stream") response.flushHeaders();
      if (path === login) await loginGate.pass();
      if (path === logout) await gate.pass();
      if (path === "/unset") Object.assign(request, { session: undefined });
      if (path === "/destroy") await new Promise((done) => request.session.destroy(done));
      response.end(JSON.stringify({ user: Object(request.session).user }));
    });
    assert.deepEqual(await race({ origin: await listen(t, app), gate }, logout, login), {});
  });
}

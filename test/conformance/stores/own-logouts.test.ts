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

/** Logs in while a slow request has the old id, and returns what the browser sees after both. */
async function race({ origin, gate }: { origin: string; gate: Gate }, slow: string, login: string) {
  const jar = new CookieJar();
  await jar.visit(`${origin}/put/user/guest`);
  const [arrival, answer] = [gate.arrival(), jar.copy().visit(origin + slow)];
  await arrival;
  await jar.visit(origin + login);
  gate.release();
  await answer;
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
  return framework.serve(t, store, {
    async routes(path, session, gate) {
      const id = session.id() ?? "";
      const body = await act(path, session, gate);
      if (path.endsWith("/destroy")) await store.destroy(id);
      // Fastify ends successors after its callback.
      await Object(store).engine?.unconfirmed(prefix + id);
      return body;
    },
  });
}

for (const framework of frameworks) {
  test(`${framework.name}: a request that destroys its own id beats a parallel login`, async (t) => {
    assert.deepEqual(await race(await open(t, framework), "/wait/destroy", "/login/ada"), {});
  });

  test(`${framework.name}: a login can destroy its old id while a slow request has it`, async (t) => {
    const seen = await race(await open(t, framework), "/wait", "/login/ada/destroy");
    assert.deepEqual(seen, { user: "ada" });
  });
}

for (const framework of [...frameworks, ...unwrappedFastifies]) {
  // Later versions compare the id with the one in the session.
  if (!framework.name.includes("11.1")) continue;
  test(`${framework.name}: a logout beats a login in a store that changes the ids`, async (t) => {
    const site = await open(t, framework, "tenant:");
    assert.deepEqual(await race(site, "/logout/me/late", "/login/ada"), {});
  });
}

test('unset: "destroy" beats a login in a subclass that destroys later', async (t) => {
  const [store, gate] = [new AuditingStore(await optionsFor(t)), new Gate()];
  t.after(() => store.close());
  const options = { store, secret: "s", resave: false, saveUninitialized: false };
  const app = express().use(expressSession({ ...options, unset: "destroy" }));
  app.use(async (request, response) => {
    if (request.path === "/login") await store.regenerate(request);
    if (request.path !== "/show") Object.assign(request.session, { user: "ada" });
    if (request.path === "/logout") Object.assign(request, { session: await gate.pass() });
    response.json({ user: Object(request.session).user });
  });
  assert.deepEqual(await race({ origin: await listen(t, app), gate }, "/logout", "/login"), {});
});

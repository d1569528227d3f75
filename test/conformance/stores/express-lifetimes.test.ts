/** Requests that must not prolong a session of Express, or bring it back. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import express from "express";
import session from "express-session";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { connect } from "../../../src/client/connect.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { Gate, listen } from "../../support/frameworks/framework-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

async function openStore(t: TestContext) {
  const { sockets, pass } = await virtualSidecars(t);
  const store = new SessioncastStore({ socket: sockets[0], timeoutMs: 60_000 });
  t.after(() => store.close());
  return { store, pass };
}

for (const isWrapped of [true, false]) {
  for (const poll of ["/poll", "/poll/writing"]) {
    test(`${poll} without touch ends with the cookie, ${isWrapped ? "with" : "without"} the wrapper [slow]`, async (t) => {
      const { store, pass } = await openStore(t);
      const options = { resave: false, saveUninitialized: false, rolling: true };
      const plain = session({
        store,
        secret: "of the test",
        cookie: { maxAge: 7_000 },
        ...options,
      });
      const app = express().use(
        isWrapped ? store.consistent(plain) : plain,
        (request, response) => {
          const values = request.session as unknown as Record<string, unknown>;
          if (request.path === "/login") values.user = "ada";
          if (request.path.startsWith("/poll")) values.touch = () => {};
          if (request.path === "/poll/writing") values.polledAt = Date.now();
          response.json(values.user ?? null);
        },
      );
      const [origin, jar] = [await listen(t, app), new CookieJar()];
      const users: unknown[] = [];
      for (const path of ["/login", poll, poll, "/page", poll, poll, poll, poll]) {
        users.push((await jar.visit(origin + path)).body);
        pass(2_000);
      }
      assert.deepEqual(users, [...Array(7).fill("ada"), null]);
    });
  }
}

for (const isFirstPoll of [true, false]) {
  test(`${isFirstPoll ? "the first" : "a later"} long poll does not undo what the user did meanwhile`, async (t) => {
    const { store, pass } = await openStore(t);
    const gate = new Gate();
    const options = { resave: false, saveUninitialized: false, rolling: true, secret: "s" };
    const plain = session({ store, cookie: { maxAge: 7_000 }, ...options });
    const app = express().use(store.consistent(plain), async (request, response) => {
      const values = request.session as unknown as Record<string, unknown>;
      if (request.path === "/login") values.user = "ada";
      if (request.path.startsWith("/poll")) values.touch = () => {};
      if (request.path === "/poll/long") await gate.pass();
      response.json(values.user ?? null);
    });
    const [origin, jar] = [await listen(t, app), new CookieJar()];
    const visit = async (path: string, afterMs: number) => {
      pass(afterMs);
      return (await jar.visit(origin + path)).body;
    };
    await visit("/login", 0);
    if (!isFirstPoll) await visit("/poll", 0);
    const arrived = gate.arrival();
    const long = jar.copy().visit(`${origin}/poll/long`);
    await arrived;
    for (const afterMs of [4_000, 4_000]) await visit("/page", afterMs);
    gate.release();
    await long;
    assert.deepEqual([await visit("/poll", 5_000), await visit("/poll", 3_000)], ["ada", null]);
  });
}

test("a slow request of express-openid-connect does not undo a logout", async (t) => {
  const { store } = await openStore(t);
  const get = promisify<string, { data: object } | null | undefined>(store.get.bind(store));
  const set = promisify<string, object, void>(store.set.bind(store));
  const destroy = promisify<string, void>(store.destroy.bind(store));
  // The library wraps the values that it has loaded in a new object for each save.
  const save = (data?: object) =>
    set("id", { header: { uat: 1 }, data, cookie: { maxAge: 9_000 } });
  await save({ id_token: "of-ada" });
  const slow = await get("id");
  await save(Object.assign((await get("id"))?.data ?? {}, { theme: "dark" }));
  assert.deepEqual((await get("id"))?.data, { id_token: "of-ada", theme: "dark" });
  await destroy("id");
  await save(slow?.data);
  assert.equal(await get("id"), null);
});

for (const maxAge of [20_000, 200_000]) {
  test(`a session of ${maxAge} ms ends on all nodes within a second of its idle timeout [slow]`, async (t) => {
    const { sockets, pass } = await virtualSidecars(t);
    const origins: string[] = [];
    for (const socket of sockets) {
      const store = new SessioncastStore({ socket, timeoutMs: 60_000 });
      t.after(() => store.close());
      const options = { resave: false, saveUninitialized: false, secret: "of the test" };
      const plain = session({ store, rolling: true, cookie: { maxAge }, ...options });
      const app = express().use(store.consistent(plain), (request, response) => {
        const values = request.session as unknown as Record<string, unknown>;
        if (request.path === "/login") values.user = "ada";
        response.json(values.user ?? null);
      });
      origins.push(await listen(t, app));
    }
    // Unlike a browser, this client keeps the cookie after its end.
    const login = await fetch(`${origins[0]}/login`);
    const headers = { cookie: login.headers.getSetCookie()[0]?.split(";")[0] ?? "" };
    const userAfter = async (ms: number, origin = "") => {
      pass(ms);
      return await (await fetch(origin, { headers })).json();
    };
    assert.equal(await userAfter(900, origins[0]), "ada");
    assert.equal(await userAfter(3_000, origins[0]), "ada");
    // The app may stop at any time, so the sidecar knows of a request when its response is there.
    const client = await connect({ socket: sockets[0], timeoutMs: 60_000 });
    t.after(() => client.close());
    const endMs = Date.now() + maxAge;
    assert(Math.abs(((await client.list()).sessions[0]?.expiresAt ?? 0) - endMs) < 100);
    assert.equal(await userAfter(endMs - 100 - Date.now(), origins[1]), "ada");
    assert.equal(await userAfter(maxAge + 1_000, origins[0]), null);
  });
}

/** What the stores of all frameworks have to do, held against the real frameworks. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryStore } from "express-session";
import { SessioncastError } from "../../../src/client/connect.ts";
import { lifeMs } from "../../support/client/scripted-service.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { clockOf, maxAge, openShop, type Shop } from "../../support/frameworks/framework-shop.ts";
import { frameworks, serveExpress } from "../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";

/** One request has loaded the session and is held while others change it and look at it. */
async function changeTwice({ site, jar, visit }: Pick<Shop, "site" | "jar" | "visit">) {
  await visit("/login/ada");
  const arrived = site.gate.arrival();
  const slow = visit("/hold/slow/1", jar.copy());
  await arrived;
  await visit("/put/fast/2");
  await visit("/show");
  site.gate.release();
  await slow;
}

test("express-session with its own store loses one of two parallel changes", async (t) => {
  const jar = new CookieJar();
  const site = await serveExpress(t, new MemoryStore());
  const visit = async (path: string, browser = jar) =>
    (await browser.visit(site.origin + path)).body;
  await changeTwice({ site, jar, visit });
  assert.deepEqual(await visit("/show"), { user: "ada", slow: "1" });
});

for (const framework of [...frameworks, ...webFrameworks]) {
  const { name } = framework;

  test(`${name}: a login is stored, changed, read back and gone after logout`, async (t) => {
    const { jar, show, visit, service } = await openShop(t, framework);
    assert.deepEqual(await show(), {});
    assert.equal(service.count(), 0);
    await visit("/login/ada");
    await visit("/put/cart/book");
    assert.deepEqual(await show(), { user: "ada", cart: "book" });
    await visit("/remove/cart");
    assert.deepEqual(await show(), { user: "ada" });
    const thief = jar.copy();
    await visit("/logout");
    assert.equal(service.count(), 0);
    assert.deepEqual(await show(), {});
    assert.deepEqual(await visit("/show", thief), {});
  });

  test(`${name}: of two parallel changes the later stays, as in the plain store`, async (t) => {
    const shop = await openShop(t, framework);
    await changeTwice(shop);
    assert.deepEqual(await shop.show(), { user: "ada", slow: "1" });
  });

  test(`${name}: with merge, parallel changes to different attributes are both kept`, async (t) => {
    const shop = await openShop(t, framework, { merge: true });
    await changeTwice(shop);
    assert.deepEqual(await shop.show(), { user: "ada", slow: "1", fast: "2" });
  });

  test(`${name}: with merge, an attribute removed by a parallel request stays removed`, async (t) => {
    const { site, jar, show, visit } = await openShop(t, framework, { merge: true });
    await visit("/login/ada");
    await visit("/put/coupon/half");
    const arrived = site.gate.arrival();
    const slow = visit("/hold/slow/1", jar.copy());
    await arrived;
    await visit("/remove/coupon");
    site.gate.release();
    await slow;
    assert.deepEqual(await show(), { user: "ada", slow: "1" });
  });

  test(`${name}: a nested change is saved`, async (t) => {
    const { show, visit } = await openShop(t, framework);
    await visit("/login/ada");
    await visit("/list/cart");
    await visit("/push/cart/book");
    await visit("/push/cart/lamp");
    assert.deepEqual(await show(), { user: "ada", cart: ["book", "lamp"] });
  });

  test(`${name}: a slow request does not bring a session back after the logout`, async (t) => {
    const { site, jar, show, visit, service } = await openShop(t, framework);
    await visit("/login/ada");
    const old = jar.copy();
    const arrived = site.gate.arrival();
    const slow = visit("/hold/slow/1", jar.copy());
    await arrived;
    await visit("/logout");
    site.gate.release();
    await slow;
    assert.equal(service.count(), 0);
    assert.deepEqual(await visit("/show", old), {});
    assert.deepEqual(await show(), {});
  });

  test(`${name}: a login gives a new id, and invalidates the old one`, async (t) => {
    const { jar, show, visit, service } = await openShop(t, framework);
    await visit("/put/cart/book");
    const planted = jar.copy();
    await visit("/login/ada");
    assert.notEqual(jar.value(framework.cookieName), planted.value(framework.cookieName));
    assert.deepEqual(await visit("/show", planted), {});
    assert.equal(Object.entries((await show()) as object).at(-1)?.[1], "ada");
    assert.equal(service.count(), 1);
  });

  test(`${name}: a user is logged out everywhere, by the name that the app gives [slow]`, async (t) => {
    const owner = ({ user }: { user?: string }) => user;
    const shop = await openShop(t, framework, { owner, prefix: "shop" });
    const { show, visit, store } = shop;
    const [phone, laptop, guest, bob] = [0, 1, 2, 3].map(() => new CookieJar());
    for (const jar of [phone, laptop]) await visit("/login/ada", jar);
    await visit("/put/cart/book", guest);
    await visit("/login/bob", bob);
    // Who logs out without a new session is nobody's.
    await visit("/login/ada");
    await visit("/remove/user");
    await visit("/put/cart/lamp");
    const { count } = await store.destroyAll("ada");
    assert.equal(count, 2);
    const seen = [phone, laptop, guest, bob].map((jar) => visit("/show", jar));
    assert.deepEqual(await Promise.all(seen), [{}, {}, { cart: "book" }, { user: "bob" }]);
    assert.deepEqual(await show(), { cart: "lamp" });
    // Another app has a user of the same name.
    const ids = (await store.client.list({ owner: "shop:bob" })).sessions.map(({ id }) => id);
    assert.equal(ids.length, 1);
    assert.equal((await store.destroyAll("bob", { except: ids[0]?.slice(4) })).count, 0);
    await store.client.create("other", {}, { owner: "bob" });
    assert.equal((await store.destroyAll("bob")).count, 1);
    assert.equal((await store.client.get("other"))?.owner, "bob");
  });

  test(`${name}: a session without an owner gets one when it is used`, async (t) => {
    const { visit, store, jar, service } = await openShop(t, framework);
    await visit("/login/7");
    const owner = ({ user }: { user?: string }) => Number(user);
    const later = framework.openStore({ client: store.client, owner });
    t.after(() => later.close());
    const site = await framework.serve(t, later, { maxAge, rolling: true });
    await jar.visit(`${site.origin}/show`);
    assert.equal((await later.destroyAll(7)).count, 1);
    assert.equal(service.count(), 0);
  });

  test(`${name}: an outage costs a request one wait, and the next one asks again [slow]`, async (t) => {
    const { site, store, show, visit, jar } = await openShop(t, framework);
    await visit("/login/ada");
    let nowMs = performance.now();
    t.mock.method(performance, "now", () => nowMs);
    const waits: string[] = [];
    const undo = (["create", "set", "patch", "touch", "destroy", "rotate"] as const).map((verb) => {
      const mocked = t.mock.method(store.client, verb, async () => {
        nowMs += 1_000;
        waits.push(verb);
        throw new SessioncastError("SESSIONCAST_TIMEOUT", "of the test");
      });
      return () => mocked.mock.restore();
    });
    for (const path of ["/login/bob", "/logout", "/put/cart/book"]) {
      const { status } = await jar.copy().visit(site.origin + path);
      if (framework.name !== "express-session") assert.equal(status, 503, path);
      assert.equal(waits.splice(0).length, 1, path);
    }
    for (const each of undo) each();
    await visit("/put/cart/lamp");
    assert.deepEqual(await show(), { user: "ada", cart: "lamp" });
  });

  test(`${name}: data stored by any program loads without harming a session [slow]`, async (t) => {
    const { store, show, visit, service } = await openShop(t, framework, { merge: true });
    await visit("/login/ada");
    const all = { prefix: "", owner: undefined, limit: 9, cursor: "" };
    const id = service.list(all).sessions[0]?.id ?? "";
    const methods = ["save", "regenerate", "destroy", "touch", "toJSON", "reload", "commit"];
    const others = ["sessionId", "id", "isNew", "maxAge", "externalKey", "constructor"];
    const harmful = [...methods, ...others];
    const set = { ...Object.fromEntries(harmful.map((each) => [each, "x"])), count: 2n ** 70n };
    await store.client.patch(id, { set: { ...set, at: new Date(0), tags: new Set(["a"]) } });
    const seen = (await show()) as Record<string, unknown>;
    assert.deepEqual([seen.user, seen.count], ["ada", String(2n ** 70n)]);
    await visit("/put/cart/book");
    const kept = (await store.client.get(id))?.attributes;
    assert.deepEqual([kept?.count, kept?.save, kept?.cart], [2n ** 70n, "x", "book"]);
    await visit("/login/bob");
    assert.equal(((await show()) as Record<string, unknown>).user, "bob");
  });

  test(`${name}: an attribute called __proto__ changes no session, and survives a merge`, async (t) => {
    const { store, show, visit, service } = await openShop(t, framework, { merge: true });
    await visit("/login/ada");
    const all = { prefix: "", owner: undefined, limit: 9, cursor: "" };
    const [stored] = service.list(all).sessions;
    const set = JSON.parse('{"__proto__":{"user":"eve","admin":true,"save":1},"constructor":"c"}');
    await store.client.patch(stored?.id ?? "", { set });
    const seen = (await show()) as Record<string, unknown>;
    assert.deepEqual([seen.user, seen.admin], ["ada", undefined]);
    await visit("/put/cart/book");
    assert.equal(((await show()) as Record<string, unknown>).cart, "book");
    const kept = service.get(stored?.id ?? "")?.attributes.map((attribute) => attribute.name);
    assert(kept?.includes("__proto__") && kept.includes("constructor"));
    assert.equal(Reflect.get({}, "admin"), undefined);
  });

  test(`${name}: without a sidecar a request fails with its code, and recovers`, async (t) => {
    const { site, store, jar, show, visit, ...shop } = await openShop(t, framework);
    const events: string[] = [];
    for (const event of ["connect", "disconnect"]) store.on(event, () => events.push(event));
    await visit("/login/ada");
    const gone = new Promise<void>((resolve) => store.on("disconnect", () => resolve()));
    await shop.sidecarLeaves();
    await gone;
    const { status, body, cookies } = await jar.visit(`${site.origin}/show`);
    assert.deepEqual({ status, body }, { status: 503, body: { code: "SESSIONCAST_UNAVAILABLE" } });
    assert.deepEqual(cookies, []);
    assert.equal(site.errors.length, 1);
    await shop.sidecarReturns();
    assert.deepEqual(await show(), { user: "ada" });
    assert.deepEqual(events, ["connect", "disconnect", "connect"]);
  });

  test(`${name}: with "no-session" the request goes on, and nobody is logged out`, async (t) => {
    const options = { onUnavailable: "no-session" } as const;
    const { site, store, jar, show, visit, ...shop } = await openShop(t, framework, options);
    const events: string[] = [];
    for (const event of ["unavailable", "dropped"]) store.on(event, () => events.push(event));
    await visit("/login/ada");
    const id = jar.value(framework.cookieName);
    await shop.sidecarLeaves();
    assert.deepEqual(await show(), {});
    assert.deepEqual(events, ["unavailable"]);
    assert.deepEqual(await visit("/put/cart/book"), { cart: "book" });
    assert.deepEqual(events.splice(0), ["unavailable", "unavailable", "dropped"]);
    // That somebody was logged out is never only said.
    const logout = await jar.copy().visit(`${site.origin}/logout`);
    assert.equal(logout.status, 503);
    assert.deepEqual(
      site.errors.splice(0).map(({ code }) => code),
      ["SESSIONCAST_UNAVAILABLE"],
    );
    // A visitor without a cookie has nothing to lose.
    assert.deepEqual(await visit("/show", new CookieJar()), {});
    assert.equal(jar.value(framework.cookieName), id);
    await shop.sidecarReturns();
    assert.deepEqual(await show(), { user: "ada" });
    assert.deepEqual(site.errors, []);
  });

  test(`${name}: a session that was unavailable is not overwritten when it is back`, async (t) => {
    const options = { onUnavailable: "no-session" } as const;
    const { site, jar, show, visit, ...shop } = await openShop(t, framework, options);
    await visit("/login/ada");
    await shop.sidecarLeaves();
    const arrived = site.gate.arrival();
    const slow = visit("/hold/slow/1", jar.copy());
    await arrived;
    await shop.sidecarReturns();
    site.gate.release();
    await slow;
    assert.deepEqual(await show(), { user: "ada" });
  });
}

for (const framework of frameworks) {
  const { name } = framework;

  test(`${name}: an id that the app uses again begins a new session after a logout [slow]`, async (t) => {
    const drawId = () => "of-the-device";
    const shop = await openShop(t, framework, { site: { drawId } });
    const { site, jar, show, visit, service } = shop;
    await visit("/login/ada");
    await visit("/put/cart/book");
    const arrived = site.gate.arrival();
    const slow = visit("/hold/slow/1", jar.copy());
    await arrived;
    await visit("/logout");
    site.gate.release();
    await slow;
    assert.equal(service.count(), 0);
    // In one request: the session is destroyed and begun again under its id.
    for (const user of ["bob", "eve"]) {
      await visit(`/login/${user}`);
      assert.deepEqual(await show(), { user });
      assert.equal(service.count(), 1);
    }
  });

  test(`${name}: an unchanged save costs only an occasional touch [slow]`, async (t) => {
    const site = { rolling: true, resave: true };
    const shop = await openShop(t, framework, { site });
    const pass = clockOf(t, shop);
    await shop.visit("/login/ada");
    // A response that repeats the cookie first makes sure that no login has replaced it.
    const cost = async () => {
      shop.service.calls.length = 0;
      await shop.show();
      return shop.service.calls.join();
    };
    assert.equal(await cost(), "get,get");
    // A skipped renewal gains at most 750 ms.
    pass(750);
    assert.equal(await cost(), "get,get");
    pass(1);
    assert.equal(await cost(), "get,touch");
    assert.equal(await cost(), "get,get");
    pass(maxAge - 1);
    assert.deepEqual(await shop.show(), { user: "ada" });
    pass(maxAge - 1);
    assert.deepEqual(await shop.show(), { user: "ada" });
    pass(lifeMs(maxAge));
    assert.deepEqual(await shop.show(), {});
  });
}

/** A login gives a new id while other requests of the browser still have the old one. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { clockOf, openShop } from "../../support/frameworks/framework-shop.ts";
import {
  type Framework,
  frameworks,
  onFastify,
  type Routes,
  shown,
  unwrappedFastifies,
} from "../../support/frameworks/framework-sites.ts";
import { graceMs, owner, returnOnOlderApp } from "../../support/frameworks/login-model.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";

async function withCart(t: TestContext, framework: Framework, options = {}) {
  const shop = await openShop(t, framework, { owner, ...options, site: { rolling: true } });
  const { site, jar } = shop;
  await shop.visit("/put/cart/book");
  /** Returns the cookies that the response sets or clears. */
  const cookiesOf = async (path: string, browser: CookieJar) =>
    (await browser.visit(site.origin + path)).cookies.filter((line) => line !== "");
  /** Resolves when the request has loaded its session, with a function that lets it end. */
  const hold = async (path: string, browser = jar.copy()) => {
    const arrived = site.gate.arrival();
    const slow = cookiesOf(path, browser);
    await arrived;
    return () => {
      site.gate.release();
      return slow;
    };
  };
  return { ...shop, old: jar.copy(), cookiesOf, hold };
}

for (const framework of [...frameworks, ...webFrameworks]) {
  const { name } = framework;
  const loggedIn = { cart: "book", user: "ada" };

  test(`${name}: after a login whose response was dropped, the next form keeps its token`, async (t) => {
    const { visit, show, old } = await withCart(t, framework);
    await visit("/login/ada/now");
    await visit("/put/csrf/token", old);
    assert.deepEqual([await visit("/show", old), await show()], [{ csrf: "token" }, loggedIn]);
  });

  test(`${name}: in the grace period, a request with the old id changes neither cookie nor session`, async (t) => {
    const shop = await withCart(t, framework, { loginGraceMs: graceMs });
    const { visit, show, old, cookiesOf } = shop;
    const pass = clockOf(t, shop);
    await visit("/login/ada/now");
    for (const path of ["/put/seen/1", "/show"])
      assert.deepEqual(await cookiesOf(path, old), [], path);
    assert.deepEqual([await show(), await visit("/show", old)], [loggedIn, {}]);
    pass(graceMs - 1);
    assert.deepEqual(await cookiesOf("/put/seen/1", old), []);
    pass(1);
    assert.deepEqual(await visit("/put/seen/2", old), { seen: "2" });
    assert.deepEqual(await visit("/show", old), { seen: "2" });
  });

  test(`${name}: a request that loaded the session before the login changes neither cookie nor session`, async (t) => {
    for (const path of ["/hold/seen/1", "/wait"]) {
      const { visit, show, hold } = await withCart(t, framework);
      const finish = await hold(path);
      await visit("/login/ada/now");
      assert.deepEqual([await finish(), await show()], [[], loggedIn], path);
    }
  });

  test(`${name}: a logout ends the grace period`, async (t) => {
    const { visit, old } = await withCart(t, framework, { loginGraceMs: graceMs });
    for (const path of ["/login/ada/now", "/logout"]) await visit(path);
    await visit("/put/csrf/token", old);
    assert.deepEqual(await visit("/show", old), { csrf: "token" });
  });

  test(`${name}: a second click that arrives after the first logs in too, without the cart`, async (t) => {
    for (const loginGraceMs of [0, graceMs]) {
      const { visit, show, jar, old } = await withCart(t, framework, { loginGraceMs });
      for (const browser of [jar, old]) await visit("/login/ada/now", browser);
      assert.deepEqual([await show(), await visit("/show", old)], [loggedIn, { user: "ada" }]);
    }
  });

  test(`${name}: a second click that has loaded the cart itself keeps it`, async (t) => {
    const { visit, show, old, hold } = await withCart(t, framework);
    const finish = await hold("/login/ada/late", old);
    await visit("/login/ada/now");
    const cookies = await finish();
    assert.deepEqual(await show(), loggedIn);
    // This plugin requires its stores to refuse the second of two regenerations.
    if (framework === onFastify) assert.deepEqual(cookies, []);
    else assert.deepEqual(await visit("/show", old), loggedIn);
  });

  test(`${name}: a logout that has loaded the old id ends the login, and the steps after it`, async (t) => {
    const { visit, show, hold } = await withCart(t, framework);
    const finish = await hold("/logout/slow/late");
    for (const path of ["/login/ada/now", "/login/ada/admin"]) await visit(path);
    await finish();
    assert.deepEqual(await show(), {});
  });

  test(`${name}: a save that removes the user ends a login that has replaced its id, only with owner`, async (t) => {
    for (const options of [{ owner }, { owner: undefined }]) {
      const { visit, show, hold } = await withCart(t, framework, options);
      await visit("/login/ada/now");
      const finish = await hold("/remove/user/late");
      await visit("/login/ada/now");
      await finish();
      assert.deepEqual(await show(), options.owner ? {} : loggedIn);
    }
  });

  test(`${name}: a regeneration of the old id is no logout`, async (t) => {
    const { visit, show, old, hold } = await withCart(t, framework);
    const finish = await hold("/renew/slow/late");
    await visit("/login/ada/now");
    await finish();
    await visit("/renew", old);
    assert.deepEqual(await show(), loggedIn);
  });

  test(`${name}: a logout that arrives after the login ends nothing`, async (t) => {
    for (const loginGraceMs of [0, graceMs]) {
      const { visit, show, old } = await withCart(t, framework, { loginGraceMs });
      await visit("/login/ada/now");
      await visit("/logout", old);
      assert.deepEqual(await show(), loggedIn);
    }
  });

  test(`${name}: a logout leaves the other session of a double click, which may be another user's`, async (t) => {
    const { visit, show, old, hold } = await withCart(t, framework);
    // This plugin refuses a second click that has loaded the session.
    const finish = framework === onFastify ? undefined : await hold("/login/bob/late", old);
    await visit("/login/ada/now");
    await (finish?.() ?? visit("/login/bob", old));
    await visit("/logout", old);
    assert.deepEqual([await show(), await visit("/show", old)], [loggedIn, {}]);
  });

  test(`${name}: a second user gets none of the first user's data, with either id`, async (t) => {
    const { visit, show, jar } = await withCart(t, framework);
    await visit("/login/ada/admin");
    await visit("/put/token/of-ada");
    const stolen = jar.copy();
    await visit("/login/bob");
    assert.deepEqual([await show(), await visit("/show", stolen)], [{ user: "bob" }, {}]);
    await visit("/login/eve", stolen);
    assert.deepEqual(await visit("/show", stolen), { user: "eve" });
  });

  test(`${name}: a value set for the second user is kept, even if the first user had it too`, async (t) => {
    const { visit, show } = await openShop(t, framework, { owner });
    for (const user of ["ada", "bob"]) await visit(`/login/${user}/admin`);
    assert.deepEqual(await show(), { role: "admin", user: "bob" });
  });
}

for (const framework of [...frameworks, ...webFrameworks].filter((each) => !each.startsEmpty)) {
  test(`${framework.name}: the next user keeps what a guest has stored, and nothing of the last user`, async (t) => {
    const { visit, show, hold } = await withCart(t, framework);
    for (const path of ["/login/ada/admin", "/list/orders", "/push/orders/of-ada"])
      await visit(path);
    const finish = await hold("/hold/token/of-ada");
    await visit("/remove/user");
    const ofGuest = ["/put/wish/mug", "/list/seen", "/push/seen/mug"];
    const stillOfAda = ["/put/cart/mug", "/put/role/admin", "/push/orders/mug"];
    for (const path of [...ofGuest, ...stillOfAda]) await visit(path);
    await finish();
    for (const path of ["/renew", "/login/bob"]) await visit(path);
    assert.deepEqual(await show(), { wish: "mug", seen: ["mug"], user: "bob" });
    for (const path of ["/remove/user", "/login/eve"]) await visit(path);
    assert.deepEqual(await show(), { user: "eve" });
  });

  test(`${framework.name}: a guest's values become those of a user who comes and goes on an app of 0.4.0`, async (t) => {
    const { visit, show, store } = await withCart(t, framework);
    await visit("/login/ada");
    const [stored] = (await store.client.list({ owner: "ada" })).sessions;
    assert(stored);
    await visit("/remove/user");
    for (const name of ["address", "phone"]) {
      await visit(`/put/${name}/of-ada`);
      await returnOnOlderApp(store, stored.id);
    }
    await visit("/login/bob");
    assert.deepEqual(await show(), { user: "bob" });
  });

  for (const merge of [false, true]) {
    test(`${framework.name}, merge ${merge}: a guest's slow request passes on nothing of a user who came and went meanwhile`, async (t) => {
      const { visit, show, hold } = await withCart(t, framework, { merge });
      for (const path of ["/login/ada", "/remove/user", "/put/address/typed"]) await visit(path);
      const finish = await hold("/hold/seen/1");
      for (const path of ["/put/user/ada", "/put/card/of-ada", "/remove/user"]) await visit(path);
      await finish();
      await visit("/login/bob");
      // A whole save puts the session back to what the guest had before the user came.
      assert.deepEqual(await show(), {
        user: "bob",
        ...(!merge && { address: "typed", seen: "1" }),
      });
    });
  }
}

/** Saves, regenerates and sets one key: a login with `user`, and a logout with `notice`. */
const savingFirst: Routes = async (path, session, gate) => {
  const [, action, name = "", hold] = path.split("/");
  if (action === "logout") return session.destroy().then(() => ({}));
  if (action === "put") session.data()[name] = "book";
  if (action?.startsWith("renew")) {
    await session.save();
    await session.regenerate();
    if (action === "renew-twice") await session.regenerate();
    if (hold !== "before") session.data()[name] = "ada";
    await session.save();
    if (hold) await gate.pass();
    session.data()[name] = "ada";
  }
  return shown(session.data());
};

for (const framework of frameworks.filter(({ name }) => !name.includes("fastify"))) {
  for (const options of [{ owner }, {}]) {
    const name = `${framework.name} ${options.owner ? "with" : "without"} owner`;
    const cart = framework.startsEmpty ? {} : { cart: "book" };
    /** Serves `second` while `first` is held, and returns the browser of each. */
    const overlap = async (t: TestContext, first: string, second: string) => {
      const given = { ...options, site: { routes: savingFirst } };
      const { visit, site, jar } = await openShop(t, framework, given);
      await visit("/put/cart");
      const other = jar.copy();
      const [arrival, response] = [site.gate.arrival(), visit(first)];
      await arrival;
      await visit(second, other);
      site.gate.release();
      await response;
      return { visit, jar, other };
    };

    test(`${name}: a regeneration that saves first leaves a login in progress alone`, async (t) => {
      for (const login of ["/renew/user/before", "/renew/user/after", "/renew/pending/after"]) {
        const { visit } = await overlap(t, login, "/renew/notice");
        const kept = { ...cart, [String(login.split("/")[2])]: "ada" };
        assert.deepEqual(await visit("/show"), kept, login);
      }
    });

    test(`${name}: the second click on a logout that leaves a value can begin a session`, async (t) => {
      const twice = framework.name === "koa-session" ? ["/renew-twice/notice"] : [];
      for (const logout of ["/renew/notice", ...twice]) {
        const given = { ...options, site: { routes: savingFirst } };
        const { visit, jar } = await openShop(t, framework, given);
        await visit("/put/cart");
        await visit(logout, jar.copy());
        await visit("/put/csrf");
        assert.deepEqual(await visit("/show"), { csrf: "book" }, logout);
      }
    });
  }
}

for (const framework of webFrameworks) {
  const { name } = framework;

  test(`${name}: a further step with an id that it finds replaced is no user's`, async (t) => {
    const { visit, jar } = await withCart(t, framework);
    await visit("/login/ada/admin");
    const copy = jar.copy();
    await visit("/login/ada");
    await visit("/renew", copy);
    assert.deepEqual(await visit("/show", copy), {});
  });
}

for (const framework of unwrappedFastifies) {
  test(`${framework.name}: there is no grace period, so the next form keeps its token`, async (t) => {
    const { visit, jar } = await openShop(t, framework, { loginGraceMs: graceMs });
    await visit("/put/cart/book");
    await visit("/login/ada/now", jar.copy());
    await visit("/put/csrf/token");
    assert.deepEqual(await visit("/show"), { csrf: "token" });
    await visit("/login/ada/now");
    assert.deepEqual(await visit("/show"), { user: "ada" });
  });
}

test("Fastify: the owner option may use the session's methods", async (t) => {
  const owner = (session: { get(name: string): string }) => session.get("user");
  const { visit, store } = await openShop(t, onFastify, { owner });
  await visit("/login/ada/now");
  assert.equal((await store.destroyAll("ada")).count, 1);
});

for (const framework of webFrameworks) {
  test(`${framework.name}: a store without owner takes no user's values for a guest's`, async (t) => {
    const { visit, show, store, jar } = await withCart(t, framework);
    const other = await framework.serve(t, framework.openStore({ client: store.client }), {
      maxAge: 60_000,
    });
    for (const path of ["/login/ada", "/remove/user"]) await visit(path);
    for (const path of ["/put/user/bob", "/put/role/admin", "/remove/user"])
      await jar.visit(other.origin + path);
    assert.deepEqual(await show(), { cart: "book", role: "admin" });
    await visit("/login/eve");
    assert.deepEqual(await show(), { user: "eve" });
  });
}

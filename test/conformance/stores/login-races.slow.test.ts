/** A login gives a new id while other requests of the browser still have the old one. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { limits } from "../../../src/adapters/limits.ts";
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
import { returnOnOlderApp } from "../../support/frameworks/login-model.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";

const owner = ({ user }: { user?: string }) => user;

async function withCart(t: TestContext, framework: Framework, merge = false) {
  const shop = await openShop(t, framework, { owner, merge, site: { rolling: true } });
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

  test(`${name}: a request with the old id changes neither the cookie nor the session`, async (t) => {
    const shop = await withCart(t, framework);
    const { visit, show, old, cookiesOf } = shop;
    const pass = clockOf(t, shop);
    await visit("/login/ada/now");
    for (const path of ["/put/seen/1", "/show"])
      assert.deepEqual(await cookiesOf(path, old), [], path);
    assert.deepEqual([await show(), await visit("/show", old)], [loggedIn, {}]);
    pass(limits.loginGraceMsDefault);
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

  test(`${name}: a second click on the login button logs in too`, async (t) => {
    const { visit, jar, old } = await withCart(t, framework);
    for (const browser of [jar, old]) await visit("/login/ada/now", browser);
    const second = webFrameworks.includes(framework) ? loggedIn : { user: "ada" };
    assert.deepEqual([await visit("/show", jar), await visit("/show", old)], [loggedIn, second]);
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

  test(`${name}: regenerating to an empty session logs out both clicks`, async (t) => {
    const { visit, jar, old, store } = await withCart(t, framework);
    const second = old.copy();
    for (const browser of [jar, second]) await visit("/login/ada/now", browser);
    await visit("/renew", old);
    const left = (await store.destroyAll("ada")).count;
    // These stores have a logout call, and drop such a login.
    assert.equal(left, webFrameworks.includes(framework) ? 2 : 0);
  });

  test(`${name}: a logout with either id ends both sessions`, async (t) => {
    for (const side of ["jar", "old"] as const) {
      const shop = await withCart(t, framework);
      await shop.visit("/login/ada/now");
      await shop.visit("/logout", shop[side].copy());
      assert.deepEqual([await shop.show(), await shop.visit("/show", shop.old)], [{}, {}], side);
      assert.notDeepEqual(await shop.cookiesOf("/put/seen/1", shop.old.copy()), [], side);
      assert.deepEqual(await shop.visit("/login/eve/now", shop.old), { user: "eve" }, side);
    }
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
      const { visit, show, hold } = await withCart(t, framework, merge);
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

    test(`${name}: a regeneration that leaves a value ends a login in progress only with owner`, async (t) => {
      for (const login of ["/renew/user/before", "/renew/user/after", "/renew/pending/after"]) {
        const { visit } = await overlap(t, login, "/renew/notice");
        const spared = { [String(login.split("/")[2])]: "ada" };
        const { cart, ...values } = Object(await visit("/show"));
        assert.deepEqual(
          [values, options.owner && cart],
          [options.owner ? {} : spared, undefined],
          login,
        );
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

    test(`${name}: no session of a double click that saves first outlives the logout`, async (t) => {
      for (const key of ["user", "pending"]) {
        const { visit, jar, other } = await overlap(t, `/renew/${key}/after`, `/renew/${key}`);
        assert.deepEqual(await visit("/show", other), { [key]: "ada" });
        if (!options.owner || key === "user")
          assert.equal(Object(await visit("/show"))[key], "ada");
        await visit("/logout", other.copy());
        assert.deepEqual([await visit("/show", jar), await visit("/show", other)], [{}, {}], key);
      }
    });
  }
}

for (const framework of webFrameworks) {
  const { name } = framework;

  test(`${name}: the id from before a password change cannot become a session of its user`, async (t) => {
    for (const timing of ["/renew", "/renew/slow/late"]) {
      const { visit, jar, hold } = await withCart(t, framework);
      await visit("/login/ada/admin");
      const copy = jar.copy();
      const finish = timing === "/renew" ? undefined : await hold(timing, copy);
      await visit("/login/ada");
      await (finish?.() ?? visit(timing, copy));
      assert.deepEqual(await visit("/show", copy), {}, timing);
    }
  });
}

for (const framework of unwrappedFastifies) {
  test(`${framework.name}: a request with the old id does not clear the login's cookie`, async (t) => {
    const { visit, jar, site } = await openShop(t, framework, { site: { rolling: false } });
    await visit("/put/cart/book");
    const old = jar.copy();
    await visit("/login/ada/now");
    const { body, cookies } = await old.visit(`${site.origin}/show`);
    assert.deepEqual([body, cookies.filter((line) => line !== "")], [{}, []]);
    await visit("/login/ada/now", old);
    assert.deepEqual(await visit("/show", old), { user: "ada" });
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

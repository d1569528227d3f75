/** Where the app says save, the store saves as a plain store does. Automatic saves overwrite nothing. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import type { SessioncastStore } from "../../../src/adapters/express.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  frameworks,
  onExpress,
  onKoa,
  type Routes,
  type SessionAccess,
  type SiteOptions,
  serveExpress,
  unwrappedFastifies,
} from "../../support/frameworks/framework-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const bareExpress: Framework = {
  ...onExpress,
  name: "express-session without the wrapper",
  serve: (t, store, options) => serveExpress(t, store as SessioncastStore, options),
};

type Page = (session: SessionAccess, pause: () => Promise<void>) => unknown;

async function open(t: TestContext, framework: Framework, site: SiteOptions = {}, options = {}) {
  const { sockets, pass } = await virtualSidecars(t);
  const store = framework.openStore({ socket: sockets[0], timeoutMs: 60_000, ...options });
  t.after(() => store.close());
  const pages: Page[] = [];
  const routes: Routes = async (path, session, gate) => {
    const page = pages[Number(path.slice(1))];
    if (page === undefined) return act(path, session, gate);
    await page(session, () => gate.pass());
    return {};
  };
  const { origin, gate, errors } = await framework.serve(t, store, { ...site, routes });
  t.after(() => assert.deepEqual(errors, []));
  const jar = new CookieJar();
  const visit = async (page: string | Page, browser = jar) => {
    const path = typeof page === "string" ? page : `/${pages.push(page) - 1}`;
    return (await browser.visit(origin + path)).body;
  };
  /** Runs `meanwhile` while the page pauses. */
  async function around(page: Page, meanwhile: () => Promise<unknown>): Promise<void> {
    const [arrival, answer] = [gate.arrival(), visit(page, jar.copy())];
    await arrival;
    await meanwhile();
    gate.release();
    await answer;
  }
  const plain = store as SessioncastStore;
  const destroy = async (id = "") => void (await plain.destroy(id));
  return { store: plain, jar, pass, visit, around, destroy };
}

for (const framework of [...frameworks, ...unwrappedFastifies, bareExpress]) {
  const { name } = framework;

  test(`${name}: save() stores a value that is set back to what was loaded`, async (t) => {
    const { visit, around } = await open(t, framework);
    await visit("/put/settings/locked");
    const lock: Page = async (session, pause) => {
      await pause();
      session.data().settings = "locked";
      await session.save();
    };
    await around(lock, () => visit("/put/settings/open"));
    assert.deepEqual(await visit("/show"), { settings: "locked" });
  });

  test(`${name}: the automatic save of an unchanged session overwrites nothing`, async (t) => {
    const { visit, around, pass } = await open(t, framework, { rolling: true, resave: true });
    await visit("/put/settings/locked");
    pass(5_000);
    await around(
      (_session, pause) => pause(),
      () => visit("/put/settings/open"),
    );
    assert.deepEqual(await visit("/show"), { settings: "open" });
  });

  test(`${name}: save() without changes undoes no logout`, async (t) => {
    const { jar, visit, around } = await open(t, framework);
    await visit("/put/user/ada");
    await around(
      (session, pause) => pause().then(() => session.save().catch(() => {})),
      () => visit("/logout", jar.copy()),
    );
    assert.deepEqual(await visit("/show"), {});
  });
}

for (const framework of [onExpress, bareExpress]) {
  test(`${framework.name}: save() after the response stores an unchanged session, as for a WebSocket`, async (t) => {
    const { visit } = await open(t, framework);
    await visit("/put/settings/locked");
    const held = Promise.withResolvers<SessionAccess>();
    await visit(held.resolve);
    await visit("/put/settings/open");
    await (await held.promise).save();
    assert.deepEqual(await visit("/show"), { settings: "locked" });
  });
}

test("koa-session: the save that a changed maxAge causes overwrites no value", async (t) => {
  const { visit, around } = await open(t, onKoa);
  await visit("/put/settings/locked");
  await around(
    (session, pause) => pause().then(() => Object.assign(session.data(), { maxAge: 600_000 })),
    () => visit("/put/settings/open"),
  );
  assert.deepEqual(await visit("/show"), { settings: "open" });
});

test('koa-session: each page renews a session with maxAge: "session", which still ends when idle', async (t) => {
  const site = { cookie: { maxAge: "session" } };
  const { visit, pass } = await open(t, onKoa, site, { idleMs: 40_000 });
  await visit("/put/user/ada");
  for (let page = 0; page < 5; page++) {
    pass(30_000);
    assert.deepEqual(await visit("/show"), { user: "ada" }, `page ${page}`);
  }
  pass(60_000);
  assert.deepEqual(await visit("/show"), {});
});

for (const framework of [onExpress, bareExpress, onKoa]) {
  const { name } = framework;
  const idOf = (jar: CookieJar) =>
    decodeURIComponent(jar.value(framework.cookieName) ?? "").replace(/^s:|\.[^.]*$/g, "");

  for (const options of [{}, { owner: (session: object) => Object(session).user }]) {
    const how = "owner" in options ? "with" : "without";
    test(`${name} ${how} owner: a login may destroy the user's last id, which is its own`, async (t) => {
      const { jar, visit, destroy } = await open(t, framework, {}, options);
      await visit("/put/cart/book");
      const id = idOf(jar);
      for (let round = 0; round < 3; round++) {
        await visit(async (session) => {
          await destroy(id);
          session.data().user = "ada";
        });
        assert.deepEqual([await visit("/show"), idOf(jar)], [{ cart: "book", user: "ada" }, id]);
        assert.deepEqual(await visit("/remove/user"), { cart: "book" });
      }
    });
  }

  type Site = Awaited<ReturnType<typeof open>>;
  const change = (session: SessionAccess) => Object.assign(session.data(), { seen: 1 });
  const staysDead: Record<string, (site: Site, id: string) => Promise<unknown>> = {
    "the request changes nothing": ({ visit, destroy }, id) => visit(() => destroy(id)),
    "the request saves without a change": ({ visit, destroy }, id) =>
      visit((session) => destroy(id).then(session.save)),
    "the request has made its change before": ({ visit, destroy }, id) =>
      visit((session) => change(session) && destroy(id)),
    "the session had ended before": ({ jar, visit, around, destroy }, id) =>
      around(
        async (session, pause) => {
          await pause();
          await destroy(id);
          change(session);
        },
        () => visit("/logout", jar.copy()),
      ),
    "another request of the session has destroyed it": ({ jar, visit, around, destroy }, id) =>
      around(
        (session, pause) => pause().then(() => change(session)),
        () => visit(() => destroy(id), jar.copy()),
      ),
    "code outside a request has destroyed it": ({ around, destroy }, id) =>
      around(
        (session, pause) => pause().then(() => change(session)),
        () => destroy(id),
      ),
    "the request also logs out": ({ visit, destroy }, id) =>
      visit(async (session) => {
        const own = change(session) as { seen: number; save(done: () => void): void };
        await destroy(id);
        await session.destroy();
        own.seen = 2;
        await promisify(own.save).call(own);
      }),
    "the request also regenerates": ({ visit, destroy }, id) =>
      visit(async (session) => {
        const own = change(session) as { seen: number; save(done: () => void): void };
        await destroy(id);
        await session.regenerate();
        own.seen = 2;
        await promisify(own.save).call(own);
      }),
  };
  for (const [condition, run] of Object.entries(staysDead)) {
    test(`${name}: a destroyed id stays dead if ${condition}`, async (t) => {
      const site = await open(t, framework, { rolling: true, resave: true });
      await site.visit("/put/user/ada");
      const [old, id] = [site.jar.copy(), idOf(site.jar)];
      await run(site, id);
      assert.equal(await site.store.client.get(id), undefined);
      assert.deepEqual(await site.visit("/show", old), {});
    });
  }
}

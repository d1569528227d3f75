/** What a request of a web store may still store when another has changed, replaced or ended its session. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Hono } from "hono";
import { createCookie } from "react-router";
import { SessioncastStore as HonoStore, type SessionEnv } from "../../../src/adapters/hono.ts";
import { limits } from "../../../src/adapters/limits.ts";
import { SessioncastStorage } from "../../../src/adapters/react-router.ts";
import { SessioncastStore } from "../../../src/adapters/web.ts";
import { SessioncastError } from "../../../src/client/errors.ts";
import { limits as protocolLimits } from "../../../src/protocol/limits.ts";
import { graceMs, owner } from "../../support/frameworks/login-model.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

type Values = Record<string, unknown>;

/** A request that has loaded its session. */
interface Request {
  save(values: Values): Promise<void>;
  login(values: Values): Promise<void>;
  rotate(values: Values): Promise<void>;
  logout(): Promise<void>;
  /** A password change: a further step, and then the end of the user's other sessions. */
  changePassword(): Promise<void>;
  id(): string | undefined;
  readonly data: Values;
}

/** The browser's session cookie. */
type Jar = { cookie: string };
type Options = { readonly socket: string; readonly prefix: string };
type App = Pick<SessioncastStore, "client" | "destroyAll"> & { open(jar: Jar): Promise<Request> };

const pairOf = (line: string) => line.split(";")[0] ?? "";
const maxAgeMs = 1_800_000;

function webApp(options: Options): App {
  const store = new SessioncastStore(options);
  const open = async (jar: Jar): Promise<Request> => {
    const request = new Request("https://shop.test/", { headers: { cookie: jar.cookie } });
    const session = await store.open(request, { append: (_, line) => (jar.cookie = pairOf(line)) });
    return {
      data: session.data,
      id: () => session.id,
      save(values) {
        Object.assign(session.data, values);
        return session.save();
      },
      login: (values) => session.login(values),
      rotate: (values) => session.rotate(values),
      logout: () => session.logout(),
      async changePassword() {
        await session.rotate();
        await store.destroyAll("ada", { except: session.id });
      },
    };
  };
  return { client: store.client, destroyAll: (...given) => store.destroyAll(...given), open };
}

function routerApp(options: Options): App {
  const cookie = createCookie("s", { maxAge: maxAgeMs / 1000 });
  const storage = new SessioncastStorage({ ...options, cookie });
  const open = async (jar: Jar): Promise<Request> => {
    const session = await storage.getSession(jar.cookie);
    const save = async (values: Values) => {
      for (const [name, value] of Object.entries(values)) session.set(name, value);
      jar.cookie = pairOf(await storage.commitSession(session)) || jar.cookie;
    };
    const renew = (values: Values, keepValues: boolean) =>
      storage.regenerateSession(session, { keepValues }).then(() => save(values));
    return {
      data: session.data,
      id: () => session.id,
      save,
      login: (values) => renew(values, false),
      rotate: (values) => renew(values, true),
      async logout() {
        jar.cookie = pairOf(await storage.destroySession(session));
      },
      async changePassword() {
        await storage.regenerateSession(session, { keepValues: true });
        await storage.destroyAll("ada", { except: session.id });
        await save({});
      },
    };
  };
  return { client: storage.client, destroyAll: storage.destroyAll, open };
}

/** Two apps on two nodes, and a browser with a guest's cart. `slow` loads on the second node. */
async function openSite(t: TestContext, appOf: (options: Options) => App, options: object) {
  const { sockets, pass } = await virtualSidecars(t);
  const given = { timeoutMs: 60_000, prefix: "", ...options };
  const [app, other] = sockets.map((socket) => appOf({ socket, ...given })) as [App, App];
  t.after(() => Promise.all([app.client.close(), other.client.close()]));
  const browser: Jar = { cookie: "" };
  const open = (jar = browser) => app.open(jar);
  await (await open()).save({ cart: "book" });
  return {
    ...{ app, other, browser, open, pass },
    slow: (jar = browser) => other.open(jar),
    read: async (jar = browser) => ({ ...(await open(jar)).data }),
    login: async (user: string, jar = browser) => (await open(jar)).login({ user }),
  };
}

const apps = { web: webApp, "React Router": routerApp };
const ada = { cart: "book", user: "ada" };

for (const [kind, appOf] of Object.entries(apps)) {
  for (const options of [{}, { owner }, { owner, loginGraceMs: graceMs }]) {
    const name = `${kind} with ${Object.keys(options).join(" and ") || "no option"}`;

    test(`${name}: a double click on a further step leaves the user logged in`, async (t) => {
      const { browser, open, slow, login, read } = await openSite(t, appOf, options);
      await login("ada");
      const [old, dropped] = [{ ...browser }, { ...browser }];
      for (const click of [await open(dropped), await slow()]) await click.rotate({ mfa: true });
      const done = { ...ada, mfa: true };
      assert.deepEqual([await read(), await read(dropped), await read(old)], [done, done, {}]);
    });

    test(`${name}: a second factor that is checked while the session ends is not stored`, async (t) => {
      const { app, browser, open, slow, login, read } = await openSite(t, appOf, options);
      const ends = {
        "a logout": async () => (await open()).logout(),
        "a further step and its logout": async () => {
          await (await open()).rotate({});
          await (await open()).logout();
        },
        ...("owner" in options && { destroyAll: () => app.destroyAll("ada") }),
      };
      for (const [name, end] of Object.entries(ends)) {
        await login("ada");
        const code = await slow();
        await end();
        const { cookie } = browser;
        await code.rotate({ mfa: true });
        assert.equal(browser.cookie, cookie, name);
        await login("bob");
        assert.deepEqual(await read(), { user: "bob" }, name);
      }
    });

    test(`${name}: a guest's cart outlives the first click, but not a logout`, async (t) => {
      const { browser, open, slow, login, read } = await openSite(t, appOf, options);
      const [second, third] = [{ ...browser }, { ...browser }];
      const [click, logout, late] = [
        await slow(second),
        await open({ ...browser }),
        await slow(third),
      ];
      await login("bob");
      await click.login({ user: "ada" });
      assert.deepEqual(await read(second), ada);
      await logout.logout();
      await late.login({ user: "ada" });
      assert.deepEqual(
        [await read(), await read(second), await read(third)],
        [{}, {}, { user: "ada" }],
      );
    });

    test(`${name}: a login that fails leaves the old session`, async (t) => {
      const { browser, open, login, read } = await openSite(t, appOf, options);
      await login("ada");
      const { cookie } = browser;
      const tooLarge = { user: "bob", picture: "x".repeat(protocolLimits.sessionBytesMax) };
      await assert.rejects((await open()).login(tooLarge), { code: "SESSIONCAST_TOO_LARGE" });
      assert.deepEqual([browser.cookie, await read()], [cookie, ada]);
    });
  }

  test(`${kind}: a user's values pass to no new id once another user has logged in`, async (t) => {
    const { browser, slow, login, read } = await openSite(t, appOf, { owner });
    await login("ada");
    const [ofStep, ofLogin] = [{ ...browser }, { ...browser }];
    const [step, again] = [await slow(ofStep), await slow(ofLogin)];
    await login("bob");
    await step.rotate({ mfa: true });
    await again.login({ user: "ada" });
    const reads = [await read(), await read(ofStep), await read(ofLogin)];
    assert.deepEqual(reads, [{ user: "bob" }, {}, { user: "ada" }]);
  });

  test(`${kind}: a logout that removes the user holds against an earlier step, also after her next login`, async (t) => {
    const { open, slow, read, login, browser } = await openSite(t, appOf, { owner });
    await login("ada");
    const copy = { ...browser };
    const step = await slow(copy);
    await (await open()).save({ user: undefined });
    await login("ada");
    await step.rotate({ mfa: true });
    assert.deepEqual([await read(copy), await read()], [{}, ada]);
  });

  test(`${kind}: a password change keeps its session, and ends a further step with the old id`, async (t) => {
    const { browser, open, slow, login, read } = await openSite(t, appOf, { owner });
    const phone = { cookie: "" };
    for (const jar of [browser, phone]) await login("ada", jar);
    const [early, late] = [{ ...browser }, { ...browser }];
    const [before, change, after] = [await slow(early), await open(), await slow(late)];
    await before.rotate({});
    await change.changePassword();
    await after.rotate({});
    const reads = await Promise.all([browser, phone, early, late].map((jar) => read(jar)));
    assert.deepEqual(reads, [ada, {}, {}, {}]);
  });

  test(`${kind}: another node's end of the other devices holds against a step with the old id`, async (t) => {
    const { browser, other, open, slow, login, read } = await openSite(t, appOf, { owner });
    await login("ada");
    const copy = { ...browser };
    const step = await slow(copy);
    await (await open()).rotate({});
    await other.destroyAll("ada", { except: (await slow()).id() });
    await (await open()).save({ theme: "dark" });
    await step.rotate({});
    assert.deepEqual([await read(copy), await read()], [{}, { ...ada, theme: "dark" }]);
  });

  for (const options of [{ merge: true }, { merge: true, owner }]) {
    const name = `${kind} with ${Object.keys(options).join(" and ")}`;

    test(`${name}: a login takes in what others have saved, unless it has set that key itself`, async (t) => {
      const { open, slow, read } = await openSite(t, appOf, options);
      await (await open()).save({ step: 1, theme: "dark" });
      const login = await open();
      await (await slow()).save({ cart: undefined, coupon: "ten", step: 2, theme: "light" });
      await login.login({ user: "ada", step: 1 });
      assert.deepEqual(await read(), { coupon: "ten", step: 1, theme: "light", user: "ada" });
    });

    test(`${name}: a login ends although a save overtakes each of its attempts`, async (t) => {
      const { app, browser, slow, login, read } = await openSite(t, appOf, options);
      const [old, create] = [{ ...browser }, app.client.create.bind(app.client)];
      let saves = 0;
      t.mock.method(app.client, "create", async (...given: Parameters<typeof create>) => {
        await (await slow(old)).save({ seen: ++saves });
        return create(...given);
      });
      await login("ada");
      // The last attempt overwrites the save that overtakes it.
      const taken = limits.loginMergesMax + 1;
      assert.deepEqual(
        [await read(), saves, await read(old)],
        [{ ...ada, seen: taken }, taken + 1, {}],
      );
    });
  }

  test(`${kind} with merge: a further step takes in nothing of another user`, async (t) => {
    const { open, slow, login, read } = await openSite(t, appOf, { merge: true, owner });
    await login("ada");
    const step = await open();
    await (await slow()).save({ user: "bob", card: "of-bob" });
    await step.rotate({ mfa: true });
    assert.deepEqual(await read(), { user: "bob", card: "of-bob" });
  });
}

/** React Router's site with an upload that has loaded Ada's session, which has expired since. */
async function openUpload(t: TestContext) {
  const site = await openSite(t, routerApp, { owner });
  await site.login("ada");
  site.pass(maxAgeMs - 60_000);
  const [upload, logout] = [await site.slow(), await site.open({ ...site.browser })];
  site.pass(120_000);
  assert.deepEqual(await site.read(), {});
  return { ...site, upload, logout };
}

test("React Router with merge: a parallel save does not make a password change end its own session", async (t) => {
  const { open, read, login } = await openSite(t, routerApp, { owner, merge: true });
  await login("ada");
  const change = await open();
  await (await open()).save({ theme: "dark" });
  await change.changePassword();
  assert.equal((await read()).user, "ada");
});

test("React Router: a commit resumes a session that has expired during its request", async (t) => {
  const { upload, pass, read } = await openUpload(t);
  await upload.save({ file: "a.pdf" });
  pass(maxAgeMs - 1_000);
  assert.deepEqual(await read(), { ...ada, file: "a.pdf" });
  pass(2_000);
  assert.deepEqual(await read(), {});
});

for (const end of [
  "a logout that has loaded it",
  "a later logout",
  "destroyAll",
  "time",
] as const) {
  test(`React Router: ${end} ends the session that is kept for a slow commit`, async (t) => {
    const { app, browser, upload, logout, open, pass, read } = await openUpload(t);
    const old = { ...browser };
    if (end === "a logout that has loaded it") await logout.logout();
    if (end === "a later logout") await (await open({ ...browser })).logout();
    if (end === "destroyAll") await app.destroyAll("ada");
    if (end === "time") pass(limits.keptPastEndMs);
    await upload.save({ file: "a.pdf" });
    assert.deepEqual([browser, await read(), (await app.client.list()).sessions], [old, {}, []]);
  });
}

test("React Router: a request that arrives after the end resumes nothing", async (t) => {
  const { browser, open, read } = await openUpload(t);
  const old = { ...browser };
  await (await open()).save({ file: "a.pdf" });
  assert.deepEqual([await read(), await read(old)], [{ file: "a.pdf" }, {}]);
});

function refuseOnce(t: TestContext, { client }: Pick<App, "client">) {
  const refuse = () => Promise.reject(new SessioncastError("SESSIONCAST_TOO_LARGE", "of the test"));
  t.mock.method(client, "create", refuse, { times: 1 });
}

test("after a login has failed, its request may try again", async (t) => {
  for (const [kind, appOf] of Object.entries(apps)) {
    await t.test(kind, async (t) => {
      const { app, browser, open, read } = await openSite(t, appOf, { owner });
      const [old, request] = [{ ...browser }, await open()];
      refuseOnce(t, app);
      await assert.rejects(request.login({ user: "ada" }));
      await request.login({ user: "ada" });
      assert.deepEqual([await read(), await read(old)], [ada, {}]);
    });
  }
});

test("React Router: reading the id does not repeat a login that has failed", async (t) => {
  const { app, open, read } = await openSite(t, routerApp, { owner });
  const request = await open();
  refuseOnce(t, app);
  await assert.rejects(request.login({ user: "ada" }));
  assert.deepEqual([request.id(), await read()], ["", { cart: "book" }]);
});

test("Hono: the middleware does not repeat a login that has failed", async (t) => {
  const { sockets } = await virtualSidecars(t);
  const store = new HonoStore({ socket: sockets[0], timeoutMs: 60_000, prefix: "", owner });
  t.after(() => store.client.close());
  let cookie = "";
  const app = new Hono<SessionEnv>().use(store.middleware).onError((_, c) => c.json({}, 500));
  app.get("/show", (c) => c.json(c.var.session.data));
  app.get("/:user", (c) => c.var.session.login(c.req.param()).then(() => c.json({})));
  const visit = async (path: string) => {
    const response = await app.request(path, { headers: { cookie } });
    cookie = pairOf(response.headers.get("set-cookie") ?? cookie);
    return [response.status, await response.json()];
  };
  await visit("/ada");
  refuseOnce(t, store);
  assert.deepEqual(await visit("/bob"), [500, {}]);
  assert.deepEqual(await visit("/show"), [200, { user: "ada" }]);
});

/** Express with real Passport on two nodes. express-session's MemoryStore is the control. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import express, { type Request } from "express";
import session, { MemoryStore, type Store } from "express-session";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { Gate, listen, shown } from "../../support/frameworks/framework-sites.ts";
import { graceMs, seeds, stepsOf } from "../../support/frameworks/login-model.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const passport = createRequire(import.meta.url)("passport");
for (const step of ["serializeUser", "deserializeUser"]) {
  passport[step]((user: string, done: (error: null, user: string) => void) => done(null, user));
}

type Values = Record<string, unknown>;
const call = (object: object, method: string, ...given: unknown[]) =>
  promisify(Reflect.get(object, method)).call(object, ...given);

async function act(request: Request): Promise<void> {
  const [, action = "", stamp, user] = request.path.split("/");
  const values = () => request.session as unknown as Values;
  const known = Reflect.get(request, "user");
  const keeping = { keepSessionInfo: true };
  if (/visit|guest/.test(action)) values().cart = stamp;
  if (action === "start") await call(request.session, "regenerate");
  if (action === "start") values().state = stamp;
  if (action === "eager") await call(request.session, "regenerate");
  if (action === "eager") await call(request.session, "save");
  if (action === "eager") values().passport = { user };
  if (action === "saved-password") await call(request.session, "save");
  if (/leave|switch/.test(action)) await call(request, "logout");
  if (action === "leave") values().state = stamp;
  if (/password|switch/.test(action)) {
    await call(request, "login", user, keeping);
    values().needsCode = true;
  }
  if (/code|change/.test(action) && known) await call(request, "login", known, keeping);
  if (action === "code" && known) Object.assign(values(), { needsCode: false, secret: stamp });
  if (/forget|both/.test(action)) await call(request, "logout");
  if (action === "forget" && stamp === "flash") values().notice = "good-bye";
  if (/logout|both/.test(action)) await call(request.session, "destroy");
}

async function serve(t: TestContext, store: Store) {
  const plain = session({ store, secret: "of the test", resave: false, saveUninitialized: false });
  const app = express().use(store instanceof SessioncastStore ? store.consistent(plain) : plain);
  const [requests, gate] = [[] as Request[], new Gate()];
  app.use(passport.session(), async (request: Request, response: express.Response) => {
    if (request.path === "/socket") requests.push(request);
    if (request.query.slow !== undefined) await gate.pass();
    await act(request);
    response.json(shown(request.session ?? {}));
  });
  return { origin: await listen(t, app), requests, gate };
}

async function openSite(t: TestContext, options = {}) {
  const { sockets, pass } = await virtualSidecars(t);
  const owner = (values: { passport?: { user: string } }) => values.passport?.user;
  const stores = sockets.map(
    (socket) => new SessioncastStore({ socket, timeoutMs: 60_000, owner, ...options }),
  );
  t.after(() => Promise.all(stores.map((store) => store.close())));
  const apps = await Promise.all(stores.map((store) => serve(t, store)));
  let turn = 0;
  const visit = async (jar: CookieJar, path: string) =>
    (await jar.visit(apps[turn++ % 2]?.origin + path)).body as Values;
  const logins = async () => (await stores[0]?.client.list({ owner: "ada" }))?.sessions.length;
  /** Resolves when the request has loaded its session, with a function that lets it end. */
  const hold = async (jar: CookieJar, path: string, node: number) => {
    const { origin, gate } = apps[node] ?? assert.fail();
    const [arrival, response] = [gate.arrival(), jar.visit(`${origin + path}?slow`)];
    await arrival;
    return () => {
      gate.release();
      return response;
    };
  };
  return { visit, hold, pass, logins, apps };
}

test("no cookie ever reads more than it does with MemoryStore", async (t) => {
  const { visit, pass } = await openSite(t);
  const { origin } = await serve(t, new MemoryStore());
  let valuesRead = 0;
  for (const seed of seeds) {
    let browser = [new CookieJar(), new CookieJar()] as const;
    const issued = [browser];
    for (const step of stepsOf(seed)) {
      pass(step.pauseMs);
      const sent = issued[Math.floor((step.replay ?? 1) * issued.length)] ?? browser;
      const jars = [sent[0].copy(), sent[1].copy()] as const;
      await Promise.all([visit(jars[0], step.path), jars[1].visit(origin + step.path)]);
      // A cookie that only one side has set counts as lost, so that the pairs stay comparable.
      if (
        jars.every((jar, side) => jar.value("connect.sid") !== sent[side]?.value("connect.sid"))
      ) {
        issued.push(jars);
        if (sent === browser && !step.isLost) browser = jars;
      }
      for (const [own, control] of issued) {
        const values = await visit(own.copy(), "/show");
        const allowed = (await control.copy().visit(`${origin}/show`)).body as Values;
        assert.deepEqual({ ...allowed, ...values }, allowed, `seed ${seed}, after ${step.path}`);
        valuesRead += Object.keys(values).length;
      }
    }
  }
  assert(valuesRead > 10 * seeds.length);
});

for (const logout of ["/forget", "/forget/flash", "/both", "/logout"]) {
  test(`after ${logout} the cookie reads nothing, and the next login works at once`, async (t) => {
    const { visit, apps } = await openSite(t);
    const jar = new CookieJar();
    for (const path of ["/password/1/ada", "/code/token", "/socket"]) await visit(jar, path);
    await visit(jar.copy(), logout);
    assert.deepEqual(await visit(jar, "/show"), {});
    await assert.rejects(call(apps[0]?.requests[0]?.session ?? {}, "reload"), /failed to load/);
    await visit(jar, "/visit/csrf");
    assert.deepEqual(await visit(jar, "/show"), { cart: "csrf" });
  });

  test(`${logout} ends both logins of a double click if it has loaded their old id`, async (t) => {
    const { visit, hold, pass, logins } = await openSite(t);
    for (const afterMs of [0, 20_000]) {
      const jar = new CookieJar();
      await visit(jar, "/password/1/ada");
      const logOut = await hold(jar.copy(), logout, 0);
      const secondClick = await hold(jar.copy(), "/code/token", 1);
      await visit(jar, "/code/token");
      await secondClick();
      await visit(jar, "/change");
      assert.equal(await logins(), 2);
      pass(afterMs);
      await logOut();
      assert.equal(await logins(), 0, `after ${afterMs} ms`);
    }
  });

  test(`${logout} ends only its own session if it arrives after a double click`, async (t) => {
    const { visit, logins } = await openSite(t);
    const old = new CookieJar();
    await visit(old, "/visit/book");
    const jars = [old, old.copy(), old.copy()];
    for (const jar of jars.slice(1)) await visit(jar, "/password/1/ada");
    const left: unknown[] = [];
    for (const jar of jars) left.push(await visit(jar, logout).then(logins));
    assert.deepEqual(left, [2, 1, 0]);
  });
}

test("a login that saves before it names the user is no logout", async (t) => {
  const { visit, hold, logins } = await openSite(t);
  const jar = new CookieJar();
  await visit(jar, "/password/1/ada");
  const secondClick = await hold(jar.copy(), "/eager/1/ada", 0);
  await visit(jar, "/eager/1/ada");
  await secondClick();
  assert.equal(await logins(), 2);
});

test("after a lost response the visitor can start again at once, or after the grace period", async (t) => {
  for (const loginGraceMs of [undefined, graceMs]) {
    await t.test(`loginGraceMs: ${loginGraceMs}`, async (t) => {
      const { visit, pass } = await openSite(t, { loginGraceMs });
      const jar = new CookieJar();
      await visit(jar, "/visit/first");
      await visit(jar.copy(), "/password/1/ada");
      const carts: unknown[] = [];
      for (const cart of ["early", "late"]) {
        await visit(jar, `/visit/${cart}`);
        carts.push((await visit(jar, "/show")).cart);
        pass(graceMs);
      }
      assert.deepEqual(carts, [loginGraceMs ? undefined : "early", "late"]);
    });
  }
});

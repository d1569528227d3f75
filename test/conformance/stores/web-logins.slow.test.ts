/** Logins in the stores that own the login call: who inherits what, and how long a login lasts. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { afterFirstLogin } from "../../../src/adapters/login/double-click.ts";
import type { ReplacedId } from "../../../src/adapters/login/rotations.ts";
import {
  type LoginOptions,
  SessioncastStore,
  type SessioncastStoreOptions,
} from "../../../src/adapters/web.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const [hour, month] = [3_600, 30 * 86_400];

/** A framework's cookies object, which also shows the `maxAge` of the session's cookie. */
class Browser {
  id: string | undefined;
  maxAge: number | undefined;

  constructor(id?: string) {
    this.id = id;
  }

  get = () => this.id;
  set = (name: string, id: string, { maxAge }: { maxAge?: number }) => {
    if (name === "sessioncast.id") Object.assign(this, { id, maxAge });
  };
  copy = () => new Browser(this.id);
}

async function openSite(t: TestContext, options: SessioncastStoreOptions = {}, replica = {}) {
  const { sockets, pass } = await virtualSidecars(t, replica);
  const owner = (data: { user?: string }) => data.user;
  const store = new SessioncastStore({ socket: sockets[0], timeoutMs: 60_000, owner, ...options });
  const other = new SessioncastStore({ socket: sockets[1], timeoutMs: 60_000, owner, ...options });
  t.after(() => Promise.all([store.client.close(), other.client.close()]));
  const browser = new Browser();
  const open = (jar = browser) => store.open(jar);
  return {
    ...{ store, other, pass, browser, open },
    read: async (jar = browser) => (await open(jar)).data,
    login: async (values: object, given?: LoginOptions, jar = browser) =>
      (await open(jar)).login({ ...values }, given),
    async put(values: object) {
      const session = await open();
      Object.assign(session.data, values);
      await session.save();
    },
  };
}

test("a second click gets the cart only as the same user, and never a used code", async (t) => {
  for (const [user, kept] of [
    ["ada", { cart: "book" }],
    ["eve", {}],
  ] as const) {
    await t.test(user, async (t) => {
      const { browser, open, put, login, read } = await openSite(t);
      await put({ cart: "book", code: 4711, level: 0 });
      const second = browser.copy();
      const first = await open();
      delete first.data.code;
      await first.login({ user: "ada", level: 1, token: "of-ada" });
      assert.deepEqual(await read(second), {});
      await login({ user }, {}, second);
      assert.deepEqual(await read(second), { user, ...kept });
    });
  }
});

test("a second click inherits nothing without a known user or a grace period", async (t) => {
  for (const options of [{ owner: undefined }, { loginGraceMs: 0 }]) {
    await t.test(Object.keys(options).join(), async (t) => {
      const { browser, put, login, read } = await openSite(t, options);
      await put({ cart: "book" });
      const second = browser.copy();
      const values = "owner" in options ? { account: "ada" } : { user: "ada" };
      for (const jar of [browser, second]) await login(values, {}, jar);
      assert.deepEqual(await read(second), values);
    });
  }
});

const loginsAs: Record<string, (id: number) => object> = {
  user: (id) => ({ user: `user ${id}` }),
  "the id of user": (id) => ({ user: { role: "member", id } }),
  userId: (userId) => ({ method: "password", userId }),
  "the first key": (account) => ({ account, method: "password" }),
  "an object under the first key": (id) => ({ user: { email: `${id}@example.com` } }),
};
for (const [place, as] of Object.entries(loginsAs)) {
  test(`without owner, only another user in ${place} drops the session's values`, async (t) => {
    const { put, login, read } = await openSite(t, { owner: undefined });
    await put({ cart: "book", account: 0 });
    await login({ ...as(1), role: "admin", step: "password" });
    await login({ step: "done" });
    await login(as(1));
    const kept = { cart: "book", account: 0, role: "admin", step: "done" };
    assert.deepEqual(await read(), { ...kept, ...as(1) });
    await login({ ...as(2), step: "done" }, { maxAge: month });
    assert.deepEqual(await read(), { ...as(2), step: "done" });
  });

  test(`without owner, a user who was removed from ${place} passes nothing on`, async (t) => {
    const { browser, open, login, read } = await openSite(t, { owner: undefined });
    await login({ ...as(1), role: "admin" }, { idleMs: hour, maxAge: hour });
    const session = await open();
    for (const name of Object.keys(as(1))) delete session.data[name];
    await session.save();
    await login(as(2));
    assert.deepEqual([await read(), browser.maxAge], [as(2), undefined]);
  });
}

test("without owner, a save that changes a guessed user drops nothing", async (t) => {
  const { put, login, read } = await openSite(t, { owner: undefined });
  await login({ user: "ada", role: "admin" });
  await put({ user: "ada.lovelace" });
  await login({ user: "ada.lovelace" });
  assert.deepEqual(await read(), { user: "ada.lovelace", role: "admin" });
});

test("without owner, a login as another user counts although userId still names the last", async (t) => {
  const { browser, put, login, read } = await openSite(t, { owner: undefined });
  await login({ user: "ada", role: "admin" }, { maxAge: hour });
  await put({ userId: 1 });
  await login({ user: "ada" });
  await login({ user: { id: 1 } });
  assert.deepEqual(await read(), { user: { id: 1 }, userId: 1, role: "admin" });
  await login({ user: "bob" });
  assert.deepEqual([await read(), browser.maxAge], [{ user: "bob" }, undefined]);
});

const afterOutdatedOwner = [
  { name: "a second step", step: { mfa: true }, kept: { user: "bob", role: "admin" } },
  { name: "a login of that owner", step: { user: "ada" }, kept: {} },
];
for (const { name, step, kept } of afterOutdatedOwner) {
  test(`without owner, an outdated stored owner does not mislead ${name}`, async (t) => {
    const { store, browser, login, read } = await openSite(t, { owner: undefined });
    await login({ user: "ada" });
    // A store that does not look for the user leaves the owner as it is.
    await store.client.patch(browser.id ?? "", { set: { user: "bob", role: "admin" } });
    await login(step);
    assert.deepEqual(await read(), { ...kept, ...step });
  });
}

test("the first key of a login is no owner, and its value is stored only once", async (t) => {
  const { store, browser, login } = await openSite(t, { owner: undefined });
  await login({ token: "a secret" });
  const stored = await store.client.get(browser.id ?? "");
  assert.deepEqual(
    [stored?.owner, JSON.stringify(stored).split("a secret").length],
    [undefined, 2],
  );
});

test("the later of two concurrent renewals leaves the cookie alone", async (t) => {
  const { open, login, read } = await openSite(t);
  await login({ user: "ada" });
  for (const session of [await open(), await open()]) await session.login({ renewed: true });
  assert.deepEqual(await read(), { user: "ada", renewed: true });
});

/** Runs `act` once, just before the store's client sends its next call of `method` for a session. */
function before(
  t: TestContext,
  store: SessioncastStore,
  method: "destroy" | "patch",
  act: () => Promise<unknown>,
) {
  const { client } = store;
  const real = client[method].bind(client) as (...given: unknown[]) => unknown;
  const { mock } = t.mock.method(client, method, async (...given: unknown[]) => {
    mock.restore();
    await act();
    return real(...given);
  });
}

test("a login keeps data that another server saves during the id rotation", async (t) => {
  const { store, browser, put, login, read, other } = await openSite(t);
  await put({ cart: "book" });
  const parallel = await other.open(browser.copy());
  parallel.data.coupon = "ten";
  before(t, store, "patch", () => parallel.save());
  await login({ user: "ada" });
  assert.deepEqual(await read(), { cart: "book", coupon: "ten", user: "ada" });
});

test("a login leaves the app its references to the guest's objects", async (t) => {
  const { store, browser, put, read } = await openSite(t);
  await put({ cart: ["book"] });
  const session = await store.open(browser);
  const cart = session.data.cart as string[];
  await session.login({ user: "ada" });
  cart.push("lamp");
  await session.save();
  assert.deepEqual(await read(), { cart: ["book", "lamp"], user: "ada" });
});

test("a logout on another server ends a second login step in progress", async (t) => {
  for (const method of ["patch", "destroy"] as const) {
    await t.test(method, async (t) => {
      const { store, browser, login, read, other } = await openSite(t);
      await login({ user: "ada" });
      const parallel = await other.open(browser.copy());
      before(t, store, method, () => parallel.logout());
      await login({ mfa: true });
      assert.equal((await read()).user, undefined);
    });
  }
});

test("a second click waits for the first to name its user", async () => {
  const graces = [[], [{}], [{ owner: "ada" }]].map((heirs) => ({ heirs, guestValues: ["cart"] }));
  const last = graces.at(-1);
  assert.equal(await afterFirstLogin(async () => graces.shift() as unknown as ReplacedId), last);
});

test("a lifetime that was chosen for another id is not kept", async (t) => {
  const { store, browser, login } = await openSite(t, { cookie: { maxAge: hour } });
  await login({ user: "ada" }, { maxAge: month });
  // An app of 0.3.0 logs in by moving the attributes.
  const newId = "0".repeat(48);
  await store.client.rotate(browser.id ?? "", newId);
  browser.id = newId;
  await login({ mfa: true });
  assert.equal(browser.maxAge, hour);
});

test("in Next.js the data has no symbol, which React would refuse as a prop", async (t) => {
  const { store, browser, login } = await openSite(t);
  await login({ user: "ada" });
  const { data } = await store.open(Object.assign(browser.copy(), { getAll() {}, has() {} }));
  assert.deepEqual([data, Object.getOwnPropertySymbols(data)], [{ user: "ada" }, []]);
});

test("a guest who extends a list of the last user does not pass it on", async (t) => {
  const { put, login, read } = await openSite(t);
  await login({ user: "ada", recent: ["of-ada"] });
  await put({ user: undefined });
  await put({ recent: ["of-ada", "/login"], cart: "mug" });
  await login({ user: "bob" });
  assert.deepEqual(await read(), { cart: "mug", user: "bob" });
});

test("a user inherits nothing of another through a guest's login step, or without a new id", async (t) => {
  const { put, login, read } = await openSite(t);
  await login({ user: "ada", isAdmin: true });
  await put({ user: undefined });
  await login({ state: "xyz" });
  await login({ user: "bob", token: "of-bob" });
  assert.deepEqual(await read(), { user: "bob", token: "of-bob" });
  await put({ user: "eve" });
  assert.deepEqual(await read(), { user: "eve" });
});

test("a value that the request has assigned survives a concurrent logout", async (t) => {
  const { open, login, read } = await openSite(t, { owner: undefined });
  await login({ user: "ada", needsCode: true, theme: "dark" });
  const slow = await open();
  await (await open()).logout();
  slow.data.needsCode = true;
  await slow.login({ user: "ada" });
  assert.deepEqual(await read(), { user: "ada", needsCode: true });
});

test("the data can be printed and cloned like a plain object", async (t) => {
  const { login, read } = await openSite(t);
  await login({ user: "ada" });
  assert.equal(inspect(await read()), "{ user: 'ada' }");
  assert.deepEqual(structuredClone(await read()), { user: "ada" });
});

test("a further login step keeps the chosen lifetime, but another user's login does not", async (t) => {
  const { browser, login } = await openSite(t, { cookie: { maxAge: hour } });
  const steps: readonly [object, LoginOptions, number | undefined][] = [
    [{ pending: "ada" }, { maxAge: month }, month],
    [{ user: "ada" }, {}, month],
    [{ mfa: true }, {}, month],
    [{ user: "ada" }, {}, hour],
    [{ user: "ada" }, { maxAge: null }, undefined],
    [{ mfa: true }, {}, undefined],
    [{ user: "ada" }, {}, undefined],
    [{ user: "bob" }, {}, hour],
  ];
  for (const [index, [values, options, maxAge]] of steps.entries()) {
    await login(values, options);
    assert.equal(browser.maxAge, maxAge, `step ${index}`);
  }
});

test("an idle timeout applies despite a longer maxAge, or the store warns", async (t) => {
  const warn = t.mock.method(process, "emitWarning", () => {});
  const ways = [
    [{ maxAge: hour }, {}, undefined],
    [{ maxAge: hour, rolling: true }, {}, undefined],
    [{}, { maxAge: hour, idleMs: "20s" }, undefined],
    [{}, { maxAge: hour, idleMs: 0 }, "ada"],
    [{}, { maxAge: hour }, "ada"],
  ] as const;
  for (const [cookie, options, user] of ways) {
    assert.equal(warn.mock.calls.filter((call) => /idleMs/.test(`${call.arguments[0]}`)).length, 0);
    await t.test(JSON.stringify([cookie, options]), async (t) => {
      const { login, pass, read } = await openSite(t, { idleMs: "10s", cookie });
      await login({ user: "ada" }, options);
      await login({ mfa: true });
      pass(30_000);
      assert.equal((await read()).user, user);
    });
  }
  assert.match(String(warn.mock.calls.at(-1)?.arguments[0]), /pass idleMs to login\(\)/);
});

test("the sidecar's maximum lifetime counts from the login", async (t) => {
  const { put, login, pass, read } = await openSite(t, {}, { absoluteMsDefault: 60_000 });
  await put({ cart: "book" });
  pass(50_000);
  await login({ user: "ada" });
  pass(50_000);
  assert.deepEqual(await read(), { cart: "book", user: "ada" });
  pass(11_000);
  assert.deepEqual(await read(), {});
});

test("destroyAll warns if the store has no owner", async (t) => {
  const { store } = await openSite(t, { owner: undefined });
  const warn = t.mock.method(process, "emitWarning", () => {});
  await store.destroyAll("ada");
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /no owner option/);
});

test("a request that opens its session twice loses no save, and still notices a logout", async (t) => {
  const { store } = await openSite(t);
  const origin = await listen(t, async (req, res) => {
    const [first, second] = await Promise.all([
      store.open(req, res),
      store.open({ node: { req, res } }),
    ]);
    if (req.url === "/login") await first.login({ user: "ada" });
    else first.data.csrf = "abc";
    await first.save();
    second.data[req.url ?? ""] = true;
    await second.save();
    if (req.url === "/ended") await store.destroyAll("ada");
    res.end(JSON.stringify((await store.open(req, res)).data));
  });
  const jar = new CookieJar();
  await jar.visit(`${origin}/guest`);
  await jar.visit(`${origin}/login`);
  const all = { csrf: "abc", "/guest": true, user: "ada", "/login": true, "/": true };
  assert.deepEqual((await jar.visit(`${origin}/`)).body, all);
  assert.deepEqual((await jar.visit(`${origin}/ended`)).body, {});
});

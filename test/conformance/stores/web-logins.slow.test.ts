/** Logins in the stores that own the login call: who inherits what, and how long a login lasts. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import { ownerMarkOf } from "../../../src/adapters/engine/owner-marks.ts";
import {
  type LoginOptions,
  SessioncastStore,
  type SessioncastStoreOptions,
} from "../../../src/adapters/web.ts";
import { SessioncastError } from "../../../src/client/errors.ts";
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

async function openSite(
  t: TestContext,
  options: Partial<SessioncastStoreOptions> = {},
  replica = {},
) {
  const { sockets, pass } = await virtualSidecars(t, replica);
  const owner = (data: { user?: string }) => data.user;
  const store = new SessioncastStore({
    socket: sockets[0],
    timeoutMs: 60_000,
    prefix: "",
    owner,
    ...options,
  });
  const other = new SessioncastStore({
    socket: sockets[1],
    timeoutMs: 60_000,
    prefix: "",
    owner,
    ...options,
  });
  t.after(() => Promise.all([store.client.close(), other.client.close()]));
  const browser = new Browser();
  const open = (jar = browser) => store.open(jar);
  return {
    ...{ store, other, pass, browser, open },
    read: async (jar = browser) => (await open(jar)).data,
    login: async (values: object, given?: LoginOptions, jar = browser) =>
      (await open(jar)).login({ ...values }, given),
    rotate: async (values: object, given?: LoginOptions, jar = browser) =>
      (await open(jar)).rotate({ ...values }, given),
    async put(values: object) {
      const session = await open();
      Object.assign(session.data, values);
      await session.save();
    },
  };
}

test("a second click that arrives after the first inherits nothing", async (t) => {
  for (const options of [{}, { owner: undefined }, { loginGraceMs: "4s" }] as const) {
    await t.test(Object.keys(options).join(), async (t) => {
      const { browser, put, login, read } = await openSite(t, options);
      await put({ cart: "book" });
      const second = browser.copy();
      await login({ user: "ada", token: "of-ada" });
      assert.deepEqual(await read(second), {});
      await login({ user: "ada" }, {}, second);
      assert.deepEqual(await read(second), { user: "ada" });
    });
  }
});

const withoutOwner = { owner: undefined };

test("without owner, a login keeps a guest's values, whatever their names", async (t) => {
  const { put, login, read } = await openSite(t, withoutOwner);
  await put({ userId: "guest-5f1c", user: "anonymous" });
  await put({ cart: "book" });
  await login({ userId: 42 });
  assert.deepEqual(await read(), { userId: 42, user: "anonymous", cart: "book" });
});

for (const merge of [false, true]) {
  test(`without owner, merge ${merge}: a second login keeps only what its request has assigned or changed`, async (t) => {
    const { browser, open, put, login, read } = await openSite(t, { ...withoutOwner, merge });
    const ada = { isLoggedIn: true, username: "ada", isAdmin: true, needsCode: true, tries: [1] };
    await login(ada, { maxAge: month });
    const session = await open();
    await put({ card: "of-ada" });
    session.data.needsCode = true;
    (session.data.tries as number[]).push(2);
    await session.login({ isLoggedIn: true, username: "bob" });
    const bob = { isLoggedIn: true, username: "bob", needsCode: true, tries: [1, 2] };
    assert.deepEqual([session.data, await read(), browser.maxAge], [bob, bob, undefined]);
    const again = await open();
    await put({ card: "of-bob" });
    await again.login(bob);
    assert.deepEqual(await read(), bob);
  });
}

test("without owner, a session is a guest's again after a logout, and not after removing a key", async (t) => {
  const { open, put, login, read } = await openSite(t, withoutOwner);
  await login({ user: "ada", role: "admin" });
  await put({ user: undefined });
  await login({ user: "bob" });
  assert.deepEqual(await read(), { user: "bob" });
  const session = await open();
  await session.logout();
  session.data.cart = "book";
  await session.save();
  await login({ user: "eve" });
  assert.deepEqual(await read(), { cart: "book", user: "eve" });
});

test("without owner, a guest's mark counts only under its own id", async (t) => {
  const { store, browser, put, login, read } = await openSite(t, withoutOwner);
  await put({ cart: "book" });
  // A store of 0.11.0 logs in by moving all attributes.
  const newId = "0".repeat(48);
  await store.client.rotate(browser.id ?? "", newId);
  await store.client.patch(newId, { set: { user: "ada", "sessioncast.loginKey": "digest user" } });
  browser.id = newId;
  assert.deepEqual(await read(), { cart: "book", user: "ada" });
  await login({ account: "bob" });
  assert.deepEqual(await read(), { account: "bob" });
});

/** The site of an app while it adds `owner`: `plain` opens the session on the version without it. */
async function openRollout(t: TestContext) {
  const site = await openSite(t);
  const store = new SessioncastStore({ client: site.store.client, prefix: "" });
  return { ...site, plain: () => store.open(site.browser) };
}

test("once owner is set, destroyAll finds a user who only reads pages", async (t) => {
  const { store, plain, read } = await openRollout(t);
  await (await plain()).login({ user: "ada" });
  const patches = t.mock.method(store.client, "patch");
  assert.deepEqual(await read(), { user: "ada" });
  assert.deepEqual(
    patches.mock.calls.map((call) => call.arguments[1]?.ack),
    ["local"],
  );
  assert.deepEqual([(await store.destroyAll("ada")).count, await read()], [1, {}]);
});

test("a session without room for its owner still opens", async (t) => {
  const { store, plain, read } = await openRollout(t);
  await (await plain()).login({ user: "ada" });
  const refuse = () => Promise.reject(new SessioncastError("SESSIONCAST_TOO_LARGE", "of the test"));
  for (const write of ["patch", "set"] as const) t.mock.method(store.client, write, refuse);
  assert.deepEqual(await read(), { user: "ada" });
});

test("once owner is set, the values of an earlier login are still no guest's", async (t) => {
  const { store, browser, plain, put, login, read } = await openRollout(t);
  const session = await plain();
  await session.login({ user: "ada", role: "admin" });
  delete session.data.user;
  await session.save();
  await login({ user: "bob" });
  assert.deepEqual(await read(), { user: "bob" });

  browser.id = undefined;
  await put({ role: "admin" });
  // A store of 0.11.0 has left this at a login whose user it could not find.
  await store.client.patch(browser.id ?? "", { set: { "sessioncast.loginKey": "digest account" } });
  await login({ user: "bob" });
  assert.deepEqual(await read(), { user: "bob" });
});

test("a login without owner removes the owner of the login before it", async (t) => {
  const { store, browser, plain, login, read } = await openRollout(t);
  await login({ user: "ada" });
  await (await plain()).login({ user: "bob", role: "admin" });
  assert.equal((await store.client.get(browser.id ?? ""))?.owner, undefined);
  await login({ user: "ada" });
  assert.deepEqual(await read(), { user: "ada" });
});

test("a login without owner forgets the former user, who then inherits nothing", async (t) => {
  const { plain, put, login, read } = await openRollout(t);
  await login({ user: "ada" });
  await put({ user: undefined });
  const session = await plain();
  await session.login({ user: "bob", role: "admin" });
  delete session.data.user;
  await session.save();
  await login({ user: "ada" });
  assert.deepEqual(await read(), { user: "ada" });
});

test("without owner, a page that changes nothing writes nothing, whoever has logged in", async (t) => {
  const { store, browser, plain, login } = await openRollout(t);
  for (const logIn of [
    () => login({ user: "ada" }),
    async () => (await plain()).login({ user: "bob" }),
  ]) {
    await logIn();
    const before = await store.client.get(browser.id ?? "");
    await (await plain()).save();
    assert.equal((await store.client.get(browser.id ?? ""))?.stamp, before?.stamp);
  }
});

test("with owner, a guessed owner does not make a guest's values a user's", async (t) => {
  const { store, browser, put, login, read } = await openSite(t);
  await put({ userId: "guest-5f1c", cart: "book" });
  const [set, unset] = [{ [ownerMarkOf("guest-5f1c")]: "guess" }, [ownerMarkOf(null)]];
  await store.client.patch(browser.id ?? "", { set, unset, owner: "guest-5f1c" });
  await login({ user: "ada" });
  assert.deepEqual(await read(), { userId: "guest-5f1c", cart: "book", user: "ada" });
});

for (const options of [{}, withoutOwner]) {
  const name = "owner" in options ? "without owner" : "with owner";
  test(`${name}, rotate gives a new id, and keeps the values and the lifetime`, async (t) => {
    const { browser, login, rotate, read } = await openSite(t, options);
    await login({ user: "ada", step: "password" }, { maxAge: month });
    const before = browser.copy();
    await rotate({ user: "ada", step: "done" });
    await rotate({ level: 2 });
    const kept = { user: "ada", step: "done", level: 2 };
    assert.deepEqual([await read(), browser.maxAge, await read(before)], [kept, month, {}]);
    await rotate({}, { maxAge: hour });
    assert.deepEqual([await read(), browser.maxAge], [kept, hour]);
  });

  test(`${name}, a login is not mixed with a parallel save`, async (t) => {
    const { open, put, read } = await openSite(t, options);
    await put({ address: "own", isConfirmed: false });
    const confirming = await open();
    await put({ address: "other" });
    await confirming.login({ user: "ada", isConfirmed: true });
    assert.deepEqual(await read(), { address: "own", isConfirmed: true, user: "ada" });
  });
}

test("a further step that names another user keeps the values only without owner", async (t) => {
  for (const [options, kept] of [
    [{}, {}],
    [withoutOwner, { role: "admin" }],
  ] as const) {
    await t.test(Object.keys(options).join(), async (t) => {
      const { login, rotate, read } = await openSite(t, options);
      await login({ user: "ada", role: "admin" });
      await rotate({ user: "bob" });
      assert.deepEqual(await read(), { user: "bob", ...kept });
    });
  }
});

test("without owner, both clicks of a login keep the cart that they have loaded", async (t) => {
  const { open, put, read } = await openSite(t, withoutOwner);
  await put({ cart: "book" });
  for (const session of [await open(), await open()]) await session.login({ account: "ada" });
  assert.deepEqual(await read(), { cart: "book", account: "ada" });
});

test("two concurrent logins that name no user both keep the user", async (t) => {
  const { open, login, read } = await openSite(t);
  await login({ user: "ada" });
  for (const session of [await open(), await open()]) {
    await session.login({ renewed: true });
    assert.deepEqual(await read(new Browser(session.id)), { user: "ada", renewed: true });
  }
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

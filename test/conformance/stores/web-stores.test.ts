/** What only the stores for standard requests, Hono and React Router do. */
import assert from "node:assert/strict";
import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { Hono } from "hono";
import { createCookie, createSession, isSession, type SessionStorage } from "react-router";
import { SessioncastStore as HonoStore, type SessionEnv } from "../../../src/adapters/hono.ts";
import { SessioncastStorage } from "../../../src/adapters/react-router.ts";
import { SessioncastStore, type SessioncastStoreOptions } from "../../../src/adapters/web.ts";
import { openFakeClient } from "../../support/client/fake-client.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";

const prefix = "";
const dayMs = 86_400_000;

function requestWith(cookie: string): Request {
  return new Request("https://shop.test/", { headers: { cookie } });
}

async function loginLine(options: Partial<SessioncastStoreOptions>): Promise<string> {
  const headers = new Headers();
  await (await new SessioncastStore({ prefix, ...options }).open(requestWith(""), headers)).login({
    user: "ada",
  });
  return headers
    .getSetCookie()
    .join("\n")
    .replace(/[0-9a-f]{48}/, "ID");
}

test("the cookie is secure unless the app is in development, and takes its options", async (t) => {
  const { client } = await openFakeClient(t);
  const plain = "sessioncast.id=ID; Path=/; HttpOnly; SameSite=lax";
  assert.equal(await loginLine({ client }), `${plain}; Secure`);
  const cookie = {
    name: "s",
    path: "/a",
    sameSite: "none",
    maxAge: 60,
    domain: "shop.test",
  } as const;
  assert.equal(
    await loginLine({ client, cookie: { ...cookie, partitioned: true } }),
    "s=ID; Path=/a; HttpOnly; SameSite=none; Max-Age=60; Domain=shop.test; Secure; Partitioned",
  );
  const { env } = process;
  t.after(() => Object.assign(process, { env }));
  process.env = { ...env, NODE_ENV: "development" };
  assert.equal(await loginLine({ client }), plain);
});

test("invalid options and arguments are reported by name, with a remedy", async (t) => {
  const { client, service } = await openFakeClient(t);
  const wrong: readonly [object, RegExp][] = [
    [{ cookie: { name: "a b" } }, /cookie.name is "a b"/],
    [{ cookie: { path: "/; Domain=x" } }, /cookie.path is/],
    [{ cookie: { domain: "a;b" } }, /cookie.domain is/],
    [{ cookie: { sameSite: true } }, /"lax", "strict" or "none"/],
    [{ cookie: { secure: "auto" } }, /cookie.secure is "auto", but has to be true or false/],
    [{ cookie: { maxAge: 0 } }, /cookie.maxAge is 0/],
    [{ cookie: { sameSite: "none", secure: false } }, /set cookie.secure to true/],
    [{ cookie: { name: "__Host-s", path: "/a" } }, /leave both out/],
    [{ consistency: "session" }, /"all" or "local"/],
  ];
  for (const [options, message] of wrong) {
    assert.throws(() => new SessioncastStore({ client, prefix, ...options }), message);
  }
  assert.throws(
    () => new SessioncastStorage({ client, prefix, cookie: {} as never }),
    /createCookie/,
  );
  const store = new SessioncastStore({ client, prefix });
  await assert.rejects(store.open(Promise.resolve(new Map()) as never), /await cookies\(\)/);
  await assert.rejects(store.open(requestWith(""), new Response() as never), /Headers/);
  const session = await store.open(requestWith(""));
  await assert.rejects(session.login("ada" as never), /takes an object/);
  await assert.rejects(session.login({ user: "ada" }), /Headers to open\(\)/);
  assert.equal(service.count(), 0);
});

test("a store without a prefix refuses to start, and says what to write", async (t) => {
  const { client } = await openFakeClient(t);
  const refusal = { code: "SESSIONCAST_INVALID", message: /add prefix: "shop:".* prefix: ""$/ };
  for (const Store of [SessioncastStore, HonoStore, SessioncastStorage]) {
    for (const options of [undefined, { client }, { client, prefix: undefined }, { prefix: null }])
      assert.throws(() => Reflect.construct(Store, [options]), refusal);
  }
});

test("an id invented by a browser is rejected, and gives access to nothing else in the cluster", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix });
  await client.create("of-another-app", { user: "root" });
  for (const planted of ["of-another-app", "a".repeat(48), "x".repeat(300)]) {
    const cookies = new Map([["sessioncast.id", planted]]) as never;
    const session = await store.open(cookies);
    assert.deepEqual(session.data, {});
    session.data.cart = "book";
    await session.save();
    assert.match(session.id ?? "", /^[0-9a-f]{48}$/);
    assert.notEqual(session.id, planted);
  }
});

async function openBrowser(t: TestContext, options: Partial<SessioncastStoreOptions> = {}) {
  const sidecar = await openFakeClient(t);
  const store = new SessioncastStore({ client: sidecar.client, prefix, ...options });
  const jar = new Map<string, string>();
  const open = () =>
    store.open({ get: (name) => jar.get(name), set: (name, id) => jar.set(name, id) });
  await (await open()).login({ user: "ada" });
  return { ...sidecar, open };
}

test("a merging rotation keeps a parallel request's changes, and stores nothing after a logout", async (t) => {
  const { open } = await openBrowser(t, { merge: true });
  const [slow, fast] = [await open(), await open()];
  fast.data.cart = "book";
  await fast.save();
  await slow.rotate({ level: 2 });
  const late = await open();
  assert.deepEqual({ ...late.data }, { user: "ada", cart: "book", level: 2 });
  await (await open()).logout();
  late.data.own = true;
  await late.rotate({ level: 2 });
  assert.deepEqual([late.id, (await open()).data], [undefined, {}]);
});

test("a login that cannot be stored keeps the visitor's session", async (t) => {
  const { open } = await openBrowser(t);
  await assert.rejects((await open()).login({ count: 1n }), { code: "SESSIONCAST_INVALID" });
  assert.deepEqual((await open()).data, { user: "ada" });
});

test("reading prolongs a session, but not beyond maxAge after its last login", async (t) => {
  const { open, pass, client } = await openBrowser(t, {
    idleMs: "1d",
    cookie: { maxAge: 2 * 86_400 },
  });
  const userAfter = async (days: number) => {
    pass(days * dayMs);
    return (await open()).data.user;
  };
  assert.deepEqual([await userAfter(0.9), await userAfter(0.9)], ["ada", "ada"]);
  await (await open()).login({ user: "bob" });
  assert.deepEqual([await userAfter(0.9), await userAfter(0.9)], ["bob", "bob"]);
  pass(0.19 * dayMs);
  // The sidecar may keep a session for longer than it was asked to.
  await client.touch((await open()).id ?? "", { idleMs: dayMs });
  assert.equal(await userAfter(0.02), undefined);
  await (await open()).login({ user: "eve" });
  assert.equal(await userAfter(1.1), undefined);
});

test("without idleMs, a session may be unused for as long as its cookie lives", async (t) => {
  const { open, pass } = await openBrowser(t, { cookie: { maxAge: 30 * 86_400 } });
  pass(29 * dayMs);
  assert.equal((await open()).data.user, "ada");
});

test("Hono: the cookie is added to any response's cookies, and a failed save is an error", async (t) => {
  const { client } = await openFakeClient(t);
  const app = new Hono<SessionEnv<{ user: string; count: bigint }>>();
  app.use(new HonoStore({ client, prefix }).middleware);
  app.onError((error, c) => c.text(error.name, 500));
  app.get("/:page", async (c) => {
    await c.var.session.login({ user: "ada" });
    if (c.req.path === "/redirect") return Response.redirect("https://shop.test/", 302);
    if (c.req.path === "/large") c.var.session.data.count = 1n;
    return new Response("page", { headers: { "Set-Cookie": "theme=dark" } });
  });
  const answerOf = async (path: string) => {
    const response = await app.request(path);
    const names = response.headers.getSetCookie().map((line) => line.split("=")[0]);
    return [response.status, await response.text(), ...names];
  };
  assert.deepEqual(await answerOf("/redirect"), [302, "", "sessioncast.id"]);
  assert.deepEqual(await answerOf("/own"), [200, "page", "theme", "sessioncast.id"]);
  assert.deepEqual(await answerOf("/large"), [500, "SessioncastError", "theme", "sessioncast.id"]);
});

async function openRouter(t: TestContext) {
  const sidecar = await openFakeClient(t);
  const options = { client: sidecar.client, prefix, cookie: createCookie("s") };
  const storage = new SessioncastStorage<{ user: string }, { note: string }>(options);
  const typed: SessionStorage<{ user: string }, { note: string }> = storage;
  return { ...sidecar, ...typed, regenerateSession: storage.regenerateSession };
}

test("React Router: a flash message is read once, and a session has its id after a commit", async (t) => {
  const { getSession, commitSession, service } = await openRouter(t);
  const first = await getSession();
  assert(isSession(first));
  assert.equal(first.id, "");
  first.flash("note", "saved");
  const cookie = await commitSession(first);
  assert.equal(await commitSession(first), cookie);
  assert.equal(service.count(), 1);
  const second = await getSession(cookie);
  assert.deepEqual([second.id, second.has("note"), second.get("note")], [first.id, true, "saved"]);
  await commitSession(second);
  assert.equal((await getSession(cookie)).has("note"), false);
});

test("React Router: a session ends with the cookie of its last commit, however it is read", async (t) => {
  const { getSession, commitSession, pass } = await openRouter(t);
  for (const optionsOf of [
    () => ({ maxAge: 3 * 86_400 }),
    () => ({ expires: new Date(Date.now() + 3 * dayMs) }),
  ]) {
    const session = await getSession();
    session.set("user", "ada");
    const cookie = await commitSession(session, optionsOf());
    pass(2 * dayMs);
    await commitSession(await getSession(cookie), optionsOf());
    pass(2.9 * dayMs);
    assert.equal((await getSession(cookie)).get("user"), "ada");
    pass(0.2 * dayMs);
    assert.equal((await getSession(cookie)).get("user"), undefined);
  }
  const last = await getSession();
  const cookie = await commitSession(last);
  assert.match(await commitSession(last, { maxAge: 0 }), /^s=;.* 1970 /);
  assert.equal((await getSession(cookie)).id, "");
});

test("React Router: a commit without changes moves the end, and waits for no peer", async (t) => {
  const { getSession, commitSession, pass, service } = await openRouter(t);
  const session = await getSession();
  session.set("user", "ada");
  const cookie = await commitSession(session, { maxAge: 3_600 });
  const waits = t.mock.method(service, "replicate");
  pass(2_000);
  await commitSession(await getSession(cookie), { maxAge: 3_600 });
  assert.equal(waits.mock.callCount(), 0);
  pass(3_599_000);
  assert.equal((await getSession(cookie)).get("user"), "ada");
});

test("React Router: a second login drops the first one's values at once, unless it keeps values", async (t) => {
  const { getSession, commitSession, regenerateSession } = await openRouter(t);
  const first = await getSession();
  first.set("cart" as never, "book" as never);
  let cookie = await commitSession(first);
  const logIn = async (values: object, options?: { keepValues: boolean }) => {
    // Wrappers of a storage pass it copies of its sessions.
    const loaded = await getSession(cookie);
    const session = createSession(loaded.data, loaded.id) as typeof loaded;
    await regenerateSession(session, options);
    for (const [name, value] of Object.entries(values)) session.set(name as never, value as never);
    cookie = await commitSession(session);
    return (await getSession(cookie)).data;
  };
  const ada = { cart: "book", user: "ada", needsCode: true };
  assert.deepEqual(await logIn({ user: "ada", needsCode: true }), ada);
  assert.deepEqual(await logIn({ level: 2 }, { keepValues: true }), { ...ada, level: 2 });
  assert.deepEqual(await logIn({ user: "bob", needsCode: true }), { user: "bob", needsCode: true });
});

test("React Router: what is committed after destroySession is no guest's", async (t) => {
  const { getSession, commitSession, destroySession, regenerateSession } = await openRouter(t);
  const ada = await getSession();
  await regenerateSession(ada);
  ada.set("user", "ada");
  await commitSession(ada);
  await destroySession(ada);
  const next = await getSession(await commitSession(ada));
  await regenerateSession(next);
  assert.deepEqual(next.data, {});
});

test("React Router: neither a copy nor a new id brings back a session that has ended", async (t) => {
  const { getSession, commitSession, destroySession, regenerateSession } = await openRouter(t);
  const first = await getSession();
  const cookie = await commitSession(first);
  await commitSession(createSession({ user: "ada" }, first.id));
  const [reader, renewer] = [await getSession(cookie), await getSession(cookie)];
  assert.equal(reader.get("user"), "ada");
  await destroySession(await getSession(cookie));
  assert.equal(await commitSession(reader), "");
  await regenerateSession(renewer);
  assert.deepEqual((await getSession(await commitSession(renewer))).data, {});
  assert.equal(await commitSession(createSession({ user: "ada" }, first.id)), "");
  assert.deepEqual((await getSession(cookie)).data, {});
  await assert.rejects(commitSession(createSession({}, "of-the-app")), /generates its own ids/);
});

test("a login that cannot set its cookie leaves the session as it was", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix });
  const jar = new Map<string, string>();
  await (await store.open(jar as never)).login({ user: "ada" });
  const id = jar.get("sessioncast.id");
  const ofPage = { get: () => id, set: () => assert.fail("a page cannot set cookies") };
  const immutable = Response.redirect("https://shop.test/", 302).headers;
  for (const session of [
    await store.open(ofPage),
    await store.open(requestWith(`sessioncast.id=${id}`), immutable),
  ]) {
    await assert.rejects(session.login({ user: "bob" }));
    assert.deepEqual((await store.open(jar as never)).data, { user: "ada" });
  }
});

test("among cookies of the same name the live one is used, and a host-only one is removed", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix, cookie: { domain: "shop.test" } });
  const dead = `sessioncast.id=${"a".repeat(48)}`;
  const headers = new Headers();
  await (await store.open(requestWith(dead), headers)).login({ user: "ada" });
  const [removal = "", line = ""] = headers.getSetCookie();
  assert.match(removal, /^sessioncast.id=; (?!.*Domain).*Max-Age=0/);
  const live = line.split(";")[0];
  for (const cookie of [`${dead}; ${live}`, `${live}; ${dead}`]) {
    assert.equal((await store.open(requestWith(cookie))).data.user, "ada");
  }
  const { getSession, commitSession } = new SessioncastStorage({
    client,
    prefix,
    cookie: createCookie("s"),
  });
  const first = await getSession();
  const own = (await commitSession(first)).split(";")[0];
  const other = await createCookie("s").serialize("a".repeat(48));
  assert.equal((await getSession(`${other.split(";")[0]}; ${own}`)).id, first.id);
});

test("a Secure cookie over plain http is reported, but not on localhost", async (t) => {
  const { client } = await openFakeClient(t);
  const warn = t.mock.method(process, "emitWarning", () => {});
  const counts: number[] = [];
  for (const host of ["localhost:3000", "shop.test", "shop.test"]) {
    const request = new Request(`http://${host}/`, { headers: { "x-forwarded-proto": "http" } });
    await (await new SessioncastStore({ client, prefix }).open(request, new Headers())).login({});
    counts.push(warn.mock.callCount());
  }
  assert.deepEqual(counts, [0, 1, 1]);
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /set cookie.secure to false/);
});

test("a rolling session ends maxAge after its last request", async (t) => {
  const cookie = { maxAge: 2 * 86_400, rolling: true };
  const { open, pass, client } = await openBrowser(t, { cookie });
  const users: unknown[] = [];
  for (const days of [1.9, 1.9, 1.9, 2.1]) {
    pass(days * dayMs);
    users.push((await open()).data.user);
  }
  assert.deepEqual(users, ["ada", "ada", "ada", undefined]);
  assert.match(await loginLine({ client, cookie }), /Max-Age=34560000/);
});

test("a single login can have a longer lifetime than the others", async (t) => {
  const { open, pass } = await openBrowser(t, { idleMs: "30m" });
  await (await open()).login({ user: "ada" }, { maxAge: 30 * 86_400 });
  pass(29 * dayMs);
  assert.deepEqual((await open()).data, { user: "ada" });
  await (await open()).login({ user: "ada" });
  pass(dayMs / 24);
  assert.deepEqual((await open()).data, {});
});

test("the owner callback is typed by the session data", async (t) => {
  const { client } = await openFakeClient(t);
  // @ts-expect-error: the data has no such key
  assert(new SessioncastStore<{ user: string }>({ client, prefix, owner: (data) => data.usr }));
  assert(new SessioncastStore<{ user: string }>({ client, prefix, owner: (data) => data.user }));
  assert(new SessioncastStore({ client, prefix, owner: (data) => data.passport?.user }));
});

test("Node's request and response get a session, also inside an h3 event", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix });
  const origin = await listen(t, async (req, res) => {
    res.setHeader("Set-Cookie", "theme=dark");
    const session = await (req.url === "/h3"
      ? store.open({ node: { req, res } })
      : store.open(req, res));
    await session.login({ visits: Number(session.data.visits ?? 0) + 1 });
    res.end(JSON.stringify(session.data));
  });
  const jar = new CookieJar();
  for (const [at, path] of ["/", "/h3", "/"].entries()) {
    const { body, cookies } = await jar.visit(origin + path);
    assert.deepEqual([body, cookies.length], [{ visits: at + 1 }, 2]);
  }
});

test("the cookie is set in the list of a NextResponse, and in h3's headers for an error", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix });
  const cookies = new Map<string, string>();
  const session = await store.open(requestWith(""), Object.assign(new Response(), { cookies }));
  await session.login({ user: "ada" });
  await session.rotate();
  assert.deepEqual([...cookies], [["sessioncast.id", session.id]]);

  const res = { headers: new Headers(), errHeaders: new Headers() };
  await (await store.open({ req: requestWith(""), res })).login({ user: "ada" });
  assert.equal(res.headers.getSetCookie().length, 1);
  assert.deepEqual(res.errHeaders.getSetCookie(), res.headers.getSetCookie());
});

test("a request has one session, although a function or an app's object may serve all requests", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix });
  const [request, set] = [requestWith(""), t.mock.fn()];
  const session = await store.open(request, set);
  await session.login({ user: "ada" });
  assert.deepEqual(set.mock.calls[0]?.arguments.slice(0, 2), ["sessioncast.id", session.id]);
  assert.equal(await store.open(request, set), session);
  assert.deepEqual((await store.open(requestWith(""), set)).data, {});

  const own = { get: () => undefined, set, has: () => false, getAll: () => [] };
  assert.notEqual(await store.open(own), await store.open(own));
  const ofNext = { ...own, [Symbol.for("edge-runtime.inspect.custom")]: () => "" };
  assert.equal(await store.open(ofNext), await store.open(ofNext));
});

test("Hono: a request that passes the middleware twice has one session", async (t) => {
  const { client } = await openFakeClient(t);
  const { middleware } = new HonoStore({ client, prefix });
  const app = new Hono<SessionEnv>().use(middleware, (c, next) => {
    c.var.session.data.csrf = "token";
    return next();
  });
  app.get("/", middleware, (c) => c.json(c.var.session.data));
  const response = await app.request("/");
  assert.deepEqual(await response.json(), { csrf: "token" });
  assert.equal(response.headers.getSetCookie().length, 1);
});

test("Astro's error page gets the session and the cookie of the page that failed", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix });
  const request = requestWith("");
  const render = () => ({ request, cookies: Object.assign(new Map(), { merge() {} }) });
  const [page, errorPage] = [render(), render()];
  const session = await store.open(page);
  await session.login({ user: "ada" });
  assert.equal(await store.open(errorPage), session);
  assert.equal(errorPage.cookies.get("sessioncast.id"), session.id);
  await session.logout();
  assert.equal(errorPage.cookies.get("sessioncast.id"), "");
});

test("Hono: the middleware that a request has passed last gives it its session", async (t) => {
  const { client } = await openFakeClient(t);
  const shop = new HonoStore({ client, prefix: "shop:", cookie: { name: "shop" } });
  const admin = new HonoStore({ client, prefix: "admin:", cookie: { name: "admin" } });
  const app = new Hono<SessionEnv>().use(shop.middleware, admin.middleware, shop.middleware);
  app.get("/", async (c) => c.json(await c.var.session.login({ user: "ada" }).then(() => "in")));
  const lines = (await app.request("/")).headers.getSetCookie();
  assert.deepEqual(
    lines.map((line) => line.split("=")[0]),
    ["shop"],
  );
});

test("a NextResponse keeps the cookies that the app has appended to its headers", async (t) => {
  const { client } = await openFakeClient(t);
  const headers = new Headers({ "set-cookie": "theme=dark; Path=/" });
  // Next.js replaces all these headers by the cookies of its own list.
  const cookies = { set: (name: string, id: string) => headers.set("set-cookie", `${name}=${id}`) };
  const response = { headers, cookies };
  const session = await new SessioncastStore({ client, prefix }).open(requestWith(""), response);
  await session.login({ user: "ada" });
  await session.rotate();
  assert.deepEqual(headers.getSetCookie(), ["theme=dark; Path=/", `sessioncast.id=${session.id}`]);
});

test("Nuxt's error page has the session whose cookie the browser gets", async (t) => {
  const { client } = await openFakeClient(t);
  const store = new SessioncastStore({ client, prefix });
  const eventOf = (path: string, cookie: string) => {
    const req = Object.assign(new IncomingMessage(new Socket()), { headers: { cookie } });
    const node = { req, res: new ServerResponse(req) };
    return { path, req, node, headers: new Headers({ cookie }), context: { nitro: {} } };
  };
  const page = eventOf("/missing", "theme=dark; sessioncast.id=ended");
  const errorPage = () => eventOf("/__nuxt_error", page.headers.get("cookie") ?? "");
  const session = await store.open(page);
  session.data.csrf = "token";
  await session.save();
  assert.deepEqual((await store.open(errorPage())).data, { csrf: "token" });
  await session.login({ user: "ada" });
  assert.equal((await store.open(errorPage())).id, session.id);
  assert.equal(page.node.req.headers.cookie, `theme=dark; sessioncast.id=${session.id}`);

  await session.logout();
  const inner = errorPage();
  assert.equal(inner.headers.get("cookie"), "theme=dark");
  const begun = await store.open(inner);
  begun.data.csrf = "other";
  await begun.save();
  assert.ok(String(inner.node.res.getHeader("set-cookie")).includes(`=${begun.id};`));
});

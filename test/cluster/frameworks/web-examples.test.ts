/**
 * The examples of web-frameworks.md, saved under the names in their first lines. Hono, React Router, unstorage and
 * Better Auth are the real ones. The others need a bundler, so the tests call the examples as they do.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import express from "express";
import expressSession from "express-session";
import fastify from "fastify";
import { Hono } from "hono";
import Koa from "koa";
import { createStaticHandler } from "react-router";
import { createStorage, type Driver } from "unstorage";
import { SessioncastStore as ExpressStore } from "../../../src/adapters/express.ts";
import { SessioncastStore } from "../../../src/adapters/web.ts";
import { createClient } from "../../../src/client/connect.ts";
import { inBuild, inCheckout } from "../../support/checkout.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";
import { examplesOf } from "../../support/manual-examples.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const recipes = examplesOf("node-recipes.md");
const recipeNames = [
  "outages.js",
  "health.js",
  "login.node.test.js",
  "devices.js",
  "impersonation.js",
];
// These two need a build, which the test in web-apps/ makes with Next.js and TanStack Start.
const {
  "app/account/page.js": _,
  "src/session.server.js": __,
  ...ofFrameworks
} = examplesOf("web-frameworks.md");
const examples = {
  ...ofFrameworks,
  ...Object.fromEntries(recipeNames.map((name) => [name, recipes[name]])),
};
const standIns = {
  "node_modules/next/headers.js": "exports.cookies = async () => globalThis.nextCookies;",
  "node_modules/next/package.json": '{ "exports": { "./headers": "./headers.js" } }',
  "node_modules/astro/config.js": "exports.defineConfig = (config) => config;",
  "node_modules/astro/package.json": '{ "exports": { "./config": "./config.js" } }',
  "node_modules/@astrojs/node/index.js": "module.exports = () => ({});",
  "database.js": `import { memoryAdapter } from "better-auth/adapters/memory";
    export const database = memoryAdapter({ user: [], account: [], verification: [] });`,
};

let directory: string;
let cluster: ProcessCluster;
let sidecar: SidecarProcess;

before(async () => {
  // Beside the compiled package, where its own name leads to it.
  directory = mkdtempSync(inBuild("dist/example-"));
  for (const [path, code = ""] of Object.entries({ ...examples, ...standIns })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), code);
  }
  cluster = await ProcessCluster.open();
  sidecar = await cluster.add("one").start();
  process.env.SESSIONCAST_SOCKET = sidecar.socket;
  process.env.BETTER_AUTH_URL = "http://localhost";
});

after(async () => {
  await cluster.close();
  rmSync(directory, { recursive: true, force: true });
});

const loaded = new Set<string>();

function load(path: string) {
  loaded.add(path);
  return import(pathToFileURL(join(directory, path)).href);
}

/** One browser, as each framework sees it. */
interface Pages {
  user(): Promise<unknown>;
  login(user: string): Promise<unknown>;
  logout(): Promise<unknown>;
}

async function logInAndOut(pages: Pages): Promise<void> {
  assert.equal(await pages.user(), undefined);
  for (const user of ["ada", "bob"]) {
    await pages.login(user);
    assert.equal(await pages.user(), user);
    await pages.logout();
    assert.equal(await pages.user(), undefined);
  }
}

function post(path: string, cookie: string, user = ""): Request {
  const init = { method: "POST", headers: { cookie }, body: new URLSearchParams({ user }) };
  return new Request(`http://localhost${path}`, init);
}

function cookieOf({ headers }: Response): string {
  return headers.getSetCookie()[0]?.split(";")[0] ?? "";
}

test("Next.js logs in and out by Server Actions", async () => {
  const jar = new Map<string, { value: string }>();
  const set = (name: string, value: string) => jar.set(name, { value });
  Object.assign(globalThis, { nextCookies: { get: (name: string) => jar.get(name), set } });
  const { getSession } = await load("app/sessions.js");
  const { login, logout } = await load("app/actions.js");
  await logInAndOut({
    user: async () => (await getSession()).data.user,
    login: async (user) => login(await post("/", "", user).formData()),
    logout,
  });
});

test("SvelteKit logs in and out by form actions", async () => {
  const { handle } = await load("src/hooks.server.js");
  const { load: loadPage, actions } = await load("src/routes/+page.server.js");
  const cookies = new Map<string, string>();
  const withCookies = (request = new Request("http://localhost/")) => {
    request.headers.set("cookie", Array.from(cookies, (pair) => pair.join("=")).join("; "));
    return request;
  };
  const run = (resolve: unknown, request?: Request) =>
    handle({ event: { cookies, locals: {}, request: withCookies(request) }, resolve });
  await logInAndOut({
    user: async () => (await run(loadPage)).user,
    login: (user) => run(actions.login, post("/", "", user)),
    logout: () => run(actions.logout),
  });
});

test("Hono logs in and out", async () => {
  const { default: app } = await load("hono-app.js");
  let cookie = "";
  const send = async (path: string, user?: string) => {
    cookie = cookieOf(await app.fetch(post(path, cookie, user)));
  };
  await logInAndOut({
    async user() {
      const text = await (await app.request("/", { headers: { cookie } })).text();
      return text === "nobody" ? undefined : text;
    },
    login: (user) => send("/login", user),
    logout: () => send("/logout"),
  });
});

test("React Router logs in and out", async () => {
  await load("app/sessions.server.js");
  const { queryRoute } = createStaticHandler([
    { path: "/", ...(await load("app/routes/account.js")) },
  ]);
  let cookie = "";
  const send = async (user?: string) => {
    cookie = cookieOf(await queryRoute(post("/", cookie, user)));
  };
  await logInAndOut({
    user: async () =>
      (await queryRoute(new Request("http://localhost/", { headers: { cookie } }))).user,
    login: send,
    logout: () => send(),
  });
});

test("the configurations of Astro and Nuxt name a driver that keeps items for a week", async () => {
  Object.assign(globalThis, { defineNuxtConfig: (config: unknown) => config });
  const astro = (await load("astro.config.js")).default.session.driver;
  const { driver, ...options } = (await load("nuxt.config.js")).default.nitro.storage.sessions;
  for (const [key, name, config] of [
    ["astro", astro.entrypoint, astro.config],
    ["nuxt", driver, options],
  ]) {
    const open: (config: object) => Driver = (await import(name)).default;
    const storage = createStorage({ driver: { ...open(config) } });
    await storage.setItem(key, { user: "ada" });
    const stored = await (await sidecar.client()).get(`unstorage:${key}`);
    assert.equal(stored?.attributes.value, '{"user":"ada"}');
    assert.equal(Math.round(((stored?.expiresAt ?? 0) - Date.now()) / 86_400_000), 7);
    // Only Astro's keys are all ids of sessions, whose removal must be final.
    await storage.removeItem(key);
    await storage.setItem(key, "again");
    assert.equal(await storage.getItem(key), key === "astro" ? null : "again");
  }
});

test("Better Auth logs in and out", async () => {
  const { api } = (await load("auth.js")).auth;
  const headers = { cookie: "" };
  await logInAndOut({
    user: async () => (await api.getSession({ headers }))?.user.name,
    async login(name) {
      const body = { name, email: `${name}@example.test`, password: "long enough" };
      headers.cookie = cookieOf(await api.signUpEmail({ body, asResponse: true }));
    },
    logout: () => api.signOut({ headers }),
  });
});

test("the shop logs in and out with Passport, and logs other devices out", async (t) => {
  const app = spawn(process.execPath, [inCheckout("config/examples/shop/app.mjs")], {
    env: { ...process.env, PORT: "0", SESSION_SECRET: "of the test" },
    stdio: ["ignore", "pipe", "inherit"],
  });
  t.after(() => app.kill("SIGKILL"));
  const lines = createInterface({ input: app.stdout })[Symbol.asyncIterator]();
  const origin = (await lines.next()).value ?? assert.fail("the shop has printed no address");
  const [phone, laptop] = [new CookieJar(), new CookieJar()];
  const send = (jar: CookieJar, path: string, form = {}) =>
    jar.visitText(origin + path, { method: "POST", body: new URLSearchParams(form) });
  const userOf = async (jar: CookieJar) =>
    /Hello, (\w+)/.exec((await jar.visitText(origin)).text)?.[1] ?? "nobody";
  await send(phone, "/login", { username: "ada", password: "wrong" });
  assert.equal(await userOf(phone), "nobody");
  for (const jar of [phone, laptop])
    await send(jar, "/login", { username: "ada", password: "secret" });
  assert.equal(await userOf(laptop), "ada");
  const devices = (await phone.visitText(`${origin}/devices`)).text;
  assert.match(devices, /<button>Log out.*This browser/s);
  await send(phone, /action="(.+?)"/.exec(devices)?.[1] ?? "");
  assert.deepEqual([await userOf(phone), await userOf(laptop)], ["ada", "nobody"]);
  await send(laptop, "/login", { username: "ada", password: "secret" });
  await send(phone, "/logout-others");
  assert.deepEqual([await userOf(phone), await userOf(laptop)], ["ada", "nobody"]);
  await send(phone, "/logout");
  assert.equal(await userOf(phone), "nobody");
});

test("devices are listed without their ids, and limited", async () => {
  const { devicesOf, limitLogins } = await load("devices.js");
  for (const prefix of ["", "shop"]) {
    const store = new SessioncastStore({ prefix, owner: (data) => data.user });
    const ids: string[] = [];
    for (const device of ["old", "laptop", "phone"]) {
      const session = await store.open(new Map<string, string>());
      await session.login({ user: "grace", device });
      ids.push(session.id ?? "");
      await limitLogins(store, "grace", 2);
      // Logins of one millisecond have no order.
      const loggedInMs = Date.now();
      await eventually(async () => Date.now() > loggedInMs + 1, "the clock has moved");
    }
    const { devices, complete } = await devicesOf(store, "grace", ids[2]);
    const shown = devices.map((each: Record<string, unknown>) => `${each.name} ${each.isCurrent}`);
    assert.deepEqual([shown, complete], [["phone true", "laptop false"], true]);
    assert(ids.every((id) => !JSON.stringify(devices).includes(id)));
  }
});

test("an administrator impersonates a customer, and comes back without her values", async (t) => {
  const { owner, impersonate, goBack } = await load("impersonation.js");
  const store = new ExpressStore({ prefix: "desk:", owner, timeoutMs: 60_000 });
  t.after(() => store.close());
  const options = { store, secret: "of the test", resave: false, saveUninitialized: false };
  const app = express().use(
    store.consistent(expressSession(options)),
    async (request, response) => {
      Object.assign(request.session, request.query);
      if (request.path === "/as") await impersonate(request, "ada");
      if (request.path === "/back") await goBack(request);
      response.json({ ...request.session, cookie: undefined });
    },
  );
  const [origin, jar] = [await listen(t, app), new CookieJar()];
  const visit = async (path: string, from = jar) => (await from.visit(origin + path)).body;
  assert.deepEqual(await visit("/back?user=root&note=secret"), { user: "root", note: "secret" });
  assert.deepEqual(await visit("/as"), { user: "ada", admin: "root" });
  assert.deepEqual((await store.listLogins("ada")).logins, []);
  await visit("/?cart=tea");
  const before = jar.copy();
  assert.deepEqual([await visit("/back"), await visit("/", before)], [{ user: "root" }, {}]);
  await visit("/as");
  await store.destroyAll("root");
  assert.deepEqual(await visit("/"), {});
});

test("the health check asks the sidecar", async (t) => {
  const { healthStatus } = await load("health.js");
  const { path, server } = await serveFake(t);
  const store = new SessioncastStore({ socket: path, prefix: "shop:", timeoutMs: 60_000 });
  t.after(() => store.client.close());
  assert.equal(await healthStatus(store), 200);
  await server.close();
  assert.equal(await healthStatus(store), 503);
});

for (const call of ["get", "increment"] as const)
  test(`each framework answers 503 if ${call} finds no sidecar`, async (t) => {
    const { onHono, as503 } = await load("outages.js");
    const absent = createClient({ socket: join(directory, "none") });
    t.after(() => absent.close());
    const ask = () =>
      (call === "get" ? absent.get("id") : absent.increment("id", "count")).then(
        () => new Response(),
      );
    const [hono, quick] = [onHono(new Hono().get("/", ask)), fastify().get("/", ask)];
    const koa = Object.assign(new Koa(), { silent: true }).use(ask);
    const origins = [
      await listen(t, express().set("env", "test").use(ask)),
      await listen(t, koa.callback()),
    ];
    const { queryRoute } = createStaticHandler([{ path: "/", loader: () => ask().catch(as503) }]);
    const responses = await Promise.all([
      ...origins.map((origin) => fetch(origin)),
      hono.request("/"),
      quick.inject("/").then(({ statusCode }: { statusCode: number }) => ({ status: statusCode })),
      queryRoute(new Request("http://localhost/")).catch((thrown) => thrown),
    ]);
    assert.deepEqual(
      responses.map(({ status }) => status),
      [503, 503, 503, 503, 503],
    );
  });

test("a test gets its own sidecar, even if the environment names another", async () => {
  loaded.add("login.node.test.js");
  const count = async () => (await sidecar.client()).count();
  const before = await count();
  const env = { SESSIONCAST_SOCKET: sidecar.socket };
  const output = execFileSync(process.execPath, ["login.node.test.js"], { cwd: directory, env });
  assert.match(String(output), /pass 1/);
  assert.equal(await count(), before);
});

test("the tests above have run every example", () => {
  assert.deepEqual([...loaded].sort(), Object.keys(examples).sort());
});

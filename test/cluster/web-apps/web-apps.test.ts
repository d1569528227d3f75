/** The examples of web-frameworks.md and node-recipes.md in the real frameworks, on two nodes and in Chromium. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, type TestContext, test } from "node:test";
import { pathToFileURL } from "node:url";
import type { Page } from "playwright-core";
import { SessioncastStore } from "../../../src/adapters/web.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";
import { examplesOf } from "../../support/manual-examples.ts";
import { openBrowser, withoutBrowser } from "../../support/processes/browser.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";
import { unlessWanted } from "../redis-apps/app-site.ts";
import { cookieApps } from "./cookie-apps.ts";
import { files } from "./files.ts";

const skip = unlessWanted || withoutBrowser();
const cwd = join(tmpdir(), `sessioncast-web-${randomUUID()}`);
const { NODE_TEST_CONTEXT: _, ...inherited } = process.env;
const env = {
  ...inherited,
  NEXT_TELEMETRY_DISABLED: "1",
  DO_NOT_TRACK: "1",
  ASTRO_TELEMETRY_DISABLED: "1",
  NUXT_TELEMETRY_DISABLED: "1",
};
const run = (...argv: string[]) =>
  execFileSync(process.execPath, argv, { cwd, env, stdio: "pipe" });
const next = "node_modules/next/dist/bin/next";
/** The examples of the frameworks that need a folder of their own. */
const folders: Readonly<Record<string, string>> = {
  "app/routes/account.js": "router",
  "app/sessions.server.js": "router",
  "astro.config.js": "astro",
  "nuxt.config.js": "nuxt",
  "src/session.server.js": "tanstack",
};

before(() => {
  if (skip) return;
  const examples = { ...examplesOf("web-frameworks.md"), ...examplesOf("node-recipes.md") };
  const ofVitest = examples["login.node.test.js"]?.replace('"node:test"', '"vitest"');
  const all = { ...examples, ...files, ...cookieApps, "login.vitest.test.js": ofVitest };
  for (const [name, text = ""] of Object.entries(all)) {
    const path = join(folders[name] ?? "", name);
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  }
  cpSync("test/cluster/web-apps/package.json", join(cwd, "package.json"));
  const { dependencies } = JSON.parse(readFileSync("package.json", "utf8"));
  const own = Object.entries(dependencies).map(([name, range]) => `${name}@${range}`);
  execFileSync("npm", ["install", "--no-audit", "--no-fund", ...own], { cwd, stdio: "pipe" });
  for (const part of ["package.json", "dist/cjs", "dist/programs", "dist/src"]) {
    cpSync(part, join(cwd, "node_modules/sessioncast", part), { recursive: true });
  }
});
after(() => rmSync(cwd, { recursive: true, force: true }));

/** Starts an app on each of two nodes, behind round robin. */
async function serve(t: TestContext, ...argv: string[]) {
  const cluster = await ProcessCluster.sealed();
  t.after(() => cluster.close());
  const nodes = await Promise.all(["one", "two"].map((name) => cluster.add(name).start()));
  await cluster.converged();
  const ports = [await freeTcpPort(), await freeTcpPort()];
  let turn = 0;
  const origin = await listen(t, (incoming, outgoing) => {
    const { method, headers, url: path } = incoming;
    const to = { host: "127.0.0.1", port: ports[turn++ % 2], method, headers, path };
    const onward = request(to, (answer) =>
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 0, answer.rawHeaders)),
    );
    incoming.pipe(onward.on("error", () => outgoing.destroy()));
  });
  const site = {
    origin,
    log: "",
    stopSidecars: () => Promise.all(nodes.map((node) => node.kill("SIGKILL"))),
  };
  for (const [at, { socket }] of nodes.entries()) {
    const own = {
      SESSIONCAST_SOCKET: socket,
      HOST: "127.0.0.1",
      PORT: `${ports[at]}`,
      ORIGIN: origin,
    };
    const app = spawn(process.execPath, argv, {
      cwd,
      env: { ...env, ...own },
      stdio: ["ignore", "ignore", "pipe"],
    });
    app.stderr.on("data", (text) => {
      site.log += text;
    });
    t.after(() => app.kill("SIGKILL"));
    await eventually(
      () => fetch(`http://127.0.0.1:${ports[at]}/favicon.ico`).then(Boolean),
      "the app listens",
    );
  }
  return site;
}

async function browse(t: TestContext, origin: string): Promise<Page> {
  const browser = await openBrowser();
  t.after(() => browser.close());
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(120_000);
  await page.goto(origin, { waitUntil: "networkidle" });
  return page;
}

async function click(page: Page, button: string, shown: string): Promise<void> {
  await page.click(button);
  await page.getByText(shown, { exact: true }).waitFor();
}

async function countVisits(url: string): Promise<CookieJar> {
  const jar = new CookieJar();
  for (const visits of [1, 2, 3]) assert.equal((await jar.visit(url)).body, visits);
  return jar;
}

/** The statuses of a site of cookie-apps.ts, by the way in which its page ends. */
const endings = { page: /200/, redirect: /30\d/, refusal: /401/, crash: /500/ };

/** The session has what the middleware, the login and the second call of `open` have saved. */
function assertLoggedIn(data: unknown): void {
  const { csrf, ...rest } = Object(data);
  assert.deepEqual(rest, { user: "ada", needsCode: true, csrfAtLogin: csrf });
}

/**
 * A new visitor and a guest log in, and have to be logged in however that page ends. With the endings
 * in `bare`, the framework itself drops the app's own cookies.
 */
async function keepsCookie(
  t: TestContext,
  origin: string,
  { path = "/step", bare = [] as string[], visitors = ["a new visitor", "a guest"] } = {},
): Promise<void> {
  const headers = { accept: "text/html" };
  for (const [end, status] of Object.entries(endings)) {
    for (const visitor of visitors) {
      await t.test(`${path} ends with a ${end} for ${visitor}`, async () => {
        const jar = new CookieJar();
        if (visitor === "a guest") await jar.visit(`${origin}/me`);
        const answer = await jar.visitText(`${origin}${path}?end=${end}`, { headers });
        assert.match(String(answer.status), status);
        const { body } = await jar.visit(`${origin}/me`);
        assertLoggedIn(body);
        const own = bare.includes(end) ? undefined : "1";
        assert.deepEqual([jar.value("before"), jar.value("after")], [own, own]);
      });
    }
  }
}

test("Next.js shows each change at once, and answers 503 without a sidecar", {
  skip,
}, async (t) => {
  run(next, "build");
  const site = await serve(t, next, "start", "-H", "127.0.0.1");
  const page = await browse(t, site.origin);
  assert.match(String(await page.getAttribute("main", "data-csrf")), /^[\da-f-]{36}$/);
  for (const books of [1, 2, 3]) await click(page, "#add", `nobody ${books}`);
  await page.dblclick("#login");
  await click(page, "#add", "ada 4");
  await click(page, "#logout", "nobody 0");
  assert.match(await (await fetch(`${site.origin}/account`)).text(), /<p>nobody<\/p>/);
  await countVisits(`${site.origin}/api/visits`);
  assert.doesNotMatch(site.log, /Error/);
  // Next.js shows a Route Handler no cookie that proxy.js has set in the same request.
  for (const path of ["/step", "/response/step"]) {
    await keepsCookie(t, site.origin, { path, visitors: ["a guest"] });
    const jar = new CookieJar();
    await jar.visitText(site.origin + path);
    assert.partialDeepStrictEqual((await jar.visit(`${site.origin}/me`)).body, { user: "ada" });
  }
  for (const end of ["redirect", "crash"]) {
    await t.test(`a Server Action ends with a ${end}`, async () => {
      await page.context().clearCookies();
      await page.goto(`${site.origin}/action`, { waitUntil: "networkidle" });
      const answered = page.waitForResponse((answer) => answer.request().method() === "POST");
      await Promise.all([answered, page.click(`#${end}`)]);
      const other = await page.context().newPage();
      assertLoggedIn(await (await other.goto(`${site.origin}/me`))?.json());
    });
  }
  await site.stopSidecars();
  assert.equal((await fetch(site.origin)).status, 503);
});

test("SvelteKit logs in and out, and answers 503 without a sidecar", { skip }, async (t) => {
  run("node_modules/vite/bin/vite.js", "build");
  const site = await serve(t, "build/index.js");
  const page = await browse(t, site.origin);
  await click(page, "#login", "ada");
  await click(page, "#logout", "nobody");
  await click(page, "#login", "ada");
  const cookie = (await page.context().cookies())
    .map(({ name, value }) => `${name}=${value}`)
    .join("; ");
  await keepsCookie(t, site.origin);
  await site.stopSidecars();
  assert.equal((await fetch(site.origin, { headers: { cookie } })).status, 503);
});

for (const name of ["nest", "h3", "h3-next"]) {
  test(`${name} counts visits, and answers 503 without a sidecar`, { skip }, async (t) => {
    const site = await serve(t, `${name}-app.js`);
    const jar = await countVisits(`${site.origin}/visits`);
    await site.stopSidecars();
    assert.equal((await jar.visit(`${site.origin}/visits`)).status, 503);
  });
}

const sites: Readonly<
  Record<string, { folder?: string; build?: string; start: string[]; bare?: string[] }>
> = {
  "h3 1": { start: ["h3-steps.js"] },
  "h3 2": { start: ["h3-next-steps.js"], bare: ["refusal", "crash"] },
  Hono: { start: ["hono-steps.js"] },
  Nuxt: { folder: "nuxt", build: "nuxt", start: ["nuxt/.output/server/index.mjs"] },
  Astro: {
    folder: "astro",
    build: "astro",
    start: ["astro/dist/server/entry.mjs"],
    bare: ["crash"],
  },
  "TanStack Start": { folder: "tanstack", build: "vite", start: ["tanstack/serve.js"] },
  "React Router": {
    folder: "router",
    build: "react-router",
    start: ["node_modules/.bin/react-router-serve", "router/build/server/index.js"],
  },
};

for (const [name, { folder = "", build, start, bare = [] }] of Object.entries(sites)) {
  test(`${name} sends the session's cookie with each response`, { skip }, async (t) => {
    if (build !== undefined) {
      const argv = [join(cwd, "node_modules/.bin", build), "build"];
      execFileSync(process.execPath, argv, { cwd: join(cwd, folder), env, stdio: "pipe" });
    }
    const { origin } = await serve(t, ...start);
    await keepsCookie(t, origin, { bare });
    // These two count in the unstorage driver that their configuration names.
    if (name === "Nuxt" || name === "Astro") await countVisits(`${origin}/visits`);
  });
}

test("socket.io admits a user, and ends the connection at a logout elsewhere, also during a restart", {
  skip,
}, async (t) => {
  const need = createRequire(join(cwd, "package.json"));
  const cluster = await ProcessCluster.sealed();
  const nodes = await Promise.all(["one", "two"].map((name) => cluster.add(name).start()));
  await cluster.converged();
  const [here, there = assert.fail()] = nodes.map(
    ({ socket }) => new SessioncastStore({ socket, timeoutMs: 60_000, prefix: "shop" }),
  );
  const [server, port] = [createServer(), await freeTcpPort()];
  const io = new (need("socket.io").Server)(server.listen(port, "127.0.0.1"));
  t.after(() =>
    Promise.all([io.close(), here?.client.close(), there.client.close(), cluster.close()]),
  );
  await (await import(pathToFileURL(join(cwd, "socket-sessions.js")).href)).useSessions(io, here);
  const connect = (jar: Map<string, string>) => {
    const extraHeaders = { cookie: `sessioncast.id=${jar.get("sessioncast.id")}` };
    return need("socket.io-client").io(`http://127.0.0.1:${port}`, {
      extraHeaders,
      forceNew: true,
    });
  };
  await once(connect(new Map()), "connect_error");
  const visit = async (user: string) => {
    const jar = new Map<string, string>();
    await (await there.open(jar as never)).login({ user });
    const socket = connect(jar);
    t.after(() => socket.close());
    await once(socket, "connect");
    return { socket, logout: async () => (await there.open(jar as never)).logout() };
  };
  const [ada, bob] = [await visit("ada"), await visit("bob")];
  for (const socket of io.sockets.sockets.values()) socket.on("echo", (done: () => void) => done());
  await nodes[0]?.kill("SIGINT");
  await bob.logout();
  await Promise.all([once(bob.socket, "disconnect"), nodes[0]?.start()]);
  await ada.socket.timeout(60_000).emitWithAck("echo");
  await Promise.all([once(ada.socket, "disconnect"), ada.logout()]);
});

test("the helper for tests works in Vitest and Jest", { skip }, () => {
  run("node_modules/vitest/vitest.mjs", "run");
  run(
    "node_modules/jest/bin/jest.js",
    "--testMatch",
    "**/*.jest.test.cjs",
    "--modulePathIgnorePatterns",
    ".next",
  );
});

/** The examples of the manual, run as a reader would, with the sidecar found by its variable. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { inBuild, inCheckout } from "../../support/checkout.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { procedure } from "../../support/procedures.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";

const cases = [
  ["README.md", "express"],
  ["config/manual/node-frameworks.md", "express"],
  ["config/manual/node-frameworks.md", "fastify"],
  ["config/manual/node-frameworks.md", "koa"],
] as const;

function examplesIn(page: string): string[] {
  const text = readFileSync(inCheckout(page), "utf8");
  return [...text.matchAll(/```js\n(.*?)```/gs)].map(([, code = ""]) => code);
}

/** Beside the compiled package, where its own name leads to it. */
function writeExample(t: TestContext, code: string): string {
  const directory = mkdtempSync(inBuild("dist/example-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const path = join(directory, "app.mjs");
  writeFileSync(path, code);
  return path;
}

/** Until the app listens there is nobody to answer; if it has ended there will not be. */
async function visit(url: string, jar: CookieJar, app: ChildProcess): Promise<string> {
  for (;;) {
    assert.equal(app.exitCode, null, "the example has ended");
    try {
      return (await jar.visitText(url)).text;
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
    }
  }
}

/** Starts the page's first example for the framework, and returns its URL and its process. */
async function start(t: TestContext, page: string, framework: string) {
  const name = `sessioncast/${framework}"`;
  const example = examplesIn(page).find((code) => code.includes(name));
  assert(example !== undefined);
  const { path } = await serveFake(t);
  const port = await freeTcpPort();
  const environment = { SESSION_SECRET: "s".repeat(32), SESSIONCAST_SOCKET: path };
  const app = spawn(process.execPath, [writeExample(t, example.replace("3000", String(port)))], {
    env: { ...process.env, ...environment },
    stdio: ["ignore", "ignore", "inherit"],
  });
  t.after(() => app.kill("SIGKILL"));
  return { url: `http://127.0.0.1:${port}`, app };
}

for (const [page, framework] of cases) {
  test(`the first example for ${framework} in ${page} counts visits, over plain http`, async (t) => {
    const { url, app } = await start(t, page, framework);
    const jar = new CookieJar();
    for (const expected of ["visit 1", "visit 2", "visit 3"]) {
      assert.equal(await visit(url, jar, app), expected);
    }
  });
}

test("the app of Getting started logs in, and its logout ends the cookie", async (t) => {
  const { url, app } = await start(t, "config/manual/getting-started.md", "express");
  assert.equal(await visit(url, new CookieJar(), app), "nobody\n");
  const login = await fetch(`${url}/login/ada`, { method: "POST" });
  assert.equal(await login.text(), "welcome\n");
  const headers = { cookie: login.headers.getSetCookie()[0]?.split(";")[0] ?? "" };
  const ask = async (path: string, method: string) =>
    await (await fetch(url + path, { method, headers })).text();
  assert.equal(await ask("/", "GET"), "ada\n");
  assert.equal(await ask("/logout", "POST"), "bye\n");
  assert.equal(await ask("/", "GET"), "nobody\n");
});

test("the app of Getting started gives each login a new id", async (t) => {
  const { text } = procedure("config/manual/node-frameworks.md", "A new id at a login", [0, 2]);
  assert.match(text, /getting-started\.md#run-an-app/, "that app shows the steps");
  const { url, app } = await start(t, "config/manual/getting-started.md", "express");
  const jar = new CookieJar();
  await visit(url, jar, app);
  await jar.visitText(`${url}/login/eve`, { method: "POST" });
  const planted = jar.copy();
  await jar.visitText(`${url}/login/ada`, { method: "POST" });
  assert.equal(await visit(url, jar, app), "ada\n");
  assert.equal(await visit(url, planted, app), "nobody\n");
});

/** `npm run shop`, used as the README says: in a browser, and with commands typed in its terminal. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type TestContext, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { procedure } from "../../support/procedures.ts";
import { openBrowser, withoutBrowser } from "../../support/processes/browser.ts";
import { eventually } from "../../support/until.ts";
import { unlessWanted } from "../redis-apps/app-site.ts";

const skip = unlessWanted || withoutBrowser();

function startShop(t: TestContext) {
  const temporary = mkdtempSync(join(tmpdir(), "shop-"));
  const [line = ""] = procedure("config/examples/README.md", "The shop", [1, 0]).shellBlocks;
  // Without npm in between, the test's signals reach the shop.
  const { scripts } = JSON.parse(readFileSync("package.json", "utf8"));
  const child = spawn("sh", ["-c", `exec ${scripts[line.trim().replace("npm run ", "")]}`], {
    env: { ...process.env, PORT: "0", TMPDIR: temporary },
    stdio: ["pipe", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  t.after(async () => {
    child.kill();
    await exited;
    rmSync(temporary, { recursive: true });
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const pids: string[] = [];
  /** Reads the terminal up to a line that matches, and returns the pattern's group. */
  async function read(pattern: RegExp): Promise<string> {
    for (let line = await lines.next(); !line.done; line = await lines.next()) {
      pids.push(...(/pid (\d+), its app (\d+)/.exec(line.value)?.slice(1) ?? []));
      const found = pattern.exec(line.value);
      if (found) return found[1] ?? "";
    }
    assert.fail(`the shop has exited before it printed ${pattern}`);
  }
  async function type(server: string, outcome: "dead" | "up"): Promise<void> {
    child.stdin.write(`${server}\n`);
    await read(new RegExp(`^Server ${server} is ${outcome}`));
  }
  return { child, exited, temporary, pids, read, type };
}

async function visit(browser: Browser, url: string): Promise<Page> {
  const page = await browser.newPage();
  page.setDefaultTimeout(120_000);
  await page.goto(url);
  return page;
}

async function press(page: Page, name: string): Promise<void> {
  const loaded = page.waitForEvent("load");
  await page.getByRole("button", { name, exact: true }).click();
  await loaded;
}

/** Reloads the page three times, and returns each different thing that it has shown. */
async function views(page: Page): Promise<string[]> {
  const seen = new Set<string>();
  for (let count = 0; count < 3; count++) {
    await page.reload();
    const shown = page.locator("#server, #account h2, #cart .total b:last-child");
    seen.add((await shown.allTextContents()).join(" "));
  }
  return [...seen].sort();
}

const on = (servers: string, view: string) => Array.from(servers, (name) => `${name} ${view}`);

test("the shop keeps a login and a cart while each server is killed", { skip }, async (t) => {
  const shop = startShop(t);
  const [origin, statusUrl] = [await shop.read(/Shop +(\S+)/), await shop.read(/Status +(\S+)/)];
  const browser = await openBrowser();
  t.after(() => browser.close());
  const page = await visit(browser, origin);
  await press(page, "Add Mug to cart");
  await press(page, "Log in");
  await press(page, "Add Lamp to cart");
  assert.deepEqual(await views(page), on("abc", "Hello, ada $57"));

  await shop.type("a", "dead");
  await press(page, "Add Mug to cart");
  assert.deepEqual(await views(page), on("bc", "Hello, ada $69"));
  assert.equal(await page.getByRole("link", { name: "status" }).getAttribute("href"), statusUrl);
  const isWatched = async () => (await fetch(new URL("readyz", statusUrl))).ok;
  await eventually(isWatched, "the status page shows a server that lives");
  await shop.type("a", "up");
  await shop.type("b", "dead");
  await shop.type("c", "dead");
  assert.deepEqual(await views(page), on("a", "Hello, ada $69"));
  await shop.type("b", "up");
  await shop.type("c", "up");

  const other = await visit(browser, origin);
  await other.getByLabel("Password").fill("wrong");
  await press(other, "Log in");
  assert.match(await other.getByRole("status").innerText(), /did not work/);
  await press(other, "Log in");
  await press(other, "Log out other browsers");
  assert.deepEqual(await views(page), on("abc", "Log in"));
  assert.deepEqual(await views(other), on("abc", "Hello, ada"));
  await press(other, "Log out");
  assert.deepEqual(await views(other), on("abc", "Log in"));

  shop.child.kill("SIGINT");
  await shop.exited;
  assert.deepEqual(readdirSync(shop.temporary), []);
  assert.equal(shop.pids.length, 12);
  await eventually(() => !shop.pids.some(isRunning), "Ctrl-C has stopped all servers");
});

function isRunning(pid: string): boolean {
  return existsSync(`/proc/${pid}/exe`);
}

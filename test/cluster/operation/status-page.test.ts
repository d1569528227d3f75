import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import type { Page } from "playwright-core";
import { startExporter } from "../../../src/monitor/exporter.ts";
import { openBrowser, withoutBrowser } from "../../support/processes/browser.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { statsWith } from "../../support/sample-stats.ts";

const skip = withoutBrowser();

/** The status page of a sidecar that shows these `stats`, on a screen of this width. */
async function pageOf(
  t: TestContext,
  stats: () => object | Promise<object>,
  width = 1_280,
): Promise<Page> {
  const ask = async () => statsWith(await stats());
  const exporter = await startExporter({ ask, host: "127.0.0.1", port: 0 });
  t.after(() => exporter.close());
  const browser = await openBrowser();
  t.after(() => browser.close());
  const page = await browser.newPage({ viewport: { width, height: 800 } });
  page.setDefaultTimeout(60_000);
  page.on("pageerror", (error) => assert.fail(error));
  await page.goto(`http://127.0.0.1:${exporter.port}/`);
  await page.locator("#figures .panel").first().waitFor();
  return page;
}

test("the page shows a killed node", { skip }, async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const start = (node: string) =>
    cluster.add(node, { SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true" }).start();
  const [one, two] = [await start("one"), await start("two")];
  const page = await pageOf(t, () => one.stats());
  await page.locator("#peers").getByText("multicast", { exact: true }).waitFor();
  assert.equal(await page.locator("#name").innerText(), "one");
  assert.match(await page.locator("#figures").innerText(), /Nodes up\s+2 of 2/);
  assert.match(await page.locator("#problems").innerText(), /no_key/);
  await two.kill("SIGKILL");
  await page.getByText(/^silent for/).waitFor();
  await page.locator("#figures").getByText("1 of 2", { exact: true }).waitFor();
});

test("the page shows lag, backlog and hit rate of a backing store", { skip }, async (t) => {
  const backlog = { backlog: 50, backlogBytes: 1, backlogBytesMax: 4 };
  const backing = { isReachable: false, lagMs: 8_300, ...backlog, hits: 9, misses: 1 };
  const page = await pageOf(t, () => ({ node: "one", state: "ready", backing }));
  assert.match(
    await page.locator("#figures").innerText(),
    /store\s+down\s+8.3 s behind\s+Backlog\s+50\s+25 % .*\s+Hit rate\s+90 %/,
  );
});

const markup = '<img src=x onerror="document.title=1"><b>';

test("untrusted strings are escaped, and 50 nodes fit a phone screen", { skip }, async (t) => {
  const peers = Array.from({ length: 49 }, (_, at) => {
    return { node: `${markup}${at}`, state: "up", phase: "ready", address: "10.0.0.1:1" };
  });
  const stats = { node: markup, cluster: markup, state: "ready", peers, warnings: [markup] };
  const page = await pageOf(t, () => ({ ...stats, warningCodes: [markup] }), 360);
  assert.equal(await page.locator("#name").innerText(), markup);
  assert.equal(await page.locator("#peers .panel").count(), 49);
  assert.equal(await page.locator("main img, main b").count(), 0);
  assert.match(await page.title(), /^1 problem: </);
  const { scrollWidth } = await page
    .locator("html")
    .evaluate((html) => ({ scrollWidth: html.scrollWidth }));
  assert.ok(scrollWidth <= 360, `${scrollWidth} px wide`);
});

test("pods are shown with full names and plain states, and only unreachable ones raise an alarm", {
  skip,
}, async (t) => {
  const pod = (end: string, state: string) => {
    const node = `storefront-checkout-production-6c9f7d8b54-${end}`;
    return { node, address: `${end}:1`, state, phase: "ready" };
  };
  const peers = [pod("aaaaa", "up"), pod("bbbbb", "down")];
  const unreachable: object[] = [];
  const page = await pageOf(t, () => ({ peers, unreachable, paths: { mode: "unicast" } }), 360);
  const cut = await page
    .locator("#peers strong")
    .evaluateAll((names) => names.filter((name) => name.scrollWidth > name.clientWidth).length);
  assert.equal(cut, 0);
  assert.match(await page.locator("#peers").innerText(), /aaaaa\s+connected.*bbbbb\s+gone/s);
  assert.equal(await page.locator("#verdict").innerText(), "Healthy");
  assert.equal(await page.locator(".critical:not(#charts *), .warning").count(), 0);
  assert.match(await page.locator("#figures").innerText(), /Nodes up\s+2 of 2/);

  unreachable.push(pod("bbbbb", "down"), pod("ccccc", "down"));
  await page.getByText("ccccc").waitFor();
  const alarms = await page.locator("#peers .critical").allInnerTexts();
  assert.deepEqual(alarms, ["unreachable", "unreachable"]);
  assert.match(await page.locator("#figures").innerText(), /Nodes up\s+2 of 4/);
});

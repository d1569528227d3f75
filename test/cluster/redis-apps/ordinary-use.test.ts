/** Whatever works with a stack's default store also works with the settings of its guide. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { NginxProcess } from "../../support/processes/nginx-process.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { type AppSite, type Server, unlessWanted, withSite } from "./app-site.ts";
import { betterAuth } from "./logouts/node-stacks.ts";
import { oauth2Proxy, saToken } from "./logouts/redis-stacks.ts";
import { showsUser } from "./logouts/scenario.ts";
import { behaviours, cacheLargeValue, races } from "./ordinary-use/behaviours.ts";
import { outages } from "./ordinary-use/outages.ts";
import { logIn, type RunningShop, type Stack } from "./ordinary-use/running-shop.ts";
import { type Guide, manual, type Shop } from "./shops/shop.ts";
import * as shops from "./shops/stack-shops.ts";
import { Visitor } from "./visitor.ts";

const stacks: readonly Stack[] = [
  { ...shops.php(0), failure: 503, locks: true },
  { ...shops.php(1), failure: 503, locks: true },
  { ...shops.laravel, failure: 500, caches: true },
  { ...shops.django, failure: 500, caches: true },
  { ...shops.flask, failure: 500 },
  { ...shops.rails, failure: 500 },
  { ...shops.scs, failure: 500 },
  { ...shops.gorilla, failure: 500 },
  { ...shops.connectRedis, failure: 500 },
  { ...shops.springMvc, failure: 503, refusesOldId: true, caches: true },
  { ...shops.springWithRedis, failure: 503, refusesOldId: true, caches: true },
  { ...shops.webFlux, failure: 503, refusesOldId: true },
  { ...shops.tomcat(), failure: 500, neighbour: "/other" },
  { ...shops.tomcat("4.8.0"), failure: 500, neighbour: "/other" },
];

type Check = (name: string, run: (t: TestContext) => Promise<unknown>) => Promise<unknown>;

function testShop(shop: Shop, run: (site: AppSite, check: Check, t: TestContext) => Promise<void>) {
  test(`ordinary use of ${shop.name}`, { skip: unlessWanted }, async (t) => {
    const missing = shop.prepare?.();
    if (missing !== undefined) return t.skip(missing);
    await withSite(t, "held sidecars", "socket", (site) => {
      const check: Check = (name, body) =>
        t.test(name, { timeout: 180_000 }, async (step) => {
          await body(step).catch((error) => {
            step.diagnostic(site.logs);
            throw error;
          });
        });
      return run(site, check, t);
    });
  });
}

for (const stack of stacks) {
  testShop(stack, async (site, check, t) => {
    const ports = await Promise.all(site.servers.map((server) => stack.start(site, server)));
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    const nginx = await NginxProcess.start("config/nginx-round-robin.conf", addresses);
    t.after(() => nginx.close());
    const shop = { site, stack, ports, front: nginx.port };
    await compareWithDefaultStore(shop, check);
    await check("a second site", () => addSecondSite(shop));
    await check("a reload of the app server", () => reload(shop));
    for (const [name, disturb] of Object.entries(outages)) {
      await check(name, async () => {
        const visitor = await logIn(ports.slice(0, 1));
        await disturb({
          sidecar: site.cluster.nodes[0] as SidecarProcess,
          isLoggedIn: async () => showsUser(await visitor.read("/me"), /^ada$/, "nobody"),
          async whileDown() {
            assert.equal(await visitor.read("/me"), stack.failure);
            if (stack.neighbour === undefined) return;
            const guest = new Visitor(ports);
            assert.equal(await guest.read(`${stack.neighbour}/login?user=bob`), "bob");
          },
        });
      });
    }
  });
}

// These keep logins only, and have no shop.
for (const stack of [saToken, betterAuth, oauth2Proxy()]) {
  testShop(stack, async (site, check) => {
    const port = await stack.start(site, site.servers[0] as Server);
    for (const [at, [name, disturb]] of Object.entries(outages).entries()) {
      // The proxy deletes the cookie after any error of its store, and its guide warns of that.
      if (stack.name === "oauth2-proxy" && name !== "a restarted sidecar") continue;
      await check(name, async () => {
        const visitor = new Visitor([port]);
        await stack.logIn(visitor, `user-${at}`);
        await disturb({
          sidecar: site.cluster.nodes[0] as SidecarProcess,
          isLoggedIn: () => stack.isLoggedIn(visitor),
          whileDown: () => assert.rejects(stack.isLoggedIn(visitor), { actual: "500" }),
        });
      });
    }
  });
}

/** Returns the first server, with a directory for another app. */
function besideFirst(site: AppSite, name: string): Server {
  const first = site.servers[0] as Server;
  return { ...first, home: `${first.home}-${name}` };
}

async function compareWithDefaultStore(shop: RunningShop, check: Check): Promise<void> {
  const { site, stack } = shop;
  const server = besideFirst(site, "default");
  const front = await stack.start(site, server, () => undefined);
  const control = { site, stack: { ...stack, refusesOldId: false }, ports: [front], front };
  const all = { ...behaviours, ...(stack.caches && { "a large cached value": cacheLargeValue }) };
  for (const [name, run] of Object.entries(all)) {
    await check(`${name}, with the default store`, () => run(control));
    await check(name, () => run(shop));
  }
  for (const [name, isKept] of Object.entries(races)) {
    await check(name, async (t) => {
      const [before, after] = [await isKept(control), await isKept(shop)];
      assert(after || !before, "only the guide's settings lose a change");
      if (!after) t.diagnostic("a change is lost, as with the default store");
    });
  }
  await site.stopApp(server);
}

/** The guides say to give each app its own database. */
async function addSecondSite({ site, stack, ports }: RunningShop): Promise<void> {
  const server = besideFirst(site, "second");
  const guide: Guide = (...block) =>
    manual(
      site,
      server,
    )(...block)
      ?.replace(/(?<=(?:db|database)\W+|:\d+\/)0/i, "1")
      .replace("?read_timeout=7", "$&&database=1");
  const second = [await stack.start(site, server, guide)];
  const [visitor, other] = [await logIn(ports), await logIn(second)];
  assert.equal(await new Visitor(second, visitor.jar.copy()).read("/me"), "nobody");
  assert.deepEqual([await visitor.read("/me"), await other.read("/me")], ["ada", "ada"]);
  await site.stopApp(server);
}

/** It kills a request in flight, as a reload of php-fpm does. The app comes back on a new port. */
async function reload({ site, stack, ports }: RunningShop): Promise<void> {
  const server = site.servers[1] as Server;
  const visitor = await logIn(ports.slice(1));
  const finish = await site.gate.hold(() => visitor.read("/me?wait=1").catch(() => "killed"));
  await site.stopApp(server);
  await finish();
  const back = new Visitor(ports.with(1, await stack.start(site, server)), visitor.jar);
  assert.equal(await back.read("/put?key=cart"), "ada");
  assert.deepEqual(await back.readOnAll("/get?key=cart"), ["saved", "saved"]);
}

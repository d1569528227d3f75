/** Whatever works with a stack's default store also works with the settings of its guide. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { NginxProcess } from "../../support/processes/nginx-process.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { type AppSite, appTest, type Server, unlessWanted, withSite } from "./app-site.ts";
import { preparePython } from "./django-app.ts";
import { betterAuth } from "./logouts/node-stacks.ts";
import { oauth2Proxy, saToken } from "./logouts/redis-stacks.ts";
import { showsUser } from "./logouts/scenario.ts";
import { behaviours, cacheLargeValue, races } from "./ordinary-use/behaviours.ts";
import { keepsIdleTimeout } from "./ordinary-use/idle-timeout.ts";
import { outages } from "./ordinary-use/outages.ts";
import {
  Bystander,
  beside,
  logIn,
  plainNginx,
  type RunningShop,
  type Stack,
  shippedNginx,
} from "./ordinary-use/running-shop.ts";
import {
  addSecondSite,
  restartUnderSecondSite,
  settingsForSecondSite,
} from "./ordinary-use/second-site.ts";
import { serverLosses } from "./ordinary-use/server-losses.ts";
import type { Shop } from "./shops/shop.ts";
import * as shops from "./shops/stack-shops.ts";
import { Visitor } from "./visitor.ts";

const stacks: readonly Stack[] = [
  { ...shops.php(0), failure: 503, locks: true },
  { ...shops.php(1), failure: 503, locks: true },
  { ...shops.laravel, failure: 500, caches: true, idleSeconds: 60 },
  { ...shops.django, failure: 500, workers: 1, caches: true },
  { ...shops.flask(), failure: 500, workers: 1 },
  { ...shops.rails, failure: 500 },
  { ...shops.scs, failure: 500 },
  { ...shops.gorilla, failure: 500 },
  { ...shops.connectRedis, failure: 500 },
  { ...shops.springMvc, failure: 503, refusesOldId: true, caches: true },
  { ...shops.springWithRedis, failure: 503, refusesOldId: true, caches: true },
  { ...shops.webFlux, failure: 503, refusesOldId: true },
  { ...shops.tomcat(), failure: 500, neighbour: "/other", lateExpirySeconds: 60 },
  { ...shops.tomcat("4.9.0"), failure: 500, neighbour: "/other", lateExpirySeconds: 60 },
];

type Check = (name: string, run: (t: TestContext) => Promise<unknown>) => Promise<unknown>;

function testShop(shop: Shop, run: (site: AppSite, check: Check, t: TestContext) => Promise<void>) {
  test(`ordinary use of ${shop.name}`, { skip: unlessWanted }, async (t) => {
    const missing = shop.prepare?.();
    if (missing !== undefined) return t.skip(missing);
    const use = (site: AppSite) => {
      const check: Check = (name, body) =>
        t.test(name, { timeout: 180_000 }, async (step) => {
          await body(step).catch((error) => {
            step.diagnostic(site.logs);
            throw error;
          });
        });
      return run(site, check, t);
    };
    await withSite(t, "held sidecars", "socket", use, settingsForSecondSite);
  });
}

for (const stack of stacks) {
  testShop(stack, async (site, plainCheck, t) => {
    const ports = await Promise.all(site.servers.map((server) => stack.start(site, server)));
    const shop = await behind(t, shippedNginx, { site, stack, ports });
    const check = judging(shop, plainCheck);
    await compareWithDefaultStore(shop, check, t);
    await check("an idle timeout, with the default store", () =>
      keepsIdleTimeout(site, stack, () => undefined),
    );
    await check("an idle timeout", () => keepsIdleTimeout(site, stack));
    await check("a second site", () => addSecondSite(site, stack, ports));
    if (stack.locks)
      await check("a restart under a second site", () => restartUnderSecondSite(site, stack));
    for (const [name, run] of Object.entries(serverLosses)) await check(name, () => run(shop));
    for (const [name, disturb] of Object.entries(outages)) {
      await check(name, async () => {
        const visitor = await logIn(ports.slice(0, 1));
        await disturb({
          sidecar: site.cluster.nodes[0] as SidecarProcess,
          isLoggedIn: async () => showsUser(await visitor.read("/me"), /^ada$/, "nobody"),
          async whileDown() {
            assert.equal(await visitor.read("/me"), stack.failure);
            await shop.bystander.isServedBy(ports.slice(1));
            if (stack.neighbour === undefined) return;
            const guest = new Visitor(ports);
            assert.equal(await guest.read(`${stack.neighbour}/login?user=bob`), "bob");
          },
        });
      });
    }
  });
}

// This site's control is the Redis that it came from.
appTest(`the idle timeout of ${shops.flaskFromRedis.name}`, "socket", preparePython, (site) =>
  keepsIdleTimeout(site, shops.flaskFromRedis),
);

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

testShop(shops.springBoot2, async (site, check) => {
  const port = await shops.springBoot2.start(site, site.servers[0] as Server);
  await check("a second site", () => addSecondSite(site, shops.springBoot2, [port]));
});

async function behind(
  t: TestContext,
  file: string,
  shop: Pick<RunningShop, "site" | "stack" | "ports">,
): Promise<RunningShop> {
  const addresses = shop.ports.map((port) => `127.0.0.1:${port}`);
  const nginx = await NginxProcess.start(file, addresses);
  t.after(() => nginx.close());
  return { ...shop, front: nginx.port, bystander: await new Bystander().logIn(nginx.port) };
}

/** Each step ends with the bystander's page from each server. */
function judging({ bystander, ports }: RunningShop, check: Check): Check {
  return (name, run) =>
    check(name, async (t) => {
      await run(t);
      await bystander.isServedBy(ports);
    });
}

async function compareWithDefaultStore(shop: RunningShop, check: Check, t: TestContext) {
  const { site, stack } = shop;
  const server = beside(site, 0, "default");
  const start = () => stack.start(site, server, () => undefined);
  // One worker alone would win every race, so two servers share the default store's directory.
  const ports = stack.workers === 1 ? [await start(), await start()] : [await start()];
  const plain = { ...stack, refusesOldId: false };
  const control = await behind(t, plainNginx, { site, stack: plain, ports });
  const all = { ...behaviours, ...(stack.caches && { "a large cached value": cacheLargeValue }) };
  for (const [name, run] of Object.entries(all)) {
    await check(`${name}, with the default store and plain nginx`, () => run(control));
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

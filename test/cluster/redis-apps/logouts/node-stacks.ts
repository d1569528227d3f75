/** The stacks that run on Node, with a Redis client or with a store of sessioncast. */
import { strict as assert } from "node:assert";
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { frameworks } from "../../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../../support/frameworks/web-sites.ts";
import { freeTcpPort } from "../../../support/processes/free-port.ts";
import { buildNode, built } from "../app-builds.ts";
import { redisStorageModule } from "../better-auth-storage.ts";
import { startNode } from "../express-app.ts";
import { withSettings } from "../shops/shop.ts";
import { connectRedis } from "../shops/stack-shops.ts";
import type { Visitor } from "../visitor.ts";
import { plainPages, type Stack, showsUser } from "./scenario.ts";

const passport: Stack = {
  ...plainPages,
  name: "Express with Passport and our store",
  start(site, server) {
    const page = readFileSync("config/manual/node-frameworks.md", "utf8");
    const [, app] =
      /```js\n(.*?)app\.get\(/s.exec(page) ?? assert.fail("the page has an Express app");
    const file = site.write(server, "app.mjs", withSettings("passport-shop.mjs", app));
    return startNode(site, server, file);
  },
};

const ownStore = (name: string): Stack => ({
  name: `the store for ${name}`,
  start: (site, server) =>
    startNode(site, server, fileURLToPath(new URL("store-shop.ts", import.meta.url)), name),
  logIn: async (visitor, user) => assert.equal((await visitor.visit(`/login/${user}`)).status, 200),
  logOut: plainPages.logOut,
  isLoggedIn: async (visitor) => showsUser(await visitor.read("/show"), /"user-/, "{}"),
  slow: (visitor) => visitor.read("/hold/cart/book"),
});

async function askBetterAuth(visitor: Visitor, path: string, body = {}): Promise<number> {
  const headers = { origin: "http://shop.test", "content-type": "application/json" };
  const init = { method: "POST", headers, body: JSON.stringify(body) };
  return (await visitor.send(`/api/auth/${path}`, init)).status;
}

/** Better Auth confirms a sign-out although its storage has failed. */
const hidesFailure = { except: ["a logout whose own sidecar is down"] } as const;

export const betterAuth: Stack = {
  ...hidesFailure,
  name: "Better Auth with ioredis",
  prepare: () => buildNode("better-auth"),
  async start(site, server) {
    const port = await freeTcpPort();
    const folder = `${built}/better-auth`;
    const file = `${folder}/storage-${server.index}.mjs`;
    writeFileSync(file, redisStorageModule(server));
    return await site.start(server, port, [
      process.execPath,
      `${folder}/app.mjs`,
      `${port}=${file}`,
    ]);
  },
  async logIn(visitor, name) {
    const account = { name, email: `${name}@shop.test`, password: "long enough" };
    assert.equal(await askBetterAuth(visitor, "sign-up/email", account), 200);
  },
  logOut: async (visitor) => assert.equal(await askBetterAuth(visitor, "sign-out"), 200),
  isLoggedIn: async (visitor) =>
    showsUser(await visitor.read("/api/auth/get-session"), /"user-/, "null"),
  slow: (visitor) => askBetterAuth(visitor, "update-session", { cart: "slow" }),
};

export const nodeStacks: readonly Stack[] = [
  { ...plainPages, ...connectRedis },
  passport,
  betterAuth,
  ...[...frameworks, ...webFrameworks].map(({ name }) => ownStore(name)),
  ownStore("unstorage"),
  { ...ownStore("Better Auth"), ...hidesFailure },
];

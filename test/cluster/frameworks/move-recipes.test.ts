/** The manual's recipes from connect-redis and back, word for word, with an Express app. */
import assert from "node:assert/strict";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { examplesOf } from "../../support/manual-examples.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { checkout, Machine, sessioncast, shellBlocks } from "../../support/processes/machine.ts";
import { binPath } from "../../support/processes/sidecar-process.ts";
import type { TestProcess } from "../../support/processes/test-process.ts";
import { startRedis } from "../../support/redis/migration-site.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis();

/** It is the old version if it has OLD_URL. */
const appText = `
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import { createClient } from "redis";
import { SessioncastStore } from "sessioncast/express";
const url = process.env.OLD_URL;
const store = url
  ? new RedisStore({ client: await createClient({ url }).connect() })
  : new SessioncastStore({ timeoutMs: 60_000 });
const sessions = session({ store, secret: "of the test", resave: false, saveUninitialized: false });
express()
  .use(store.consistent?.(sessions) ?? sessions, ({ session, path, query }, response) => {
    if (path === "/logout") return session.destroy(() => response.json("bye"));
    if (path === "/login") session.user = query.user;
    response.json(session.user ?? "nobody");
  })
  .listen(process.env.PORT, "127.0.0.1", () => console.log("listening"));`;

async function openShop(t: TestContext) {
  const [machine, { url, redis }] = [new Machine(t), await startRedis(t)];
  const modules = join(machine.home, "shop/node_modules");
  mkdirSync(join(modules, ".bin"), { recursive: true });
  for (const name of ["connect-redis", "express", "express-session", "redis"])
    symlinkSync(join(checkout, "node_modules", name), join(modules, name));
  symlinkSync(checkout, join(modules, "sessioncast"));
  symlinkSync(binPath, join(modules, ".bin/sessioncast"));
  machine.write("shop/package.json", "{}");
  machine.write("shop/app.mjs", appText);
  machine.write("shop/back.mjs", examplesOf("migrating-from-redis.md")["back.mjs"] ?? "");
  // The checkout has ioredis already.
  machine.write("bin/npm", '#!/bin/sh\ntest "$*" = "install ioredis"\n');
  const PORT = String(await freeTcpPort());
  Object.assign(machine.env, { PORT, npm_config_offline: "true" });
  const jars = new Map<string, CookieJar>();
  // Each visit has the cookie of the login, even after a logout.
  const visit = async (user: string, path: string) =>
    (await jars.get(user)?.copy().visit(`http://127.0.0.1:${PORT}${path}`))?.body;
  return {
    machine,
    redis,
    blocks: (heading: string) =>
      shellBlocks("config/manual/migrating-from-redis.md", heading).map((block) =>
        block.replace("redis://redis.internal:6379", url),
      ),
    startOld: () => listening(machine.sh("shop", "exec node app.mjs", { OLD_URL: url })),
    async logIn(...users: string[]) {
      for (const user of users) {
        jars.set(user, new CookieJar());
        await jars.get(user)?.visit(`http://127.0.0.1:${PORT}/login?user=${user}`);
      }
    },
    logOut: (user: string) => visit(user, "/logout"),
    async loggedIn() {
      const users = await Promise.all([...jars.keys()].map((user) => visit(user, "/")));
      return users.filter((user) => user !== "nobody");
    },
  };
}

async function listening(app: TestProcess): Promise<TestProcess> {
  await app.until(() => app.output.includes("listening"), "the app listens");
  return app;
}

interface Recipe {
  copy(): Promise<unknown>;
  copyAgainAndStart(): Promise<TestProcess>;
  stop(app: TestProcess): Promise<unknown>;
  goBack(): Promise<string>;
}

/** Users log in and out before the first copy, between the two, and in the new version. */
async function moveAndGoBack(shop: Awaited<ReturnType<typeof openShop>>, recipe: Recipe) {
  const old = await shop.startOld();
  await shop.logIn("ada", "bob", "cy");
  await recipe.copy();
  await shop.logOut("bob");
  await shop.logIn("dee");
  await old.stop();
  const app = await listening(await recipe.copyAgainAndStart());
  assert.deepEqual(await shop.loggedIn(), ["ada", "cy", "dee"]);
  await shop.logOut("cy");
  await shop.logIn("eve");
  await recipe.stop(app);
  assert.match(await recipe.goBack(), /^copied 3 sessions to Redis$/m);
  await shop.startOld();
  assert.deepEqual(await shop.loggedIn(), ["ada", "dee", "eve"]);
}

test("on one machine, users stay logged in and out through the move and back", {
  skip,
}, async (t) => {
  const shop = await openShop(t);
  const { machine } = shop;
  const [first = "", second = ""] = shop.blocks("### On one machine");
  const [back = "", backOnServers = ""] = shop.blocks("### Back to connect-redis");
  // Both steps are typed into one terminal.
  const terminal = machine.sh("shop", `read _\n${first}\necho first done; read _\n${second}`);
  await moveAndGoBack(shop, {
    copy() {
      terminal.child.stdin?.write("\n");
      return terminal.until(() => terminal.output.includes("first done"), "the first copy ends");
    },
    async copyAgainAndStart() {
      terminal.child.stdin?.write("\n");
      return terminal;
    },
    async stop() {
      await machine.signal(terminal, "SIGINT");
      await eventually(
        () => / stopped\b/.test(terminal.output.split("listening")[1] ?? ""),
        "it stops",
      );
    },
    async goBack() {
      const forgotten = machine.sh("shop", backOnServers);
      assert.equal(await forgotten.ended, 1);
      assert.match(forgotten.output, /has persisted sessions: put sessioncast run --persist/);
      return await machine.run("shop", back);
    },
  });
});

test("on servers, users stay logged in and out through the move and back", { skip }, async (t) => {
  const shop = await openShop(t);
  const { machine } = shop;
  const site = await RedisSite.sealed(2);
  t.after(() => site.close());
  machine.write("bin/sessioncast", `#!/bin/sh\nexec ${sessioncast.join(" ")} "$@"\n`);
  machine.env.SESSIONCAST_SOCKET = site.nodes[1]?.socket ?? "";
  const [line = ""] = shop.blocks("### On servers");
  const copy = () => machine.run("", line.replace("/run/sessioncast/redis.sock", site.socketOf(0)));
  await moveAndGoBack(shop, {
    copy,
    copyAgainAndStart: () => copy().then(() => machine.sh("shop", "exec node app.mjs")),
    stop: (app) => app.stop(),
    goBack: () => machine.run("shop", shop.blocks("### Back to connect-redis")[1] ?? ""),
  });
});

test("the way back from a sidecar without sessions changes nothing", { skip }, async (t) => {
  const { machine, redis, blocks } = await openShop(t);
  await redis.ask("SET", "sess:a", "{}");
  const back = machine.sh("shop", blocks("### Back to connect-redis")[0] ?? "");
  assert.equal(await back.ended, 1);
  assert.match(back.output, /has no sessions, so Redis is unchanged/);
  assert.equal(await redis.ask("GET", "sess:a"), "{}");
});

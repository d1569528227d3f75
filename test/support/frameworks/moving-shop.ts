/** An Express app on a machine, whose sessions move by the manual's recipes. */
import assert from "node:assert/strict";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { ownCheckout } from "../checkout.ts";
import { examplesOf } from "../manual-examples.ts";
import type { Section } from "../procedures.ts";
import { freeTcpPort } from "../processes/free-port.ts";
import { Machine, sessioncast } from "../processes/machine.ts";
import { binPath } from "../processes/sidecar-process.ts";
import type { TestProcess } from "../processes/test-process.ts";
import { startRedis } from "../redis/migration-site.ts";
import { CookieJar } from "./cookie-jar.ts";

export type Shop = Awaited<ReturnType<typeof openShop>>;

/** It uses connect-redis if it has OLD_URL, which may be the path of a socket. */
const appText = `
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import { createClient } from "redis";
import { SessioncastStore } from "sessioncast/express";
const url = process.env.OLD_URL;
const store = url
  ? new RedisStore({ client: await createClient(url[0] === "/" ? { socket: { path: url } } : { url }).connect() })
  : new SessioncastStore({ timeoutMs: 60_000 });
const sessions = session({ store, secret: "of the test", resave: false, saveUninitialized: false });
express()
  .use(store.consistent?.(sessions) ?? sessions, ({ session, path, query }, response) => {
    if (path === "/logout") return session.destroy(() => response.json("bye"));
    if (path === "/login") session.user = query.user;
    response.json(session.user ?? "nobody");
  })
  .listen(process.env.PORT, "127.0.0.1", () => console.log("listening"));`;

/** `last` is a command that runs when the test ends. */
export async function openShop(t: TestContext, last?: string) {
  const [machine, { url, redis }] = [new Machine(t, last), await startRedis(t)];
  const modules = join(machine.home, "shop/node_modules");
  mkdirSync(join(modules, ".bin"), { recursive: true });
  for (const name of ["connect-redis", "express", "express-session", "redis"])
    symlinkSync(join(ownCheckout, "node_modules", name), join(modules, name));
  symlinkSync(ownCheckout, join(modules, "sessioncast"));
  symlinkSync(binPath, join(modules, ".bin/sessioncast"));
  machine.write("shop/package.json", "{}");
  machine.write("shop/app.mjs", appText);
  machine.write("shop/back.mjs", examplesOf("migrating-from-redis.md")["back.mjs"] ?? "");
  // The checkout has ioredis already.
  machine.write("bin/npm", '#!/bin/sh\ntest "$*" = "install ioredis"\n');
  machine.write("bin/sessioncast", `#!/bin/sh\nexec ${sessioncast.join(" ")} "$@"\n`);
  const PORT = String(await freeTcpPort());
  Object.assign(machine.env, { PORT, npm_config_offline: "true" });
  const jars = new Map<string, CookieJar>();
  // Each visit has the cookie of the login, even after a logout.
  const visit = async (user: string, path: string) => {
    const page = await jars.get(user)?.copy().visit(`http://127.0.0.1:${PORT}${path}`);
    assert.equal(page?.status, 200, `${path} of ${user}`);
    return page.body;
  };
  return {
    machine,
    redis,
    url,
    blocks: ({ shellBlocks }: Section) =>
      shellBlocks.map((block) => block.replace("redis://redis.internal:6379", url)),
    /** Starts the version with connect-redis, by default on the real Redis. */
    startOld: (OLD_URL = url) => listening(machine.sh("shop", "exec node app.mjs", { OLD_URL })),
    /** Starts the version with the Node store, on the sidecar with this socket. */
    startNew: (SESSIONCAST_SOCKET: string) =>
      listening(machine.sh("shop", "exec node app.mjs", { SESSIONCAST_SOCKET })),
    async logIn(...users: string[]) {
      for (const user of users) {
        jars.set(user, new CookieJar());
        await jars.get(user)?.visit(`http://127.0.0.1:${PORT}/login?user=${user}`);
      }
    },
    logOut: (user: string) => visit(user, "/logout"),
    /** A user who was logged out is missing here, an undone logout adds one, and a failed page throws. */
    async loggedIn() {
      const users = await Promise.all([...jars.keys()].map((user) => visit(user, "/")));
      return users.filter((user) => user !== "nobody");
    },
  };
}

export async function listening(app: TestProcess): Promise<TestProcess> {
  await app.until(() => app.output.includes("listening"), "the app listens");
  return app;
}

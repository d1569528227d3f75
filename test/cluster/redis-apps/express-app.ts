/** The Express app of the README, whose one route also takes a POST. */
import { strict as assert } from "node:assert";
import { existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import type { FinishedApp } from "./active-users.ts";
import type { AppSite, Server } from "./app-site.ts";

/** Lets the scripts in a server's directory import sessioncast and these packages. */
export function linkModules({ home }: Server, ...names: readonly string[]): void {
  const modules = join(home, "node_modules");
  if (existsSync(modules)) return;
  mkdirSync(modules);
  symlinkSync(resolve("."), join(modules, "sessioncast"));
  for (const name of names) symlinkSync(resolve("node_modules", name), join(modules, name));
}

/** Runs a script that may import Express and its session libraries, and returns its port. */
export async function startNode(
  site: AppSite,
  server: Server,
  ...argv: readonly string[]
): Promise<number> {
  linkModules(server, "express", "express-session", "passport", "connect-redis", "redis");
  const port = await freeTcpPort();
  return await site.start(server, port, [process.execPath, ...argv], {
    PORT: String(port),
    SESSION_SECRET: site.password,
    SESSIONCAST_SOCKET: site.nativeSocket(server),
  });
}

async function start(site: AppSite, server: Server): Promise<number> {
  const port = await freeTcpPort();
  const [, example = ""] = /```js\n(.*?)```/s.exec(readFileSync("README.md", "utf8")) ?? [];
  const code = example.replace("app.get(", "app.all(").replace("3000", `${port}, "127.0.0.1"`);
  linkModules(server, "express", "express-session");
  return await site.start(server, port, [process.execPath, site.write(server, "app.mjs", code)], {
    SESSION_SECRET: site.password,
    SESSIONCAST_SOCKET: site.nativeSocket(server),
  });
}

export const express: FinishedApp = {
  way: "socket",
  prepare: () => undefined,
  start: (site) => Promise.all(site.servers.map((server) => start(site, server))),
  async logIn(visitor) {
    let visits = 0;
    const click = async (isPost: boolean): Promise<void> => {
      assert.equal(await visitor.read("/", isPost ? {} : undefined), `visit ${++visits}`);
    };
    await click(false);
    return click;
  },
};

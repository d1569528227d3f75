/** Three servers with the package and the defaults of `setup`, each with a PHP and an Express app. */
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { bytesOf, settingOf, settingsOf } from "../../support/processes/unit-file.ts";
import { Fleet } from "./fleet.ts";
import { balance, serving } from "./server-site.ts";
import { fpm, installExpress, phpIni } from "./stacks.ts";

export const expressPort = 3001;

/** The pages that `Crowd` expects. Like PHP's, a session has about 2 KiB. */
const expressPages = `app.all("/", (request, response, next) => {
  const { query, session } = request;
  if ("peek" in query) return response.send(session.visits ? "in" : "out");
  if ("logout" in query) return session.destroy((error) => (error ? next(error) : response.send("bye")));
  session.profile ??= Buffer.from(crypto.getRandomValues(new Uint8Array(1000))).toString("hex");
  next();
});`;

/** The limit of the sidecar's unit, under which a whole server has to run here. */
export function openFleet(): Promise<Fleet> {
  const service = settingsOf(readFileSync("config/sessioncast.service", "utf8"), "Service");
  return Fleet.open(bytesOf(settingOf(service, "MemoryMax")));
}

/** Returns the directory of each app's load balancer. Sessions end after `idleMs` without a save. */
export async function installSite(fleet: Fleet, packages: string, idleMs: number) {
  const { rack, servers } = fleet;
  await fleet.install(packages);
  await fleet.resize(servers.length);
  for (const server of servers) {
    await server.run(`echo session.gc_maxlifetime = ${idleMs / 1_000} >> ${phpIni}
      systemctl restart ${fpm}`);
    await installExpress(server, (app) =>
      app
        .replace("resave:", `cookie: { maxAge: ${idleMs} }, resave:`)
        .replace("app.all(", `${expressPages}\napp.all(`)
        .replace("3000", `${expressPort}`),
    );
    await serving(server, expressPort);
  }
  const directory = join(rack.directory, "express");
  mkdirSync(directory);
  await balance(rack, servers, { directory, port: expressPort });
  return { PHP: rack.directory, Express: directory };
}

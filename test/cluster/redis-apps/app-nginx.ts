import { readFileSync, rmSync, symlinkSync } from "node:fs";
import { userInfo } from "node:os";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import type { AppSite, Server } from "./app-site.ts";

/** Starts an nginx that has these directives for all paths, and returns its port. */
export function startNginx(site: AppSite, server: Server, location: string): Promise<number> {
  return start(
    site,
    server,
    (address) => `server { listen ${address}; location / { ${location} } }`,
  );
}

/** Starts the shipped web server for PHP, and returns its port. */
export function startPhpNginx(
  site: AppSite,
  server: Server,
  root: string,
  fpmPort: number,
): Promise<number> {
  // nginx looks for included files beside its configuration.
  for (const name of ["snippets", "fastcgi.conf"]) {
    rmSync(`${server.home}/${name}`, { force: true });
    symlinkSync(`/etc/nginx/${name}`, `${server.home}/${name}`);
  }
  return start(site, server, (address) =>
    readFileSync("config/nginx-php.conf", "utf8")
      .replace("listen 3000", `listen ${address}`)
      .replace("/var/www/html", root)
      .replace("unix:/run/php/php-fpm.sock", `127.0.0.1:${fpmPort}`),
  );
}

async function start(
  site: AppSite,
  server: Server,
  blockFor: (address: string) => string,
): Promise<number> {
  const port = await freeTcpPort();
  const temporary = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"];
  const nginx = `daemon off; user ${userInfo().username}; pid nginx.pid; error_log stderr; events {}
    http { access_log off; ${temporary.map((kind) => `${kind}_temp_path ${kind};`).join(" ")}
      ${blockFor(`127.0.0.1:${port}`)} }`;
  const file = site.write(server, "nginx.conf", nginx);
  return await site.start(server, port, ["nginx", "-p", server.home, "-c", file]);
}

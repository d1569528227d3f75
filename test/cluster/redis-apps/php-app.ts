/** The shop in `php/`, in php-fpm behind nginx. */
import { spawnSync } from "node:child_process";
import { resolve } from "node:path";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { build, sources } from "./app-builds.ts";
import { startPhpNginx } from "./app-nginx.ts";
import type { AppSite, Server, Way } from "./app-site.ts";

/** Debian has the version in the program's name. */
export function fpm(): string {
  const { stdout } = spawnSync("php", ["-r", 'echo PHP_MAJOR_VERSION, ".", PHP_MINOR_VERSION;']);
  return build(["php-fpm", "-v"]) === undefined ? "php-fpm" : `php-fpm${stdout ?? ""}`;
}

/** These are the lines of Debian's www.conf. */
export const debianPool = `pm = dynamic
pm.max_children = 5
pm.start_servers = 2
pm.min_spare_servers = 1
pm.max_spare_servers = 3`;

export const preparePhp = () => build([fpm(), "-v"], ["nginx", "-v"]);

/** Returns the php.ini of the manual, for this way to the sidecar. */
export function phpIni(site: AppSite, server: Server, way: Way = "socket"): string {
  const parts = ["session.save_handler = ", "auto_prepend_file = "];
  const shipped = parts.map((text) => site.snippet(server, "php-details", text)).join("");
  const text = way === "port" ? shipped + site.snippet(server, "php-details", "tcp://") : shipped;
  return text.replace("/usr/share/sessioncast/php-prepend.php", resolve("config/php-prepend.php"));
}

/** Returns the port of its nginx. */
export function startPhp(
  site: AppSite,
  server: Server,
  way: Way,
  root = `${sources}/php`,
): Promise<number> {
  return startFpm(site, server, phpIni(site, server, way), root);
}

/** Serves the index.php in `root` with these lines of php.ini, and returns the port of its nginx. */
export async function startFpm(
  site: AppSite,
  server: Server,
  lines: string,
  root: string,
): Promise<number> {
  const fpmPort = await freeTcpPort();
  // As in production. A page that displays a fatal error would have the status 200.
  const settings = `display_errors = Off\n${lines}`;
  const ini = site.write(server, "php.ini", settings);
  const pool = `[global]\nerror_log = ${server.home}/fpm.log\n[shop]\nlisten = 127.0.0.1:${fpmPort}
    ${debianPool}\nclear_env = no\n`;
  const pools = site.write(server, "fpm.conf", pool);
  await site.start(server, fpmPort, [fpm(), "-F", "-O", "-R", "-c", ini, "-y", pools]);
  return await startPhpNginx(site, server, root, fpmPort);
}

/** Debian's phpMyAdmin in php-fpm, with the php.ini of the manual and a MariaDB of its own. */
import { strict as assert } from "node:assert";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import type { FinishedApp } from "./active-users.ts";
import { build, built } from "./app-builds.ts";
import type { AppSite, Server } from "./app-site.ts";
import { preparePhp, startPhp } from "./php-app.ts";

const installed = "/usr/share/phpmyadmin";
const root = join(built, "phpmyadmin");

/** Works on a copy, because the package reads its settings from /etc. */
function prepare(): string | undefined {
  if (!existsSync(installed)) return "phpmyadmin is not installed";
  if (!existsSync(root)) {
    cpSync(installed, root, { recursive: true });
    const file = join(root, "libraries/vendor_config.php");
    writeFileSync(file, readFileSync(file, "utf8").replace("/etc/phpmyadmin", root));
  }
  return preparePhp() ?? build(["mariadbd", "--version"]);
}

async function startDatabase(site: AppSite, server: Server): Promise<number> {
  const port = await freeTcpPort();
  const own = ["--no-defaults", `--datadir=${server.home}/db`, `--user=${userInfo().username}`];
  build(["mariadb-install-db", ...own, "--skip-test-db", "--skip-name-resolve"]);
  const users = site.write(server, "users.sql", "CREATE USER ada IDENTIFIED BY 'secret';\n");
  const addresses = [`--port=${port}`, "--bind-address=127.0.0.1", "--socket=db.sock"];
  return await site.start(server, port, ["mariadbd", ...own, ...addresses, `--init-file=${users}`]);
}

async function start(site: AppSite): Promise<number[]> {
  const settings = `<?php
    $cfg['blowfish_secret'] = '${randomBytes(16).toString("hex")}';
    $cfg['TempDir'] = '${site.cluster.directory}/twig';
    $cfg['VersionCheck'] = false;
    $cfg['Servers'][1]['host'] = '127.0.0.1';
    $cfg['Servers'][1]['port'] = ${await startDatabase(site, site.servers[0] as Server)};`;
  writeFileSync(join(root, "config.inc.php"), settings, { mode: 0o600 });
  return await Promise.all(site.servers.map((server) => startPhp(site, server, "socket", root)));
}

function find(pattern: RegExp, page: string | number): string {
  const [, found] = pattern.exec(String(page)) ?? [];
  assert(found !== undefined, `${pattern} is not in ${String(page).slice(0, 200)}`);
  return found;
}

export const phpMyAdmin: FinishedApp = {
  way: "socket",
  prepare,
  start,
  async logIn(visitor) {
    const tokenField = /name="token" value="(\w+)"/;
    const form = await visitor.read("/index.php");
    const login = await visitor.read("/index.php?route=/", {
      set_session: find(/name="set_session" value="([^"]+)"/, form),
      token: find(tokenField, form),
      pma_username: "ada",
      pma_password: "secret",
    });
    assert.equal(login, 302);
    const readToken = async (): Promise<string> => {
      const page = await visitor.read("/index.php?route=/server/sql");
      assert.equal(find(/logged_in:(\w+)/, page), "true", "the user is logged in");
      return find(tokenField, page);
    };
    // The token is in the session, so it changes if the session is lost.
    const token = await readToken();
    return async (isPost) => {
      if (!isPost) return assert.equal(await readToken(), token);
      const query = { token, ajax_request: "true", sql_query: "SELECT 6 * 7007" };
      find(/(42042)/, await visitor.read("/index.php?route=/import", query));
    };
  },
};

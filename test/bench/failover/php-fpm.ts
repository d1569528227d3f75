/** Runs php-fpm with Debian's pool and the shipped settings behind an nginx on each server. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { join, resolve } from "node:path";
import { debianPool, fpm } from "../../cluster/redis-apps/php-app.ts";
import type { LabHost } from "../../support/processes/network-lab.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { appPort, type LeaderCheck, type Site, startSidecars } from "./stores.ts";

export async function startPhpFpm(site: Site): Promise<LeaderCheck> {
  const { socketOf, leads } = await startSidecars(site, {});
  for (const host of site.servers) await startServer(site, host, socketOf(host));
  return leads;
}

async function startServer({ closers }: Site, { address, prefix }: LabHost, socket: string) {
  const home = mkdtempSync(join(tmpdir(), "sessioncast-php-"));
  closers.push(() => rmSync(home, { recursive: true, force: true }));
  const temporary = ["client_body", "fastcgi", "proxy", "scgi", "uwsgi"];
  const files = {
    "php.ini": `${readFileSync("config/php-sessions.ini", "utf8").replace("/run/sessioncast/redis.sock", socket)}
      auto_prepend_file = ${resolve("config/php-prepend.php")}
      display_errors = Off\nmax_execution_time = 30\nsys_temp_dir = ${home}`,
    "fpm.conf": `[global]\nerror_log = ${home}/log\n[www]\nlisten = ${home}/fpm\n${debianPool}`,
    "nginx.conf": `daemon off; user ${userInfo().username}; pid pid; error_log stderr notice; events {}
      http { access_log off; ${temporary.map((kind) => `${kind}_temp_path ${kind};`).join(" ")}
        server { listen ${address}:${appPort}; location / { fastcgi_pass unix:${home}/fpm;
          fastcgi_param SCRIPT_FILENAME ${resolve("test/bench/failover/saves.php")};
          fastcgi_param REQUEST_METHOD GET; fastcgi_param QUERY_STRING $args; } } }`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(home, name), text);
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  for (const [sign, ...command] of [
    ["ready to handle", fpm(), "-F", "-O", "-R", "-c", "php.ini", "-y", `${home}/fpm.conf`],
    ["start worker", "nginx", "-p", home, "-c", "nginx.conf"],
  ] as const) {
    const program = TestProcess.spawn([...prefix, ...command], { cwd: home, env, detached: true });
    // The workers are in the group of their program.
    closers.push(() => program.running && process.kill(-program.pid, "SIGKILL"));
    await program.until(() => program.output.includes(sign), `${command[0]} starts`);
  }
}

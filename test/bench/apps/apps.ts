import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { built } from "../../cluster/redis-apps/app-builds.ts";
import { preparePhp } from "../../cluster/redis-apps/php-app.ts";
import { prepareSpring } from "../../cluster/redis-apps/spring-app.ts";
import { type LabHost, NetworkLab, withoutDelay } from "../../support/processes/network-lab.ts";
import { RedisProcess } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import type { Visits } from "./apps-visits.ts";

const program = fileURLToPath(new URL("./apps-visits.ts", import.meta.url));
const port = 6_379;

/** The apps and their sidecar are on one host. A second sidecar and Redis are on another. */
async function measure(delayMs: number, visitors: number): Promise<Record<string, number[]>> {
  const lab = new NetworkLab(2);
  const closers: (() => unknown)[] = [() => lab.remove()];
  try {
    const [near, far] = lab.hosts as [LabHost, LabHost];
    if (delayMs > 0) await lab.delay(near, delayMs);
    const directory = mkdtempSync(join(tmpdir(), "sessioncast-bench-"));
    closers.push(() => rmSync(directory, { recursive: true }));
    const [password, passwordFile] = [randomUUID(), join(directory, "redis-password")];
    writeFileSync(passwordFile, password, { mode: 0o600 });
    const settings = {
      SESSIONCAST_LOCAL_REDIS_PORT: `${port}`,
      SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: passwordFile,
    };
    const site = await RedisSite.sealed(2, { hosts: lab.hosts, settings });
    closers.push(() => site.close());
    const hosts = { own: far, master: far };
    const server = await RedisProcess.start({ port, hosts, settings: ["--requirepass", password] });
    closers.push(() => server.close());
    const stores = ["127.0.0.1", far.address];
    const visits: Visits = { stores, password, visitors };
    const [command = "", ...argv] = [...near.prefix, process.execPath, program];
    const env = { ...process.env, APPS_BUILT: built };
    const { stdout } = await promisify(execFile)(command, [...argv, JSON.stringify(visits)], {
      env,
    });
    return JSON.parse(stdout);
  } finally {
    for (const close of closers.reverse()) await close();
  }
}

/** What a visitor waits for a page of a whole app behind nginx, with us and with Redis. */
export async function benchApps(
  visitors: number,
  print: (line: string) => void,
): Promise<unknown[]> {
  const lack = withoutDelay() || prepareSpring() || preparePhp();
  if (lack) print(`not measured: ${lack}`);
  const results = [];
  for (const delayMs of lack ? [] : [0, 1]) {
    const ms = await measure(delayMs, visitors);
    print(`${delayMs} ms each way; ms for a page, ours : Redis`);
    for (const [page, both] of Object.entries(ms)) {
      print(`  ${page}: ${both.map((each) => each.toFixed(1)).join(" : ")}`);
    }
    results.push({ delayMs, ms });
  }
  return results;
}

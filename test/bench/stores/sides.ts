/** The places where the apps keep their sessions, and the processes of the apps. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type LabHost, NetworkLab } from "../../support/processes/network-lab.ts";
import { NodeProcess } from "../../support/processes/node-process.ts";
import { RedisProcess } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import type { AppSettings } from "./shop.ts";

/** Two sidecars, or a Redis. */
export interface Side {
  readonly name: string;
  readonly sessions: AppSettings["sessions"];
  readonly pids: readonly number[];
  /** Where its apps run. By default all processes are on this host. */
  readonly host: LabHost | undefined;
}

export interface RunningApp {
  readonly side: Side;
  readonly process: NodeProcess;
  readonly address: string | AddressInfo;
}

/** Returns a temporary folder with the packages that only this benchmark needs. */
export function installPackages(stack: AsyncDisposableStack): string {
  const folder = mkdtempSync(join(tmpdir(), "sessioncast-bench-"));
  stack.defer(() => rmSync(folder, { recursive: true }));
  cpSync(join(import.meta.dirname, "packages"), folder, { recursive: true });
  const flags = ["--legacy-peer-deps", "--prefer-offline", "--no-audit", "--no-fund"];
  execFileSync("npm", ["ci", ...flags, "--prefix", folder], { stdio: "pipe" });
  return folder;
}

/**
 * Returns a side for each checkout, and last that of Redis. With `delayMs`, the second sidecar and
 * Redis are that far from the app's host each way.
 */
export async function startSides(
  stack: AsyncDisposableStack,
  checkouts: Readonly<Record<string, string>>,
  delayMs?: number,
): Promise<Side[]> {
  const lab = delayMs ? stack.adopt(new NetworkLab(2), (made) => made.remove()) : undefined;
  const [near, far] = lab?.hosts ?? [];
  if (near && delayMs) await lab?.delay(near, delayMs);
  const sides: Side[] = [];
  for (const [name, checkout] of Object.entries(checkouts)) {
    const bin = join(checkout, "bin/sessioncast.js");
    const site = await RedisSite.sealed(2, { bins: [bin, bin], hosts: lab?.hosts ?? [] });
    stack.defer(() => site.close());
    const sessions = { socket: site.nodes[0]?.socket ?? "", checkout };
    sides.push({ name, sessions, pids: site.nodes.map(({ pid }) => pid), host: near });
  }
  const port = 6_379;
  const server = await RedisProcess.start(far && { port, hosts: { own: far, master: far } });
  stack.defer(() => server.close());
  const redis = far ? { host: far.address, port } : { path: server.socket };
  return [...sides, { name: "Redis", sessions: { redis }, pids: [server.pid], host: near }];
}

export async function startApp(
  stack: AsyncDisposableStack,
  side: Side,
  { store, packages }: Pick<AppSettings, "store" | "packages">,
): Promise<RunningApp> {
  // Visitors reach a host of the lab through the file system.
  const path = join(packages, `${store}-${side.name}.sock`);
  const settings = { store, packages, sessions: side.sessions, ...(side.host && { path }) };
  const { process, message } = await NodeProcess.start<string | AddressInfo>(
    join(import.meta.dirname, "app.ts"),
    [JSON.stringify(settings satisfies AppSettings)],
    { NODE_ENV: "production" },
    side.host?.prefix,
  );
  stack.defer(() => process.kill());
  return { side, process, address: message };
}

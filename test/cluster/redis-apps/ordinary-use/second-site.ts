/** Two apps share the sidecars, and the second follows its guide's advice for that. */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import type { SidecarProcess } from "../../../support/processes/sidecar-process.ts";
import { eventually } from "../../../support/until.ts";
import type { AppSite, Server } from "../app-site.ts";
import { type Guide, manual, type Shop } from "../shops/shop.ts";
import { Visitor } from "../visitor.ts";
import { beside, logIn } from "./running-shop.ts";

const phpGuide = readFileSync("config/manual/stacks/php.md", "utf8");
const [, phpOption = ""] = /second site `(&[^`]+)`/.exec(phpGuide) ?? [];
const [, phpRule = ""] = /`(connection=[^`]+)`/.exec(phpGuide) ?? [];

export const settingsForSecondSite = { SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES: phpRule };

/** PHP's second site gets a prefix, and all others a database. */
async function startSecond(site: AppSite, shop: Shop, server: Server): Promise<number> {
  const guide: Guide = (...block) => {
    const first = manual(site, server)(...block);
    return first
      ?.replace(/(?<=(?:db|database)\W+|:\d+\/)0/i, "1")
      .replace("?read_timeout=7", (text) => text + phpOption);
  };
  return await shop.start(site, server, guide);
}

export async function addSecondSite(site: AppSite, shop: Shop, ports: readonly number[]) {
  const server = beside(site, 0, "second");
  const second = [await startSecond(site, shop, server)];
  const [visitor, other] = [await logIn(ports), await logIn(second)];
  assert.equal(await new Visitor(second, visitor.jar.copy()).read("/me"), "nobody");
  assert.deepEqual([await visitor.read("/me"), await other.read("/me")], ["ada", "ada"]);
  await site.stopApp(server);
}

/** phpredis 5 forgets its database when it reconnects, which a request that polls for a lock does. */
export async function restartUnderSecondSite(site: AppSite, shop: Shop): Promise<void> {
  const servers = [0, 1].map((index) => beside(site, index, "waiting"));
  const ports = await Promise.all(servers.map((server) => startSecond(site, shop, server)));
  const { jar } = await logIn(ports);
  const [holder, waiter] = ports.map((port) => new Visitor([port], jar)) as [Visitor, Visitor];
  const finish = await site.gate.hold(() => holder.read("/put?key=export&wait=1"));
  const sidecar = site.cluster.nodes[1] as SidecarProcess;
  const requests = async () =>
    ((await sidecar.stats()).local.redis as unknown as { requests: number }).requests;
  const before = await requests();
  const waiting = waiter.read("/put?key=cart");
  await eventually(async () => (await requests()) > before + 20, "the request polls");
  await sidecar.kill();
  await sidecar.start();
  assert.deepEqual([await finish(), await waiting], ["ada", "ada"]);
  assert.equal(await waiter.read("/get?key=export"), "saved");
  for (const server of servers) await site.stopApp(server);
}

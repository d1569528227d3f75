/** Starts a session store and an app on each server. The first server is the one that will fail. */
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import type { LabHost } from "../../support/processes/network-lab.ts";
import { NodeProcess } from "../../support/processes/node-process.ts";
import { RedisProcess } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";
import type { AppSettings } from "./app.ts";

export interface Site {
  readonly servers: readonly LabHost[];
  /** The host of the coordinator or the primary. */
  readonly leader: LabHost;
  /** The sidecars' program, if it is that of another checkout. */
  readonly bin: string | undefined;
  readonly closers: (() => unknown)[];
}

/** Tells whether the leader is still in office, which a starved machine can change. */
export type LeaderCheck = () => Promise<boolean>;

export const appPort = 3_000;
export const redisPort = 6_379;
const sentinelPort = 26_379;
const app = fileURLToPath(new URL("./app.ts", import.meta.url));

async function startApps(
  { servers, closers }: Site,
  storeOf: (host: LabHost) => AppSettings["store"],
): Promise<void> {
  for (const host of servers) {
    const { address, prefix } = host;
    const settings: AppSettings = { address, port: appPort, store: storeOf(host) };
    const { process } = await NodeProcess.start(app, [JSON.stringify(settings)], {}, prefix);
    closers.push(() => process.kill());
  }
}

function leaderFirst({ servers, leader }: Site): LabHost[] {
  return [leader, ...servers.filter((host) => host !== leader)];
}

export async function startSidecars(site: Site, settings: Record<string, string>) {
  const hosts = leaderFirst(site);
  const bins = site.bin ? Array(hosts.length).fill(site.bin) : [];
  // The oldest node coordinates. With `nodesMin`, it cannot become ready before the next one starts.
  const startsInTurn = settings.SESSIONCAST_GOSSIP_NODES_MIN === undefined;
  const options = { hosts, bins, settings, startsInTurn, hasDisks: true };
  const sidecars = await RedisSite.sealed(hosts.length, options);
  site.closers.push(() => sidecars.close());
  await eventually(async () => (await sidecars.coordinator()) !== undefined, "one coordinator");
  return {
    socketOf: (host: LabHost) => sidecars.socketOf(hosts.indexOf(host)),
    leads: async () => !startsInTurn || (await sidecars.coordinator()) === sidecars.nodes[0],
  };
}

export async function startSessioncast(site: Site, settings = {}) {
  const { socketOf, leads } = await startSidecars(site, settings);
  await startApps(site, (host) => ({ path: socketOf(host) }));
  return leads;
}

async function startRedis({ closers }: Site, options: Parameters<typeof RedisProcess.start>[0]) {
  const server = await RedisProcess.start(options);
  closers.push(() => server.close());
  const client = new Redis(server.socket, { retryStrategy: null }).on("error", () => {});
  closers.push(() => client.disconnect());
  const reports = async (pattern: RegExp) => pattern.test(await client.info());
  return { path: server.socket, client, reports };
}

export async function startSentinel(site: Site, downAfterMs: number, more: readonly string[] = []) {
  const { leader: master, servers } = site;
  const [name, settings] = ["sessions", ["--repl-diskless-sync-delay", "0", ...more]];
  const start = (own: LabHost, options: Parameters<typeof startRedis>[1]) =>
    startRedis(site, { port: redisPort, hosts: { own, master }, ...options });
  const primary = await start(master, { settings });
  for (const own of leaderFirst(site).slice(1))
    await start(own, { settings, replicaOf: redisPort });
  await eventually(() => primary.reports(/state=online.*state=online/s), "both replicas follow");
  const sentinels: (typeof primary)[] = [];
  for (const own of servers) {
    const sentinel = await start(own, { port: sentinelPort, isSentinel: true });
    await sentinel.client.call("SENTINEL", "MONITOR", name, master.address, redisPort, 2);
    // After a split vote, the default timeout would put off the next election for six minutes.
    const times = ["down-after-milliseconds", downAfterMs, "failover-timeout", 2 * downAfterMs];
    await sentinel.client.call("SENTINEL", "SET", name, ...times);
    sentinels.push(sentinel);
  }
  // Each app asks the Sentinel of its own host first, and the one that will fail last.
  await startApps(site, (own) => ({
    name,
    sentinels: [...new Set([own, ...servers.toReversed()])].map(({ address }) => ({
      host: address,
      port: sentinelPort,
    })),
  }));
  const whole = new RegExp(`status=ok,address=${master.address}:\\d+,slaves=2,sentinels=3`);
  const leads = async () =>
    (await Promise.all(sentinels.map(({ reports }) => reports(whole)))).every(Boolean);
  await eventually(leads, "each Sentinel knows all others and both replicas");
  return leads;
}

export async function startUnreplicated(site: Site): Promise<undefined> {
  for (const own of site.servers) {
    const { path } = await startRedis(site, { hosts: { own, master: own } });
    await startApps({ ...site, servers: [own] }, () => ({ path }));
  }
}

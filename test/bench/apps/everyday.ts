import { fork } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { type LabHost, NetworkLab, withoutDelay } from "../../support/processes/network-lab.ts";
import { NodeProcess } from "../../support/processes/node-process.ts";
import { RedisProcess } from "../../support/redis/redis-process.ts";
import { RedisSite, type SealedOptions } from "../../support/redis/redis-site.ts";
import {
  childrenOf,
  chosen,
  cpuMicrosOf,
  markdownTable,
  median,
  pipelined,
  residentMiBOf,
  withSpread,
} from "../measure.ts";
import {
  type Latencies,
  type Load,
  type Page,
  pages,
  type Timing,
  warmUp,
} from "./everyday-pages.ts";

export interface EverydayOptions extends Omit<Load, "users"> {
  readonly parts: readonly string[] | undefined;
  readonly nodes: readonly number[];
  readonly rounds: number;
  /** The pages of one kind in a round. */
  readonly pages: number;
  /** So many pages of each kind are timed. */
  readonly samples: number;
  /** The sidecars of this built checkout run in place of ours. */
  readonly checkout: string | undefined;
  readonly hasDisks: boolean;
  /** Whether the nodes have a Redis as their backing store, whose CPU then counts as theirs. */
  readonly isBacked: boolean;
}

type Print = (line: string) => void;
type Closers = (() => unknown)[];

const pagesPerSecond = 250;
const port = 6_379;
const idle: { title: string; page: Page } = { title: "idle", page: async () => {} };
const pathOf = (name: string) => fileURLToPath(new URL(`./${name}.ts`, import.meta.url));

/** The CPU of these processes for one page, when pages arrive one by one. Idle work counts, too. */
async function costOf(pids: readonly number[], count: number, page: (at: number) => unknown) {
  const spent = () => pids.reduce((sum, pid) => sum + cpuMicrosOf(pid), 0);
  const [before, beganMs] = [spent(), performance.now()];
  const open: unknown[] = [];
  for (let at = 0; at < count; at++) {
    const waitMs = beganMs + (1_000 * at) / pagesPerSecond - performance.now();
    if (waitMs > 0) await sleep(waitMs);
    open.push(page(at));
  }
  await Promise.all(open);
  // The last renewals leave with the next heartbeat.
  await sleep(500);
  return (spent() - before) / count;
}

async function startBare(size: number, directory: string, closers: Closers) {
  const groupPort = await freeUdpPort();
  const start = async (_: unknown, index: number) => {
    const path = join(directory, `bare-${index}`);
    const child = fork(pathOf("everyday-bare"), [`${size - 1}`, `${groupPort}`, path]);
    closers.push(() => child.kill("SIGKILL"));
    await once(child, "message");
    const waiting: (() => void)[] = [];
    const socket = connect(path).on("data", ({ length }) => {
      for (const done of waiting.splice(0, length)) done();
    });
    closers.push(() => socket.destroy());
    const ask = (request: string) =>
      new Promise<void>((done) => void (waiting.push(done) && socket.write(request)));
    return { pid: child.pid ?? 0, ask };
  };
  const nodes = await Promise.all(Array.from({ length: size }, start));
  const read = (at: number) => nodes[at % size]?.ask("r");
  const save = async (at: number) => {
    await read(at);
    await nodes[at % size]?.ask("s");
  };
  return { pids: nodes.map(({ pid }) => pid), read, save };
}

function startSite(size: number, { checkout, hasDisks }: EverydayOptions, more: SealedOptions) {
  const bins = checkout ? Array(size).fill(resolve(checkout, "bin/sessioncast.js")) : [];
  return RedisSite.sealed(size, { bins, hasDisks, ...more });
}

async function startEngine(closers: Closers) {
  const enginePort = await freeTcpPort();
  const engine = await RedisProcess.start({ port: enginePort });
  closers.push(() => engine.close());
  const settings = { SESSIONCAST_BACKING_URL: `redis://127.0.0.1:${enginePort}` };
  return { pid: engine.pid, settings };
}

async function cpu(size: number, options: EverydayOptions, closers: Closers, print: Print) {
  const engines = options.isBacked ? [await startEngine(closers)] : [];
  const site = await startSite(size, options, { settings: engines[0]?.settings ?? {} });
  closers.push(() => site.close());
  const redisPort = await freeTcpPort();
  const servers = [await RedisProcess.start({ port: redisPort })];
  servers.push(await RedisProcess.start({ replicaOf: redisPort }));
  closers.push(() => Promise.all(servers.map((server) => server.close())));
  const bare = await startBare(size, site.cluster.directory, closers);
  const stores = [
    {
      of: [...site.nodes, ...engines],
      clients: site.nodes.map((_, at) => new Redis(site.socketOf(at))),
    },
    { of: servers, clients: [new Redis(redisPort, "127.0.0.1")] },
  ];
  closers.push(() => stores.flatMap(({ clients }) => clients.map((each) => each.disconnect())));
  await pipelined(5 * options.samples * size, 2, bare.save);
  for (const { of, clients } of stores.toReversed()) {
    const warmUpMs = of === servers ? 0 : options.warmUpMs;
    await warmUp(clients, { ...options, users: options.pages, warmUpMs });
  }
  const costs: Record<string, number[]> = {};
  const note = async (name: string, pids: readonly number[], page: (at: number) => unknown) => {
    costs[name] = [...(costs[name] ?? []), await costOf(pids, options.pages, page)];
  };
  const kinds = [...Object.entries({ idle }), ...chosen(pages, options.rows)];
  for (let round = 0; round < options.rounds; round++) {
    await note("bare read", bare.pids, bare.read);
    await note("bare save", bare.pids, bare.save);
    for (const [kind, { page }] of kinds) {
      for (const [side, { of, clients }] of stores.entries()) {
        const pids = of.flatMap(({ pid }) => [pid, ...childrenOf(pid)]);
        await note(`${kind} ${side}`, pids, (at) =>
          page(clients[at % clients.length] as Redis, at),
        );
      }
    }
  }
  const cell = (name: string) => (costs[name] ? withSpread(costs[name]) : "");
  const rows = kinds.map(([kind, { title }]) => [
    title,
    ...[`${kind} 0`, `bare ${kind}`, `${kind} 1`].map(cell),
  ]);
  print(markdownTable(["CPU in µs", `sessioncast, ${size} nodes`, "bare nodes", "Redis"], rows));
  // Redis needs no warm-up, so its figure shows how much of a change is due to the machine.
  const [ours, theirs] = stores.map((_, side) => {
    const rounds = kinds.map(([kind]) => costs[`${kind} ${side}`] ?? []);
    return median(rounds.map((micros) => (micros.at(-1) ?? 0) / (micros[0] ?? 1))).toFixed(2);
  });
  if (options.rounds > 1)
    print(`\nThe last round cost ${ours} times the first, and ${theirs} times with Redis.`);
  const residentMiB = [site.nodes, servers].map((all) => all.map(({ pid }) => residentMiBOf(pid)));
  const memory = [`${options.sessions} sessions`, ...residentMiB.map((each) => withSpread(each))];
  print(markdownTable(["resident memory in MiB", "one sidecar", "one Redis"], [memory]));
  return { nodes: size, micros: costs, residentMiB };
}

/** The app and its sidecar are on one host. All other nodes and Redis are on its switch, then 1 ms away. */
async function latency(...[size, options, closers, print]: Parameters<typeof cpu>) {
  const lack = withoutDelay() || (options.isBacked && "the hosts cannot reach the backing store");
  if (lack) {
    print(`no latencies: ${lack}`);
    return { nodes: size };
  }
  const lab = new NetworkLab(size);
  closers.push(() => lab.remove());
  const [near, far] = lab.hosts as [LabHost, LabHost];
  // The app's node starts last, so that the coordinator is far away, as it is for most nodes.
  const hosts = lab.hosts.toReversed();
  const site = await startSite(size, options, { hosts, startsInTurn: true });
  closers.push(() => site.close());
  await site.cluster.converged();
  const server = await RedisProcess.start({ port, hosts: { own: far, master: far } });
  closers.push(() => server.close());
  const stores = [{ path: site.socketOf(size - 1) }, { host: far.address, port }];
  const timing: Timing = { ...options, stores, users: options.pages };
  const app = await NodeProcess.start(
    pathOf("everyday-pages"),
    [JSON.stringify(timing)],
    {},
    near.prefix,
  );
  closers.push(() => app.process.kill());
  const onSwitch = await app.process.ask<Latencies>({});
  await lab.delay(near, 1);
  await site.cluster.converged();
  const betweenZones = await app.process.ask<Latencies>({});
  const show = (ms: number) => (ms < 10 ? ms.toPrecision(2) : ms.toFixed(0));
  const rows = chosen(pages, options.rows).map(([kind, { title }]) => [
    title,
    ...[betweenZones, onSwitch]
      .flatMap((all) => all[kind] ?? [])
      .map(({ p50, p99 }) => `${show(p50)}, ${show(p99)}`),
  ]);
  const head = [
    `median and p99 in ms, ${size} nodes`,
    "between zones",
    "Redis",
    "on one switch",
    "Redis",
  ];
  print(markdownTable(head, rows));
  return { nodes: size, betweenZones, onSwitch };
}

/** What a page costs at the rate of a real site, at which no batch hides a wake-up. */
export async function benchEveryday(options: EverydayOptions, print: Print): Promise<unknown[]> {
  const results = [];
  for (const size of options.nodes) {
    for (const [, measure] of chosen({ cpu, latency }, options.parts)) {
      const closers: Closers = [];
      try {
        results.push(await measure(size, options, closers, print));
      } finally {
        for (const close of closers.reverse()) await close();
      }
    }
  }
  return results;
}

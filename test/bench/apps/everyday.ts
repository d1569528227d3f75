import { execFile, fork } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { freeTcpPort, freeUdpPort } from "../../support/processes/free-port.ts";
import { type LabHost, NetworkLab, withoutDelay } from "../../support/processes/network-lab.ts";
import { RedisProcess } from "../../support/redis/redis-process.ts";
import { RedisSite, type SealedOptions } from "../../support/redis/redis-site.ts";
import { childrenOf, cpuMicrosOf, median, pipelined, withSpread } from "../measure.ts";
import { type Page, pages, type Timing, warmUp } from "./everyday-pages.ts";

export interface EverydayOptions {
  readonly nodes: readonly number[];
  readonly rounds: number;
  /** The pages of one kind in a round, and for each node in the warm-up. */
  readonly pages: number;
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
const idle: Page = async () => {};
const pathOf = (name: string) => fileURLToPath(new URL(`./${name}.js`, import.meta.url));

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
  await pipelined(options.pages * size, 1, bare.save);
  for (const { clients } of stores) await warmUp(clients, options.pages, options.pages * size);
  const costs: Record<string, number[]> = {};
  const note = async (name: string, pids: readonly number[], page: (at: number) => unknown) => {
    costs[name] = [...(costs[name] ?? []), await costOf(pids, options.pages, page)];
  };
  const kinds = Object.entries({ idle, ...pages });
  for (let round = 0; round < options.rounds; round++) {
    await note("bare read", bare.pids, bare.read);
    await note("bare save", bare.pids, bare.save);
    for (const [kind, page] of kinds) {
      for (const [side, { of, clients }] of stores.entries()) {
        const pids = of.flatMap(({ pid }) => [pid, ...childrenOf(pid)]);
        await note(`${kind} ${side}`, pids, (at) =>
          page(clients[at % clients.length] as Redis, at),
        );
      }
    }
  }
  const of = (name: string) => costs[name] ?? [];
  print(`${size} nodes, µs of CPU for a request`);
  for (const name of ["bare read", "bare save"]) print(`  ${name}: ${withSpread(of(name))}`);
  for (const [kind] of kinds) {
    const unit = kind === "read" || kind === "idle" ? "bare read" : "bare save";
    const ratio = (median(of(`${kind} 0`)) / median(of(unit))).toFixed(2);
    const redis = withSpread(of(`${kind} 1`));
    print(`  ${kind}: ${withSpread(of(`${kind} 0`))}, ${ratio} ${unit}s; Redis ${redis}`);
  }
  return { nodes: size, micros: costs };
}

/** The app and its sidecar are on one host. All other nodes and Redis are `delayMs` away from it. */
async function latency(
  delayMs: number,
  ...[size, options, closers, print]: Parameters<typeof cpu>
) {
  const lab = new NetworkLab(size);
  closers.push(() => lab.remove());
  const [near, far] = lab.hosts as [LabHost, LabHost];
  if (delayMs > 0) await lab.delay(near, delayMs);
  // The app's node starts last, so that the coordinator is far away, as it is for most nodes.
  const hosts = lab.hosts.toReversed();
  const site = await startSite(size, options, { hosts, startsInTurn: true });
  closers.push(() => site.close());
  await site.cluster.converged();
  const server = await RedisProcess.start({ port, hosts: { own: far, master: far } });
  closers.push(() => server.close());
  const stores = [{ path: site.socketOf(size - 1) }, { host: far.address, port }];
  const timing: Timing = { stores, users: options.pages / 5, warmUpPages: options.pages };
  const [program = "", ...argv] = [...near.prefix, process.execPath, pathOf("everyday-pages")];
  const { stdout } = await promisify(execFile)(program, [...argv, JSON.stringify(timing)]);
  const medians: Record<string, number[]> = JSON.parse(stdout);
  print(`${size} nodes, ${delayMs} ms each way; ms for a request, ours : Redis`);
  for (const [kind, ms] of Object.entries(medians)) {
    print(`  ${kind}: ${ms.map((each) => each.toFixed(2)).join(" : ")}`);
  }
  return { nodes: size, delayMs, ms: medians };
}

/** What a page costs at the rate of a real site, at which no batch hides a wake-up. */
export async function benchEveryday(options: EverydayOptions, print: Print): Promise<unknown[]> {
  const lack = withoutDelay();
  if (lack) print(`no latencies: ${lack}`);
  const latencies = lack || options.isBacked ? [] : [1, 0].map((ms) => latency.bind(null, ms));
  const results = [];
  for (const size of options.nodes) {
    for (const measure of [cpu, ...latencies]) {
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

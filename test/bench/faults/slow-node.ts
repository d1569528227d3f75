import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { Prng } from "../../../src/base/prng.ts";
import { type LabHost, NetworkLab, withoutDelay } from "../../support/processes/network-lab.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { median, percentile, withSpread } from "../measure.ts";

export interface SlowNodeOptions {
  readonly faults: readonly string[] | undefined;
  readonly nodes: number;
  readonly repeats: number;
  readonly measuredMs: number;
  /** The sidecars of this built checkout run in turns with ours. */
  readonly checkout: string | undefined;
}

/** The node that gets the fault. It is the coordinator. */
interface Victim {
  readonly lab: NetworkLab;
  readonly host: LabHost;
  readonly node: SidecarProcess;
  readonly redis: Redis;
  /** Repeats a step until the run ends. */
  repeat(step: () => Promise<unknown>): void;
}

const kinds = ["read", "save", "lock"] as const;
type Times = Record<(typeof kinds)[number], number[]>;

const settleMs = 5_000;
const requestsPerSecond = 200;
const sessions = 200;
const value = "x".repeat(2_048);

async function stop({ node }: Victim, stoppedMs: number, runningMs: number): Promise<void> {
  node.signal("SIGSTOP");
  await sleep(stoppedMs);
  node.signal("SIGCONT");
  await sleep(runningMs);
}

const faults: Record<string, (victim: Victim) => unknown> = {
  none: () => {},
  distant: ({ lab, host }) => lab.delay(host, 120),
  deaf: ({ lab, host }) => lab.lose(100, [host]),
  throttled: (victim) => victim.repeat(() => stop(victim, 80, 20)),
  pausing: (victim) => victim.repeat(() => stop(victim, 1_000, 1_000)),
  lossy: ({ lab, host }) => lab.lose(30, [host]),
  crashing: ({ node, repeat }) =>
    repeat(async () => {
      await node.kill("SIGKILL");
      await Promise.all([node.launch(), sleep(2_000)]);
    }),
  counting: async ({ redis, repeat }) => {
    for (let first = 0; first < 60_000; first += 500) {
      await redis.sadd("large", ...Array.from({ length: 500 }, (_, at) => `member-${first + at}`));
    }
    repeat(() => Promise.all([redis.scard("large"), sleep(500)]));
  },
};

/** Requests that arrive at random, whether earlier ones are answered or not. */
async function measure(clients: readonly Redis[], forMs: number) {
  const prng = new Prng(1);
  const times: Times = { read: [], save: [], lock: [] };
  const open: Promise<unknown>[] = [];
  let failed = 0;
  for (const endMs = performance.now() + forMs; performance.now() < endMs;) {
    await sleep((-Math.log(1 - prng.fraction()) * 1_000) / requestsPerSecond);
    const kind = prng.pick(kinds) ?? "read";
    const redis = prng.pick(clients) as Redis;
    const [id, sentMs] = [`sess:${prng.below(sessions)}`, performance.now()];
    const send = {
      read: () => redis.get(id),
      save: () => redis.setex(id, 3_600, sentMs + value),
      lock: () => redis.set(`lock:${sentMs}`, "mine", "EX", 5, "NX"),
    }[kind];
    const answered = send().catch(() => (failed += 1));
    open.push(answered.then(() => times[kind].push(performance.now() - sentMs)));
  }
  await Promise.all(open);
  return { p95: kinds.map((kind) => percentile(times[kind], 0.95)), failed };
}

async function run(fault: string, options: SlowNodeOptions, checkout: string | undefined) {
  const lab = new NetworkLab(options.nodes);
  const bins = checkout ? lab.hosts.map(() => resolve(checkout, "bin/sessioncast.js")) : [];
  const site = await RedisSite.sealed(options.nodes, { hosts: lab.hosts, bins });
  const connect = (node: SidecarProcess) =>
    new Redis({ path: site.socketOf(site.nodes.indexOf(node)), commandTimeout: 6_000 }).on(
      "error",
      () => {},
    );
  const node = (await site.coordinator()) as SidecarProcess;
  const healthy = site.nodes.filter((other) => other !== node);
  // Each app has a pool, so that a read does not wait behind a lock on its connection.
  const clients = healthy.flatMap((each) => Array.from({ length: 16 }, () => connect(each)));
  const loops: Promise<void>[] = [];
  let isOver = false;
  const loop = async (step: () => Promise<unknown>) => {
    while (!isOver) await step().catch(() => sleep(100));
  };
  const repeat = (step: () => Promise<unknown>) => void loops.push(loop(step));
  const [redis, host] = [connect(node), lab.hosts[site.nodes.indexOf(node)] as LabHost];
  try {
    repeat(() => Promise.all([redis.setex("sess:own", 60, Date.now() + value), sleep(1_000)]));
    await measure(clients, settleMs + options.measuredMs);
    const before = await measure(clients, options.measuredMs);
    await faults[fault]?.({ lab, host, node, redis, repeat });
    const settling = measure(clients, settleMs);
    await sleep(settleMs);
    const after = await measure(clients, options.measuredMs);
    await settling;
    const all = await Promise.all(healthy.map((each) => each.stats()));
    const isNamed = all.every(({ warnings }) => warnings.some((text) => text.includes(node.node)));
    return { before: before.p95, after: after.p95, failed: after.failed, isNamed };
  } finally {
    isOver = true;
    for (const client of [redis, ...clients]) client.disconnect();
    await Promise.all(loops);
    await site.close();
    lab.remove();
  }
}

type Run = Awaited<ReturnType<typeof run>>;

function describe(runs: readonly Run[]): string {
  const parts = kinds.map((kind, at) => {
    const ms = (side: "before" | "after") =>
      median(runs.map((each) => each[side][at] ?? 0)).toFixed(1);
    const ratios = runs.map(({ before, after }) => (after[at] ?? 0) / (before[at] ?? 1));
    return `${kind} ${ms("before")} to ${ms("after")} ms, ratio ${withSpread(ratios, 1)}`;
  });
  const failed = runs.reduce((sum, each) => sum + each.failed, 0);
  const named = runs.filter(({ isNamed }) => isNamed).length;
  return `${parts.join("; ")}; ${failed} failed; named in ${named} of ${runs.length}`;
}

/** The p95 of requests on the healthy nodes, before one node gets a fault and from 5 s after. */
export async function benchSlowNode(
  options: SlowNodeOptions,
  print: (line: string) => void,
): Promise<readonly unknown[]> {
  const lack = withoutDelay();
  if (lack) throw new Error(lack);
  const results = [];
  for (const fault of options.faults ?? Object.keys(faults)) {
    if (!(fault in faults)) throw new Error(`--faults: not one of ${Object.keys(faults)}`);
    const [ours, theirs]: [Run[], Run[]] = [[], []];
    for (let repeat = 0; repeat < options.repeats; repeat++) {
      ours.push(await run(fault, options, undefined));
      if (options.checkout) theirs.push(await run(fault, options, options.checkout));
    }
    print(`${fault}: ${describe(ours)}`);
    if (options.checkout) print(`${fault}, ${options.checkout}: ${describe(theirs)}`);
    results.push({ fault, ours, theirs });
  }
  return results;
}

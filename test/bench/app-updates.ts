import { readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import { Redis } from "ioredis";
import { freeTcpPort } from "../support/free-port.ts";
import { RedisProcess, withoutRedis } from "../support/redis-process.ts";
import { eventually, ProcessCluster, type SidecarProcess } from "../support/sidecar-process.ts";
import { median, pipelined, round, withSpread } from "./measure.ts";
import { ids, inFlight, value } from "./patch-load.ts";

export interface AppUpdatesOptions {
  readonly repeats: number;
  readonly updates: number;
}

interface Run {
  readonly perSecond: number;
  /** Processor time of both servers together. */
  readonly cpuMicros: number;
}

export interface AppUpdatesResult {
  readonly subject: string;
  readonly updatesPerSecond: number;
  readonly cpuMicrosPerUpdate: number;
  /** The median of the ratios to Redis of runs that followed each other. */
  readonly ratio: number;
}

/** Something with a copy, to which an app writes through its client library. */
interface Subject {
  readonly name: string;
  readonly pids: readonly number[];
  update(index: number): Promise<unknown>;
  /** Resolves when the copy has all of it. */
  copied(): Promise<unknown>;
  close(): Promise<void>;
}

/**
 * The updates of one app, through its client library, until a second server has them too: two
 * sidecars, and a Redis with one replica, in turns.
 */
export async function benchAppUpdates(
  options: AppUpdatesOptions,
  print: (line: string) => void,
): Promise<AppUpdatesResult[]> {
  const missing = withoutRedis();
  if (missing !== false) {
    print(missing);
    return [];
  }
  const subjects = [await sidecars(), await redisWithReplica()];
  try {
    const runs: Run[][] = [[], []];
    // The first runs create the sessions, and are not counted.
    for (const subject of subjects) await run(subject, ids.length);
    for (let repeat = 0; repeat < options.repeats; repeat++) {
      for (const [at, subject] of subjects.entries()) {
        runs[at]?.push(await run(subject, options.updates));
      }
    }
    print("updates of an app, until a second server has them");
    const [, redisRuns = []] = runs;
    return subjects.map(({ name }, at) => summary(name, runs[at] ?? [], redisRuns, print));
  } finally {
    for (const subject of subjects) await subject.close();
  }
}

function summary(
  subject: string,
  runs: readonly Run[],
  redisRuns: readonly Run[],
  print: (line: string) => void,
): AppUpdatesResult {
  const rates = runs.map(({ perSecond }) => perSecond);
  const cpu = runs.map(({ cpuMicros }) => cpuMicros);
  const ratios = rates.map((rate, at) => rate / (redisRuns[at]?.perSecond ?? rate));
  print(
    `  ${subject.padEnd(26)}${withSpread(rates)} a second, ${withSpread(cpu, 1)} us of CPU each, ` +
      `${withSpread(ratios, 2)} of Redis`,
  );
  return {
    subject,
    updatesPerSecond: Math.round(median(rates)),
    cpuMicrosPerUpdate: round(median(cpu)),
    ratio: round(median(ratios), 2),
  };
}

async function run(subject: Subject, updates: number): Promise<Run> {
  const cpuBefore = cpuMicrosOf(subject.pids);
  const startMs = performance.now();
  await pipelined(updates, inFlight, (index) => subject.update(index));
  await subject.copied();
  const seconds = (performance.now() - startMs) / 1_000;
  const cpuMicros = (cpuMicrosOf(subject.pids) - cpuBefore) / updates;
  return { perSecond: updates / seconds, cpuMicros };
}

/** What these processes have used, by the clock ticks of Linux, of which a second has 100. */
export function cpuMicrosOf(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // The name of the program may have spaces in it, and stands in brackets.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    ticks += Number(fields[11]) + Number(fields[12]);
  }
  return ticks * 10_000;
}

async function sidecars(): Promise<Subject> {
  const cluster = await ProcessCluster.open();
  const nodes = [cluster.add("one"), cluster.add("two")];
  for (const node of nodes) await node.start();
  const client = await (nodes[0] as SidecarProcess).client();
  const stats = await Promise.all(nodes.map((node) => node.stats()));
  const seen = new Set<string>();
  return {
    name: "two sidecars",
    pids: stats.map(({ pid }) => pid),
    update: (index) => {
      const id = ids[index % ids.length] as string;
      if (seen.has(id)) return client.patch(id, { set: { value } });
      seen.add(id);
      return client.create(id, { value });
    },
    copied: () => cluster.converged(seen.size),
    close: () => cluster.close(),
  };
}

async function redisWithReplica(): Promise<Subject> {
  const port = await freeTcpPort();
  const master = await RedisProcess.start({ port });
  const replica = await RedisProcess.start({ replicaOf: port });
  const client = new Redis({ path: master.socket, enableAutoPipelining: true });
  await eventually(async () => (await client.wait(1, 100)) === 1, "the replica is there");
  return {
    name: "Redis with a replica",
    pids: [master.pid, replica.pid],
    update: (index) => client.set(ids[index % ids.length] as string, value, "EX", 1_800),
    copied: () => client.wait(1, 0),
    close: async () => {
      client.disconnect();
      await replica.close();
      await master.close();
    },
  };
}

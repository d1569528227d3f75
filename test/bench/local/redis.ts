import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { NodeProcess } from "../../support/processes/node-process.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { median, round, withSpread } from "../measure.ts";
import type { LoadRun, LoadTask } from "./local.ts";

const loadPath = fileURLToPath(new URL("./local-load.js", import.meta.url));
const clients = ["node-redis", "ioredis"];

export interface RedisOptions {
  readonly repeats: number;
  readonly requests: number;
}

interface RedisResult {
  readonly subject: string;
  readonly perSecond: number;
  /** The median of the ratios to Redis of runs that followed each other. */
  readonly ratio: number;
}

/** Asks one of the two servers, and returns how many requests a second it has answered. */
type Ask = () => Promise<number> | number;

/**
 * The socket for clients of Redis beside a real Redis: the same clients, sessions and commands, in
 * turns. Nothing is written to disk, and no peer takes what is written.
 *
 * Writes are slower than those of this Redis because a sidecar replicates them. It sends also while
 * it knows no peer, since peers confirm a write by the number of its datagram.
 */
export async function benchRedis(
  options: RedisOptions,
  print: (line: string) => void,
): Promise<RedisResult[]> {
  const missing = withoutRedis();
  if (missing !== false) {
    print(missing);
    return [];
  }
  const cluster = await ProcessCluster.open();
  const redis = await RedisProcess.start();
  const loads: NodeProcess[] = [];
  try {
    const ours = join(cluster.directory, "redis.sock");
    // The clients repeat their values, and their writes are to be real saves all the same.
    const settings = { SESSIONCAST_SESSIONS_DEFER_RENEWALS: "false" };
    await cluster.add("one", { ...settings, SESSIONCAST_LOCAL_REDIS_SOCKET: ours }).start();
    const results: RedisResult[] = [];
    for (const client of clients) {
      const both: NodeProcess[] = [];
      for (const socket of [ours, redis.socket]) {
        both.push((await NodeProcess.start(loadPath, [client, socket])).process);
      }
      loads.push(...both);
      for (const writes of [false, true]) {
        for (const inFlight of [1, 64, 256]) {
          const gets = inFlight === 1 ? Math.ceil(options.requests / 10) : options.requests;
          const task: LoadTask = { gets, inFlight, writes };
          const asks = both.map(
            (load) => async () => (await load.ask<LoadRun>(task)).getsPerSecond,
          );
          const subject = `${client}, ${writes ? "writes" : "reads"}, ${inFlight} in flight`;
          results.push(await compare(subject, asks as [Ask, Ask], options.repeats, print));
        }
      }
    }
    // Writes come first, so that reads find their keys.
    for (const command of ["set", "get"]) {
      for (const pipeline of [1, 16]) {
        const asks = [ours, redis.socket].map(
          (socket) => () => redisBenchmark(socket, command, pipeline, 5 * options.requests),
        );
        const subject = `redis-benchmark, ${command}, -P ${pipeline}`;
        results.push(await compare(subject, asks as [Ask, Ask], options.repeats, print));
      }
    }
    return results;
  } finally {
    await Promise.all(loads.map((load) => load.kill()));
    await redis.close();
    await cluster.close();
  }
}

/** The first run of each is not counted: code is not compiled yet. */
async function compare(
  subject: string,
  [ours, redis]: readonly [Ask, Ask],
  repeats: number,
  print: (line: string) => void,
): Promise<RedisResult> {
  const rates: number[] = [];
  const ratios: number[] = [];
  for (let repeat = 0; repeat <= repeats; repeat++) {
    const rate = await ours();
    const ratio = rate / (await redis());
    if (repeat === 0) continue;
    rates.push(rate);
    ratios.push(ratio);
  }
  print(`${subject.padEnd(36)}${withSpread(rates).padEnd(32)}${withSpread(ratios, 2)} of Redis`);
  return { subject, perSecond: Math.round(median(rates)), ratio: round(median(ratios), 2) };
}

function redisBenchmark(
  socket: string,
  command: string,
  pipeline: number,
  requests: number,
): number {
  const sizes = ["-d", "300", "-r", "10000", "-n", String(requests), "-P", String(pipeline)];
  const csv = execFileSync("redis-benchmark", ["-s", socket, "-t", command, ...sizes, "--csv"], {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "ignore"],
  });
  const [, rate = ""] = /^"[GS]ET","([\d.]+)"/m.exec(csv) ?? [];
  return Number(rate);
}

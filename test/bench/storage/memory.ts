import { createHash } from "node:crypto";
import { performance } from "node:perf_hooks";
import { Redis } from "ioredis";
import type { Client } from "../../../src/client/connect.ts";
import { ProcessCluster, type Stats } from "../../support/processes/sidecar-process.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";
import { pipelined, round } from "../measure.ts";

export interface MemoryOptions {
  readonly sessions: number;
}

export interface MemoryResult {
  readonly sessions: number;
  /** While the first tenth of the sessions was made, and the last. */
  readonly createsPerSecond: readonly [first: number, last: number];
  /** The growth of resident memory from the first tenth on, for each further session. */
  readonly bytesPerSession: number;
  /** The same of Redis; undefined: it is not installed. */
  readonly redisBytesPerSession: number | undefined;
  /** What the sidecar itself counts against `sessions.bytesMax`. */
  readonly countedBytesPerSession: number;
  /** The growth of resident memory for each session that was made and destroyed. */
  readonly bytesPerDestroyed: number;
  readonly eventLoopDelayMs: Stats["eventLoopDelayMs"];
  readonly longestRequestMs: number;
}

const value = "v".repeat(200);
const lifetime = { idleMs: 86_400_000 };

/** Notes how long a client waits at most. */
class Stopwatch {
  longestMs = 0;

  async time(request: Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    await request;
    this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
  }
}

/**
 * Sessions of one value of 200 bytes, made in one sidecar as fast as it takes them; then as many
 * are read at random, and a tenth more that were made for two seconds end. The same keys and values
 * go into a Redis. What both take before the first tenth is there does not count, since it is much
 * the same for any number of sessions.
 *
 * The process may keep more after many sessions have ended at once, since the allocator does not
 * return all of their memory.
 */
export async function benchMemory(
  { sessions }: MemoryOptions,
  print: (line: string) => void,
): Promise<MemoryResult[]> {
  const cluster = await ProcessCluster.open();
  try {
    const node = await cluster
      .add("one", { SESSIONCAST_SESSIONS_BYTES_MAX: String(sessions * 1_024 + 2 ** 28) })
      .start();
    const client = await node.client();
    const watch = new Stopwatch();
    const make = (index: number) =>
      watch.time(client.create(idOf(index), { value }, { ...lifetime, ack: "local" }));
    const tenth = sessions / 10;
    const firstRate = await rateOf(tenth, make);
    const early = await node.stats();
    await rateOf(sessions - 2 * tenth, (index) => make(tenth + index));
    const lastRate = await rateOf(tenth, (index) => make(sessions - tenth + index));
    const full = await node.stats();
    if (full.sessions.count !== sessions) throw new Error(`${full.sessions.count} are held`);
    await readAll(client, sessions, watch);
    await endSome(client, tenth, watch);
    const { eventLoopDelayMs } = await node.stats();
    const grown = full.memory.residentBytes - early.memory.residentBytes;
    const result = {
      sessions,
      createsPerSecond: [firstRate, lastRate] as const,
      bytesPerSession: Math.round(grown / (sessions - tenth)),
      redisBytesPerSession: await redisBytes(sessions, print),
      countedBytesPerSession: Math.round(full.sessions.bytes / sessions),
      bytesPerDestroyed: await bytesPerDestroyed(Math.min(sessions / 2, 500_000)),
      eventLoopDelayMs,
      longestRequestMs: round(watch.longestMs),
    };
    printResult(result, print);
    return [result];
  } finally {
    await cluster.close();
  }
}

async function rateOf(count: number, job: (index: number) => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await pipelined(count, 256, job);
  return Math.round(count / ((performance.now() - startMs) / 1_000));
}

async function readAll(client: Client, sessions: number, watch: Stopwatch): Promise<void> {
  // A prime makes the order one that no cache foresees.
  await pipelined(sessions, 64, (index) =>
    watch.time(client.get(idOf((index * 7_919) % sessions))),
  );
}

async function endSome(client: Client, count: number, watch: Stopwatch): Promise<void> {
  const before = await client.count();
  await pipelined(count, 256, (index) =>
    watch.time(client.create(`short-${index}`, { value }, { idleMs: 2_000, ack: "local" })),
  );
  await eventually(async () => {
    await watch.time(client.get(idOf(0)));
    return (await client.count()) === before;
  }, "the short ones end");
}

/** In a sidecar of its own, from the time on when its heap and its repair ring have their sizes. */
async function bytesPerDestroyed(count: number): Promise<number> {
  const cluster = await ProcessCluster.open();
  try {
    const node = await cluster.add("one").start();
    const client = await node.client();
    const residentAfter = async (first: number, more: number) => {
      await pipelined(more, 256, async (index) => {
        await client.create(idOf(first + index), { value }, { ...lifetime, ack: "local" });
        await client.destroy(idOf(first + index), { ack: "local" });
      });
      const { sessions, memory } = await node.stats();
      if (sessions.tombstones !== first + more) throw new Error("not all are remembered");
      return memory.residentBytes;
    };
    const early = await residentAfter(0, count / 2);
    return Math.round(((await residentAfter(count / 2, count)) - early) / count);
  } finally {
    await cluster.close();
  }
}

async function redisBytes(
  sessions: number,
  print: (line: string) => void,
): Promise<number | undefined> {
  const missing = withoutRedis();
  if (missing !== false) {
    print(missing);
    return undefined;
  }
  const server = await RedisProcess.start();
  const redis = new Redis(server.socket, { enableAutoPipelining: true });
  try {
    const make = (index: number) => redis.set(idOf(index), value, "EX", 86_400);
    const tenth = sessions / 10;
    await pipelined(tenth, 256, make);
    const early = await residentBytes(redis);
    await pipelined(sessions - tenth, 256, (index) => make(tenth + index));
    return Math.round(((await residentBytes(redis)) - early) / (sessions - tenth));
  } finally {
    redis.disconnect();
    await server.close();
  }
}

async function residentBytes(redis: Redis): Promise<number> {
  return Number(/used_memory_rss:(\d+)/.exec(await redis.info("memory"))?.[1]);
}

function printResult(result: MemoryResult, print: (line: string) => void): void {
  const { createsPerSecond, bytesPerSession, redisBytesPerSession, eventLoopDelayMs } = result;
  const [first, last] = createsPerSecond.map((rate) => rate.toLocaleString("en"));
  const { p50, p99, p999, max } = eventLoopDelayMs;
  print(`${result.sessions.toLocaleString("en")} sessions of 200 bytes in one sidecar`);
  print(`  creates/s                     ${first} at first, ${last} in the end`);
  print(`  resident bytes per session    ${bytesPerSession}`);
  if (redisBytesPerSession !== undefined) {
    const ratio = round(bytesPerSession / redisBytesPerSession, 2);
    print(`  of Redis                      ${redisBytesPerSession}, ratio ${ratio}`);
  }
  print(`  counted by sessions.bytesMax  ${result.countedBytesPerSession}`);
  print(`  per destroyed session         ${result.bytesPerDestroyed}`);
  print(`  delay of its event loop, ms   p50 ${p50}, p99 ${p99}, p99.9 ${p999}, max ${max}`);
  print(`  longest request, ms           ${result.longestRequestMs}`);
}

/** As express-session makes them, with the prefix of its store for Redis. */
function idOf(index: number): string {
  return `sess:${createHash("md5").update(String(index)).digest("hex")}`;
}

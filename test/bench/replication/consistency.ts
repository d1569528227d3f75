import { resolve } from "node:path";
import { Redis } from "ioredis";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { encodeCommand } from "../../support/redis/redis-replies.ts";
import { RedisSite, type SealedOptions } from "../../support/redis/redis-site.ts";
import { median, percentile, round, withSpread } from "../measure.ts";
import { type Load, RedisLoad, type Timing, type Wait } from "./redis-load.ts";

export interface ConsistencyOptions {
  readonly nodes: readonly number[];
  readonly pairs: number;
  readonly sliceMs: number;
  /** Another built checkout, with whose reads ours are compared. */
  readonly checkout: string | undefined;
}

interface ConsistencyResult {
  readonly nodes: number;
  readonly subject: string;
  readonly ours: number;
  readonly theirs: number;
  /** The median of the ratios of runs that followed each other. */
  readonly ratio: number;
}

type Shape = Omit<Load, "durationMs">;
type Side = (load: Load) => Promise<Timing>;
type Figure = "p50, ms" | "p99, ms" | "per second";
type Compare = (
  subject: string,
  figure: Figure,
  shape: Shape,
  sides: readonly [Side, Side],
) => Promise<void>;

const inFlight = 64;
const keys = 1_000;
const value = "x".repeat(300);
const commandsOf = (command: (key: number) => string[]) =>
  Array.from({ length: keys }, (_, key) => encodeCommand(command(key)));
const sets = commandsOf((key) => ["SET", `sess:${key}`, value, "EX", "1800"]);
const gets = commandsOf((key) => ["GET", `sess:${key}`]);
const increments = commandsOf((key) => ["INCR", `count:${key}`]);

const lone = (commands: Buffer[]): Shape => ({ commands, connections: 1, inFlightEach: 1 });
const batches = (commands: Buffer[]): Shape => ({
  commands,
  connections: 1,
  inFlightEach: inFlight,
});
const crowd = (commands: Buffer[]): Shape => ({ commands, connections: inFlight, inFlightEach: 1 });

/**
 * What it costs that sealed nodes are one store, through the Redis socket: beside a Redis that
 * waits for as many replicas, and beside nodes whose writes do not wait.
 *
 * All nodes share the cores, so larger clusters mostly show the wait for those. A client that waits
 * for its batch lets the writer and its peer work in turns, where unconfirmed writes keep both
 * busy.
 */
export async function benchConsistency(
  options: ConsistencyOptions,
  print: (line: string) => void,
): Promise<ConsistencyResult[]> {
  const missing = withoutRedis();
  if (missing !== false) {
    print(missing);
    return [];
  }
  const results: ConsistencyResult[] = [];
  for (const nodes of options.nodes) {
    print(`${`${nodes} nodes`.padEnd(64)}ours | the other | ratio`);
    const compare: Compare = async (name, figure, shape, sides) => {
      const subject = `${name}: ${figure}`;
      const { ours, theirs, ratios } = await inTurns(figure, shape, sides, options);
      const digits = figure === "per second" ? 0 : 3;
      const result = { nodes, subject, ours: round(ours, digits), theirs: round(theirs, digits) };
      print(`  ${subject.padEnd(62)}${result.ours} | ${result.theirs} | ${withSpread(ratios, 2)}`);
      results.push({ ...result, ratio: round(median(ratios), 2) });
    };
    const servers = new Servers(nodes);
    try {
      await measure(servers, compare, options.checkout);
    } finally {
      await servers.close();
    }
  }
  return results;
}

async function measure(
  servers: Servers,
  compare: Compare,
  checkout: string | undefined,
): Promise<void> {
  const site = await servers.sidecars();
  const path = await followerOf(site);
  const ours = await servers.load([path], "never");
  const local = await servers.sidecars({
    settings: { SESSIONCAST_LOCAL_REDIS_CONSISTENCY: "local" },
  });
  // The last WAIT keeps a run from leaving work for the next one.
  const unconfirmed = await servers.load([local.socketOf(0)], "at the end");
  const apps = [servers.app(path, "never"), servers.app(local.socketOf(0), "at the end")] as const;
  await compare("batches of 64 writes, to unconfirmed", "per second", batches(sets), [
    ours,
    unconfirmed,
  ]);
  await compare("writes of 64 clients, to unconfirmed", "per second", crowd(sets), [
    ours,
    unconfirmed,
  ]);
  await compare("ioredis with 64 in flight, to unconfirmed", "per second", batches(sets), apps);
  await local.close();
  const redis = await servers.redis();
  await compare("batches of 64 writes, to Redis", "per second", batches(sets), [ours, redis]);
  await compare("lone write, to Redis", "p50, ms", lone(sets), [ours, redis]);
  await compare("INCR of 64 clients, to Redis", "per second", crowd(increments), [ours, redis]);
  const everywhere = await servers.load(
    site.nodes.map((_, index) => site.socketOf(index)),
    "never",
  );
  await compare("the same on one key and all nodes", "per second", crowd(increments.slice(0, 1)), [
    everywhere,
    redis,
  ]);
  await compare("lone INCR, to Redis", "p50, ms", lone(increments), [ours, redis]);
  const lossy = await servers.sidecars({ loss: 0.01 });
  const losing = await servers.load([lossy.socketOf(0)], "never");
  await compare("lone write with 1 % loss, to none", "p99, ms", lone(sets), [losing, ours]);
  await lossy.close();
  if (checkout === undefined) return;
  const bins = site.nodes.map(() => resolve(checkout, "bin/sessioncast.js"));
  const other = await servers.load([(await servers.sidecars({ bins })).socketOf(0)], "never");
  await other({ ...batches(sets), inFlightEach: keys, durationMs: 500 });
  await compare("batches of 64 reads, to the checkout", "per second", batches(gets), [ours, other]);
  await compare("lone read, to the checkout", "p50, ms", lone(gets), [ours, other]);
}

/** The socket of a node that has to ask another for its leases, as most nodes do. */
async function followerOf(site: RedisSite): Promise<string> {
  const stats = await site.nodes[0]?.stats();
  return site.socketOf(stats?.leases?.coordinator === stats?.node ? 1 : 0);
}

/** The first third of the pairs is not counted: code is not compiled yet. */
async function inTurns(
  figure: Figure,
  shape: Shape,
  sides: readonly [Side, Side],
  { pairs, sliceMs }: ConsistencyOptions,
) {
  const load = { ...shape, durationMs: sliceMs };
  const all: (readonly [Timing, Timing])[] = [];
  while (all.length < 1.5 * pairs) all.push([await sides[0](load), await sides[1](load)]);
  const counted = all.slice(-pairs);
  const figureOf = (...runs: readonly Timing[]) =>
    figure === "per second"
      ? median(runs.map(({ perSecond }) => perSecond))
      : percentile(
          runs.flatMap(({ latenciesMs }) => latenciesMs),
          figure === "p50, ms" ? 0.5 : 0.99,
        );
  return {
    ours: figureOf(...counted.map(([ours]) => ours)),
    theirs: figureOf(...counted.map(([, theirs]) => theirs)),
    ratios: counted.map(([ours, theirs]) => figureOf(ours) / figureOf(theirs)),
  };
}

/** Clusters of one size, and the clients of each. */
class Servers {
  readonly #nodes: number;
  readonly #open: { close(): unknown }[] = [];

  constructor(nodes: number) {
    this.#nodes = nodes;
  }

  async sidecars(options: SealedOptions = {}): Promise<RedisSite> {
    // The writes repeat their values, and are to be real saves all the same.
    const ours = { SESSIONCAST_SESSIONS_DEFER_RENEWALS: "false" };
    const settings = { ...(options.bins === undefined && ours), ...options.settings };
    return this.#keep(await RedisSite.sealed(this.#nodes, { ...options, settings }));
  }

  /** An app with ioredis, in which each caller makes its next write when it has its reply. */
  app(path: string, wait: Exclude<Wait, "always">): Side {
    const client = new Redis({ path }).on("error", () => {});
    this.#keep({ close: () => client.disconnect() });
    return async ({ inFlightEach, durationMs }) => {
      const beganMs = performance.now();
      let writes = 0;
      const call = async () => {
        while (performance.now() < beganMs + durationMs) {
          await client.set(`sess:${writes++ % keys}`, value, "EX", 1_800);
        }
      };
      await Promise.all(Array.from({ length: inFlightEach }, call));
      if (wait === "at the end") await client.wait(this.#nodes - 1, 0);
      return { perSecond: (1_000 * writes) / (performance.now() - beganMs), latenciesMs: [] };
    };
  }

  async redis(): Promise<Side> {
    const port = await freeTcpPort();
    const master = this.#keep(await RedisProcess.start({ port }));
    const admin = this.#keep(await RedisClient.connect(master.socket));
    await admin.ask("CONFIG", "SET", "repl-diskless-sync-delay", "0");
    for (let count = 1; count < this.#nodes; count++) {
      this.#keep(await RedisProcess.start({ replicaOf: port }));
    }
    await admin.ask("WAIT", String(this.#nodes - 1), "0");
    return await this.load([master.socket], "always");
  }

  async load(paths: readonly string[], wait: Wait): Promise<Side> {
    const clients = this.#keep(await RedisLoad.open(paths, inFlight, this.#nodes - 1));
    return (load) => clients.run(load, wait);
  }

  async close(): Promise<void> {
    for (const each of this.#open.reverse()) await each.close();
  }

  #keep<T extends { close(): unknown }>(opened: T): T {
    this.#open.push(opened);
    return opened;
  }
}

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { Redis } from "ioredis";
import { pack } from "msgpackr";
import { storageKeyOf } from "../../../src/backing/key-chain.ts";
import { KeyNames, RecordSealer } from "../../../src/backing/record-seal.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { Client } from "../../../src/client/connect.ts";
import { readKeyFile } from "../../../src/keys/key-file.ts";
import { stampTimeOf } from "../../../src/session/stamp.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";
import { median, percentile, pipelined, withSpread } from "../measure.ts";

export interface BackingOptions {
  /** The numbers of sessions at which memory is measured. All else is measured at the last. */
  readonly sizes: readonly number[];
  readonly roomBytes: number;
  /** So many sessions of each size are made by clients. The others are put into the engine. */
  readonly logins: number;
  /** So many sessions are in use, and fit the room. */
  readonly hot: number;
  readonly pairs: number;
  readonly sliceMs: number;
}

type Print = (line: string) => void;
type Job = (client: Client, index: number) => Promise<unknown>;

const cart = randomBytes(200).toString("base64");
const inFlight = 192;
const dayMs = 86_400_000;
const prng = new Prng(1);
const idOf = (index: number) => `session-${String(index).padStart(16, "0")}`;

/** Draws below `count` by Zipf's law with exponent 1: each tenfold range of ranks is as likely. */
function skewed(count: number): number {
  return Math.floor((count + 1) ** prng.fraction()) - 1;
}

/** Three sealed sidecars, and a client of each. */
class Site {
  readonly cluster: ProcessCluster;
  readonly nodes: readonly SidecarProcess[];
  #clients: Client[] = [];

  constructor(cluster: ProcessCluster, roomBytes: number, url: string) {
    const settings = {
      SESSIONCAST_BACKING_URL: url,
      SESSIONCAST_SESSIONS_BYTES_MAX: `${roomBytes}`,
    };
    this.cluster = cluster;
    this.nodes = ["a", "b", "c"].map((name) => cluster.add(name, settings));
  }

  async start(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.start()));
    this.#clients = await Promise.all(this.nodes.map((node) => node.client()));
    const hasMet = async (node: SidecarProcess) =>
      (await node.stats()).peers.filter(({ phase }) => phase === "ready").length === 2;
    for (const node of this.nodes) await eventually(() => hasMet(node), "the nodes meet");
  }

  /** Runs the job for each index, on one node after the other. */
  each(first: number, end: number, job: Job, atOnce = inFlight): Promise<void> {
    return pipelined(end - first, atOnce, (at) => job(this.#clients[at % 3] as Client, first + at));
  }

  fill(first: number, end: number): Promise<void> {
    const options = { idleMs: dayMs, ack: "all" } as const;
    const create: Job = (client, index) => client.create(idOf(index), { index, cart }, options);
    return this.each(first, end, create, 2 * inFlight);
  }

  /** Jobs a second. Resolves when all of them are stored. */
  async rate(ms: number, job: Job): Promise<number> {
    const startMs = performance.now();
    let count = 0;
    await this.each(0, inFlight, async (client) => {
      while (performance.now() < startMs + ms) await job(client, count++);
    });
    const tookMs = performance.now() - startMs;
    await this.stored();
    return (1_000 * count) / tookMs;
  }

  async stored(): Promise<void> {
    const isStored = async (node: SidecarProcess) => !(await node.stats()).backing?.unstored;
    for (const node of this.nodes) await eventually(() => isStored(node), "all is stored");
  }
}

async function check(client: Client, index: number): Promise<void> {
  const session = await client.get<{ index: number }>(idOf(index));
  if (session?.attributes.index !== index) throw new Error(`session ${index} is lost`);
}

/**
 * Far more sessions than three sidecars have room for, beside three that hold only those in use.
 *
 * To open, merge and seal a record, bridge and engine need about as much CPU as the three sidecars
 * need for a write. A miss passes between processes six times, and a GET of Redis twice.
 */
export async function benchBacking(options: BackingOptions, print: Print): Promise<unknown[]> {
  const reason = withoutRedis();
  if (reason) {
    print(reason);
    return [];
  }
  const port = await freeTcpPort();
  const engine = await RedisProcess.start({ port });
  const redis = new Redis(port, "127.0.0.1");
  const backed = new Site(
    await ProcessCluster.sealed(),
    options.roomBytes,
    `redis://127.0.0.1:${port}`,
  );
  const plain = new Site(await ProcessCluster.sealed(), options.roomBytes, "");
  try {
    await backed.start();
    const results: unknown[] = [];
    let filled = 0;
    for (const size of options.sizes) {
      const first = Math.max(filled, size - options.logins);
      await preload(redis, backed.cluster, filled, first);
      // Memory settles only when the cache has been turned over.
      if (filled === 0) await backed.each(0, Math.min(first, 6 * options.logins), check);
      results.push(await grow(backed, first, size, print));
      filled = size;
    }
    const [, used] = /used_memory:(\d+)/.exec(await redis.info("memory")) ?? [];
    print(`the engine takes ${Math.round(Number(used) / filled)} bytes a session`);
    results.push(await timeMisses(backed, redis, filled, options, print));
    await plain.start();
    // A store keeps its order of use only when it is half full, so both get many sessions.
    await plain.fill(0, 2 * options.hot);
    results.push(await compareRates(backed, plain, options, print));
    await plain.cluster.close();
    await verify(backed, redis, options, print);
    return results;
  } finally {
    redis.disconnect();
    await Promise.all([backed.cluster.close(), plain.cluster.close(), engine.close()]);
  }
}

/** Stores sessions as a bridge would. Logins of so many would take a quarter of an hour. */
async function preload(redis: Redis, cluster: ProcessCluster, first: number, end: number) {
  const { identity, use } = readKeyFile(join(cluster.directory, "cluster.key"));
  const names = new KeyNames(cluster.name, identity);
  const sealer = new RecordSealer(storageKeyOf(use));
  const packer = deltaCodec.packer();
  const stamp = { time: stampTimeOf(Date.now() - 60_000), tag: 1 };
  const life = { stamp, alive: true, absoluteDeadlineMs: 0 };
  const expiry = { stamp, idleMs: dayMs, idleDeadlineMs: Date.now() + dayMs };
  const attribute = (name: string, value: unknown) => ({
    name,
    stamp,
    value: pack(value).toString("latin1"),
  });
  const ofCart = attribute("cart", cart);
  const script = "for at, key in ipairs(KEYS) do redis.call('SET', key, ARGV[at], 'EX', 86400) end";
  await pipelined(Math.ceil((end - first) / 1_000), 2, (batch) => {
    const from = first + 1_000 * batch;
    const [keys, values]: [string[], Buffer[]] = [[], []];
    for (let index = from; index < Math.min(end, from + 1_000); index++) {
      const [id, attributes] = [idOf(index), [attribute("index", index), ofCart]];
      const key = names.record(id);
      packer.add({ id, life, floor: stamp, attributes, expiry }, Number.POSITIVE_INFINITY);
      keys.push(key);
      values.push(sealer.seal(key, packer.take()));
    }
    return redis.eval(script, keys.length, ...keys, ...values);
  });
}

/** Adds sessions, uses them, and reads the memory of the sidecars. */
async function grow(site: Site, first: number, size: number, print: Print) {
  const startMs = performance.now();
  await site.fill(first, size);
  const loginsPerSecond = Math.round((1_000 * (size - first)) / (performance.now() - startMs));
  await site.stored();
  await site.each(0, 2 * (size - first), (client) => check(client, skewed(size)));
  const all = await Promise.all(site.nodes.map((node) => node.stats()));
  const resident = all.map(({ memory }) => memory.residentBytes / 2 ** 20);
  const ofBridge = all.map(({ backing }) => (backing?.bridgeResidentBytes ?? 0) / 2 ** 20);
  print(
    `${size} sessions, ${loginsPerSecond} new ones a second: a sidecar holds ${all[0]?.sessions.count}` +
      ` and has ${withSpread(resident)} MiB, its bridge ${withSpread(ofBridge)} MiB`,
  );
  return { size, loginsPerSecond, residentMiB: median(resident) };
}

/** One read at a time, of sessions that no sidecar holds, in turns with plain GETs. */
async function timeMisses(
  site: Site,
  redis: Redis,
  size: number,
  options: BackingOptions,
  print: Print,
) {
  const node = site.nodes[0] as SidecarProcess;
  const client = await node.client();
  const missCount = async () => (await node.stats()).backing?.misses ?? 0;
  const missesBefore = await missCount();
  await redis.set("direct", cart);
  const count = Math.min(1_000, size / 100);
  // The sessions just before the last logins were put into the engine, and have hardly been read.
  let next = Math.max(0, size - options.logins - options.pairs * count);
  const timed = async (run: () => Promise<unknown>) => {
    const times: number[] = [];
    for (let left = count; left > 0; left--) {
      const startMs = performance.now();
      await run();
      times.push(1_000 * (performance.now() - startMs));
    }
    return percentile(times, 0.5);
  };
  const [misses, gets]: [number[], number[]] = [[], []];
  for (let pair = 0; pair < options.pairs; pair++) {
    misses.push(await timed(() => check(client, next++)));
    gets.push(await timed(() => redis.get("direct")));
  }
  print(`${(await missCount()) - missesBefore} of ${options.pairs * count} reads missed memory`);
  const ratios = misses.map((micros, at) => micros / (gets[at] as number));
  print(
    `a miss takes ${withSpread(misses)} µs, a GET ${withSpread(gets)} µs: ${withSpread(ratios, 1)} times`,
  );
  return { missMicros: median(misses), getMicros: median(gets) };
}

async function compareRates(backed: Site, plain: Site, options: BackingOptions, print: Print) {
  const { hot } = options;
  const jobs: Record<string, Job> = {
    "cached reads": (client) => check(client, skewed(hot)),
    writes: (client, turn) => client.patch(idOf(skewed(hot)), { set: { turn }, ack: "all" }),
  };
  for (let pass = 0; pass < 3; pass++) {
    for (const site of [backed, plain])
      await site.each(0, hot, (client, at) => check(client, (at + pass) % hot));
  }
  const results: Record<string, number> = {};
  for (const [name, job] of Object.entries(jobs)) {
    // Reads differ little, which takes many pairs to see. Writes need several rounds of saves.
    const [pairs, sliceMs] =
      name === "writes"
        ? [options.pairs, 3 * options.sliceMs]
        : [8 * options.pairs, options.sliceMs / 4];
    const [ours, theirs]: [number[], number[]] = [[], []];
    for (const site of [backed, plain]) await site.rate(sliceMs, job);
    for (let pair = 0; pair < pairs; pair++) {
      ours.push(await backed.rate(sliceMs, job));
      theirs.push(await plain.rate(sliceMs, job));
    }
    const ratios = ours.map((rate, at) => rate / (theirs[at] as number));
    print(
      `${name} a second: ${withSpread(ours)}, without it ${withSpread(theirs)}: ${withSpread(ratios, 2)}`,
    );
    results[name] = median(ratios);
  }
  return results;
}

/** Replaces all sidecars by an empty one, and reads the sessions that clients have made. */
async function verify(site: Site, redis: Redis, { sizes, logins }: BackingOptions, print: Print) {
  await Promise.all(site.nodes.map((node) => node.kill("SIGKILL")));
  const client = await (await (site.nodes[0] as SidecarProcess).start()).client();
  for (const size of sizes) {
    await pipelined(Math.min(size, logins), 2 * inFlight, (at) => check(client, size - 1 - at));
  }
  let lost = Math.max(...sizes);
  for await (const records of redis.scanStream({ match: "sc:*:r:*", count: 10_000 })) {
    lost -= records.length;
  }
  print(
    `after all sidecars were killed, a new one finds every login, and the engine lacks ${lost} sessions`,
  );
  if (lost !== 0) process.exitCode = 1;
}

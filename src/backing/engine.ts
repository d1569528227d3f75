import { createHash } from "node:crypto";
import { Cluster, Redis, type RedisOptions } from "ioredis";
import type { EngineAddress, Host } from "./engine-address.ts";
import { limits } from "./limits.ts";

export interface EngineOptions extends EngineAddress {
  readonly password: string | undefined;
  /** The certificates of the authorities to trust, in place of the system's. */
  readonly ca: string | undefined;
}

/** A value replaces one that begins with `expected`; empty: there must be none. */
export interface Swap {
  readonly key: string;
  readonly expected: Buffer;
  readonly value: Buffer;
  /** 0: it stays. */
  readonly ttlMs: number;
}

/** Undefined stands for a key whose node has not answered. */
type Each<T> = (T | undefined)[];

const swapScript = `
local done = {}
for at, key in ipairs(KEYS) do
  local expected, value, ttl = ARGV[3 * at - 2], ARGV[3 * at - 1], ARGV[3 * at]
  done[at] = redis.call('GETRANGE', key, 0, math.max(0, #expected - 1)) == expected and 1 or 0
  if done[at] == 1 and ttl == '0' then redis.call('SET', key, value)
  elseif done[at] == 1 then redis.call('SET', key, value, 'PX', ttl) end
end
return done`;

/** The arguments are a member, its end, and the present time. The set ends with its last member. */
const indexScript = `
local key, score = KEYS[1], redis.call('ZSCORE', KEYS[1], ARGV[1])
if not score or tonumber(score) < tonumber(ARGV[2]) then redis.call('ZADD', key, ARGV[2], ARGV[1]) end
redis.call('ZREMRANGEBYSCORE', key, 0, ARGV[3])
local last = redis.call('ZRANGE', key, -1, -1, 'WITHSCORES')[2]
if last then redis.call('PEXPIRE', key, string.format('%.0f', last - ARGV[3])) end`;

interface Scripts {
  swapRecords(count: number, keysAndArguments: (string | Buffer | number)[]): Promise<number[]>;
  indexRecord(key: string, member: string, endMs: number, nowMs: number): Promise<unknown>;
}

/** A Redis or Valkey: one server, the master that Sentinels name, or a cluster. */
export class Engine {
  readonly client: (Redis | Cluster) & Scripts;
  /** Why the last connection has failed. The errors of commands do not say that. */
  lastError: unknown;

  private constructor(client: Redis | Cluster) {
    client.defineCommand("swapRecords", { lua: swapScript });
    client.defineCommand("indexRecord", { lua: indexScript, numberOfKeys: 1 });
    client.on("error", this.#note);
    this.client = client as Engine["client"];
  }

  /** Rejects with the reason why none of the hosts has answered. */
  static async connect(options: EngineOptions): Promise<Engine> {
    const { hosts, master, username, password, database } = options;
    const first = hosts[0] as Host;
    if (master !== undefined) {
      const { tls } = optionsOf(options, first);
      const sentinel = {
        ...{ sentinels: [...hosts], name: master, db: database, failoverDetector: true },
        ...{ sentinelCommandTimeout: limits.bridgeCommandMsMax, sentinelRetryStrategy: () => null },
        ...(username && { sentinelUsername: username }),
        ...(password && { sentinelPassword: password }),
        ...(tls && { sentinelTLS: tls, enableTLSForSentinelMode: true }),
      };
      return await Engine.#open(new Redis({ ...optionsOf(options, first), ...sentinel }));
    }
    let cause: unknown;
    for (const host of hosts) {
      try {
        return await Engine.#at(host, options);
      } catch (error) {
        cause ??= error;
      }
    }
    throw cause;
  }

  static async #at(host: Host, options: EngineOptions): Promise<Engine> {
    const common = optionsOf(options, host);
    const single = await Engine.#open(new Redis({ ...common, ...host }));
    try {
      if (!/^cluster_enabled:1/m.test(await single.client.info("cluster"))) {
        if (options.database > 0) await single.client.select(options.database);
        return single;
      }
      if (options.database > 0) throw new Error("a cluster has no database but 0");
    } catch (error) {
      single.close();
      throw error;
    }
    single.close();
    const { enableOfflineQueue, retryStrategy, ...redisOptions } = common;
    const cluster = new Cluster([...options.hosts], {
      // Slots that are served stay usable while others are not.
      ...{ redisOptions, lazyConnect: true, enableReadyCheck: false },
      slotsRefreshInterval: limits.bridgeCommandMsMax,
      clusterRetryStrategy: () => null,
      // Certificates are for names.
      dnsLookup: (name, done) => done(null, name),
    });
    return await Engine.#open(cluster);
  }

  static async #open(client: Redis | Cluster): Promise<Engine> {
    const engine = new Engine(client);
    try {
      // The promise of a cluster may never settle.
      const isConnected = client.connect().then(() => true);
      if (await within(limits.bridgeConnectMsMax, isConnected)) return engine;
      throw new Error("no connection in time");
    } catch (error) {
      engine.close();
      throw engine.lastError ?? error;
    }
  }

  close(): void {
    this.client.disconnect();
  }

  /** Null: there is no such key. One silent node of a cluster does not hold up the others' keys. */
  get(keys: readonly string[], timeoutMs: number): Promise<Each<Buffer | null>> {
    const { client } = this;
    if (keys.length === 0) return Promise.resolve([]);
    if (!client.isCluster) return client.mgetBuffer([...keys]);
    return this.#each(keys, timeoutMs, (key) => client.getBuffer(key));
  }

  /** Returns for each whether it was done. A refusal leaves the rest of a save to succeed. */
  async swap(swaps: readonly Swap[]): Promise<Each<number>> {
    const run = (some: readonly Swap[]) => {
      const values = some.flatMap(({ expected, value, ttlMs }) => [expected, value, ttlMs]);
      return this.client.swapRecords(some.length, [...some.map(({ key }) => key), ...values]);
    };
    if (swaps.length === 0) return [];
    if (!this.client.isCluster) return (await run(swaps).catch(this.#note)) ?? [];
    return await this.#each(swaps, limits.bridgeCommandMsMax, async (one) => (await run([one]))[0]);
  }

  /** Adds a record to the index of its owner, and returns whether that was done. */
  async index(key: string, member: string, endMs: number, nowMs: number): Promise<boolean> {
    const isDone = this.client.indexRecord(key, member, endMs, nowMs).then(() => true);
    return (await isDone.catch(this.#note)) === true;
  }

  /** The servers that hold keys, and a name that changes when cursors of theirs become invalid. */
  async primaries(): Promise<{ nodes: Redis[]; layout: string }> {
    const { client } = this;
    if (client instanceof Redis) {
      const [run = ""] = /^run_id:.*/m.exec(await client.info("server")) ?? [];
      return { nodes: [client], layout: shortHash(run) };
    }
    const slots = (await client.cluster("SLOTS")).sort(([one], [two]) => one - two);
    const owners = slots.map(([first, , owner]) => [first, owner?.[2]]);
    const known = new Map(client.nodes().map((node) => [addressOf(node), node]));
    const addresses = new Set(slots.map(([, , owner]) => `${owner?.[0]}:${owner?.[1]}`));
    const nodes = [...addresses].map((address) => known.get(address));
    if (!nodes.every((node) => node !== undefined)) throw new Error("the cluster is changing");
    return { nodes, layout: shortHash(owners.join()) };
  }

  readonly #note = (error: unknown): undefined => {
    this.lastError = error;
  };

  /** Runs one command for each item, and sends those for one node in one write. */
  async #each<I, T>(
    items: readonly I[],
    timeoutMs: number,
    run: (item: I) => Promise<T>,
  ): Promise<Each<T>> {
    const results: Each<T> = items.map(() => undefined);
    const streams = (this.client as Cluster).nodes("master").map(({ stream }) => stream);
    for (const stream of streams) stream?.cork();
    const all = items.map(async (item, at) => {
      results[at] = await run(item);
    });
    for (const stream of streams) stream?.uncork();
    const settled = await within(timeoutMs, Promise.allSettled(all));
    for (const one of settled ?? []) if (one.status === "rejected") this.lastError = one.reason;
    return [...results];
  }
}

/** Undefined: the time was over first. */
function within<T>(timeoutMs: number, promise: Promise<T>): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<undefined>((resolve) => {
    timer = setTimeout(resolve, timeoutMs, undefined);
  });
  return Promise.race([promise, timeout]).finally(() => clearTimeout(timer));
}

function optionsOf({ username, password, hasTls, ca }: EngineOptions, { host }: Host) {
  // Hosted services need the name in the handshake (SNI), which Node does not send by itself.
  const servername = /^[\d.]+$|:/.test(host) ? {} : { servername: host };
  return {
    ...(username && { username }),
    ...(password && { password }),
    ...(hasTls && { tls: { ...servername, ...(ca && { ca }) } }),
    protocol: 2,
    lazyConnect: true,
    connectionName: "sessioncast",
    connectTimeout: limits.bridgeCommandMsMax,
    commandTimeout: limits.bridgeCommandMsMax,
    // The sidecar repeats what has failed, and the bridge connects anew.
    enableOfflineQueue: false,
    retryStrategy: () => null,
  } satisfies RedisOptions;
}

function addressOf({ options }: Redis): string {
  return `${options.host}:${options.port}`;
}

function shortHash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 8);
}

/** Users with large sessions, and bystanders with small ones, as PHP serves them behind round robin. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import type { RedisSite } from "./redis-site.ts";

export interface Tally {
  /** How long each page or save took. */
  readonly timesMs: number[];
  /** The errors, and each answer that lacked the previous save. */
  readonly faults: string[];
}

export const newPhpKey = () => `PHPREDIS_SESSION:${randomBytes(16).toString("hex")}`;

/** Runs commands on a connection of their own, which is never opened again. */
async function connected<T>(path: string, use: (redis: Redis) => Promise<T>): Promise<T> {
  const options = { retryStrategy: () => null, enableReadyCheck: false, disableClientInfo: true };
  const redis = new Redis({ path, protocol: 2, ...options }).on("error", () => {});
  try {
    return await use(redis);
  } finally {
    redis.disconnect();
  }
}

/** Starts one bystander for each node. The result stops them, and tells what they have met. */
export function startBystanders(site: RedisSite): () => Promise<Tally> {
  const tally: Tally = { timesMs: [], faults: [] };
  let isOver = false;
  const browse = async (first: number) => {
    const key = newPhpKey();
    let saved: string | null | undefined = null;
    for (let page = first; !isOver; page++) {
      const startMs = performance.now();
      await connected(site.socketOf(page % site.nodes.length), async (redis) => {
        const [lock, value] = [`${key}_LOCK`, `page ${page}`];
        while ((await redis.set(lock, `app|${page}`, "EX", 30, "NX")) === null) await sleep(20);
        const found = await redis.get(key);
        if (saved !== undefined && found !== saved) tally.faults.push(`stale: ${found}, ${saved}`);
        saved = undefined;
        await redis.setex(key, 1_440, value);
        saved = value;
        await redis.del(lock);
      }).catch((error) => tally.faults.push(String(error)));
      tally.timesMs.push(performance.now() - startMs);
      await sleep(50);
    }
  };
  const loops = site.nodes.map((_, index) => browse(index));
  return async () => {
    isOver = true;
    await Promise.all(loops);
    return tally;
  };
}

/** Lets users save this value at once, each on the node that `nodeOf` names, and read it back on the next one. */
export async function saveAndReadBack(
  site: RedisSite,
  keys: readonly string[],
  value: Buffer,
  nodeOf = (_user: number) => 0,
): Promise<Tally> {
  const tally: Tally = { timesMs: [], faults: [] };
  const visit = async (key: string, node: number) => {
    const startMs = performance.now();
    await connected(site.socketOf(node), (redis) => redis.setex(key, 1_440, value));
    tally.timesMs.push(performance.now() - startMs);
    const next = site.socketOf((node + 1) % site.nodes.length);
    const found = await connected(next, (redis) => redis.getBuffer(key));
    if (!found?.equals(value)) tally.faults.push(`read back ${found?.length ?? "no"} bytes`);
  };
  await Promise.all(
    keys.map((key, user) =>
      visit(key, nodeOf(user)).catch((error) => tally.faults.push(String(error))),
    ),
  );
  return tally;
}

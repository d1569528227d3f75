/** The commands that one page sends to its session store. Run as a program, it times them. */
import { randomBytes } from "node:crypto";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { median, pipelined } from "../measure.ts";

export type Page = (redis: Redis, user: number) => Promise<unknown>;

const ttlSeconds = 1_800;
const content = randomBytes(1_024).toString("hex");
const idOf = (user: number) => String(user).padStart(32, content);
const phpKey = (user: number) => `PHPREDIS_SESSION:${idOf(user)}`;
const springKey = (user: number) => `spring:session:sessions:${idOf(user)}`;
const save: Page = (redis, user) =>
  redis.setex(phpKey(user), ttlSeconds, performance.now() + content);
const read: Page = (redis, user) => redis.get(phpKey(user));

export const pages: Readonly<Record<string, Page>> = {
  read,
  renewal: async (redis, user) => {
    await read(redis, user);
    await redis.expire(phpKey(user), ttlSeconds);
  },
  "unchanged save": async (redis, user) =>
    redis.setex(phpKey(user), ttlSeconds, String(await read(redis, user))),
  Spring: async (redis, user) => {
    const key = springKey(user);
    await redis.hgetall(key);
    await redis.exists(key);
    await redis.hmset(key, "lastAccessedTime", Date.now());
    await redis.pexpireat(key, Date.now() + 1_000 * ttlSeconds);
  },
  save: async (redis, user) => {
    await read(redis, user);
    await save(redis, user);
  },
  "save under a lock": async (redis, user) => {
    const lock = `${phpKey(user)}_LOCK`;
    await redis.set(lock, "mine", "EX", 30, "NX");
    await read(redis, user);
    await redis.get(lock);
    await save(redis, user);
    await redis.del(lock);
  },
};

/** Logs the users in, and runs each kind of page so often that its code is compiled. */
export async function warmUp(clients: readonly Redis[], users: number, count: number) {
  const each = (times: number, page: Page) =>
    pipelined(times, 8, (at) => page(clients[at % clients.length] as Redis, at % users));
  await each(users, async (redis, user) => {
    const times = { creationTime: Date.now(), lastAccessedTime: Date.now() };
    await redis.hmset(springKey(user), { ...times, maxInactiveInterval: ttlSeconds, content });
    await save(redis, user);
  });
  for (const page of Object.values(pages).reverse()) await each(count, page);
}

export interface Timing {
  readonly stores: readonly ({ path: string } | { host: string; port: number })[];
  readonly users: number;
  readonly warmUpPages: number;
}

/** Returns the median time of each kind of page on each store, which take turns page by page. */
async function time({ stores, users, warmUpPages }: Timing): Promise<Record<string, number[]>> {
  const clients = stores.map((store) => new Redis(store));
  for (const client of clients) await warmUp([client], users, warmUpPages);
  const medians: Record<string, number[]> = {};
  for (const [kind, page] of Object.entries(pages)) {
    const times = clients.map((): number[] => []);
    for (let user = 0; user < users; user++) {
      for (const [at, client] of clients.entries()) {
        const beganMs = performance.now();
        await page(client, user);
        times[at]?.push(performance.now() - beganMs);
      }
    }
    medians[kind] = times.map(median);
  }
  for (const client of clients) client.disconnect();
  return medians;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  process.stdout.write(JSON.stringify(await time(JSON.parse(process.argv[2] ?? ""))));
}

/** The commands that one page sends to its session store. Run as a program, it times them. */
import { createHash, randomBytes } from "node:crypto";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { median, pipelined } from "../measure.ts";

export type Page = (redis: Redis, user: number) => Promise<unknown>;

const ttlSeconds = 1_800;
const content = randomBytes(1_024).toString("hex");
const idOf = (user: number) => String(user).padStart(32, content);
const phpKey = (user: number) => `PHPREDIS_SESSION:${idOf(user)}`;
const springKey = (user: number) => `spring:session:sessions:${idOf(user)}`;
const tomcatKey = (user: number) => `redisson:tomcat_session:${idOf(user)}`;
const save: Page = (redis, user) =>
  redis.setex(phpKey(user), ttlSeconds, performance.now() + content);
const read: Page = (redis, user) => redis.get(phpKey(user));
const renewal: Page = async (redis, user) => {
  await read(redis, user);
  await redis.expire(phpKey(user), ttlSeconds);
};
const readAndSave: Page = async (redis, user) => {
  await read(redis, user);
  await save(redis, user);
};

const unlockScript =
  'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';
/** This runs the same command as Redisson's script does. */
const renewScript =
  "local done = 0 for _, key in ipairs(KEYS) do done = math.max(done, redis.call('pexpire', key, ARGV[1])) end return done";
const shaOf = (script: string) => createHash("sha1").update(script).digest("hex");
const [unlockSha, renewSha] = [shaOf(unlockScript), shaOf(renewScript)];

/** phpredis sends these commands around a page, with the settings of the manual. */
function locked(page: Page): Page {
  return async (redis, user) => {
    const lock = `${phpKey(user)}_LOCK`;
    await redis.exists(phpKey(user));
    await redis.set(lock, "mine", "EX", 30, "NX");
    await page(redis, user);
    await redis.evalsha(unlockSha, 1, lock, "mine");
  };
}

/** Redisson 3.50 sends these commands for a page that reads one attribute. */
const tomcatView: Page = async (redis, user) => {
  const key = tomcatKey(user);
  for (let step = 0; step < 5; step++) {
    const thisTime = ["session:thisAccessedTime", Date.now()];
    if (step === 3) await redis.hget(key, "content");
    if (step === 1) await redis.hset(key, ...thisTime);
    else await redis.hmset(key, ...thisTime, "session:lastAccessedTime", Date.now());
    await redis.evalsha(renewSha, 1, key, 1_000 * (ttlSeconds + 60), "");
  }
};

export const pages: Readonly<Record<string, Page>> = {
  read,
  renewal,
  "unchanged save": async (redis, user) =>
    redis.setex(phpKey(user), ttlSeconds, String(await read(redis, user))),
  Spring: async (redis, user) => {
    const key = springKey(user);
    await redis.hgetall(key);
    await redis.exists(key);
    await redis.hmset(key, "lastAccessedTime", Date.now());
    await redis.pexpireat(key, Date.now() + 1_000 * ttlSeconds);
  },
  Tomcat: tomcatView,
  save: readAndSave,
  "view under a lock": locked(renewal),
  "save under a lock": locked(readAndSave),
};

/** Logs the users in, and runs each kind of page so often that its code is compiled. */
export async function warmUp(clients: readonly Redis[], users: number, count: number) {
  const each = (times: number, page: Page) =>
    pipelined(times, 8, (at) => page(clients[at % clients.length] as Redis, at % users));
  for (const client of clients) {
    for (const script of [unlockScript, renewScript]) await client.script("LOAD", script);
  }
  await each(users, async (redis, user) => {
    const times = { creationTime: Date.now(), lastAccessedTime: Date.now() };
    await redis.hmset(springKey(user), { ...times, maxInactiveInterval: ttlSeconds, content });
    await redis.hmset(tomcatKey(user), { content });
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

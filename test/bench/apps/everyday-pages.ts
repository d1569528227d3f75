/** The commands that one page sends to its session store. Run as a program, it times them. */
import { createHash, randomBytes } from "node:crypto";
import { fileURLToPath } from "node:url";
import { Redis } from "ioredis";
import { chosen, median, percentile, pipelined } from "../measure.ts";

export type Page = (redis: Redis, user: number) => Promise<unknown>;

export const ttlSeconds = 1_800;
export const content = randomBytes(1_024).toString("hex");
const idOf = (user: number) => String(user).padStart(32, "fadedcab");
export const phpKey = (user: number) => `PHPREDIS_SESSION:${idOf(user)}`;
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

export const unlockScript =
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

const unchanged: Page = async (redis, user) =>
  redis.setex(phpKey(user), ttlSeconds, String(await read(redis, user)));

const springView: Page = async (redis, user) => {
  const key = springKey(user);
  await redis.hgetall(key);
  await redis.exists(key);
  await redis.hmset(key, "lastAccessedTime", Date.now());
  await redis.pexpireat(key, Date.now() + 1_000 * ttlSeconds);
};

/** The rows of the tables, by their names for `--rows`. */
export const pages: Readonly<Record<string, { title: string; page: Page }>> = {
  read: { title: "read", page: read },
  renewal: { title: "read and `EXPIRE`", page: renewal },
  unchanged: { title: "read and an unchanged `SET`", page: unchanged },
  spring: { title: "Spring, only `lastAccessedTime` changes", page: springView },
  tomcat: { title: "Tomcat, a view", page: tomcatView },
  save: { title: "read and save", page: readAndSave },
  "locked-view": { title: "PHP, a view under its session lock", page: locked(renewal) },
  "locked-save": { title: "PHP, a save under its session lock", page: locked(readAndSave) },
};

export interface Load {
  readonly rows: readonly string[] | undefined;
  /** Each user has a session of PHP, of Spring and of Tomcat. */
  readonly users: number;
  /** Idle sessions fill the store up to this number. */
  readonly sessions: number;
  readonly warmUpMs: number;
}

/** Logs the users in, and then runs all kinds of pages in turn, so that V8 optimises their code. */
export async function warmUp(clients: readonly Redis[], { rows, users, sessions, warmUpMs }: Load) {
  const each = (count: number, inFlight: number, page: Page) =>
    pipelined(count, inFlight, (at) => page(clients[at % clients.length] as Redis, at));
  for (const client of clients) {
    for (const script of [unlockScript, renewScript]) await client.script("LOAD", script);
  }
  const endMs = performance.now() + warmUpMs;
  await each(Math.max(users, sessions - 2 * users), 8, save);
  await each(users, 8, async (redis, user) => {
    const times = { creationTime: Date.now(), lastAccessedTime: Date.now() };
    await redis.hmset(springKey(user), { ...times, maxInactiveInterval: ttlSeconds, content });
    await redis.hmset(tomcatKey(user), { content });
  });
  do {
    // More requests in flight would warm up the code for batches, which is not what is measured.
    for (const [, { page }] of chosen(pages, rows).reverse()) await each(users, 2, page);
  } while (performance.now() < endMs);
}

export interface Timing extends Load {
  /** The first is the sidecar. */
  readonly stores: readonly ({ path: string } | { host: string; port: number })[];
  readonly samples: number;
}

/** For each kind of page, the times in ms on each store. */
export type Latencies = Record<string, { p50: number; p99: number }[]>;

/** The stores take turns page by page. */
async function time(clients: readonly Redis[], { rows, users, samples }: Timing) {
  const latencies: Latencies = {};
  for (const [kind, { page }] of chosen(pages, rows)) {
    const times = clients.map((): number[] => []);
    for (let sample = 0; sample < samples; sample++) {
      for (const [at, client] of clients.entries()) {
        const beganMs = performance.now();
        await page(client, sample % users);
        times[at]?.push(performance.now() - beganMs);
      }
    }
    latencies[kind] = times.map((ms) => ({ p50: median(ms), p99: percentile(ms, 0.99) }));
  }
  return latencies;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const timing: Timing = JSON.parse(process.argv[2] ?? "");
  const clients = timing.stores.map((store) => new Redis(store));
  await warmUp(clients.slice(1), { ...timing, warmUpMs: 0 });
  await warmUp(clients.slice(0, 1), timing);
  process.on("message", async () => process.send?.(await time(clients, timing)));
  process.send?.("warm");
}

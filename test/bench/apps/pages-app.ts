import { randomBytes } from "node:crypto";
import { Redis } from "ioredis";
import { percentile, pipelined } from "../measure.ts";
import { type Library, libraries } from "./pages-libraries.ts";
import { contentOf } from "./pages-sessions.ts";

/** Where the app of `pages.ts` keeps its sessions. It runs as a process on a host of the lab. */
export interface AppSettings {
  readonly redis: { readonly path: string } | { readonly host: string; readonly port: number };
}

export interface Logins {
  readonly library: string;
  readonly bytes: number;
  readonly sessions: number;
}

export interface Visits {
  /** One of so many pages changes its session. */
  readonly savesEvery: number;
  readonly inFlight: number;
  readonly durationMs: number;
}

export interface Served {
  readonly pages: number;
  readonly elapsedMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

interface User {
  readonly id: string;
  readonly library: Library;
  views: number;
}

const settings: AppSettings = JSON.parse(process.argv[2] ?? "");
const redis = new Redis({ ...settings.redis, enableAutoPipelining: true });
let users: User[] = [];
let served = 0;

/** The users of the last logins log out, so that memory holds one kind of session at a time. */
async function logIn({ library: name, bytes, sessions }: Logins): Promise<void> {
  const make = libraries[name];
  if (make === undefined) throw new Error(`there is no library "${name}"`);
  await pipelined(users.length, 64, (index) => redis.del(users[index]?.id ?? ""));
  const kinds = Array.from({ length: 16 }, (_, seed) => make(contentOf(bytes, seed), redis));
  users = Array.from({ length: sessions }, (_, index) => ({
    id: `${kinds[0]?.prefix ?? "sess:"}${randomBytes(16).toString("hex")}`,
    library: kinds[index % kinds.length] as Library,
    views: 0,
  }));
  await pipelined(sessions, 16, (index) => {
    const user = users[index] as User;
    return user.library.login(user.id, changeOf(user));
  });
}

function changeOf(user: User) {
  return { views: ++user.views, seen: Math.floor(Date.now() / 1_000) + user.views };
}

async function visit({ savesEvery, inFlight, durationMs }: Visits): Promise<Served> {
  const latenciesMs: number[] = [];
  const beganMs = performance.now();
  const visitor = async () => {
    for (let atMs = beganMs; atMs < beganMs + durationMs;) {
      const index = served++;
      const user = users[index % users.length] as User;
      // Each round through the users, others of them save.
      const saves = (index + Math.floor(index / users.length)) % savesEvery === 0;
      await user.library.page(user.id, saves ? changeOf(user) : undefined);
      const nowMs = performance.now();
      latenciesMs.push(nowMs - atMs);
      atMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: inFlight }, visitor));
  return {
    elapsedMs: performance.now() - beganMs,
    pages: latenciesMs.length,
    p50Ms: percentile(latenciesMs, 0.5),
    p99Ms: percentile(latenciesMs, 0.99),
  };
}

process.on("disconnect", () => process.exit());
process.on("message", async (order: Logins | Visits) => {
  process.send?.("library" in order ? ((await logIn(order)) ?? {}) : await visit(order));
});
process.send?.({});

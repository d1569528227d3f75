/** Whole apps move from Redis to sidecars and back, by the steps of migrating-from-redis.md. */
import { strict as assert } from "node:assert";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import type { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { binPath, ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { AppSite, type Server, unlessWanted, type Way } from "./app-site.ts";
import { preparePhp, startPhp } from "./php-app.ts";
import { logIn, prepareSpring, startSpring, submit } from "./spring-app.ts";
import { Visitor } from "./visitor.ts";

interface Shop {
  readonly way: Way;
  prepare(): string | undefined;
  start(site: AppSite, server: Server): Promise<number>;
  logIn(port: number, name: string): Promise<Visitor>;
  logOut(visitor: Visitor): Promise<unknown>;
  /** Puts an item into the cart, and returns the user and the number of items, as in "ada 2". */
  add(visitor: Visitor): Promise<string | number>;
  isLoggedOut(visitor: Visitor): Promise<boolean>;
  /** How many sessions of a user the app finds, if it can look them up. */
  sessionsOf?(visitor: Visitor, name: string): Promise<string | number>;
}

const php: Shop = {
  way: "socket",
  prepare: preparePhp,
  start: (site, server) => startPhp(site, server, "socket"),
  logIn: async (port, name) => {
    const visitor = new Visitor([port]);
    await visitor.read(`/?login=${name}`);
    return visitor;
  },
  logOut: (visitor) => visitor.read("/?logout"),
  add: (visitor) => visitor.read("/?add"),
  isLoggedOut: async (visitor) => (await visitor.read("/")) === "nobody 0",
};

const spring: Shop = {
  way: "port",
  prepare: prepareSpring,
  start: (site, server) => startSpring(site, server),
  logIn: (port, name) => logIn([port], name),
  logOut: (visitor) => submit(visitor, "/logout"),
  add: async (visitor) => `${await visitor.read("/me")} ${await visitor.read("/add")}`,
  isLoggedOut: async (visitor) => (await visitor.read("/me")) === 302,
};

const indexedSpring: Shop = {
  ...spring,
  start: (site, server) => startSpring(site, server, "indexed"),
  sessionsOf: (visitor, name) => visitor.read(`/open/sessions?user=${name}`),
};

/** The users of a shop, with what it has to remember of each. */
class Users {
  readonly #shop: Shop;
  readonly #all: { name: string; jar: CookieJar; items: number; isOut: boolean }[] = [];

  constructor(shop: Shop) {
    this.#shop = shop;
  }

  /** Users come, shop and leave on one server. Those who have left still show their old cookie. */
  async visit(port: number): Promise<void> {
    const shop = this.#shop;
    for (let more = 0; more < 3; more++) {
      const name = `user-${this.#all.length}`;
      const { jar } = await shop.logIn(port, name);
      this.#all.push({ name, jar, items: 0, isOut: false });
    }
    for (const user of this.#all) {
      const { name, jar, isOut } = user;
      const visitor = new Visitor([port], isOut ? jar.copy() : jar);
      if (isOut) assert(await shop.isLoggedOut(visitor), `${name} stays logged out`);
      else assert.equal(await shop.add(visitor), `${name} ${++user.items}`);
      if (shop.sessionsOf) assert.equal(await shop.sessionsOf(visitor, name), isOut ? "0" : "1");
    }
    const leaving = this.#all.filter(({ isOut }) => !isOut)[1];
    assert(leaving !== undefined);
    await shop.logOut(new Visitor([port], leaving.jar.copy()));
    leaving.isOut = true;
  }
}

/** Runs the page's command for a direction and a way. It rejects unless the exit code is 0. */
async function runMove(direction: string, way: Way, redis: AppSite, ours: AppSite): Promise<void> {
  const [old, own] = [redis.servers[0] as Server, ours.servers[0] as Server];
  const page = readFileSync("config/manual/migrating-from-redis.md", "utf8");
  // The URL must follow at once, because the page shows `import --check` first.
  const line = new RegExp(`sessioncast (${direction} redis:.*)`).exec(page)?.[1] ?? "";
  const sidecar = way === "socket" ? own.socket : `redis://127.0.0.1:${own.port}`;
  const words = line
    .replace("redis.internal:6379", `127.0.0.1:${old.port}`)
    .replace("/run/sessioncast/redis.sock", sidecar)
    .split(" ");
  if (way === "port") words.push("--password-file", join(old.home, "redis-password"));
  const env = { SESSIONCAST_LOCAL_REDIS_PASSWORD_FILE: join(own.home, "redis-password") };
  await promisify(execFile)(process.execPath, [binPath, ...words], { env });
}

async function moveInAndBack(shop: Shop, redis: AppSite, ours: AppSite): Promise<void> {
  const users = new Users(shop);
  const start = (site: AppSite, on: number) => shop.start(site, site.servers[on] as Server);
  const ports = await Promise.all([start(redis, 0), start(redis, 1)]);
  const visit = async () => {
    for (const port of ports) await users.visit(port);
  };
  const move = async (from: AppSite, to: AppSite) => {
    const copy = () => runMove(to === ours ? "import" : "export", shop.way, redis, ours);
    await copy();
    await visit();
    for (const on of ports.keys()) await from.stopApp(from.servers[on] as Server);
    await copy();
    for (const on of ports.keys()) ports[on] = await start(to, on);
    await visit();
  };
  await visit();
  for (let round = 0; round < 2; round++) {
    await move(redis, ours);
    await move(ours, redis);
  }
}

for (const [name, shop] of [
  ["PHP", php],
  ["Spring Boot", spring],
  ["Spring Boot, indexed", indexedSpring],
] as const) {
  const skip = unlessWanted || withoutRedis();
  test(`${name} moves in and back, twice`, { skip }, async (t) => {
    const missing = shop.prepare();
    if (missing !== undefined) return t.skip(missing);
    const redis = new AppSite(await ProcessCluster.sealed(), true, shop.way);
    const ours = new AppSite(await ProcessCluster.sealed(), false, shop.way);
    t.after(() => Promise.all([redis.close(), ours.close()]));
    try {
      await Promise.all([redis.open(), ours.open()]);
      await moveInAndBack(shop, redis, ours);
      await ours.assertNothingRefused();
    } catch (error) {
      t.diagnostic(`${redis.logs}\n${ours.logs}`);
      throw error;
    }
  });
}

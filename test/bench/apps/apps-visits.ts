/** A program that starts the shops of the whole-app tests on each store, and times their pages. */
import { strict as assert } from "node:assert";
import { join } from "node:path";
import { startNginx } from "../../cluster/redis-apps/app-nginx.ts";
import { AppSite, type Server } from "../../cluster/redis-apps/app-site.ts";
import { startPhp } from "../../cluster/redis-apps/php-app.ts";
import { logIn, startSpring } from "../../cluster/redis-apps/spring-app.ts";
import { inParallel, Visitor } from "../../cluster/redis-apps/visitor.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { median } from "../measure.ts";

export interface Visits {
  /** The stores' addresses. All listen on the port of the manual. */
  readonly stores: readonly string[];
  readonly password: string;
  readonly visitors: number;
}

interface Shop {
  /** Returns the port of its nginx. */
  start(site: Site, server: Server): Promise<number>;
  logIn(port: number, user: string): Promise<Visitor>;
  readonly paths: { readonly view: string; readonly save: string };
}

const { stores, password, visitors }: Visits = JSON.parse(process.argv[2] ?? "");
const warmUpViews = 20;
const rounds = 3;

/** Gives each server the settings of the manual, with the address of its own store. */
class Site extends AppSite {
  override readonly password = password;
  hasLocks = true;

  override snippet(server: Server, page: string, text: string): string {
    // A site on Redis has no such script, and all stores get the same requests.
    const plain = super.snippet(server, page, text).replace(/^auto_prepend_file.*/m, "");
    const address = /(?<=redis\.host=)127\.0\.0\.1|127\.0\.0\.1(?=:6379)/;
    const own = plain.replace(address, `${stores[server.index]}`);
    return this.hasLocks ? own : own.replace("locking_enabled = 1", "locking_enabled = 0");
  }
}

const php = (hasLocks: boolean): Shop => ({
  start: (site, server) => startPhp(Object.assign(site, { hasLocks }), server, "port"),
  logIn: async (port, user) => {
    const visitor = new Visitor([port]);
    await visitor.read(`/?login=${user}`);
    return visitor;
  },
  paths: { view: "/", save: "/?add" },
});

const shops: Record<string, Shop> = {
  "Spring Boot": {
    start: async (site, server) =>
      startNginx(site, server, `proxy_pass http://127.0.0.1:${await startSpring(site, server)};`),
    logIn: (port, user) => logIn([port], user),
    paths: { view: "/me", save: "/add" },
  },
  "php-fpm": php(false),
  "php-fpm with locks": php(true),
};

/** Returns the median time of a page for each store. The stores take turns page by page. */
async function time(crowds: readonly Visitor[][], path: string): Promise<number[]> {
  const times = crowds.map((): number[] => []);
  for (let turn = 0; turn < rounds * visitors; turn++) {
    for (const [store, crowd] of crowds.entries()) {
      const beganMs = performance.now();
      assert.equal((await crowd[turn % visitors]?.visit(path))?.status, 200);
      times[store]?.push(performance.now() - beganMs);
    }
  }
  return times.map(median);
}

async function logInAll(shop: Shop, port: number): Promise<Visitor[]> {
  const crowd: Visitor[] = [];
  await inParallel(Array.from({ length: visitors }), async (_, user) => {
    const visitor = await shop.logIn(port, `user-${user}`);
    await visitor.read(shop.paths.save);
    for (let view = 0; view < warmUpViews; view++) await visitor.read(shop.paths.view);
    crowd.push(visitor);
  });
  return crowd;
}

const medians: Record<string, number[]> = {};
for (const [name, shop] of Object.entries(shops)) {
  const site = new Site(await ProcessCluster.open(), false, "port");
  await site.gate.open();
  try {
    const crowds = stores.map(async (_, index) => {
      const home = join(site.cluster.directory, `server-${index}`);
      return logInAll(shop, await shop.start(site, { index, socket: "", port: 6_379, home }));
    });
    const all = await Promise.all(crowds);
    for (const [page, path] of Object.entries(shop.paths)) {
      medians[`${name}, ${page}`] = await time(all, path);
    }
  } finally {
    await site.close();
  }
}
process.stdout.write(JSON.stringify(medians));

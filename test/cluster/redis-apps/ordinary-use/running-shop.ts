import { strict as assert } from "node:assert";
import { CookieJar } from "../../../support/frameworks/cookie-jar.ts";
import type { AppSite, Server } from "../app-site.ts";
import type { Shop } from "../shops/shop.ts";
import { Visitor } from "../visitor.ts";

export const shippedNginx = "config/nginx-round-robin.conf";
export const plainNginx = "test/cluster/redis-apps/ordinary-use/plain-nginx.conf";

export interface Stack extends Shop {
  /** The status of a page whose sidecar does not answer. */
  readonly failure: 500 | 503;
  /** The requests of one user take turns. */
  readonly locks?: true;
  /** How many requests its usual server runs at once by default, if that is fewer than five. */
  readonly workers?: 1;
  /** The page `/cache` puts 2 MB into the framework's cache. */
  readonly caches?: true;
  /** Its library refuses a request whose session id has changed meanwhile, as its guide says. */
  readonly refusesOldId?: boolean;
  /** Its shortest idle timeout, if that is more than a few seconds. */
  readonly idleSeconds?: number;
  /** Its library accepts a session for this long after the idle timeout, also with Redis. */
  readonly lateExpirySeconds?: number;
  /** The path of another app in the same app server. */
  readonly neighbour?: string;
}

export interface RunningShop {
  readonly site: AppSite;
  readonly stack: Stack;
  /** Those of the app servers. */
  readonly ports: number[];
  /** The port that browsers use, which is that of the balancer. */
  readonly front: number;
  readonly bystander: Bystander;
}

/** A user who has nothing to do with a step, and must not notice it. */
export class Bystander {
  readonly #jar = new CookieJar();

  async logIn(port: number): Promise<this> {
    assert.equal(await new Visitor([port], this.#jar).read("/login?user=eve"), "eve");
    return this;
  }

  async isServedBy(ports: readonly number[]): Promise<void> {
    const pages = await new Visitor(ports, this.#jar).readOnAll("/me");
    assert.deepEqual(new Set(pages), new Set(["eve"]), "the bystander's pages");
  }
}

/** Returns a server with a directory for another app. */
export function beside({ servers }: AppSite, index: number, name: string): Server {
  const server = servers[index] as Server;
  return { ...server, home: `${server.home}-${name}` };
}

export async function logIn(ports: readonly number[]): Promise<Visitor> {
  const visitor = new Visitor(ports);
  assert.equal(await visitor.read("/login?user=ada"), "ada");
  return visitor;
}

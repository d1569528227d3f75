import { strict as assert } from "node:assert";
import type { AppSite } from "../app-site.ts";
import type { Shop } from "../shops/shop.ts";
import { Visitor } from "../visitor.ts";

export interface Stack extends Shop {
  /** The status of a page whose sidecar does not answer. */
  readonly failure: 500 | 503;
  /** The requests of one user take turns. */
  readonly locks?: true;
  /** The page `/cache` puts 2 MB into the framework's cache. */
  readonly caches?: true;
  /** Its library refuses a request whose session id has changed meanwhile, as its guide says. */
  readonly refusesOldId?: boolean;
  /** The path of another app in the same app server. */
  readonly neighbour?: string;
}

export interface RunningShop {
  readonly site: AppSite;
  readonly stack: Stack;
  /** Those of the app servers. */
  readonly ports: readonly number[];
  /** The port that browsers use: that of the balancer, if there is one. */
  readonly front: number;
}

export async function logIn(ports: readonly number[]): Promise<Visitor> {
  const visitor = new Visitor(ports);
  assert.equal(await visitor.read("/login?user=ada"), "ada");
  return visitor;
}

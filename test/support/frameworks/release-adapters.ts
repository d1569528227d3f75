/** The stores of an earlier release, for the test site of an app that has not been upgraded. */
import { join } from "node:path";
import { buildRelease } from "../processes/old-release.ts";

export interface Adapters {
  readonly express: typeof import("../../../src/adapters/express.ts");
  readonly fastify: typeof import("../../../src/adapters/fastify.ts");
  readonly koa: typeof import("../../../src/adapters/koa.ts");
  readonly web: typeof import("../../../src/adapters/web.ts");
  readonly hono: typeof import("../../../src/adapters/hono.ts");
  readonly reactRouter: typeof import("../../../src/adapters/react-router.ts");
  readonly unstorage: typeof import("../../../src/adapters/unstorage.ts");
  readonly betterAuth: typeof import("../../../src/adapters/better-auth.ts");
}

export async function adaptersOf(commit: string): Promise<Adapters> {
  const load = (name: string) => import(join(buildRelease(commit), `dist/src/adapters/${name}.js`));
  return {
    express: await load("express"),
    fastify: await load("fastify"),
    koa: await load("koa"),
    web: await load("web"),
    hono: await load("hono"),
    reactRouter: await load("react-router"),
    unstorage: await load("unstorage"),
    betterAuth: await load("better-auth"),
  };
}

import type { TestContext } from "node:test";
import {
  type RedisServer,
  type RedisServerOptions,
  startRedisServer,
} from "../../../src/local/redis/server/redis-server.ts";
import { ownerAndGroup } from "../../../src/local/socket/socket-access.ts";
import { socketPathFor } from "../client/local-server.ts";
import { LoneReplica, startWallMs } from "../replica/lone-replica.ts";
import { type LoneService, loneService } from "../replica/lone-service.ts";

export interface ServedRedis {
  readonly server: RedisServer;
  readonly lone: LoneReplica;
  /** Fetches wait until the test ends them. */
  readonly service: LoneService;
}

/** The Redis protocol over one replica, whose clock goes like the machine's. */
export async function serveRedis(
  t: TestContext,
  options: Partial<RedisServerOptions> = {},
): Promise<ServedRedis> {
  const lone = new LoneReplica();
  lone.aheadMs = Date.now() - startWallMs;
  lone.settle();
  const begunMs = performance.now() - lone.nowMs;
  Object.defineProperty(lone, "nowMs", { get: () => performance.now() - begunMs });
  const service = loneService(lone);
  const server = await startRedisServer({
    path: socketPathFor(t),
    service,
    access: ownerAndGroup,
    ...options,
  });
  t.after(() => server.close());
  return { server, lone, service };
}

import type { TestContext } from "node:test";
import type { ReplicaOptions } from "../../../src/core/replica.ts";
import { type LocalServer, startServer } from "../../../src/local/native/server.ts";
import { originOf } from "../../../src/local/redis/sessions/record-origins.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { socketPathFor } from "../client/local-server.ts";
import { limits } from "../limits.ts";
import { VirtualCluster, type VirtualNode } from "../virtual-cluster.ts";
import { serviceOf } from "./lone-service.ts";

/** The service of the local sockets on a virtual node. `onWake` hears that it has work to do. */
export function virtualService(
  cluster: VirtualCluster,
  node: VirtualNode,
  onWake = () => {},
): SessionService {
  const { replica, driver } = node;
  // The timers of a server are real, and may fire after its node was killed.
  const now = () => (node.running ? node.now : cluster.now);
  const wake = (areWrites: boolean) => void (driver.wake(areWrites) && onWake());
  return serviceOf({ replica, now, wake: () => wake(false), wakeForWrites: () => wake(true) });
}

/**
 * Two real replicas with real sockets, in virtual time that `Date` follows. It passes by `pass`, and
 * by one round trip after each write.
 */
export async function virtualSidecars(t: TestContext, replica: Partial<ReplicaOptions> = {}) {
  const cluster = new VirtualCluster({
    seed: 1,
    nodes: 2,
    replica: { originOf, ...replica },
  });
  cluster.startAll();
  cluster.advance(3_000 + limits.cautionMs);
  t.mock.timers.enable({ apis: ["Date"], now: cluster.now.wallMs });
  const pass = (ms: number) => {
    cluster.advance(ms);
    t.mock.timers.tick(ms);
  };
  const sockets: string[] = [];
  const servers: LocalServer[] = [];
  for (const node of cluster.nodes) {
    const service = virtualService(cluster, node, () => void setImmediate(pass, 2));
    const path = socketPathFor(t);
    const server = await startServer({ path, service });
    t.after(() => server.close());
    sockets.push(path);
    servers.push(server);
  }
  return { sockets, servers, pass, cluster };
}

import { type ServiceHost, sessionService } from "../../../src/daemon/session-service.ts";
import type { SessionService } from "../../../src/local/service.ts";
import type { NodeDriver } from "../../support/replica/node-driver.ts";
import type { SimNode } from "./sim-node.ts";

function notSimulated(): never {
  throw new Error("the simulator has no operators");
}

/** The service of the local sockets on a simulated node. */
export function nodeService(node: SimNode, driver: NodeDriver): SessionService {
  const host: ServiceHost = {
    replica: driver.replica,
    now: () => node.look(),
    wake: () => driver.wake(),
    wakeForWrites: () => driver.wake(true),
  };
  const about = {
    hello: notSimulated,
    stats: notSimulated,
    reloadKeys: notSimulated,
    exportState: notSimulated,
    importState: notSimulated,
    call: notSimulated,
    observe: notSimulated,
  };
  return sessionService(host, about, { beginBatch: () => {}, now: host.now });
}

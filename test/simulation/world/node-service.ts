import type { Replica } from "../../../src/core/replica.ts";
import { type ServiceHost, sessionService } from "../../../src/daemon/session-service.ts";
import type { SessionService } from "../../../src/local/service.ts";
import type { SimNode } from "./sim-node.ts";

function notSimulated(): never {
  throw new Error("the simulator has no operators");
}

/** The service of the local sockets, with a simulated node in place of the driver. */
export function nodeService(
  node: SimNode,
  replica: Replica,
  later: (run: () => void) => void,
): SessionService {
  let isWoken = false;
  let areWrites = true;
  const wakeForWrites = () => {
    if (isWoken) return;
    isWoken = true;
    later(() => {
      const wereWrites = areWrites;
      [isWoken, areWrites] = [false, true];
      node.wake(wereWrites);
    });
  };
  const wake = () => {
    areWrites = false;
    wakeForWrites();
  };
  const host: ServiceHost = { replica, now: () => node.look(), wake, wakeForWrites };
  const teller = { observe: notSimulated, tell: notSimulated };
  const about = {
    hello: notSimulated,
    stats: notSimulated,
    reloadKeys: notSimulated,
    exportState: notSimulated,
    importState: notSimulated,
    preload: notSimulated,
    peerWarnings: notSimulated,
    survey: notSimulated,
    logRemoval: notSimulated,
  };
  return sessionService(host, teller, about, { beginBatch: () => {}, now: host.now });
}

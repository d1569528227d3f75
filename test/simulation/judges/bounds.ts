import { limits } from "../../../src/protocol/limits.ts";
import { stampWallMs } from "../../../src/session/stamp.ts";
import { checkReplica } from "../../support/replica/held.ts";
import type { SimNode } from "../world/sim-node.ts";
import { hold } from "./violation.ts";

/** Everything that a node buffers, within its limit: held after every turn of every node. */
export function checkBounds(node: SimNode): void {
  const { life } = node;
  if (life === undefined) return;
  checkReplica(life.replica, node.capacity, (what, value, max) => below(node, what, value, max));
}

/**
 * No hybrid clock is ever dragged further than it may be. Whole milliseconds: a stamp has counted
 * beyond its own when many were issued in one.
 */
export function checkClock(node: SimNode, wallMs: number): void {
  const { life } = node;
  if (life === undefined) return;
  const aheadMs = stampWallMs(life.replica.clockTime) - wallMs;
  const fact = () => `${node.label} is ${aheadMs} ms ahead of its own time`;
  hold(aheadMs <= limits.clockDriftMsMax + 1, "clocks-are-not-dragged", fact);
}

/** One boot is up at an address: a start of a node replaces the one before. */
export function checkAddresses({ life, label }: SimNode): void {
  const addresses: string[] = [];
  for (const { state, address } of life?.replica.peers.all() ?? []) {
    if (state !== "up") continue;
    const fact = () => `${label} has ${address} up twice`;
    hold(!addresses.includes(address), "one-start-at-an-address", fact);
    addresses.push(address);
  }
}

function below(node: SimNode, what: string, value: number, max: number): void {
  hold(value >= 0 && value <= max, "buffers-are-bounded", () => {
    return `${node.label} has ${value} ${what}, ${max} at most`;
  });
}

import { limits } from "../../support/limits.ts";
import { hold } from "./violation.ts";

const windowMs = 5_000;
/** Besides heartbeats, idle nodes exchange member lists and check paths now and then. */
const slack = 1.2;

/**
 * Some time after the last fault, nodes that get no requests receive little more than heartbeats. A
 * peer may be watched for as long as it counts as slow.
 */
export function demandIdleTraffic(
  running: readonly { readonly arrived: number }[],
  pass: (ms: number) => void,
  isBacked = false,
): void {
  const arrived = () => running.reduce((sum, each) => sum + each.arrived, 0);
  // Each notice about the backing store is acknowledged.
  const perMs = 1 / limits.heartbeatMs + (isBacked ? 2 / limits.backingNoticeMs : 0);
  const needed = running.length * (running.length - 1) * windowMs * perMs;
  for (let passedMs = 0; running.length > 1; passedMs += windowMs) {
    const before = arrived();
    pass(windowMs);
    const excess = (arrived() - before) / needed;
    if (excess <= slack) return;
    const fact = () => `${excess.toFixed(2)} times the traffic of an idle cluster`;
    hold(passedMs < limits.holdMsMax, "idle-is-quiet", fact);
  }
}

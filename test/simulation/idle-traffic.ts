import { limits } from "../support/limits.ts";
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
): void {
  const arrived = () => running.reduce((sum, each) => sum + each.arrived, 0);
  const heartbeats = (running.length * (running.length - 1) * windowMs) / limits.heartbeatMs;
  for (let passedMs = 0; running.length > 1; passedMs += windowMs) {
    const before = arrived();
    pass(windowMs);
    const excess = (arrived() - before) / heartbeats;
    if (excess <= slack) return;
    const fact = () => `${excess.toFixed(2)} times the heartbeats`;
    hold(passedMs < limits.holdMsMax, "idle-is-quiet", fact);
  }
}

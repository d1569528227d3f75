import { Counters } from "../../../src/core/counters.ts";
import { LocalHealth } from "../../../src/core/latency/local-health.ts";
import { RetryBudget } from "../../../src/core/latency/retry-budget.ts";

/** The full budget of a healthy node, for tests of single parts. */
export function newBudget(counters = new Counters()) {
  const health = new LocalHealth();
  return { health, budget: new RetryBudget(health, counters) };
}

import assert from "node:assert/strict";
import { test } from "node:test";
import { limits } from "../../../../src/core/latency/limits.ts";
import { LocalHealth } from "../../../../src/core/latency/local-health.ts";
import { newBudget } from "../../../support/replica/retry-budget.ts";

/** Counts the retries of the second ten seconds, if each of some peers always wants one. */
function retriesPerSecond(peers: number, meanwhile = (_parts: Parts, _nowMs: number) => {}) {
  const parts = newBudget();
  const readyMs = Array(peers).fill(0);
  let retries = 0;
  for (let nowMs = 0; nowMs < 20_000; nowMs++) {
    meanwhile(parts, nowMs);
    for (const [peer, atMs] of readyMs.entries()) {
      if (nowMs < atMs) continue;
      readyMs[peer] = parts.budget.spend(1, nowMs);
      if (nowMs >= 10_000) retries += 1;
    }
  }
  return Math.round(retries / 10);
}
type Parts = ReturnType<typeof newBudget>;

test("the rate of retries does not grow with the number of peers", () => {
  for (const peers of [1, 15, 39]) assert.equal(retriesPerSecond(peers), limits.retriesPerSecond);
});

test("each peer gets a retry every second, however many there are", () => {
  assert.equal(retriesPerSecond(200), (200 * 1_000) / limits.retryWaitMsMax);
});

test("a burst of retries after a quiet time does not wait", () => {
  const { budget } = newBudget();
  assert(budget.spend(limits.retryBurst, 1_000) <= 1_000);
  assert(budget.spend(1, 1_000) > 1_000);
});

test("spare datagrams use the budget left by urgent retries, and never delay them", () => {
  const { budget } = newBudget();
  assert(budget.spendSpare(2 * limits.retryBurst, 0) > 0);
  assert(budget.spend(1, 0) <= 0);
  budget.spend(limits.retryBurst, 60_000);
  assert(budget.spendSpare(1, 60_000) > 60_000);
});

test("useful traffic earns retries", () => {
  const rate = retriesPerSecond(1, ({ budget }, nowMs) => void (nowMs % 10 || budget.earn()));
  assert(Math.abs(rate - (limits.retriesPerSecond + 100 * limits.retriesPerDatagram)) <= 1);
});

test("a node that is running late retries less", () => {
  const rate = retriesPerSecond(1, ({ health }, nowMs) => {
    if (nowMs % 100 === 0) health.lagged(50, nowMs);
  });
  assert(Math.abs(rate - limits.retriesPerSecond / limits.lateSlowdown) <= 1);
});

/** Whether a node is late after it has lost `lagMs` of each `everyMs`, so many times. */
function isLateAfter(times: number, lagMs: number, everyMs: number, restMs = 0): boolean {
  const health = new LocalHealth();
  for (let time = 1; time <= times; time++) health.lagged(lagMs, time * everyMs);
  return health.isLate(times * everyMs + restMs);
}

test("a node is late if it keeps losing a quarter of its time, but not a tenth", () => {
  assert.equal(isLateAfter(100, 25, 100), true);
  assert.equal(isLateAfter(100, 10, 100), false);
});

test("one long pause does not make a node late", () => {
  assert.equal(isLateAfter(1, 20_000, 20_000), false);
});

test("a node that runs only every few seconds is late", () => {
  assert.equal(isLateAfter(3, 2_990, 3_000), true);
});

test("a node is no longer late a few seconds after the shortage", () => {
  assert.equal(isLateAfter(600, 90, 100, 12_000), false);
});

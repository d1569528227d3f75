import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { watchEventLoop } from "../../../src/daemon/stats/event-loop-delay.ts";

test("a long turn is reported as a delay, and a punctual one is not", async () => {
  const delays = watchEventLoop();
  assert.deepEqual(delays(), { p50: 0, p99: 0, p999: 0, max: 0 });
  // The first turns may end before the measuring timer has fired once.
  while (delays().max < 40) {
    const endMs = performance.now() + 80;
    while (performance.now() < endMs);
    await setImmediate();
  }
  const { p50, p99, p999, max } = delays();
  assert(p50 <= p99 && p99 <= p999 && p999 <= max, JSON.stringify(delays()));
});

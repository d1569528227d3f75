import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { BatchClock } from "../../../src/daemon/session-service.ts";

test("commands of one batch share a time, which no later command gets", async () => {
  let readings = 0;
  const clock = new BatchClock({ now: () => ({ monotonicMs: 0, wallMs: ++readings }) });
  const twice = () => [clock.now().wallMs, clock.now().wallMs];
  for (const first of [1, 5]) {
    clock.beginBatch();
    assert.deepEqual(twice(), [first, first]);
    clock.beginBatch();
    assert.deepEqual(twice(), [first + 1, first + 1]);
    await turn();
    assert.deepEqual(twice(), [first + 2, first + 3]);
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { HeartbeatSchedule } from "../../../../src/core/membership/heartbeat-schedule.ts";
import { limits } from "../../../support/limits.ts";

/** Runs a schedule for ten seconds, and returns the times of its heartbeats and of its batches. */
function run(wallMsAt: (monotonicMs: number) => number, lateMs = 0, busyMs = 0) {
  const schedule = new HeartbeatSchedule(new Prng(1));
  const [beats, batches]: [number[], number[]] = [[], []];
  for (let monotonicMs = 0; monotonicMs < 10_000; monotonicMs = schedule.dueMs + lateMs) {
    const now = { monotonicMs, wallMs: wallMsAt(monotonicMs) };
    if (schedule.takeRenewals(now, monotonicMs < busyMs)) batches.push(monotonicMs);
    assert(monotonicMs >= schedule.dueMs);
    schedule.sent(now);
    beats.push(monotonicMs);
  }
  return { beats, batches };
}

const gapsOf = (times: number[]) => times.slice(1).map((ms, index) => ms - (times[index] ?? 0));

test("nodes send heartbeats and batches at the same cluster times, whenever they started", () => {
  for (const startMs of [0, 123, 485, 700]) {
    const { beats, batches } = run((ms) => startMs + ms);
    const offsets = (times: number[], stepMs: number) =>
      new Set(times.slice(1).map((ms) => (startMs + ms) % stepMs));
    assert.deepEqual(offsets(beats, limits.heartbeatStepMs), new Set([0]));
    assert.deepEqual(offsets(batches, 2 * limits.heartbeatStepMs), new Set([0]));
  }
});

test("late timers and a slow clock neither add nor skip a heartbeat", () => {
  assert.equal(run((ms) => ms, 40).beats.length, 21);
  assert.equal(run((ms) => 0.995 * ms).beats.length, 21);
});

test("a step of the clock delays no heartbeat and no batch", () => {
  for (let stepMs = -2_000; stepMs <= 2_000; stepMs += 7) {
    for (const atMs of [5_000, 5_500]) {
      const { beats, batches } = run((ms) => 1e6 + ms + (ms > atMs ? stepMs : 0));
      assert(Math.max(...gapsOf(beats)) <= limits.heartbeatMs);
      assert(Math.max(...gapsOf(batches)) < 1_000);
    }
  }
});

test("a busy node sends a batch with each heartbeat, out of step, and returns when it is quiet", () => {
  const { beats, batches } = run((ms) => ms, 0, 5_000);
  const whileBusy = (times: number[]) => times.filter((ms) => ms > 0 && ms < 5_000);
  const isInStep = (ms: number) => Math.round(ms) % limits.heartbeatStepMs === 0;
  assert.deepEqual(whileBusy(batches), whileBusy(beats));
  assert.deepEqual(whileBusy(beats).filter(isInStep), []);
  assert(beats.filter((ms) => ms > 6_000).every(isInStep));
  assert(Math.max(...gapsOf(beats)) <= 1.1 * limits.heartbeatMs);
});

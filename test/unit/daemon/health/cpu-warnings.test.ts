import assert from "node:assert/strict";
import { test } from "node:test";
import { CpuWarnings, sizeWarnings } from "../../../../src/daemon/health/cpu-warnings.ts";
import type { WarningCode } from "../../../../src/daemon/health/warning-codes.ts";
import { limits } from "../../../../src/daemon/limits.ts";

function looker() {
  const cpu = new CpuWarnings();
  return (isLate: boolean, nowMs: number, ...codes: WarningCode[]) => {
    const others = codes.map((code) => ({ code, text: code }));
    return cpu.look(isLate, others, nowMs).map(({ code }) => code);
  };
}

test("a late node blames its CPU instead of the clocks and the network", () => {
  const codes = looker()(true, 0, "clock_wrong", "members_unreachable", "memory_short");
  assert.deepEqual(codes, ["cpu_short", "memory_short"]);
});

test("a CPU shortage without symptoms is reported only if it lasts", () => {
  const look = looker();
  for (let nowMs = 0; nowMs < limits.growthMs; nowMs += 1_000) {
    assert.deepEqual(look(true, nowMs), []);
  }
  assert.deepEqual(look(true, limits.growthMs), ["cpu_short"]);
});

test("a network fault that outlasts the CPU shortage is reported", () => {
  const look = looker();
  look(true, 0, "isolated");
  assert.deepEqual(look(false, limits.growthPauseMs - 1, "isolated"), ["cpu_short"]);
  assert.deepEqual(look(false, limits.growthPauseMs, "isolated"), ["isolated"]);
});

test("a member that stays unreachable is reported by a node that stays late", () => {
  const look = looker();
  look(true, 0, "members_unreachable", "clock_wrong");
  look(true, 1_000, "members_unreachable");
  const codes = look(true, limits.symptomMsMax, "members_unreachable", "clock_wrong");
  assert.deepEqual(codes, ["cpu_short", "members_unreachable"]);
});

test("a node that stays late never blames a clock", () => {
  const look = looker();
  look(true, 0, "clock_wrong");
  assert.deepEqual(look(true, limits.symptomMsMax, "clock_wrong"), ["cpu_short"]);
  assert.deepEqual(look(false, 2 * limits.symptomMsMax, "clock_wrong"), ["clock_wrong"]);
});

test("a cluster beyond the supported size is reported, but not the surge of a deploy", () => {
  const codes = (ready: number, joining: number) => {
    const up = [...Array(ready).fill({ phase: "ready" }), ...Array(joining).fill({})];
    return sizeWarnings({ peers: { up: () => up } as never }).map(({ code }) => code);
  };
  assert.deepEqual(codes(limits.clusterNodesMax - 1, 10), []);
  assert.deepEqual(codes(limits.clusterNodesMax, 0), ["cluster_too_large"]);
});

/** When a lesser warning counts as critical, because it affects users now. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ConsistencyWarnings } from "../../../../src/daemon/health/consistency-warnings.ts";
import { DroppedWriteWarnings } from "../../../../src/daemon/health/dropped-write-warnings.ts";
import { LimitWarnings } from "../../../../src/daemon/health/limit-warnings.ts";
import { RefusalWarnings } from "../../../../src/daemon/health/refusal-warnings.ts";
import { EvictionHarm } from "../../../../src/daemon/health/store-warnings.ts";
import { compareWarnings } from "../../../../src/daemon/health/warning-codes.ts";
import type { Warning } from "../../../../src/daemon/health/warnings.ts";
import { Waits } from "../../../../src/local/waits.ts";
import { CalmCluster } from "../../../simulation/scenarios/calm-cluster.ts";
import { impair } from "../../../simulation/world/impair.ts";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

/** A check whose count grows by one if `grows`. */
type Check = (grows: boolean, nowMs: number) => readonly Warning[];

/** Returns the first and the last second of five minutes at which the check shows harm. */
function harmOf(check: Check, growsAt: (second: number) => boolean): number[] {
  const seconds: number[] = [];
  for (let second = 0; second < 300; second += limits.warningsEveryMs / 1_000) {
    const warnings = check(growsAt(second), second * 1_000);
    if (warnings.some(({ isHarmful }) => isHarmful)) seconds.push(second);
  }
  return [...seconds.slice(0, 1), ...seconds.slice(-1)];
}

function overLimit(reason: "sessionTooLarge" | "keyInvalid"): Check {
  const warnings = new LimitWarnings();
  const refused = { reason, command: "SET", keys: "s:*", excess: undefined, count: 0 };
  return (grows, nowMs) => {
    refused.count += Number(grows);
    return warnings.ofRedis([refused], nowMs);
  };
}

function dropped(isLogin: boolean): Check {
  const warnings = new DroppedWriteWarnings({ entriesFreeing: () => [] } as never);
  const write = { rule: "id", keys: "s:*", count: 0, logins: { count: 0, key: "s:1" } };
  return (grows, nowMs) => {
    write.count += Number(grows);
    write.logins.count += Number(grows && isLogin);
    return warnings.look([write as never], nowMs);
  };
}

function onSlowNode(waitMs: number): Check {
  const cluster = new CalmCluster(3);
  impair(cluster, cluster.node(2), { kind: "distant", severity: 0.5 });
  while (cluster.nowMs < 15_000) {
    cluster.save(cluster.node(0), "s", `${cluster.nowMs}`);
    cluster.pass(100);
  }
  const waits = new Waits();
  const warnings = new ConsistencyWarnings(waits);
  return (grows, nowMs) => {
    if (grows) waits.reads.add(waitMs);
    const found = warnings.look(cluster.node(2).life?.replica ?? assert.fail(), nowMs);
    assert.equal(found[0]?.code, "node_slow");
    return found;
  };
}

const harmful: Record<string, () => Check> = {
  "an unsupported command": () => {
    const warnings = new RefusalWarnings();
    const refused = { command: "XADD", cause: "unsupported" as const, count: 0 };
    return (grows, nowMs) => {
      refused.count += Number(grows);
      return warnings.look([refused], nowMs);
    };
  },
  "a session that is too large": () => overLimit("sessionTooLarge"),
  "a client that is crowded out": () => {
    const warnings = new LimitWarnings();
    let count = 0;
    return (grows, nowMs) => {
      count += Number(grows);
      return warnings.ofBuffers(count, nowMs);
    };
  },
  "a dropped login": () => dropped(true),
  "a long wait on a slow node": () => onSlowNode(limits.harmWaitMs + 1),
};

for (const [what, make] of Object.entries(harmful)) {
  test(`${what} is harm while it goes on, but not in a burst or now and then`, () => {
    const harmIf = (growsAt: (second: number) => boolean) => harmOf(make(), growsAt);
    assert.deepEqual(
      harmIf((second) => second <= 100),
      [20, 138],
    );
    assert.deepEqual(harmIf((second) => second % 24 === 0)[0], 48);
    assert.deepEqual(
      harmIf((second) => second < 20),
      [],
    );
    assert.deepEqual(
      harmIf((second) => second % 30 === 0),
      [],
    );
  });
}

test("made-up keys, the dropped saves of slow requests and short waits are never harm", () => {
  const checks = [overLimit("keyInvalid"), dropped(false), onSlowNode(limits.harmWaitMs)];
  for (const check of checks)
    assert.deepEqual(
      harmOf(check, () => true),
      [],
    );
});

/** Two nodes take 30 sessions at second 10. Node 0 has room for ten, and its peer for `peerRoom`. */
function evictions(areReturning: boolean, peerRoom: number): number[] {
  const each = [{ countMax: 10 }, { countMax: peerRoom }];
  const cluster = new VirtualCluster({ seed: 7, nodes: 2, each });
  cluster.startAll();
  const node = cluster.node(0);
  const lifetime = { idleMs: undefined, absoluteMs: undefined };
  const harm = new EvictionHarm();
  const visit = (id: string) => {
    node.replica.sessions.create(id, [{ name: "a", value: "x" }], lifetime, cluster.now);
    node.wake();
    cluster.advance(300);
    if (areReturning) node.replica.sessions.patch(id, [{ name: "a", value: "y" }], [], cluster.now);
  };
  const check: Check = (grows, nowMs) => {
    cluster.advance(limits.warningsEveryMs);
    for (let user = 0; user < 30 && grows; user++) visit(`s-${user}`);
    node.wake();
    return harm.look(node.replica, [], nowMs);
  };
  const seconds = harmOf(check, (second) => second === 10);
  assert.equal(check(false, 300_000)[0]?.code, "sessions_evicted");
  return seconds;
}

test("evictions are harm for a minute, if they hit returning users whom no peer holds", () => {
  assert.deepEqual(evictions(true, 10), [12, 70]);
  assert.deepEqual(evictions(true, 100), []);
  assert.deepEqual(evictions(false, 10), []);
});

test("a harmful warning is listed after the critical ones, and before the other lesser ones", () => {
  const listed = [
    { code: "leases_failing" },
    { code: "sessions_evicted", isHarmful: true },
    { code: "commands_refused" },
  ] as const;
  assert.deepEqual(listed.toReversed().sort(compareWarnings), listed);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { ExpiryWheel, isPast } from "../../src/core/store/expiry/expiry-wheel.ts";
import {
  deadlinesOf,
  expiresAtMs,
  forgetAtMs,
  isVisible,
  touchWindowMs,
  visibleUntilMs,
} from "../../src/core/store/expiry/lifetime.ts";
import { RecordRows } from "../../src/core/store/packed/record-rows.ts";
import { limits } from "../../src/protocol/limits.ts";
import { stampTimeOf, stampWallMs } from "../../src/session/stamp.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import {
  crowded,
  type DeltaRanges,
  deltas,
  joinOf,
} from "../support/generators/session-arbitraries.ts";

const startMs = 1_800_000_000_000;
const runs = tries(500);
const retentionMs = 60_000;
const all = Number.POSITIVE_INFINITY;
const times = fc.integer({ min: startMs - 100_000, max: startMs + 100_000 });
const ranges: DeltaRanges = {
  ...crowded,
  stamp: times.map((wallMs) => ({ time: stampTimeOf(wallMs), tag: 1 })),
  deadlineMs: fc.oneof(fc.constant(0), times),
};
const delta = deltas(ranges).map((each) => ({
  ...each,
  expiry: each.expiry && { ...each.expiry, idleMs: each.expiry.idleMs % 3_600_000 },
}));
const states = fc.array(delta, { maxLength: 6 }).map((history) => joinOf(history).state);

test("law 10: a live record is kept for as long as anybody may still see it", async () => {
  const law = fc.property(states, times, (state, wallMs) => {
    if (!isVisible(state, wallMs)) return;
    const forgetAt = forgetAtMs(state, retentionMs);
    assert.equal(forgetAt, visibleUntilMs(deadlinesOf(state)));
    assert.equal(isPast(forgetAt, wallMs), false);
  });
  await fc.assert(law, runs);
});

test("law 10: a tombstone is kept for its retention, and while its session could live", async () => {
  const law = fc.property(states, (state) => {
    fc.pre(!state.life.alive && state.life.stamp.time > 0);
    const destroyedMs = stampWallMs(state.life.stamp.time);
    const logout = { ...state, life: { ...state.life, absoluteDeadlineMs: 0 } };
    const { idleDeadlineMs, stamp } = state.expiry;
    const endMs = visibleUntilMs(deadlinesOf(logout));
    const renewedMs = idleDeadlineMs && endMs + Math.max(0, destroyedMs - stampWallMs(stamp.time));
    const isLong = renewedMs > destroyedMs + retentionMs + limits.expirySlotMs;
    assert.equal(forgetAtMs(logout, retentionMs), isLong ? renewedMs : destroyedMs + retentionMs);
  });
  await fc.assert(law, runs);
});

test("law 10: an update without its create is kept for a while after its newest part", async () => {
  const law = fc.property(states, (state) => {
    fc.pre(state.life.stamp.time === 0);
    const stamps = [state.floor, state.expiry.stamp, ...state.attributes.map(({ stamp }) => stamp)];
    const newest = Math.max(...stamps.map(({ time }) => time));
    const forgetAt = forgetAtMs(state, retentionMs);
    assert.equal(forgetAt, stampWallMs(newest) + limits.unbornRetentionMs);
  });
  await fc.assert(law, runs);
});

test("a session ends at the earlier of its two deadlines, and a dead one is never visible", async () => {
  const law = fc.property(states, times, (state, wallMs) => {
    const { idleMs, idleDeadlineMs } = state.expiry;
    const granted = idleDeadlineMs > 0 ? idleDeadlineMs + touchWindowMs(idleMs) : 0;
    const ends = [granted, state.life.absoluteDeadlineMs].filter((end) => end);
    const visible = state.life.alive && ends.every((end) => wallMs < end);
    assert.equal(isVisible(state, wallMs), visible);
    assert.equal(visibleUntilMs(deadlinesOf(state)), ends.length === 0 ? 0 : Math.min(...ends));
  });
  await fc.assert(law, runs);
});

test("the expiry reported to clients is never later than the real one", async () => {
  const law = fc.property(states, fc.nat(1_000), (state, share) => {
    const { idleMs, idleDeadlineMs } = state.expiry;
    // A use that is not replicated moves the deadline by a window at most.
    const moved = Math.floor((touchWindowMs(idleMs) * share) / 1_000);
    const ownDeadlineMs = idleDeadlineMs === 0 ? 0 : idleDeadlineMs + moved;
    const told = expiresAtMs(deadlinesOf(state), ownDeadlineMs);
    const end = visibleUntilMs(deadlinesOf(state));
    assert.equal(told === 0, end === 0);
    assert(told <= end);
  });
  await fc.assert(law, runs);
});

test("the touch window is a twentieth of the idle time, at least 5 s, at most a quarter", async () => {
  const law = fc.property(fc.nat(10_000_000_000), (idleMs) => {
    const window = touchWindowMs(idleMs);
    assert(Number.isInteger(window));
    assert(window * limits.touchWindowIdleShare <= idleMs);
    const wanted = Math.max(limits.touchWindowMsMin, idleMs / limits.touchWindowIdleDivisor);
    assert(window === Math.floor(wanted) || window === Math.floor(idleMs / 4));
  });
  await fc.assert(law, runs);
  assert.deepEqual(
    [0, 1_000, 20_000, 100_000, 1_800_000].map(touchWindowMs),
    [0, 250, 5_000, 5_000, 90_000],
  );
});

test("a deadline counts as past from the first slot that begins at or after it", async () => {
  const law = fc.property(times, fc.nat(5_000), (atMs, laterMs) => {
    assert.equal(isPast(atMs, atMs - 1), false);
    assert.equal(isPast(atMs, atMs + limits.expirySlotMs), true);
    if (isPast(atMs, atMs + laterMs)) assert(isPast(atMs, atMs + laterMs + 1));
    assert.equal(isPast(0, atMs), false);
  });
  await fc.assert(law, runs);
});

const wheelSteps = fc.array(
  fc.oneof(
    fc.record({ record: fc.nat(4), atMs: fc.integer({ min: 1, max: 60_000 }) }),
    fc.record({ removed: fc.nat(4) }),
    fc.record({ passMs: fc.integer({ min: limits.expirySlotMs, max: 20_000 }) }),
  ),
  { maxLength: 40 },
);

test("the timer wheel yields each record once, in the slot of its earliest deadline", async () => {
  const law = fc.property(wheelSteps, (steps) => {
    const { wheel, rows } = wheelOf(5);
    const earliest = new Map<number, number>();
    let wallMs = startMs;
    wheel.due(wallMs, all);
    for (const step of steps) {
      if ("passMs" in step) {
        wallMs += step.passMs;
        const due = [...earliest].filter(([, atMs]) => isPast(atMs, wallMs));
        const expected = due.map(([row]) => row).sort();
        assert.deepEqual(wheel.due(wallMs, all).sort(), expected);
        for (const [row] of due) earliest.delete(row);
        continue;
      }
      const row = rows["removed" in step ? step.removed : step.record] as number;
      if ("removed" in step) {
        wheel.remove(row);
        earliest.delete(row);
        continue;
      }
      const atMs = wallMs + step.atMs;
      wheel.schedule(row, atMs, wallMs);
      earliest.set(row, Math.min(atMs, earliest.get(row) ?? atMs));
    }
  });
  await fc.assert(law, tries(400));
});

const partSteps = fc.array(
  fc.oneof(
    fc.record({ record: fc.nat(9), atMs: fc.integer({ min: 1, max: 30_000 }) }),
    fc.record({ removed: fc.nat(9) }),
    fc.record({ passMs: fc.integer({ min: -10_000, max: 20_000 }), part: fc.nat(3) }),
  ),
  { maxLength: 60 },
);

test("the timer wheel's batches yield each pending record once, and no removed one", async () => {
  const law = fc.property(partSteps, (steps) => {
    const { wheel, rows } = wheelOf(10);
    const waiting = new Map<number, number>();
    let wallMs = startMs;
    const take = (part: number) => {
      const found = wheel.due(wallMs, part);
      assert(found.length <= part);
      for (const row of found) assert(waiting.delete(row), "it waits");
    };
    for (const step of steps) {
      if ("passMs" in step) {
        wallMs += step.passMs;
        take(step.part);
      } else if ("removed" in step) {
        const row = rows[step.removed] as number;
        wheel.remove(row);
        waiting.delete(row);
      } else {
        const row = rows[step.record] as number;
        const atMs = wallMs + step.atMs;
        wheel.schedule(row, atMs, wallMs);
        waiting.set(row, Math.min(atMs, waiting.get(row) ?? atMs));
      }
    }
    do take(2);
    while (wheel.behind);
    for (const atMs of waiting.values()) assert(!isPast(atMs, wallMs), "what has come was taken");
    wallMs += 10 ** 9;
    take(all);
    assert.equal(waiting.size, 0);
  });
  await fc.assert(law, tries(1_000));
});

test("the timer wheel loses nothing if it wraps around before a slot is drained", () => {
  const { wheel, rows } = wheelOf(4);
  const [early, late] = [startMs + 4_000, startMs + 4_000 + limits.expirySlotMs];
  for (const row of rows.slice(0, 3)) wheel.schedule(row, early, startMs);
  const taken = wheel.due(late, 1);
  // The clock is set back meanwhile.
  wheel.schedule(rows[3] as number, early, startMs);
  while (wheel.behind) taken.push(...wheel.due(late, 1));
  assert.deepEqual(taken.sort(), rows);
});

test("the timer wheel loses nothing when the wall clock is set back and forth", async () => {
  const jumps = fc.array(fc.integer({ min: -10_000_000, max: 10_000_000 }), { maxLength: 10 });
  const law = fc.property(jumps, (sequence) => {
    const { wheel, rows } = wheelOf(sequence.length);
    const waiting = new Set(rows);
    let wallMs = startMs;
    for (const [index, jumpMs] of sequence.entries()) {
      wheel.schedule(rows[index] as number, startMs + index * 1_000, wallMs);
      wallMs += jumpMs;
      for (const row of wheel.due(wallMs, all)) assert(waiting.delete(row));
    }
    for (const row of wheel.due(startMs + 10 ** 9, all)) assert(waiting.delete(row));
    assert.equal(waiting.size, 0);
  });
  await fc.assert(law, tries(300));
});

test("after the wall clock is set back, deadlines fire on time and not an hour later", () => {
  const { wheel, rows } = wheelOf(1);
  wheel.due(startMs + 3_600_000, all);
  wheel.schedule(rows[0] as number, startMs + 5_000, startMs);
  assert.deepEqual(wheel.due(startMs + 5_000 + limits.expirySlotMs, all), rows);
});

function wheelOf(count: number): { wheel: ExpiryWheel; rows: number[] } {
  const rows = new RecordRows();
  return {
    wheel: new ExpiryWheel(rows),
    rows: Array.from({ length: count }, () => rows.allocate()),
  };
}

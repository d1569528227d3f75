import assert from "node:assert/strict";
import { test } from "node:test";
import { ExpiredSessions } from "../../../src/daemon/stats/expired-sessions.ts";
import { emptyState, type SessionState } from "../../../src/session/record.ts";

const stamp = { time: 900_000_000_000_000, tag: 2_000_000_001 };

/** It expires 1250 ms after its use: the idle time, and a quarter of that for the touch window. */
function sessionOf(id: string, usedMs: number): SessionState {
  const life = { stamp, alive: true, absoluteDeadlineMs: 0 };
  const expiry = { stamp, idleMs: 1_000, idleDeadlineMs: usedMs + 1_000 };
  return { ...emptyState(id), life, expiry };
}

test("the most recently expired sessions are remembered, and the oldest forgotten", () => {
  const expired = new ExpiredSessions(3);
  assert.equal(expired.find("a"), undefined);
  for (const [at, id] of ["a", "b", "a"].entries()) expired.note(sessionOf(id, at), 10_000 + at);
  assert.deepEqual(expired.find("a"), { endedMs: 1_252, usedMs: 2, created: stamp });
  assert.deepEqual([expired.size, expired.sinceMs], [3, 0]);
  expired.note(sessionOf("c", 3), 10_003);
  expired.note(sessionOf("d", 4), 10_004);
  assert.equal(expired.find("b"), undefined);
  assert.equal(expired.find("a")?.endedMs, 1_252);
  assert.deepEqual([expired.size, expired.sinceMs], [3, 1_251]);
});

test("a session found long after it expired is dated by its deadline", () => {
  const expired = new ExpiredSessions(1);
  const session = sessionOf("a", 50_000);
  const life = { ...session.life, absoluteDeadlineMs: 50_500 };
  expired.note({ ...session, life }, 9_000_000);
  assert.equal(expired.find("a")?.endedMs, 50_500);
});

test("a session without an idle time has no last use", () => {
  const expired = new ExpiredSessions(1);
  const session = sessionOf("a", 0);
  expired.note({ ...session, expiry: { stamp, idleMs: 0, idleDeadlineMs: 0 } }, 5);
  assert.equal(expired.find("a")?.usedMs, 0);
});

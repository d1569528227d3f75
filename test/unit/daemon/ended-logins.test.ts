import assert from "node:assert/strict";
import { test } from "node:test";
import {
  distinctLogins,
  type EndedLogin,
  EndedLogins,
  type LoginEnd,
  loginEnds,
} from "../../../src/daemon/stats/ended-logins.ts";
import { stampWallMs, tagMax } from "../../../src/session/stamp.ts";

/** An ending of the session that was created at time 1. */
function ended(state: LoginEnd, ownedTime: number, time: number): EndedLogin {
  return { state, createdTime: 1, ownedTime, end: { time, tag: tagMax } };
}

test("the latest endings are kept, and the ring says since when it has all", () => {
  const logins = new EndedLogins(() => 4);
  const ofAda = loginEnds.map((state, at) => ended(state, 2, 10_000 * (at + 1)));
  for (const login of ofAda) logins.note("ada", login);
  assert.deepEqual([logins.of("ada", 9), logins.sinceMs], [ofAda.toReversed(), 0]);
  logins.note("bob", ended("expired", 2, 50_000));
  assert.deepEqual(logins.of("ada", 9), ofAda.slice(1).reverse());
  assert.deepEqual(logins.of("ada", 1), ofAda.slice(-1));
  assert.deepEqual(logins.of("eve", 9), []);
  assert.equal(logins.sinceMs, stampWallMs(10_000));
});

test("a logout that nodes have seen in two ways counts once, and a second login again", () => {
  const [removal, second] = [ended("disowned", 2, 10), ended("destroyed", 12, 20)];
  const seen = [ended("destroyed", 2, 11), second, removal, removal];
  assert.deepEqual(distinctLogins(seen, new Set()), [second, removal]);
});

test("an end that is dated before the last save counts once too", () => {
  const seen = [ended("destroyed", 12, 10), ended("destroyed", 14, 10)];
  assert.equal(distinctLogins(seen, new Set()).length, 1);
});

test("an eviction or expiry counts only if nothing else is known of the session", () => {
  const evictions = [ended("evicted", 2, 10), ended("evicted", 2, 20)];
  const [expiry, logout] = [ended("expired", 2, 30), ended("destroyed", 2, 40)];
  const none = new Set<number>();
  assert.deepEqual(distinctLogins(evictions, none), evictions.slice(1));
  assert.deepEqual(distinctLogins([...evictions, expiry], none), [expiry]);
  assert.deepEqual(distinctLogins([...evictions, expiry, logout], none), [logout]);
  assert.deepEqual(distinctLogins([...evictions, expiry], new Set([1])), []);
});

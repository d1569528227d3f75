import assert from "node:assert/strict";
import { test } from "node:test";
import { compareStamps, type Stamp, stampTimeOf } from "../../../src/session/stamp.ts";
import * as ends from "../../../src/session/tombstone.ts";
import * as stamps from "../../../src/session/write-stamps.ts";

const nowMs = 1_800_000_000_000;
const at = (wallMs: number, tag: number) => ({ time: stampTimeOf(wallMs), tag });
const begun = at(nowMs - 60_000, 9);

const kinds = {
  plain: (_, tag, ms) => at(ms, tag),
  conditional: (replaced, tag, ms) => stamps.conditionalStamp(replaced, at(ms, tag), ms),
  renewal: (replaced, tag, ms) => stamps.renewalStamp(replaced, begun, tag, ms) ?? assert.fail(),
  visit: (_, tag) => stamps.visitStamp(begun, tag),
} satisfies Record<string, (replaced: Stamp, tag: number, ms: number) => Stamp>;

const winners: Record<string, string[]> = {
  plain: ["row", "row", "row", "row"],
  conditional: ["column", "row", "row", "row"],
  renewal: ["column", "column", "row", "row"],
  visit: ["column", "column", "column", "column,row"],
};

for (const [row, later] of Object.entries(kinds)) {
  for (const [index, [column, earlier]] of Object.entries(kinds).entries()) {
    test(`a ${row} write after an unseen ${column} write is ordered as the table says`, () => {
      const seen = new Set<string>();
      for (const ageMs of [1, 300, 30_000]) {
        for (const tag of [1, 4_000]) {
          const replaced = at(nowMs - ageMs, 9);
          const order = compareStamps(
            later(replaced, tag, nowMs + 5),
            earlier(replaced, 70, nowMs),
          );
          seen.add(order > 0 ? "row" : "column");
        }
      }
      assert.equal([...seen].sort().join(), winners[row]?.[index]);
    });
  }
}

test("a release ends the lock that it has seen, and not that of the next holder", () => {
  const lock = at(nowMs, 9);
  const release = stamps.releaseStamp(lock.time, 4_000);
  const next = kinds.conditional(stamps.lastReleaseStamp(lock.time), 1, nowMs + 1);
  assert.deepEqual([next, release, lock].sort(compareStamps), [lock, release, next]);
});

test("a concurrent create removes the last life, and keeps what a peer has just put in", () => {
  const [last, ofPeer] = [at(nowMs - 50, 9), at(nowMs - 5, 1)];
  const floor = stamps.concurrentFloor(last.time, nowMs);
  assert.deepEqual([ofPeer, floor, last].sort(compareStamps), [last, floor, ofPeer]);
});

test("the fields of a tombstone do not disturb each other", () => {
  for (const term of [0, ...ends.briefTerms] as const) {
    for (const isRenamed of [false, true]) {
      const end = ends.tombstone("key", at(nowMs, 1), { isMinor: true, isRenamed }, term);
      const { life } = ends.yielding(end, begun, begun);
      assert.deepEqual([end.life, life].map(ends.isYielding), [false, true]);
      assert.deepEqual(
        [ends.briefTermOf(life), ends.isRenamedEnd(life), ends.seenTimeOf(life)],
        [term, isRenamed, begun.time],
      );
    }
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { missingOf, survivorOf } from "../../../../src/core/membership/survivors.ts";
import type { Run } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { peerUp } from "../../../support/replica/neighbours.ts";

const endMs = 1_000_000;
const staleMs = endMs - limits.runEndSlackMs - 1;

/** The boot with this tag. All have one name, unless they are given another. */
function boot(tag: number, address: string, formerRuns: Run[] | undefined, name = "server") {
  const peer = peerUp((2 * tag).toString(16).padStart(24, "0"), address);
  return Object.assign(peer, { name, formerRuns, phase: "ready" as const });
}
const ran = (tag: number, atMs = endMs): Run => ({ tag, atMs });
const b = { ...survivorOf(boot(2, "b:1", [])), sawLeave: true };
const c = { ...survivorOf(boot(3, "c:1", [])), sawLeave: true };

for (const [what, peer, isBack] of [
  ["its boot at another address", boot(3, "x:1", undefined), true],
  ["its disk under another name and address", boot(9, "x:1", [ran(3)], "new"), true],
  ["its disk after further restarts", boot(9, "x:1", [ran(8, endMs + 1), ran(3)], "new"), true],
  ["its name and address without a disk", boot(9, "c:1", []), true],
  ["its name and address with its disk, which had failed", boot(9, "c:1", [ran(3, staleMs)]), true],
  ["its name and address with a newer disk", boot(9, "c:1", [ran(8, endMs + 1)]), true],
  ["its name alone", boot(9, "x:1", []), false],
  ["its address alone", boot(9, "c:1", [], "new"), false],
  ["its name and address with a disk that is unknown so far", boot(9, "c:1", undefined), false],
  ["its name and address with the older disk of another", boot(9, "c:1", [ran(1)]), false],
  [
    "its name and address with the disk of another survivor",
    boot(9, "c:1", [ran(2, endMs + 1)]),
    false,
  ],
  ["a copy of its disk from while it ran", boot(9, "x:1", [ran(3, staleMs)]), false],
] as const) {
  test(`a survivor is ${isBack ? "back" : "still missing"} if a peer has ${what}`, () => {
    assert.equal(missingOf([b, c], [peer], endMs).includes(c), !isBack);
  });
}

test("after a crash, a survivor's disk may be as old as its periodic note, but no older", () => {
  const survivor = survivorOf(boot(3, "c:1", []));
  const isMissing = (atMs: number) =>
    missingOf([survivor], [boot(9, "x:1", [ran(3, atMs)])], endMs).length > 0;
  const notedMs = endMs - limits.runNotedEveryMs;
  assert.deepEqual([staleMs, notedMs, notedMs - 10_000].map(isMissing), [false, false, true]);
});

test("copies of one disk stand for one survivor", () => {
  const copies = [boot(8, "b:1", [ran(2)]), boot(9, "c:1", [ran(2)])];
  assert.deepEqual(missingOf([b, c], copies, endMs), [c]);
});

test("a survivor that never finished its join is known by the run before", () => {
  const joining = survivorOf(
    Object.assign(boot(3, "c:1", [ran(1, staleMs)]), { phase: "joining" }),
  );
  assert.equal(joining.formerTag, 1);
  assert.deepEqual(missingOf([joining], [boot(9, "x:1", [ran(1, staleMs)])], endMs), []);
});

test("a survivor on a disk of release 0.11.0 is known by its name", () => {
  const missing = missingOf([{ name: "b" }, { name: "c" }], [boot(9, "x:1", [], "b")], endMs);
  assert.deepEqual(missing, [{ name: "c" }]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { journalName, snapshotName } from "../../../src/disk/file-names.ts";
import { restoreOrder } from "../../../src/disk/restore-order.ts";

const snapshot = (number: number, range: number) => snapshotName(number, range, "snapshot");

/** Each file in its order, and for a journal the ranges that are merged. */
function planOf(names: string[], damaged?: string): string[] {
  return Array.from(
    restoreOrder(names, (name) => name !== damaged),
    ({ name, kind, takes = () => true }) => {
      const ranges = [0, 1, 2, 3, 4, 5, 6, 7].filter((range) => takes(range * 8_192 + 8_191));
      return kind === "snapshot" ? name : `${name} ${ranges.join("")}`;
    },
  );
}

const run = [journalName(3), journalName(1), journalName(2), snapshot(2, 5), snapshot(3, 6)];

test("files are read as they were begun, and a journal without the ranges of later snapshots", () => {
  assert.deepEqual(planOf([...run, snapshotName(4, 7, "part")]), [
    `${journalName(1)} 012347`,
    snapshot(2, 5),
    `${journalName(2)} 0123457`,
    snapshot(3, 6),
    `${journalName(3)} 01234567`,
  ]);
});

test("a journal is read for each range that an earlier file has given, since it may have its logouts", () => {
  const plan = planOf([...run, journalName(4), snapshot(5, 7)]);
  assert.deepEqual(plan.slice(4), [
    `${journalName(3)} 01234567`,
    `${journalName(4)} 01234567`,
    snapshot(5, 7),
  ]);
});

test("a snapshot of a later run stands in for no journal, since that run may not have read it", () => {
  const plan = planOf([journalName(1), journalName(2), snapshot(3, 7)]);
  assert.equal(plan[0], `${journalName(1)} 01234567`);
});

test("after a damaged snapshot, its range is read from the journals before it", () => {
  assert.deepEqual(planOf(run, snapshot(3, 6)).slice(3), [
    snapshot(3, 6),
    `${journalName(1)} 6`,
    `${journalName(2)} 6`,
    `${journalName(3)} 01234567`,
  ]);
});

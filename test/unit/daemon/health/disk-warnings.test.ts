import assert from "node:assert/strict";
import { test } from "node:test";
import { diskWarnings } from "../../../../src/daemon/health/disk-warnings.ts";
import type { FileReport } from "../../../../src/disk/restore.ts";
import { scannerOf } from "../../../support/replica/disk-blocks.ts";

function foreign(name: string): FileReport {
  const report = { name, blocks: 0, isWhole: false, code: undefined, keys: new Set<number>() };
  return { ...report, faults: { ...scannerOf().faults, foreignBytes: 512 } };
}

test("files that need the same remedy share one warning", () => {
  const reports = ["1", "2", "3"].map((number) => foreign(`${number}.journal`));
  const trouble = { refused: undefined, reports, isPartial: false };
  const warnings = diskWarnings("/sessions", { fault: undefined }, trouble);
  assert.deepEqual(
    warnings.map(({ code, about }) => [code, about]),
    [["disk_unread", ["1.journal", "2.journal", "3.journal"]]],
  );
  assert.match(warnings[0]?.text ?? "", /1\.journal and 2 more of its files: .*another cluster/);
});

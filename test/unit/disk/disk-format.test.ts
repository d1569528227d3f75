import assert from "node:assert/strict";
import { test } from "node:test";
import { journalName, lacksRanges, snapshotName } from "../../../src/disk/file-names.ts";
import { clusterIdentity, Keyring } from "../../../src/wire/keyring.ts";
import { testKey } from "../../support/generators/test-keys.ts";
import { limits } from "../../support/limits.ts";
import { diskCluster, scan, scannerOf, sealerOf } from "../../support/replica/disk-blocks.ts";

const content = Buffer.from("sessions");
const ringOf = (use: number, ...open: number[]) =>
  new Keyring({ identity: testKey(0), use: testKey(use), open: open.map(testKey) });

function read(file: Buffer, scanner = scannerOf()) {
  const contents = scan(file, scanner).map((block) => Buffer.from(block.content).toString());
  const faults = Object.entries(scanner.faults).filter(([, value]) => value > 0);
  return { contents, faults: Object.fromEntries(faults), isWhole: scanner.isWhole };
}

test("a file is complete if it has all blocks up to the final one", () => {
  const sealer = sealerOf(1);
  const blocks = [sealer.seal(content, 1), sealer.seal(content, 1), sealer.seal(content, 1, true)];
  assert.equal(read(Buffer.concat(blocks)).isWhole, true);
  assert.equal(read(Buffer.concat(blocks.slice(0, 2))).isWhole, false, "the end is missing");
  assert.equal(read(Buffer.concat(blocks.slice(1))).isWhole, false, "the beginning is missing");
  assert.deepEqual(read(Buffer.concat(blocks)).faults, {});
});

test("a file encrypted with a retired key is reported with that key", () => {
  const file = sealerOf(1, ringOf(7)).seal(content, 1);
  assert.deepEqual(read(file, scannerOf(ringOf(8, 7))).contents, ["sessions"]);
  const { contents, faults } = read(file, scannerOf(ringOf(8)));
  assert.deepEqual(contents, []);
  assert.deepEqual(faults, { keylessBytes: 512, missingKey: ringOf(7).use.fingerprint });
});

test("a file of another cluster is not opened", () => {
  const other = clusterIdentity("another", testKey(0));
  const file = sealerOf(1, ringOf(1), other).seal(content, 1);
  assert.deepEqual(read(file), { contents: [], faults: { foreignBytes: 512 }, isWhole: false });
  assert.notEqual(other.clusterTag, diskCluster.clusterTag);
});

test("blocks of a later version are counted separately", () => {
  const file = sealerOf(1).seal(content, 1);
  file[3] = 2;
  assert.deepEqual(read(file).faults, { newerBytes: 512 });
});

test("an empty snapshot under a missing key or from another cluster is not reported as a loss", () => {
  const rings = [sealerOf(1, ringOf(8)), sealerOf(1, ringOf(1), clusterIdentity("b", testKey(0)))];
  for (const sealer of rings) {
    const file = sealer.seal(Buffer.alloc(0), 1, true);
    assert.deepEqual(read(file), { contents: [], faults: {}, isWhole: true });
  }
});

test("equal contents encrypt differently, within a file and across files", () => {
  const sealer = sealerOf(1);
  const bodies = [sealer.seal(content, 1), sealer.seal(content, 1), sealerOf(2).seal(content, 1)];
  const seen = new Set(bodies.map((block) => block.subarray(48, 56).toString("hex")));
  assert.equal(seen.size, 3);
});

test("missing snapshots are noticed, unless journals go back to the beginning", () => {
  const all = Array.from({ length: limits.diskRanges }, (_, range) =>
    snapshotName(range + 2, range, "snapshot"),
  );
  assert.equal(lacksRanges([]), false);
  assert.equal(lacksRanges([journalName(1)]), false);
  assert.equal(lacksRanges([...all, journalName(9)]), false);
  assert.equal(lacksRanges([...all.slice(1), journalName(9)]), true);
  assert.equal(lacksRanges([...all.slice(0, 3), journalName(1), journalName(4)]), false);
});

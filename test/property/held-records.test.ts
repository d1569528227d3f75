/** The table of unsent records against a Set, with hashes that collide more than any real ones do. */
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { HeldRecords } from "../../src/core/store/held-records.ts";
import { StoredRecord } from "../../src/core/store/stored-record.ts";
import { type Hash64, hashId } from "../../src/session/fingerprint.ts";
import { hashKey } from "../support/hash-key.ts";

/** Of few leaves, and of each few and many hashes. */
const hashes: fc.Arbitrary<Hash64> = fc.record({
  high: fc
    .tuple(fc.constantFrom(0, 1, 0x7fff, 0x8000, 0xfffe), fc.oneof(fc.nat(3), fc.nat(0xffff)))
    .map(([leaf, rest]) => (leaf << 16) | rest),
  low: fc.integer({ min: -2, max: 2 }),
});
const toggles = fc.array(fc.tuple(hashes, fc.constantFrom("a", "b")), {
  maxLength: 3_000,
  size: "max",
});

function assertSame(table: HeldRecords, held: ReadonlySet<StoredRecord>): void {
  const leaves = new Set<number>();
  for (const record of held) {
    leaves.add(record.leaf);
    assert.equal(table.find(record.id, record.idHash), record);
    assert.equal(table.find(`${record.id}-`, record.idHash), undefined);
  }
  for (let leaf = 0; leaf <= 0xffff; leaf++) assert.equal(table.hasLeaf(leaf), leaves.has(leaf));
}

test("whatever comes and goes, records are found by their hash and id, and by their leaf", () => {
  const law = fc.property(toggles, (sequence) => {
    const table = new HeldRecords();
    const held = new Map<string, StoredRecord>();
    for (const [hash, name] of sequence) {
      const id = `${hash.high} ${hash.low} ${name}`;
      const record = held.get(id) ?? new StoredRecord(id, hash);
      assert.equal(table.find(id, hash), held.get(id));
      if (held.delete(id)) table.remove(record);
      else {
        held.set(id, record);
        table.add(record);
      }
    }
    assertSame(table, new Set(held.values()));
    for (const record of held.values()) table.remove(record);
    assertSame(table, new Set());
  });
  fc.assert(law, { numRuns: 50 });
});

test("a hundred thousand records of real hashes are found, and only they", () => {
  const table = new HeldRecords();
  const held = new Set<StoredRecord>();
  for (let number = 0; number < 100_000; number++) {
    const id = `session-${number}`;
    const record = new StoredRecord(id, hashId(hashKey, id));
    held.add(record);
    table.add(record);
  }
  assertSame(table, held);
  assert.equal(table.find("session-x", hashId(hashKey, "session-x")), undefined);
});

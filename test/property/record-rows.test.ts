/** The rows of sessions against a Set of their numbers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Field, RecordRows } from "../../src/core/store/packed/record-rows.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";

/** So many rows are taken, and then a stretch of all is given back. */
const waves = fc.array(fc.tuple(fc.nat(15_000), fc.nat(15_000), fc.nat(20_000)), { maxLength: 6 });

test("rows are blank and distinct, keep their numbers, and leave no memory behind", async () => {
  const law = fc.property(waves, (sequence) => {
    const rows = new RecordRows();
    const held: number[] = [];
    for (const [taken, start, given] of sequence) {
      for (let left = taken; left > 0; left--) {
        const row = rows.allocate();
        assert(row > 0 && rows.get(row, Field.next) === 0 && rows.get(row, Field.own) === 0);
        rows.set(row, Field.own, row);
        held.push(row);
      }
      for (const row of held.splice(start, given)) rows.free(row);
      assert.equal(new Set(held).size, rows.size);
      assert(held.every((row) => rows.get(row, Field.own) === row));
    }
    for (const row of held) rows.free(row);
    assert(
      rows.bytes <= 2 * 4_096 * Object.keys(Field).length * 4,
      "the first chunk and a spare one stay",
    );
  });
  await fc.assert(law, tries(40));
});

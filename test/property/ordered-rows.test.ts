import assert from "node:assert/strict";
import { test } from "node:test";
import { OrderedRows } from "../../src/core/store/packed/ordered-rows.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";

const numbers = fc.array(fc.nat(3_000), { size: "max", maxLength: 4_000 });

/** How ids are made: numbered, as digits alone, of two apps, and with much in common. */
const forms = [
  (row: number) => `session-${row}`,
  (row: number) => String((row * 7_919) % 100_003),
  (row: number) => (row % 3 === 0 ? `a:${row}` : `session:${row}`),
  (row: number) => `${"same".repeat(row % 5)}${"\u0000".repeat(row % 2)}${row}`,
];
const form = fc.constantFrom(...forms);

function orderedBy(textOf: (row: number) => string) {
  const bytesOf = (row: number) => Buffer.from(textOf(row));
  return { ordered: new OrderedRows(bytesOf), bytesOf };
}

test("after any inserts and removals, rows iterate in order from any position", async () => {
  const law = fc.property(form, numbers, fc.nat(3_001), (textOf, toggled, start) => {
    const { ordered, bytesOf } = orderedBy(textOf);
    const model = new Set<number>();
    for (const row of toggled) {
      if (model.delete(row)) ordered.remove(bytesOf(row));
      else {
        model.add(row);
        ordered.add(row, bytesOf(row));
      }
    }
    const compare = (left: number, right: number) => bytesOf(left).compare(bytesOf(right));
    const expected = [...model].sort(compare);
    assert.equal(ordered.size, model.size);
    assert.deepEqual([...ordered.from(new Uint8Array(0))], expected);
    assert.deepEqual(
      [...ordered.from(bytesOf(start))],
      expected.filter((row) => compare(row, start) >= 0),
    );
  });
  await fc.assert(law, tries(100));
});

test("a hundred thousand rows come out sorted, and none is left in the end", () => {
  const { ordered, bytesOf } = orderedBy((row) => `session-${String(row).padStart(6, "0")}`);
  const count = 100_000;
  const all = Array.from({ length: count }, (_, index) => (index * 7_919) % count);
  for (const row of all) ordered.add(row, bytesOf(row));
  assert.deepEqual(
    [...ordered.from(bytesOf(0))],
    all.toSorted((left, right) => left - right),
  );
  for (const row of all) ordered.remove(bytesOf(row));
  assert.deepEqual([ordered.size, ...ordered.from(bytesOf(0))], [0]);
});

/** What the store caches about records with many attributes, against plain maps. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { limits } from "../../src/core/store/limits.ts";
import type { StoredRecord } from "../../src/core/store/stored-record.ts";
import { stampTimeOf } from "../../src/session/stamp.ts";
import { tombstone } from "../../src/session/tombstone.ts";
import { OutOfLine } from "../../src/wire/delta-layout.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { withReadyPeer } from "../support/replica/lone-replica.ts";

/** Names that differ only beyond ASCII have the same hash in a directory. */
const names = Array.from({ length: 2 * limits.wideRecordAttributes }, (_, at) =>
  at % 4 === 0 ? `a${String.fromCodePoint(0xe0 + at)}` : `${"é".repeat(at % 3)}name-${at}`,
);
const namesOf = (record: StoredRecord) => record.attributes.map(({ name }) => name).sort();

const sizes = fc.option(fc.oneof(fc.nat(200), fc.constant(OutOfLine.bytesMin)), { nil: undefined });
const steps = fc.array(
  fc.record({
    record: fc.nat(2),
    action: fc.constantFrom("patch", "patch", "patch", "replace", "destroy"),
    first: fc.nat(names.length),
    sizes: fc.array(sizes, { maxLength: names.length, size: "max" }),
    laterBy: fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 100_000 })),
    tag: fc.integer({ min: 1, max: 2 }),
  }),
  { maxLength: 20, size: "max" },
);

test("searches, totals and memos follow each change of a wide record", async () => {
  const law = fc.property(steps, (all) => {
    const { replica, now } = withReadyPeer();
    const { store } = replica;
    const expected = new Map<string, Map<string, string | undefined>>();
    let time = stampTimeOf(now.wallMs);
    for (const [step, { record, action, first, sizes, laterBy, tag }] of all.entries()) {
      const id = `key-${record}`;
      time += laterBy;
      const stamp = { time, tag };
      const begins = action === "replace" || !expected.has(id);
      const values = (begins ? undefined : expected.get(id)) ?? new Map();
      const attributes = sizes.map((size, at) => ({
        name: names[(first + at) % names.length] as string,
        stamp,
        value: size === undefined ? undefined : `${step}/${at}`.padEnd(size, "."),
      }));
      if (action === "destroy") {
        store.apply(tombstone(id, stamp, {}), now.wallMs);
        expected.delete(id);
      } else {
        const life = begins ? { stamp, alive: true, absoluteDeadlineMs: 0 } : undefined;
        store.apply({ id, life, floor: life?.stamp, attributes, expiry: undefined }, now.wallMs);
        for (const { name, value } of attributes) values.set(name, value);
        expected.set(id, values);
      }
      for (const [id, values] of expected) {
        const stored = store.peek(id) as StoredRecord;
        const found = names.map((name) => [stored.peek(name)?.name, stored.peek(name)?.value]);
        const wanted = names.map((name) => [values.has(name) ? name : undefined, values.get(name)]);
        assert.deepEqual(found, wanted);
        assert.deepEqual(stored.memoized(namesOf), [...values.keys()].sort());
        const removals = [...values.values()].filter((value) => value === undefined).length;
        assert.deepEqual(
          [stored.count, stored.totals.removals, stored.removalTimes().length],
          [values.size, removals, removals],
        );
        assert.equal(
          stored.countValues(() => true),
          values.size - removals,
        );
      }
    }
  });
  await fc.assert(law, tries(100));
});

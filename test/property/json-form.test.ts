import assert from "node:assert/strict";
import { test } from "node:test";
import { Packr } from "msgpackr";
import { JsonForm } from "../../src/client/json-form.ts";
import { packAttributes, unpackValue } from "../../src/client/values.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { limits } from "../support/limits.ts";

/** Other programs, and earlier releases, read and write values with msgpackr. */
const packr = new Packr({ useRecords: false, variableMapSize: true, moreTypes: true });

class Point {
  x = 1;
}
const rare = fc.constantFrom<unknown>(
  () => 1,
  Symbol("s"),
  new Point(),
  Buffer.of(1),
  { toJSON: (key: string) => key },
  { toJSON: () => undefined },
  { toJSON: 1, constructor: () => 1 },
  Object.assign([1], { toJSON: () => "list" }),
);
const text = fc.string({ unit: "binary", size: "+1" });
const values = fc.anything({
  values: [rare, text, fc.string(), fc.double(), fc.maxSafeInteger(), fc.integer(), fc.boolean()],
  withBoxedValues: true,
  withDate: true,
  withMap: true,
  withNullPrototype: true,
  withSparseArray: true,
  maxDepth: 3,
});

function packed(value: unknown): Buffer {
  return Buffer.from(packAttributes({ value }).attributes[0]?.bytes ?? []);
}

test("the JSON form of a value has its JSON, and is stored as msgpackr stores that", async () => {
  await fc.assert(
    fc.property(values, values, (value, other) => {
      const [form, json] = [JsonForm.of(value), JSON.stringify(value)];
      assert.equal(JSON.stringify(form), json);
      if (form === undefined) return;
      const [own, foreign] = [packed(form), packr.pack(JSON.parse(json))];
      const expected: unknown = packr.unpack(foreign);
      assert.deepEqual(packr.unpack(own), expected);
      assert.deepEqual(unpackValue("value", foreign, 0, foreign.length), expected);
      assert(JsonForm.of(JSON.parse(json))?.isLike(form));
      assert.equal(JsonForm.of(other)?.isLike(form) === true, JSON.stringify(other) === json);
    }),
    tries(300),
  );
});

test("a cycle has no JSON form, and one that nests too deep is not stored", () => {
  const cycle: unknown[] = [];
  cycle.push(cycle, cycle);
  assert.throws(() => JsonForm.of(cycle), TypeError);
  const nested = (depth: number) => JsonForm.of(JSON.parse("[".repeat(depth) + "]".repeat(depth)));
  assert.equal(packed(nested(limits.valueDepthMax)).length, limits.valueDepthMax);
  assert.throws(() => packed(nested(limits.valueDepthMax + 1)), /nesting deeper than/);
});

test("a cycle is found before the values beside it have been copied hundreds of times", () => {
  let reads = 0;
  const cycle: object = {
    get rows() {
      return ++reads;
    },
  };
  assert.throws(() => JsonForm.of(Object.assign(cycle, { cycle })), TypeError);
  assert(reads <= 16, `${reads} reads`);
});

test("a toJSON that an app has given all dates before it loaded the store may return an object", async (t) => {
  t.mock.method(Date.prototype, "toJSON", () => ({ $date: 5 }));
  const late = await import(`../../src/client/json-form.ts?${"late"}`);
  const bytes: Uint8Array = late.JsonForm.of({ at: new Date(5), next: 1 }).pack();
  assert.deepEqual(packr.unpack(bytes), { at: { $date: 5 }, next: 1 });
});

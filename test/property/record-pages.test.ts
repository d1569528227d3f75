/** Memory for entries of any size against a Map of them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { contentAt, entriesOf, RecordPages } from "../../src/core/store/packed/record-pages.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { asContent } from "../support/replica/packed-view.ts";

/** Entries by the number of their owner, as whoever uses the pages keeps them. */
class Owners {
  readonly pages = new RecordPages(deltaCodec);
  readonly held = new Map<number, { reference: number; content: Uint8Array; flag: boolean }>();

  put(owner: number, content: Uint8Array, flag: boolean): void {
    const before = this.held.get(owner);
    let reference = before?.reference ?? 0;
    if (before === undefined || !this.pages.rewrite(reference, flag, asContent(content))) {
      if (before !== undefined) this.pages.remove(reference);
      reference = this.pages.add(owner, flag, asContent(content));
    }
    this.held.set(owner, { reference, content, flag });
  }

  remove(owner: number): void {
    const before = this.held.get(owner);
    if (before !== undefined) this.pages.remove(before.reference);
    this.held.delete(owner);
  }

  compact(): void {
    this.pages.compact((owner, from, to) => {
      const held = this.held.get(owner);
      assert(held !== undefined && held.reference === from, "what moves is there");
      held.reference = to;
    });
  }

  assertHeld(): void {
    let bytes = 0;
    for (const [owner, { reference, content, flag }] of this.held) {
      const { bytes: memory } = this.pages.pageOf(reference);
      const at = contentAt(reference);
      assert(Buffer.from(content).equals(memory.subarray(at, at + content.length)));
      assert.equal(this.pages.linkOf(reference), owner);
      assert.equal(this.pages.hasFlag(reference), flag);
      bytes += Math.ceil((content.length + 6) / 8) * 8;
    }
    assert(this.pages.held >= bytes && this.pages.held <= (bytes * 64) / 63, "little is unused");
    const listed = [...this.pages.byAge()].flatMap((page) => [...entriesOf(page)]);
    const references = [...this.held.values()].map(({ reference }) => reference);
    assert.deepEqual(listed.sort(), references.sort());
  }
}

const sizes = fc.oneof(
  { weight: 8, arbitrary: fc.integer({ min: 0, max: 2_000 }) },
  { weight: 2, arbitrary: fc.integer({ min: 2_000, max: 200_000 }) },
);
const steps = fc.array(
  fc.record({
    owner: fc.integer({ min: 1, max: 60 }),
    size: fc.option(sizes, { nil: undefined }),
    flag: fc.boolean(),
  }),
  { maxLength: 300, size: "max" },
);

test("after any inserts, resizes and removals, each entry is at its recorded position", async () => {
  const law = fc.property(steps, (sequence) => {
    const owners = new Owners();
    for (const [index, { owner, size, flag }] of sequence.entries()) {
      if (size === undefined) owners.remove(owner);
      else owners.put(owner, new Uint8Array(size).fill(index), flag);
      owners.compact();
    }
    owners.assertHeld();
    for (const owner of [...owners.held.keys()]) owners.remove(owner);
    assert.deepEqual([owners.pages.held, owners.pages.bytes], [0, 0]);
  });
  await fc.assert(law, tries(60));
});

test("after heavy churn of sizes from 100 to 100 000, page overhead is at most a quarter", () => {
  const owners = new Owners();
  const content = new Uint8Array(100_000);
  let random = 1;
  const next = (below: number) => {
    random = (random * 48_271) % 2_147_483_647;
    return random % below;
  };
  // As many small ones as large ones, in orders of magnitude.
  const size = () => Math.floor(100 * 10 ** (next(3_000) / 1_000));
  for (let owner = 1; owner <= 5_000; owner++)
    owners.put(owner, content.subarray(0, size()), false);
  for (let round = 0; round < 50_000; round++) {
    owners.put(1 + next(5_000), content.subarray(0, size()), false);
    owners.compact();
    if (round % 1_000 > 0) continue;
    assert(
      owners.pages.bytes <= owners.pages.held * 1.25,
      `${owners.pages.bytes / owners.pages.held}`,
    );
  }
  owners.assertHeld();
});

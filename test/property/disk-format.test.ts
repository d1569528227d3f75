/** What is written to disk and read back is the same state, and damage costs what it has hit. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ownerName } from "../../src/base/stored-names.ts";
import { blockStep } from "../../src/disk/block-head.ts";
import { walkState } from "../../src/disk/state-walk.ts";
import { stampTimeOf } from "../../src/session/stamp.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { type DeltaRanges, deltas } from "../support/generators/session-arbitraries.ts";
import { deltasIn, scan, scannerOf, sealerOf } from "../support/replica/disk-blocks.ts";
import { assertSound, storeWith } from "../support/replica/store-model.ts";

const startMs = 1_800_000_000_000;
const ranges: DeltaRanges = {
  id: fc.nat(60).map((number) => `session-${number}`),
  name: fc.constantFrom("a", "b", ownerName),
  stamp: fc.record({
    time: fc.nat(20_000).map((offset) => stampTimeOf(startMs - offset)),
    tag: fc.integer({ min: 1, max: 3 }),
  }),
  value: fc.nat(3_000).map((length) => "v".repeat(length)),
  deadlineMs: fc.constantFrom(0, startMs + 40_000),
  attributesMax: 3,
};

test("a state keeps its digest when written and read back", async () => {
  const written = fc.array(deltas(ranges), { minLength: 1, maxLength: 120, size: "max" });
  await fc.assert(
    fc.property(written, fc.integer({ min: 1, max: 9_000 }), (changes, pieceBytes) => {
      const store = storeWith();
      for (const delta of changes) {
        store.apply({ ...delta, attributes: [...delta.attributes] }, startMs);
      }
      const sealer = sealerOf(1);
      const blocks = [...walkState(store)];
      const file = Buffer.concat([
        ...blocks.map((block) => sealer.seal(block, startMs)),
        sealer.seal(Buffer.alloc(0), startMs, true),
      ]);
      const scanner = scannerOf();
      const again = storeWith();
      for (const delta of deltasIn(scan(file, scanner, pieceBytes))) again.apply(delta, startMs);
      assert.equal(scanner.isWhole, true);
      assert.deepEqual(again.trie.root, store.trie.root);
      assert.equal(again.recordCount, store.recordCount);
      assertSound(again);
    }),
    tries(150),
  );
});

test("truncated, changed or inserted bytes leave the other blocks readable", async () => {
  const damage = fc.record({
    lengths: fc.array(fc.nat(2_000), { minLength: 1, maxLength: 8 }),
    // A flipped length is the worst, as it hides what follows.
    flips: fc.array(
      fc.record({ part: fc.nat(), at: fc.oneof(fc.nat(43), fc.nat()), bit: fc.nat(7) }),
      { maxLength: 3 },
    ),
    cutAt: fc.option(fc.nat(), { nil: undefined }),
    noise: fc.nat(3),
  });
  await fc.assert(
    fc.property(damage, ({ lengths, flips, cutAt, noise }) => {
      const sealer = sealerOf(2);
      const contents = lengths.map((length, index) => Buffer.alloc(length, index + 1));
      const blocks = contents.map((content) => sealer.seal(content, startMs));
      const parts = [Buffer.alloc(noise * blockStep, 7), ...blocks];
      const file = Buffer.concat(parts);
      const hit = new Set<number>();
      const blockAt = (at: number) => {
        const ends = parts.map((_, index) => Buffer.concat(parts.slice(0, index + 1)).length);
        return ends.findIndex((end) => at < end) - 1;
      };
      for (const { part, at, bit } of flips) {
        const before = parts.slice(0, part % parts.length);
        const start = before.reduce((sum, { length }) => sum + length, 0);
        const place = (start + at) % file.length;
        file[place] = (file[place] as number) ^ (1 << bit);
        hit.add(blockAt(place));
      }
      const kept = cutAt === undefined ? file : file.subarray(0, cutAt % file.length);
      if (kept.length < file.length) {
        for (let at = kept.length; at < file.length; at += blockStep) hit.add(blockAt(at));
        hit.add(blockAt(file.length - 1));
      }
      const read = scan(kept).map(({ content }) => content[0] ?? 0);
      for (const [index, content] of contents.entries()) {
        if (hit.has(index) || content.length === 0) continue;
        assert(read.includes(index + 1), `block ${index} was not damaged, and is missing`);
      }
      const lengthOf = new Map(contents.map((content, index) => [index + 1, content.length]));
      for (const { content } of scan(kept)) {
        if (content.length > 0) assert.equal(content.length, lengthOf.get(content[0] as number));
      }
    }),
    tries(400),
  );
});

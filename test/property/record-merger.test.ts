/** The merge of packed records against its definition, session/merge.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hashId } from "../../src/session/fingerprint.ts";
import { merge, mergeHead } from "../../src/session/merge.ts";
import { emptyState, type SessionDelta } from "../../src/session/record.ts";
import type { Stamp } from "../../src/session/stamp.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { OutOfLine } from "../../src/wire/delta-layout.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import {
  crowded,
  type DeltaRanges,
  deltas,
  everything,
} from "../support/generators/session-arbitraries.ts";
import { hashKey } from "../support/replica/hash-key.ts";
import { packedBytes } from "../support/replica/packed-view.ts";

const id = "séssion";
const idHash = hashId(hashKey, id);
const guard = 0xee;

/** A delta, whether it comes in a block, and how far the record moves when it is written. */
function steps(delta: fc.Arbitrary<SessionDelta>) {
  const shift = fc.oneof(fc.constant(0), fc.integer({ min: -200, max: 200 }));
  return fc.array(fc.record({ delta, isPacked: fc.boolean(), shift }), { maxLength: 10 });
}

function inBlock(delta: SessionDelta): SessionDelta {
  const packer = deltaCodec.packer();
  packer.add(delta, Infinity);
  return deltaCodec.open(packer.take())?.[0] ?? assert.fail("a packed delta can be read");
}

async function assertSameAsMerge(
  delta: fc.Arbitrary<SessionDelta>,
  numRuns: number,
): Promise<void> {
  const merger = deltaCodec.merger();
  const reader = deltaCodec.reader();
  const packer = deltaCodec.packer();
  const memory = deltaCodec.memory(1 << 18);
  const law = fc.property(steps(delta), (sequence) => {
    let tallied: unknown[] = [];
    const tally = (nameBytes: number, valueBytes: number, { time, tag }: Stamp) => {
      tallied.push([nameBytes, valueBytes, time, tag]);
    };
    const [state, expected] = [emptyState(id), { high: 0, low: 0 }];
    const [head, fingerprint] = [
      { ...emptyState(id), idHash, tally },
      { high: 0, low: 0 },
    ];
    let at = 4_096;
    for (const [index, { delta, isPacked, shift }] of sequence.entries()) {
      const merged = merge(state, delta, idHash, expected);
      const given = isPacked ? inBlock(delta) : delta;
      if (index > 0) {
        reader.open(memory, at);
        reader.readHead(head);
      }
      const ofHead = mergeHead(head, given, idHash, fingerprint);
      const hasWon = merger.merge(
        head,
        index > 0 ? reader : undefined,
        ofHead === "nothing",
        given.attributes,
        fingerprint,
      );
      assert.equal(hasWon ? "content" : ofHead, merged);
      assert.deepEqual(fingerprint, expected);
      const sums = state.attributes.map(({ name, value, stamp }) => [
        Buffer.byteLength(name),
        value?.length ?? -1,
        stamp.time,
        stamp.tag,
      ]);
      assert.deepEqual(tallied, sums);
      tallied = [];
      at += shift;
      const end = at + merger.length;
      const around = [memory[at - 1], memory[end]];
      merger.writeTo(memory, at);
      assert.deepEqual([memory[at - 1], memory[end]], around, "nothing is written beside it");
      memory.fill(guard, 0, at).fill(guard, end, end + 20_000);
      const packed = packedBytes(state);
      const isApart = state.attributes.some(({ value = "" }) => value.length >= OutOfLine.bytesMin);
      assert.equal(merger.length, packed.length + (isApart ? OutOfLine.headerBytes : 0));
      if (isApart) {
        reader.open(memory, at);
        packer.copy(reader);
      }
      assert.deepEqual(isApart ? packer.take() : memory.subarray(at, end), packed);
    }
  });
  await fc.assert(law, tries(numRuns));
}

test("an in-place merge gives the bytes of the merged state, with tied stamps and names", async () => {
  await assertSameAsMerge(deltas(crowded), 1_500);
});

test("an in-place merge is correct for any stamps, names and values from a peer", async () => {
  await assertSameAsMerge(deltas(everything), 300);
});

test("an in-place merge is correct for many attributes that grow and shrink", async () => {
  const stamp: DeltaRanges["stamp"] = fc.record({
    time: fc.oneof(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 1, max: 2 ** 40 })),
    tag: fc.constantFrom(1, 2, 0xffff_ffff),
  });
  const attribute = fc.record({
    name: fc.nat(30).map((number) => `${["", "ä", "n".repeat(40)][number % 3]}${number}`),
    stamp,
    value: fc.option(
      fc
        .tuple(
          fc.string({ maxLength: 3 }),
          fc.oneof(fc.nat(100), fc.integer({ min: 380, max: 388 })),
        )
        .map(([text, times]) => text.repeat(times)),
      { nil: undefined },
    ),
  });
  const attributes = fc.oneof(
    fc.array(attribute, { maxLength: 3 }),
    fc.array(attribute, { maxLength: 40, size: "max" }),
  );
  const delta = fc
    .tuple(deltas(crowded), attributes)
    .map(([head, attributes]) => ({ ...head, attributes }));
  await assertSameAsMerge(delta, 500);
});

test("a large value stays where it is, however the small ones around it change", async () => {
  const state = { ...emptyState(id), idHash, tally() {} };
  const memory = deltaCodec.memory(70_000);
  const [merger, reader] = [deltaCodec.merger(), deltaCodec.reader()];
  let time = 0;
  const change = (name: string, value: string | undefined) => {
    if (time > 0) reader.open(memory, 0);
    const attributes = [{ name, stamp: { time: 1_000 ** time, tag: 1 }, value }];
    merger.merge(state, time++ > 0 ? reader : undefined, true, attributes, { high: 0, low: 0 });
    merger.writeTo(memory, 0);
  };
  change("small", "1");
  change("large", "l".repeat(65_536));
  let movedBytes = 0;
  memory.copyWithin = (target, start, end = 0) => {
    movedBytes += end - start;
    return Uint8Array.prototype.copyWithin.call(memory, target, start, end);
  };
  memory.set = () => assert.fail("nothing large is copied");
  change("small", "longer");
  change("added", "anything");
  change("small", undefined);
  assert(movedBytes < 100, `${movedBytes} bytes have moved`);
});

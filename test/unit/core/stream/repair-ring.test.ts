import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { RepairRing } from "../../../../src/core/stream/repair-ring.ts";
import { type DeltaFrame, Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";

const scratch = new Uint8Array(limits.datagramBytesMax);

/** In memory that the next frame takes, as the sender's is. */
function frame(sequence: number, bytes = 10): DeltaFrame {
  return { tag: Tag.delta, sequence, block: contentOf(sequence, bytes) };
}

function contentOf(sequence: number, bytes: number): Uint8Array {
  return scratch.subarray(0, bytes).fill(sequence % 251);
}

test("an empty ring holds nothing, and its oldest number is the first one to come", () => {
  const ring = new RepairRing();
  assert.deepEqual(
    [ring.oldest, ring.bytes, ring.get(0), ring.get(1)],
    [1, 0, undefined, undefined],
  );
});

test("a pushed frame is found by its number, marked as never repaired", () => {
  const ring = new RepairRing();
  for (let sequence = 1; sequence <= 3; sequence++) ring.push(frame(sequence));
  const sent = ring.get(2);
  assert.equal(sent?.frame.sequence, 2);
  assert.equal(sent?.repairedAtMs, Number.NEGATIVE_INFINITY);
  assert.equal(ring.get(4), undefined);
});

test("an out-of-order sequence number is a bug in the sender", () => {
  const ring = new RepairRing();
  assert.throws(() => ring.push(frame(2)), /broken invariant/);
});

test("the ring drops the oldest frame above its count limit", () => {
  const ring = new RepairRing();
  const last = limits.repairRingDatagramsMax + 100;
  for (let sequence = 1; sequence <= last; sequence++) ring.push(frame(sequence));
  assert.equal(ring.oldest, 101);
  assert.equal(ring.get(100), undefined);
  for (const sequence of [101, 5_000, last]) {
    assert.equal(ring.get(sequence)?.frame.sequence, sequence);
  }
  assert.equal(ring.bytes, limits.repairRingDatagramsMax * 110);
});

test("the ring drops the oldest frames above its byte limit, and keeps the rest intact", () => {
  const ring = new RepairRing();
  const sizes = [1_372, 1_100, 1_371, 900];
  const sizeOf = (sequence: number) => sizes[sequence % sizes.length] ?? 0;
  const last = 3 * (limits.repairRingBytesMax / 1_000);
  for (let sequence = 1; sequence <= last; sequence++) {
    ring.push(frame(sequence, sizeOf(sequence)));
    assert(ring.bytes <= limits.repairRingBytesMax);
  }
  assert(ring.bytes > limits.repairRingBytesMax - 2 * 1_472);
  assert.equal(ring.get(ring.oldest - 1), undefined);
  for (let sequence = ring.oldest; sequence <= last; sequence++) {
    const sent = ring.get(sequence)?.frame;
    assert(sent?.tag === Tag.delta && sent.sequence === sequence);
    assert(Buffer.from(contentOf(sequence, sizeOf(sequence))).equals(sent.block));
  }
});

test("fragments are returned unchanged, even from a reused slot", () => {
  const ring = new RepairRing();
  const piece = (sequence: number) => {
    const bytes = contentOf(sequence, 20);
    return { tag: Tag.fragment, sequence, index: sequence % 7, count: 8, bytes } as const;
  };
  const last = limits.repairRingDatagramsMax + 3;
  for (let sequence = 1; sequence <= last; sequence++) {
    ring.push(sequence % 2 === 0 ? piece(sequence) : frame(sequence, 20));
    const sent = ring.get(sequence);
    assert(sent !== undefined && sent.requester === "");
    sent.requester = "somebody";
  }
  assert.deepEqual(ring.get(last)?.frame, frame(last, 20));
  assert.deepEqual(ring.get(last - 1)?.frame, piece(last - 1));
});

test("the byte count matches the stored frames", () => {
  const ring = new RepairRing();
  let expected = 0;
  for (let sequence = 1; sequence <= 50; sequence++) {
    ring.push(frame(sequence, sequence));
    expected += sequence + 100;
  }
  assert.equal(ring.bytes, expected);
});

test("released frames give their pages back, and the later ones stay intact", () => {
  const ring = new RepairRing();
  for (let sequence = 1; sequence <= 1_000; sequence++) ring.push(frame(sequence, 1_300));
  const page = ring.get(1)?.page;
  ring.release(990);
  assert.equal(page?.buffer.byteLength, limits.repairRingPageBytes, "new frames may still take it");
  ring.release(990);
  assert.deepEqual([ring.oldest, ring.bytes, page?.buffer.byteLength], [991, 14_000, 0]);
  for (let sequence = 1_001; sequence <= 1_200; sequence++) ring.push(frame(sequence, 1_300));
  for (let sequence = 991; sequence <= 1_200; sequence++)
    assert.deepEqual(ring.get(sequence)?.frame, frame(sequence, 1_300));
  const lastPage = ring.get(1_200)?.page;
  ring.release(1_200);
  ring.release(1_200);
  assert.deepEqual([ring.datagrams, ring.bytes, lastPage?.buffer.byteLength], [0, 0, 0]);
  ring.push(frame(1_201));
  assert.deepEqual(ring.get(1_201)?.frame, frame(1_201));
});

test("a full ring reuses its pages", () => {
  const ring = new RepairRing();
  const pages = new Set();
  for (let sequence = 1; sequence <= 3 * (limits.repairRingBytesMax / 8_192); sequence++) {
    ring.push(frame(sequence, 8_192));
    pages.add(ring.get(sequence)?.page);
  }
  assert(pages.size <= limits.repairRingBytesMax / limits.repairRingPageBytes + 1);
});

test("giving pages back does not make V8 discard the optimised code of a running node", () => {
  const module = new URL("../../../../src/core/stream/repair-ring.ts", import.meta.url);
  const invalidatedBy = (work: string) => {
    const program = `import { RepairRing } from "${module}"; const ring = new RepairRing(); ${work}`;
    const flags = ["--trace-protector-invalidation", "--input-type=module"];
    return execFileSync(process.execPath, [...flags, "--eval", program], { encoding: "utf8" });
  };
  const push = `ring.push({ tag: ${Tag.delta}, sequence: 1, block: new Uint8Array(10) });`;
  assert.equal(invalidatedBy(`${push} ring.release(1); ring.release(1);`), invalidatedBy(push));
});

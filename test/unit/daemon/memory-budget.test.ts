import assert from "node:assert/strict";
import { test } from "node:test";
import { schema } from "../../../src/configuration/configuration-schema.ts";
import {
  backedBudget,
  memoryBudget,
  memoryWarnings,
  processMemory,
} from "../../../src/daemon/memory/memory-budget.ts";
import { limits } from "../../support/limits.ts";

const mebi = 1_048_576;
const defaults = {
  bytesMax: schema["sessions.bytesMax"].default,
  stubsMax: schema["sessions.stubsMax"].default,
};

/** All in MiB. */
function given(heap: number, total: number, free = total) {
  const [heapBytes = 0, totalBytes = 0, freeBytes = 0] = [heap, total, free].map((b) => b * mebi);
  const memory = { heapBytes, totalBytes, freeBytes };
  const room = memoryBudget(memory, defaults);
  return { room, warnings: memoryWarnings(memory, room, defaults).map(({ text }) => text) };
}

// The last two are what Node takes by itself on machines of this size.
for (const [heap, total] of [
  [304, 1_024],
  [1_072, 2_048],
  [4_144, 24_000],
] as const) {
  test(`a heap of ${heap} MiB in ${total} MiB has room for the defaults`, () => {
    const { room, warnings } = given(heap, total);
    assert.deepEqual(warnings, []);
    assert.equal(room.stubsMax, defaults.stubsMax);
  });
}

test("too little memory lowers sessions.bytesMax, and both figures are reported", () => {
  const { room, warnings } = given(304, 512);
  assert(room.storeBytes < defaults.bytesMax && room.stubsMax < defaults.stubsMax);
  assert.equal(warnings.length, 1);
  assert.match(warnings[0] ?? "", /bytesMax is 256 MiB, .* room for \d+ MiB in the 512 MiB/);
});

test("memory counts as short if the tombstone reserve would reduce sessions.bytesMax", () => {
  const { room, warnings } = given(304, 792);
  assert(room.storeBytes > defaults.bytesMax && room.storeBytes < (defaults.bytesMax * 16) / 15);
  assert.match(warnings[0] ?? "", /room for 25[0-5] MiB .* Give it 992 MiB, or lower/);
});

test("memory used by other processes is reported, but lowers no limit", () => {
  const { room, warnings } = given(304, 4_096, 100);
  assert(room.storeBytes > defaults.bytesMax);
  assert.match(warnings[0] ?? "", /bytesMax is 256 MiB, and only 100 MiB of memory were free/);
});

test("the parts of the memory budget never exceed the total", () => {
  for (const heap of [112, 304, 1_072]) {
    for (const total of [512, 1_024, 2_048, 64_000]) {
      if (heap * 2 > total) continue;
      const { storeBytes, stubsMax, trackedMax } = given(heap, total).room;
      const inHeap = trackedMax * limits.trackedBytes;
      assert(inHeap <= Math.max(limits.trackedMaxMin * limits.trackedBytes, heap * mebi));
      const outside = storeBytes + stubsMax * limits.stubBytes + limits.memoryOutsideHeapBytes;
      assert(outside + Math.min(heap * mebi, limits.heapBytesMax) <= total * mebi);
    }
  }
});

test("a node with a backing store remembers misses by its memory, within the same heap", () => {
  const budgetOf = (bytesMax: number, total: number) => {
    const memory = { heapBytes: 304 * mebi, totalBytes: total * mebi, freeBytes: total * mebi };
    return backedBudget(memory, { bytesMax: bytesMax * mebi });
  };
  const missesOf = (bytesMax: number, total: number) => budgetOf(bytesMax, total).missesMax;
  assert.deepEqual([missesOf(128, 2_048), missesOf(256, 2_048)], [65_536, 131_072]);
  assert.equal(missesOf(256, 256), 0);
  const { missesMax, trackedMax, indexBytesMax } = budgetOf(4_096, 8_192);
  assert.equal(missesMax, 270_336);
  const taken = missesMax * limits.missBytes + trackedMax * limits.trackedBytes + indexBytesMax;
  assert(taken <= 304 * mebi - limits.heapBytesMin * (1 - limits.indexHeapShare));
});

test("the smallest container has some room", () => {
  const { storeBytes, stubsMax, trackedMax } = given(48, 64).room;
  const { storeBytesMin, stubsMaxMin, trackedMaxMin } = limits;
  assert.deepEqual([storeBytes, stubsMax, trackedMax], [storeBytesMin, stubsMaxMin, trackedMaxMin]);
});

test("a container of 256 MiB has room for 64 MiB of sessions and their tombstones", () => {
  // Node's default limit for the heap is larger than such a container.
  const { storeBytes } = given(259, 256).room;
  assert(storeBytes >= 72 * mebi, `${storeBytes / mebi} MiB`);
});

test("only a container with spare memory allows more garbage than V8's default", () => {
  assert.equal(given(259, 256).room.hasHeadroom, false);
  assert.equal(given(112, 4_096).room.hasHeadroom, false);
  assert.equal(given(259, 512).room.hasHeadroom, true);
});

test("what macOS reports as free is not held against sessions.bytesMax", () => {
  const { freeBytes, totalBytes } = processMemory("darwin");
  assert.equal(freeBytes, totalBytes);
});

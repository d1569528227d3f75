/** Tombstones outside the heap against records in a Map. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { PackedTombstones } from "../../src/core/store/packed/packed-tombstones.ts";
import { StoredRecord } from "../../src/core/store/stored-record.ts";
import { hashId } from "../../src/session/fingerprint.ts";
import { merge } from "../../src/session/merge.ts";
import type { SessionDelta } from "../../src/session/record.ts";
import { stampsPerMs, stampTimeOf } from "../../src/session/stamp.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { canonical, deltas, everything } from "../support/generators/session-arbitraries.ts";
import { hashKey } from "../support/replica/hash-key.ts";
import { asContent, packedBytes } from "../support/replica/packed-view.ts";

function recordOf(id: string, sequence: readonly SessionDelta[]): StoredRecord {
  const record = new StoredRecord(id, hashId(hashKey, id));
  for (const delta of sequence) {
    const { life } = delta;
    const dead = { ...delta, life: life && { ...life, alive: false } };
    merge(record, dead, record.idHash, { high: 0, low: 0 });
  }
  return record;
}

function noTombstones(): PackedTombstones {
  return new PackedTombstones(deltaCodec, hashKey);
}

/** The record keeps attributes of its own, to be compared with those in the table. */
function add(packed: PackedTombstones, record: StoredRecord): void {
  const { attributes } = record;
  packed.add(record, asContent(packedBytes(record)));
  record.attributes = attributes;
}

/** All that is to come back of a record. */
function contentOf(record: StoredRecord | undefined) {
  if (record === undefined) return undefined;
  const { id, idHash, fingerprint, gaveUp, newest } = record;
  return { id, idHash, fingerprint, gaveUp, newest: { ...newest }, state: canonical(record) };
}

test("any tombstone from a peer round-trips through packing", async () => {
  const sequences = fc.array(deltas(everything), { minLength: 1, maxLength: 4 });
  const law = fc.property(everything.id, sequences, fc.boolean(), (id, sequence, gaveUp) => {
    const packed = noTombstones();
    const record = recordOf(id, sequence);
    record.gaveUp = gaveUp;
    add(packed, record);
    assert.deepEqual(contentOf(packed.find(id, record.idHash)), contentOf(record));
    assert.equal(packed.find(id, record.idHash)?.place, "tombstones");
    assert.equal(packed.find(`${id}-`, record.idHash), undefined);
  });
  await fc.assert(law, tries(1_000));
});

/** A stamp time and an id. */
const toggles = fc.array(
  fc.record({
    number: fc.nat(3_000),
    time: fc.integer({ min: 1, max: 1_000 }),
    names: fc.oneof({ weight: 60, arbitrary: fc.nat(3) }, fc.constantFrom(20, 700)),
  }),
  { maxLength: 3_000, size: "max" },
);

function tombstoneOf(number: number, time: number, names = 0): StoredRecord {
  const stamp = { time, tag: 1 };
  const life = { stamp, alive: false, absoluteDeadlineMs: 0 };
  const attributes = Array.from({ length: names }, (_, index) => {
    return { name: `${index}`.padStart(200, "n"), stamp, value: undefined };
  });
  const delta = { id: `s${number}`, life, floor: stamp, attributes, expiry: undefined };
  return recordOf(delta.id, [delta]);
}

function assertSame(packed: PackedTombstones, held: ReadonlyMap<string, StoredRecord>): void {
  const sorted = (records: Iterable<StoredRecord>) =>
    [...records]
      .map(contentOf)
      .sort((left, right) => ((left?.id ?? "") < (right?.id ?? "") ? -1 : 1));
  assert.equal(packed.size, held.size);
  assert.deepEqual(sorted(packed.all()), sorted(held.values()));
  for (const leaf of new Set([0, ...[...held.values()].slice(0, 50).map(({ leaf }) => leaf)])) {
    const expected = [...held.values()].filter((record) => record.leaf === leaf);
    assert.equal(packed.hasLeaf(leaf), expected.length > 0);
    assert.deepEqual(sorted(packed.ofLeaf(leaf)), sorted(expected));
  }
  for (const { id, idHash } of held.values())
    assert(packed.has(id, idHash) && packed.holds(idHash));
}

test("after any inserts and removals, tombstones are found by id, hash, leaf and expiry", async () => {
  const law = fc.property(toggles, fc.integer({ min: 1, max: 1_000 }), (sequence, endTime) => {
    const packed = noTombstones();
    const held = new Map<string, StoredRecord>();
    for (const { number, time, names } of sequence) {
      const record = tombstoneOf(number, time, names);
      const isHeld = held.delete(record.id);
      assert.equal(packed.has(record.id, record.idHash), isHeld);
      if (isHeld) packed.remove(record);
      else {
        held.set(record.id, record);
        add(packed, record);
      }
      packed.compact();
    }
    assertSame(packed, held);
    do {
      for (const record of packed.past((time) => time <= endTime, 100)) {
        assert(held.get(record.id)?.life.stamp.time === record.life.stamp.time);
        assert(record.life.stamp.time <= endTime);
        packed.remove(record);
        held.delete(record.id);
      }
    } while (packed.behind);
    assert([...held.values()].every(({ life }) => life.stamp.time > endTime));
    assertSame(packed, held);
    for (const record of packed.all()) packed.remove(record);
    assert.deepEqual([packed.size, packed.bytes, packed.pageBytes], [0, 0, 0]);
  });
  await fc.assert(law, tries(40));
});

const startTime = stampTimeOf(1_800_000_000_000);

test("a tombstone takes at most a hundred bytes, also where ids are used again", () => {
  const packed = noTombstones();
  const count = 20_000;
  const tombstone = (number: number, time: number) => {
    const id = String(number).padStart(32, "0");
    const stamp = { time: startTime + time, tag: 1 };
    const life = { stamp, alive: false, absoluteDeadlineMs: 0 };
    // It was used a quarter of an hour before, on another node.
    const used = { time: stamp.time - 900_000 * stampsPerMs, tag: 2 };
    const expiry = { stamp: used, idleMs: 1_800_000, idleDeadlineMs: 1_800_000_000_000 };
    const delta = { id, life, floor: stamp, attributes: [], expiry };
    return recordOf(id, [delta]);
  };
  for (let number = 0; number < count; number++) add(packed, tombstone(number, 1_000));
  assert(packed.bytes <= count * 100, `${packed.bytes / count}`);
  for (let time = 1_001; time < count * 4; time++) {
    const record = tombstone((time * 7_919) % count, time);
    packed.remove(record);
    add(packed, record);
    packed.compact();
    assert(packed.pageBytes <= packed.bytes * 1.25 + 2 * 1_048_576);
  }
  assert.equal([...packed.all()].length, count);
});

test("the oldest tombstone is the one inserted first", () => {
  const packed = noTombstones();
  for (let number = 0; number < 2_000; number++) add(packed, tombstoneOf(number, 1));
  for (let number = 0; number < 2_000; number++) {
    const { oldest } = packed;
    assert.equal(oldest?.id, `s${number}`);
    packed.remove(oldest);
  }
  assert.equal(packed.oldest, undefined);
});

/** Sessions packed outside the heap, against records in a Map. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ownerName } from "../../src/base/stored-names.ts";
import { PackedSessions } from "../../src/core/store/packed/packed-sessions.ts";
import { StoredRecord } from "../../src/core/store/stored-record.ts";
import { hashId } from "../../src/session/fingerprint.ts";
import { merge } from "../../src/session/merge.ts";
import { type SessionDelta, wholeDelta } from "../../src/session/record.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { canonical, deltas, everything } from "../support/generators/session-arbitraries.ts";
import { hashKey } from "../support/replica/hash-key.ts";
import { asContent, packedBytes } from "../support/replica/packed-view.ts";

function recordOf(id: string, sequence: readonly SessionDelta[]): StoredRecord {
  const record = new StoredRecord(id, hashId(hashKey, id));
  for (const delta of sequence) merge(record, delta, record.idHash, { high: 0, low: 0 });
  return record;
}

/** The record keeps attributes of its own, to be compared with those in the table. */
function write(packed: PackedSessions, record: StoredRecord): void {
  const { attributes } = record;
  packed.write(record, asContent(packedBytes(record)));
  record.attributes = attributes;
}

/** All that is to come back of a record. */
function contentOf(record: StoredRecord) {
  const { id, idHash, fingerprint, gaveUp, ownDeadlineMs, count, charge, hasReturned } = record;
  const sums = { count, charge, hasReturned, newest: { ...record.newest } };
  const sought = record.attributes.map(({ name }) => ({ ...record.attribute(name) }));
  return { id, idHash, fingerprint, gaveUp, ownDeadlineMs, sums, sought, state: canonical(record) };
}

test("any session from a peer round-trips through packing", async () => {
  const sequences = fc.array(deltas(everything), { minLength: 1, maxLength: 4 });
  const distances = fc.option(fc.integer({ min: 1, max: 1_000_000_000 }), { nil: undefined });
  const law = fc.property(
    everything.id,
    sequences,
    fc.boolean(),
    distances,
    (id, sequence, gaveUp, distanceMs) => {
      const packed = new PackedSessions(deltaCodec, hashKey);
      const record = recordOf(id, sequence);
      record.gaveUp = gaveUp;
      const { idleDeadlineMs } = record.expiry;
      if (distanceMs !== undefined && idleDeadlineMs < 2 ** 52) {
        record.ownDeadlineMs = idleDeadlineMs + distanceMs;
      }
      write(packed, record);
      const row = packed.find(id, record.idHash);
      assert(row > 0 && row === record.row);
      assert.deepEqual(contentOf(packed.read(row)), contentOf(record));
      assert.equal(packed.idOf(row), id);
      packed.setPart(row, gaveUp);
      write(packed, record);
      assert.equal(packed.isPart(row), gaveUp);
      assert.equal(packed.find(`${id}-`, hashId(hashKey, `${id}-`)), 0);
      packed.remove(record);
      assert.deepEqual(
        [packed.find(id, record.idHash), packed.partialCount, packed.rows.size],
        [0, 0, 0],
      );
    },
  );
  await fc.assert(law, tries(1_000));
});

test("the in-place reader agrees with an unpacked copy", async () => {
  const sequences = fc.array(deltas(everything), { minLength: 1, maxLength: 4 });
  const law = fc.property(everything.id, sequences, (id, sequence) => {
    const packed = new PackedSessions(deltaCodec, hashKey);
    const record = recordOf(id, sequence);
    write(packed, record);
    const reader = packed.open(record.row);
    const { life, expiry, attributes, newest } = record;
    assert.equal(reader.isAlive, life.alive);
    assert.equal(reader.absoluteDeadlineMs, life.absoluteDeadlineMs);
    assert.equal(reader.idleMs, expiry.idleMs);
    assert.equal(reader.idleDeadlineMs, expiry.idleDeadlineMs);
    const found = () =>
      attributes.map(() => {
        reader.next();
        const { nameAt, valueAt, valueBytes } = reader;
        const bytes = reader.bytes as Buffer;
        const name = bytes.toString("utf8", nameAt + 1, nameAt + 1 + (bytes[nameAt] ?? 0));
        const value = bytes.toString("latin1", valueAt, valueAt + valueBytes);
        return [name, valueBytes < 0 ? undefined : value];
      });
    const expected = attributes.map(({ name, value }) => [name, value]);
    assert.equal(reader.count, attributes.length);
    assert.deepEqual(found(), expected);
    assert.deepEqual([reader.newestTime, reader.newestTag], [newest.time, newest.tag]);
    reader.rewind();
    assert.deepEqual(found(), expected);
    const owner = attributes.find(({ name }) => name === ownerName)?.value;
    assert.equal(packed.ownerOf(record.row), owner);
  });
  await fc.assert(law, tries(1_000));
});

test("after any inserts, changes and removals, sessions are found by id, hash and leaf", async () => {
  const steps = fc.array(
    fc.record({
      number: fc.nat(400),
      size: fc.option(fc.oneof(fc.nat(300), fc.nat(20_000)), { nil: undefined }),
    }),
    { maxLength: 2_000, size: "max" },
  );
  const law = fc.property(steps, (sequence) => {
    const packed = new PackedSessions(deltaCodec, hashKey);
    const held = new Map<string, StoredRecord>();
    for (const [index, { number, size }] of sequence.entries()) {
      const id = `s${number}`;
      const record = held.get(id) ?? recordOf(id, []);
      if (size !== undefined) {
        const stamp = { time: index + 1, tag: 1 };
        record.life = { stamp, alive: true, absoluteDeadlineMs: 0 };
        record.attributes = [{ name: "a", stamp, value: "v".repeat(size) }];
        write(packed, record);
        held.set(id, record);
      } else if (held.delete(id)) packed.remove(record);
      packed.compact();
    }
    assert.equal(packed.rows.size, held.size);
    assert.equal([...packed.all()].length, held.size);
    for (const record of held.values()) {
      const row = packed.find(record.id, record.idHash);
      assert.deepEqual(contentOf(packed.read(row)), contentOf(record));
      assert.equal(packed.findHash(record.idHash), row);
      assert(packed.hasLeaf(record.leaf));
      assert(packed.ofLeaf(record.leaf).includes(row));
    }
  });
  await fc.assert(law, tries(40));
});

test("a block copied from the store equals one packed from its deltas", async () => {
  const sequences = fc.array(
    fc.tuple(everything.id, fc.array(deltas(everything), { minLength: 1, maxLength: 3 })),
    { minLength: 1, maxLength: 5 },
  );
  const law = fc.property(sequences, (drawn) => {
    const packed = new PackedSessions(deltaCodec, hashKey);
    const copied = deltaCodec.packer();
    const added = deltaCodec.packer();
    let count = 0;
    for (const [id, sequence] of drawn) {
      const record = recordOf(id, sequence);
      // The store keeps no record of which nothing is known.
      if (record.newest.time === 0 && record.expiry.stamp.time === 0) continue;
      count += 1;
      write(packed, record);
      copied.copy(packed.open(record.row));
      added.add(wholeDelta(record), Number.POSITIVE_INFINITY);
    }
    assert.equal(copied.count, count);
    assert.deepEqual(copied.take(), added.take());
  });
  await fc.assert(law, tries(1_000));
});

/** Where records are kept, against lru-cache and a Map, which did the same at a higher price. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LRUCache } from "lru-cache";
import { type CapacityBounds, StoreCapacity } from "../../src/core/store/eviction/capacity.ts";
import { RecordRows } from "../../src/core/store/packed/record-rows.ts";
import {
  measureBytes,
  StoredRecord,
  tombstoneBytesMax,
} from "../../src/core/store/stored-record.ts";
import { hashId } from "../../src/session/fingerprint.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { hashKey } from "../support/replica/hash-key.ts";

const stamp = { time: 1, tag: 1 };

/** The rules, in terms of a cache that is known to keep them. */
class Oracle {
  readonly left: string[] = [];
  readonly tombstones = new Map<string, true>();
  readonly sessions: LRUCache<string, true>;
  readonly #bounds: CapacityBounds;

  constructor(bounds: CapacityBounds) {
    this.#bounds = bounds;
    this.sessions = new LRUCache({
      maxSize: bounds.bytesMax,
      dispose: (_, id, reason) => {
        if (reason === "evict") this.left.push(`evicted ${id}`);
      },
    });
  }

  put(id: string, bytes: number, dead: boolean): void {
    const { bytesMax, countMax, tombstonesMax } = this.#bounds;
    if (dead) {
      this.sessions.delete(id);
      // A changed tombstone counts as new.
      this.tombstones.delete(id);
      this.tombstones.set(id, true);
      const [oldest] = this.tombstones.keys();
      if (this.tombstones.size <= tombstonesMax || oldest === undefined) return;
      this.tombstones.delete(oldest);
      this.left.push(`dropped ${oldest}`);
      return;
    }
    this.tombstones.delete(id);
    if (this.sessions.info(id)?.size === bytes) return;
    this.sessions.delete(id);
    if (bytes > bytesMax) this.left.push(`evicted ${id}`);
    else this.sessions.set(id, true, { size: bytes });
    if (this.sessions.size > countMax) this.sessions.pop();
  }

  used(id: string): void {
    const { bytesMax, countMax } = this.#bounds;
    const { size, calculatedSize } = this.sessions;
    if (size * 2 > countMax || calculatedSize * 2 > bytesMax) this.sessions.get(id);
  }

  take(id: string): void {
    this.sessions.delete(id);
    this.tombstones.delete(id);
  }
}

/** StoreCapacity with the same, and all that it says. The store's part is done by maps. */
class Subject {
  readonly left: string[] = [];
  readonly places: StoreCapacity;
  readonly #rows = new RecordRows();
  readonly #records = new Map<string, StoredRecord>();
  /** Destroyed sessions with their charge, the oldest first. */
  readonly #tombstones = new Map<StoredRecord, number>();

  /** `pagesMax`: as if each session had a page of its own, and there were only so many. */
  constructor(bounds: CapacityBounds, pagesMax = Number.POSITIVE_INFINITY) {
    const isFull = () => this.places.sessions > pagesMax;
    const sessions = {
      open: () => assert.fail("nothing is sorted here"),
      rows: this.#rows,
      get isFull() {
        return isFull();
      },
    };
    const tombstones = this.#tombstones;
    const dead = {
      isFull: false,
      logoutBytes: 0,
      agedSize: 0,
      expiredBytes: 0,
      expiredSessionBytes: 0,
      get size() {
        return tombstones.size;
      },
      get bytes() {
        return [...tombstones.values()].reduce((sum, bytes) => sum + bytes, 0);
      },
    };
    this.places = new StoreCapacity(bounds, sessions, dead, {
      read: (row) => [...this.#records.values()].find((each) => each.row === row) as StoredRecord,
      evicted: ({ id, place }) => this.left.push(place === "none" ? `evicted ${id}` : "too early"),
      isPinned: () => false,
      isInUse: () => false,
      hasOldExpired: () => false,
      dropTombstone: () => {
        const [oldest] = tombstones.keys();
        assert(oldest !== undefined);
        this.left.push(`dropped ${oldest.id}`);
        this.take(oldest);
      },
    });
  }

  /** Its charge. */
  put(id: string, valueBytes: number, dead: boolean): number {
    const record = this.record(id);
    record.life = { stamp, alive: !dead, absoluteDeadlineMs: 0 };
    record.attributes = [{ name: "a", stamp, value: "v".repeat(valueBytes) }];
    const bytes = measureBytes(record);
    if (dead || record.place === "tombstones") this.take(record);
    if (dead) this.#tombstones.set(record, bytes);
    if (dead) record.place = "tombstones";
    this.places.put(record);
    return bytes;
  }

  take(record: StoredRecord): void {
    this.#tombstones.delete(record);
    this.places.remove(record);
  }

  record(id: string): StoredRecord {
    const held = this.#records.get(id) ?? new StoredRecord(id, hashId(hashKey, id));
    if (held.row === 0) held.row = this.#rows.allocate();
    this.#records.set(id, held);
    return held;
  }

  idsIn(place: StoredRecord["place"]): string[] {
    const ids = [...this.#records.values()].filter((record) => record.place === place);
    return ids.map(({ id }) => id).sort();
  }

  chargeOf(place: "sessions" | "tombstones"): number {
    return this.idsIn(place).reduce((sum, id) => sum + measureBytes(this.record(id)), 0);
  }
}

const ids = fc.nat(9).map((number) => `s-${number}`);
const puts = fc.record({
  id: ids,
  put: fc.record({
    valueBytes: fc.oneof(fc.constantFrom(0, 40), fc.nat(3_000)),
    dead: fc.oneof({ weight: 4, arbitrary: fc.constant(false) }, fc.constant(true)),
  }),
});
const others = fc.record({ id: ids, act: fc.constantFrom("used", "used", "take") });
const steps = fc.array(fc.oneof(puts, others), { maxLength: 120, size: "max" });
const bounds = fc.record({
  bytesMax: fc.integer({ min: 550, max: 5_000 }),
  countMax: fc.integer({ min: 1, max: 8 }),
  tombstonesMax: fc.integer({ min: 1, max: 3 }),
});

test("eviction matches a model built from lru-cache and a Map", async () => {
  const law = fc.property(bounds, steps, (limits, sequence) => {
    const oracle = new Oracle(limits);
    const subject = new Subject(limits);
    for (const step of sequence) {
      const { id } = step;
      if ("put" in step) {
        const bytes = subject.put(id, step.put.valueBytes, step.put.dead);
        oracle.put(id, bytes, step.put.dead);
      } else if (step.act === "used") {
        const { place, row } = subject.record(id);
        if (place === "sessions") subject.places.used(row);
        oracle.used(id);
      } else {
        subject.take(subject.record(id));
        oracle.take(id);
      }
      const { places } = subject;
      assert.deepEqual(subject.left, oracle.left);
      assert.deepEqual(
        [places.sessions, places.bytes, places.tombstones],
        [oracle.sessions.size, oracle.sessions.calculatedSize, oracle.tombstones.size],
      );
      assert.deepEqual(subject.idsIn("sessions"), [...oracle.sessions.keys()].sort());
      assert.deepEqual(subject.idsIn("tombstones"), [...oracle.tombstones.keys()].sort());
    }
  });
  await fc.assert(law, tries(1_000));
});

const memory = fc.record({ memoryMax: fc.integer({ min: 1_400, max: 20_000 }) });
const stepsWithMemory = fc.array(fc.oneof({ weight: 8, arbitrary: puts }, memory), {
  maxLength: 120,
  size: "max",
});

test("sessions and tombstones together stay within the available memory", async () => {
  const roomy = { bytesMax: 9_000, countMax: 10, tombstonesMax: 10 };
  const law = fc.property(stepsWithMemory, (sequence) => {
    const subject = new Subject(roomy);
    const { places } = subject;
    for (const step of sequence) {
      if ("put" in step) subject.put(step.id, step.put.valueBytes, step.put.dead);
      else places.memoryMax = step.memoryMax;
      const dead = subject.chargeOf("tombstones");
      const deadMax = places.memoryMax - places.bytes;
      assert(dead <= deadMax);
      assert.equal(places.bytesMax, Math.min(roomy.bytesMax, (places.memoryMax * 15) / 16));
      assert.equal(places.bytes, subject.chargeOf("sessions"));
      assert(places.bytes <= places.bytesMax);
      const isFull = places.room.takes(0) === false;
      assert.equal(isFull, places.tombstones === 10 || dead + tombstoneBytesMax > deadMax);
    }
  });
  await fc.assert(law, tries(1_000));
});

test("when there are no more pages, the least recently used sessions make room", () => {
  const subject = new Subject({ bytesMax: 1e9, countMax: 100, tombstonesMax: 10 }, 3);
  for (const id of ["a", "b", "c", "d", "e"]) subject.put(id, 10, false);
  assert.deepEqual(subject.idsIn("sessions"), ["c", "d", "e"]);
  assert.deepEqual(subject.left, ["evicted a", "evicted b"]);
});

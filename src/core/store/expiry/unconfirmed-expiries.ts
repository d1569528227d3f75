import { assert } from "../../../base/assert.ts";
import type { DeltaCodec, RecordMerger } from "../../../protocol/delta-codec.ts";
import { type HashKey, hashId } from "../../../session/fingerprint.ts";
import { PackedTombstones } from "../packed/packed-tombstones.ts";
import { StoredRecord } from "../stored-record.ts";

/**
 * Keeps copies of the records that have expired here, until `Announcer` knows whether a peer has
 * renewed them. After a long stop that may be all sessions, so they are packed outside the heap.
 */
export class UnconfirmedExpiries {
  readonly #table: PackedTombstones;
  readonly #merger: RecordMerger;
  readonly #hashKey: HashKey;

  constructor(codec: DeltaCodec, hashKey: HashKey) {
    this.#table = new PackedTombstones(codec, hashKey, "expired");
    this.#merger = codec.merger();
    this.#hashKey = hashKey;
  }

  get size(): number {
    return this.#table.size;
  }

  get bytes(): number {
    return this.#table.bytes;
  }

  /** The table must not have a record with this id. */
  add(record: StoredRecord): void {
    const { id, idHash, life, floor, expiry } = record;
    const copy = Object.assign(new StoredRecord(id, idHash), { life, floor, expiry });
    copy.beginTally();
    this.#merger.merge(copy, undefined, false, record.inPlace(), { high: 0, low: 0 });
    this.#table.add(copy, this.#merger);
  }

  take(id: string): StoredRecord | undefined {
    const record = this.#table.find(id, hashId(this.#hashKey, id));
    return record && this.#remove(record);
  }

  /** Removes and returns the record that has waited longest. There must be one. */
  takeFirst(): StoredRecord {
    const [first] = this.#table.past(Number.isFinite, 1);
    assert(first !== undefined, "the caller has checked the size");
    return this.#remove(first);
  }

  /** Drops the first records until the rest fit. Returns how many it has dropped. */
  shrinkTo(bytesMax: number): number {
    const { size } = this;
    while (this.size > 0 && this.#table.bytes > bytesMax) this.takeFirst();
    return size - this.size;
  }

  #remove(record: StoredRecord): StoredRecord {
    record.detach();
    this.#table.remove(record);
    this.#table.compact();
    return record;
  }
}

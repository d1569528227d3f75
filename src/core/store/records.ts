import { assert } from "../../base/assert.ts";
import type { DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import type { TrieRange } from "../../protocol/frames.ts";
import { type Hash64, type HashKey, hashId } from "../../session/fingerprint.ts";
import { PackedSessions } from "./packed-sessions.ts";
import { RecordTable } from "./record-table.ts";
import type { StoredRecord } from "./stored-record.ts";
import { compareHashes } from "./stubs.ts";
import { Tombstones } from "./tombstones.ts";

/**
 * All records of a store, dead or alive, packed outside the heap. Whoever looks for one gets a copy
 * to work on. A record with changes that were not sent yet is held as an object besides, and
 * everybody gets this one: so all changes until then are sent together. If it has to wait for more
 * than this turn, it waits without its content.
 */
export class Records {
  readonly sessions: PackedSessions;
  readonly tombstones: Tombstones;
  readonly #held = new RecordTable();
  #heldCount = 0;
  /** Held records that got their content in this turn. */
  #loaded: StoredRecord[] = [];
  readonly #hashKey: HashKey;
  /** The id hashed last, since one command needs the same hash several times. */
  #hashedId = "";
  #idHash: Readonly<Hash64>;
  /** The state of `#changes` in which there was no record of that id. */
  #absentAt = 0;
  /** The ids that will be sought in this order, hashed as well, and the first not sought yet. */
  readonly #idsAhead: string[] = [];
  readonly #hashesAhead: Readonly<Hash64>[] = [];
  #aheadAt = 0;
  /** Grows with each change, so that copies from before are known. */
  #changes = 1;

  constructor(codec: DeltaCodec, hashKey: HashKey) {
    this.sessions = new PackedSessions(codec, hashKey);
    this.tombstones = new Tombstones(codec, hashKey);
    this.#hashKey = hashKey;
    this.#idHash = hashId(hashKey, this.#hashedId);
  }

  hashOf(id: string): Readonly<Hash64> {
    if (id !== this.#hashedId) {
      const isAhead = this.#idsAhead[this.#aheadAt] === id;
      if (isAhead) this.#aheadAt += 1;
      this.#absentAt = 0;
      this.#hashedId = id;
      this.#idHash = isAhead
        ? (this.#hashesAhead[this.#aheadAt - 1] as Hash64)
        : hashId(this.#hashKey, id);
    }
    return this.#idHash;
  }

  find(id: string): StoredRecord | undefined {
    const hash = this.hashOf(id);
    if (this.#absentAt === this.#changes) return undefined;
    const held = this.#heldOf(id, hash);
    if (held !== undefined) {
      this.load(held);
      return held;
    }
    const row = this.sessions.find(id, hash);
    const record = row > 0 ? this.sessions.read(row, id, hash) : this.tombstones.find(id, hash);
    if (record === undefined) this.#absentAt = this.#changes;
    else record.readAt = this.#changes;
    return record;
  }

  /** The record of a row. */
  read(row: number): StoredRecord {
    return this.current(this.sessions.read(row));
  }

  /** The object that is held of the record, or else this copy. */
  current(copy: StoredRecord): StoredRecord {
    const held = this.#heldOf(copy.id, copy.idHash);
    if (held === undefined) return copy;
    if (!held.isLoaded) this.#load(held, copy);
    return held;
  }

  /** Whether nothing has changed since somebody found this record. */
  isCurrent(record: StoredRecord): boolean {
    if (record.place === "none") return false;
    return record.readAt === this.#changes || record.dirtySince !== undefined;
  }

  /** Packs the record of a session that was not destroyed, and that may have had a tombstone. */
  packSession(record: StoredRecord): void {
    this.#changes += 1;
    if (record.place === "tombstones") this.tombstones.remove(record);
    this.sessions.write(record);
  }

  /** Packs the record of a destroyed session, which has left the others. */
  packTombstone(record: StoredRecord): void {
    this.#changes += 1;
    if (record.place === "tombstones") this.tombstones.remove(record);
    this.tombstones.add(record);
  }

  /** The record was removed. */
  gone(record: StoredRecord): void {
    this.#changes += 1;
    this.release(record);
    record.place = "none";
  }

  get oldestTombstone(): StoredRecord {
    const { oldest } = this.tombstones;
    assert(oldest !== undefined, "a full table has a first entry");
    return this.current(oldest);
  }

  /** Whether this is a record of which peers may have more. */
  isPart(id: string): boolean {
    const row = this.sessions.find(id, this.hashOf(id));
    return row > 0 && this.sessions.isPart(row);
  }

  /** A peer knew the record in this state, which others may have. */
  compare(hash: Readonly<Hash64>, fingerprint: Readonly<Hash64>): void {
    const row = this.sessions.findHash(hash);
    if (row === 0 || compareHashes(this.read(row).fingerprint, fingerprint) === 0) return;
    this.sessions.setPart(row, true);
  }

  /** No more of this record is to be had. */
  settle(id: string): void {
    if (this.sessions.parts === 0) return;
    const row = this.sessions.find(id, this.hashOf(id));
    if (row > 0) this.sessions.setPart(row, false);
  }

  /** Loads what a search for these needs into the processor's cache; see packed-sessions.ts. */
  prefetch(sought: readonly { readonly id: string }[]): void {
    this.#aheadAt = 0;
    this.#idsAhead.length = 0;
    this.#hashesAhead.length = 0;
    for (const { id } of sought) {
      this.#idsAhead.push(id);
      this.#hashesAhead.push(hashId(this.#hashKey, id));
    }
    this.sessions.prefetch(this.#hashesAhead);
  }

  /** From now on everybody gets this object. If the store has no room for it, it is kept whole. */
  hold(record: StoredRecord): void {
    if (record.place === "none") return;
    this.#held.link(record);
    this.#heldCount += 1;
    this.#loaded.push(record);
  }

  /** Gives a held record its content. False: it has left the store meanwhile. */
  load(record: StoredRecord): boolean {
    if (record.isLoaded) return true;
    const { id, idHash, row } = record;
    const copy = row > 0 ? this.sessions.read(row, id, idHash) : this.tombstones.find(id, idHash);
    if (copy === undefined || record.place === "none") return false;
    this.#load(record, copy);
    return true;
  }

  #load(record: StoredRecord, copy: StoredRecord): void {
    record.load(copy);
    this.#loaded.push(record);
  }

  /** What was not sent in this turn has to wait. */
  unload(): void {
    if (this.#loaded.length === 0) return;
    for (const record of this.#loaded) if (record.dirtySince !== undefined) record.unload();
    this.#loaded = [];
  }

  /** From now on everybody gets copies again. */
  release(record: StoredRecord): void {
    if (this.#heldOf(record.id, record.idHash) !== record) return;
    this.#held.unlink(record);
    this.#heldCount -= 1;
  }

  /** Mostly there is none at all, and the table would only cost time. */
  #heldOf(id: string, hash: Readonly<Hash64>): StoredRecord | undefined {
    return this.#heldCount === 0 ? undefined : this.#held.find(id, hash);
  }

  has(id: string): boolean {
    const hash = this.hashOf(id);
    if (this.#absentAt === this.#changes) return false;
    const isHere = this.sessions.find(id, hash) > 0 || this.tombstones.has(id, hash);
    if (!isHere) this.#absentAt = this.#changes;
    return isHere;
  }

  /** Whether there is a record with this hash. */
  holds(hash: Readonly<Hash64>): boolean {
    return this.sessions.findHash(hash) > 0 || this.tombstones.holds(hash);
  }

  hasLeaf(leaf: number): boolean {
    return this.sessions.hasLeaf(leaf) || this.tombstones.hasLeaf(leaf);
  }

  /** Whether a record of the leaf has changes that were not sent. */
  hasUnsent(leaf: number): boolean {
    return this.#held.hasLeaf(leaf);
  }

  /** The records of a leaf, in no particular order. */
  ofLeaf(leaf: number): StoredRecord[] {
    const records = this.sessions.ofLeaf(leaf).map((row) => this.sessions.read(row));
    return [...records, ...this.tombstones.ofLeaf(leaf)];
  }

  /** Reads the records of a leaf in place, as far as they are in the range. */
  *inPlace(leaf: number, range: TrieRange): Generator<RecordReader> {
    yield* this.sessions.inPlace(leaf, range);
    yield* this.tombstones.inPlace(leaf, range);
  }

  /** The caller may change each record when its turn comes. */
  *all(): Generator<StoredRecord> {
    for (const row of this.sessions.all()) yield this.read(row);
    for (const record of this.tombstones.all()) yield this.current(record);
  }

  /** Closes holes in the memory; to be called after changes. */
  tidy(): void {
    this.sessions.tidy();
    this.tombstones.tidy();
  }
}

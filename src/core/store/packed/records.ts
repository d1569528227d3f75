import { assert } from "../../../base/assert.ts";
import type { DeltaCodec, RecordMerger, RecordReader } from "../../../protocol/delta-codec.ts";
import type { TrieRange } from "../../../protocol/frames.ts";
import { type Hash64, type HashKey, hashId } from "../../../session/fingerprint.ts";
import type { Attribute } from "../../../session/record.ts";
import { leafCount } from "../digest/digest-trie.ts";
import { compareHashes } from "../digest/stubs.ts";
import type { StoredRecord } from "../stored-record.ts";
import { Tombstones } from "../tombstones.ts";
import { PackedSessions } from "./packed-sessions.ts";

/**
 * All records of a store, alive or destroyed, packed outside the heap. Each lookup returns a new
 * `StoredRecord`, except for a record with unsent changes: its object is held and shared by all
 * callers, so that all its changes are sent together.
 */
export class Records {
  readonly sessions: PackedSessions;
  readonly tombstones: Tombstones;
  readonly #merger: RecordMerger;
  #held = new Map<string, StoredRecord>();
  /** How many held records each leaf of the digest trie has. */
  readonly #heldOfLeaves = new Uint32Array(leafCount);
  /** The records that were held in this turn, and the held ones that have left the store in it. */
  readonly #justHeld: (StoredRecord | undefined)[] = [];
  #justHeldCount = 0;
  readonly #justGone: StoredRecord[] = [];
  readonly #hashKey: HashKey;
  /** The id hashed last, since one command needs the same hash several times. */
  #hashedId = "";
  #idHash: Readonly<Hash64>;
  /** The state of `#changes` in which there was no record of that id. */
  #absentAt = 0;
  /** The ids that will be sought in this order, hashed as well, and the first not sought yet. */
  #ahead: readonly string[] = [];
  #hashesAhead: readonly Readonly<Hash64>[] = [];
  #aheadAt = 0;
  /** Grows with each change, so that copies from before are known. */
  #changes = 1;

  constructor(codec: DeltaCodec, hashKey: HashKey) {
    this.sessions = new PackedSessions(codec, hashKey);
    this.tombstones = new Tombstones(codec, hashKey);
    this.#merger = codec.merger();
    this.#hashKey = hashKey;
    this.#idHash = hashId(hashKey, this.#hashedId);
  }

  hashOf(id: string): Readonly<Hash64> {
    if (id !== this.#hashedId) {
      const isAhead = this.#aheadAt < this.#ahead.length && this.#ahead[this.#aheadAt] === id;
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
    const held = this.#held.size > 0 ? this.#held.get(id) : undefined;
    if (held !== undefined) return held;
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
    return this.#held.get(copy.id) ?? copy;
  }

  /** Whether nothing has changed since somebody found this record. */
  isCurrent(record: StoredRecord): boolean {
    if (record.place === "none") return false;
    return record.readAt === this.#changes || record.isHeld;
  }

  /**
   * Merges attributes into those of a current record, whose head was merged already. Returns whether
   * one has won. The store is as it was until the record is packed.
   */
  merge(
    record: StoredRecord,
    isHeadKept: boolean,
    attributes: readonly Attribute[],
    fingerprint: Hash64,
  ): boolean {
    const table = record.place === "sessions" ? this.sessions : this.tombstones;
    const held = record.place === "none" ? undefined : table.openRecord(record);
    record.beginTally();
    return this.#merger.merge(record, held, isHeadKept, attributes, fingerprint);
  }

  /** The same for a record that has all its attributes itself. */
  mergeWhole(record: StoredRecord): void {
    record.beginTally();
    this.#merger.merge(record, undefined, false, record.attributes, { high: 0, low: 0 });
  }

  /** The owner's attribute, if it has won in the last merge. */
  get mergedOwner(): Attribute | undefined {
    return this.#merger.owner;
  }

  /** Packs the record that was merged last: a session that may have had a tombstone. */
  packSession(record: StoredRecord): void {
    this.#changes += 1;
    if (record.hasEnded) {
      this.tombstones.remove(record);
      record.place = "none";
    }
    this.sessions.write(record, this.#merger);
  }

  /** The same for a destroyed session, which has left the others. */
  packTombstone(record: StoredRecord): void {
    this.#changes += 1;
    if (record.hasEnded) this.tombstones.remove(record);
    this.tombstones.add(record, this.#merger);
  }

  /** Packs an expired record that has left the sessions, and has all its attributes itself. */
  packExpired(record: StoredRecord, isSession: boolean): void {
    this.#changes += 1;
    this.mergeWhole(record);
    this.tombstones.addExpired(record, this.#merger, isSession);
    record.place = "expired";
  }

  /** The record was removed. */
  gone(record: StoredRecord): void {
    this.#changes += 1;
    if (record.isHeld) this.#justGone.push(record);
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
    // The ids are copied, since callers use their objects again for other commands.
    this.#ahead = sought.map(({ id }) => id);
    this.#hashesAhead = this.#ahead.map((id) => hashId(this.#hashKey, id));
    this.sessions.prefetch(this.#hashesAhead);
  }

  /** From now on everybody gets this object. If the store has no room for it, it is kept whole. */
  hold(record: StoredRecord): void {
    if (record.place === "none") return;
    record.isHeld = true;
    this.#held.set(record.id, record);
    (this.#heldOfLeaves[record.leaf] as number) += 1;
    this.#justHeld[this.#justHeldCount++] = record;
  }

  /**
   * Records not sent in this turn drop their written values, or all content if they left the store.
   */
  endTurn(): void {
    for (; this.#justHeldCount > 0; this.#justHeldCount--) {
      const at = this.#justHeldCount - 1;
      (this.#justHeld[at] as StoredRecord).written = undefined;
      this.#justHeld[at] = undefined;
    }
    while (this.#justGone.length > 0) this.#justGone.pop()?.dropContent();
  }

  /** From now on everybody gets copies again. */
  release(record: StoredRecord): void {
    if (!record.isHeld) return;
    record.isHeld = false;
    this.#held.delete(record.id);
    (this.#heldOfLeaves[record.leaf] as number) -= 1;
    // The outgrown tables of an old Map would keep its records alive until a full collection.
    if (this.#held.size === 0) this.#held = new Map();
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
    return (this.#heldOfLeaves[leaf] as number) > 0;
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

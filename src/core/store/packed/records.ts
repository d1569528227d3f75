import { assert } from "../../../base/assert.ts";
import type {
  Content,
  DeltaCodec,
  RecordMerger,
  RecordReader,
} from "../../../protocol/delta-codec.ts";
import type { TrieRange } from "../../../protocol/frames.ts";
import { type Hash64, type HashKey, hashAsciiId, hashId } from "../../../session/fingerprint.ts";
import type { Attribute } from "../../../session/record.ts";
import { type DigestTrie, leafCount } from "../digest/digest-trie.ts";
import { compareHashes } from "../digest/stubs.ts";
import { limits } from "../limits.ts";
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
  /** The size of the held records that have left the store in this turn. They are on the heap. */
  evictedUnsentBytes = 0;
  readonly #merger: RecordMerger;
  #held = new Map<string, StoredRecord>();
  /** How many held records each leaf of the digest trie has. */
  readonly #heldOfLeaves = new Uint32Array(leafCount);
  /** The records that were held in this turn, and the held ones that have left the store in it. */
  readonly #justHeld: (StoredRecord | undefined)[] = [];
  #justHeldCount = 0;
  #cachedWriteBytes = 0;
  readonly #justGone: StoredRecord[] = [];
  readonly #hashKey: HashKey;
  /** The id hashed last, since one command needs the same hash several times. */
  #hashedId = "";
  #idHash: Readonly<Hash64>;
  /** The value of `#changes` when `#hashedId` was found absent: a one-entry negative cache. */
  #absentAt = 0;
  /** Incremented by each change, so that stale `StoredRecord` copies can be detected. */
  #changes = 1;

  constructor(codec: DeltaCodec, hashKey: HashKey, trie: DigestTrie) {
    this.sessions = new PackedSessions(codec, hashKey);
    this.tombstones = new Tombstones(codec, hashKey, trie);
    this.#merger = codec.merger();
    this.#hashKey = hashKey;
    this.#idHash = hashId(hashKey, this.#hashedId);
  }

  hashOf(id: string): Readonly<Hash64> {
    if (id !== this.#hashedId) {
      this.#absentAt = 0;
      this.#hashedId = id;
      this.#idHash = hashId(this.#hashKey, id);
    }
    return this.#idHash;
  }

  /** The hash of the id at which the reader is, or undefined if that id is not ASCII. */
  hashOfPacked({ bytes, headAt }: RecordReader): Hash64 | undefined {
    return hashAsciiId(this.#hashKey, bytes, headAt + 2, bytes[headAt + 1] as number);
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

  /** Finds a record that is no tombstone by the hash of its id. */
  findSession(hash: Readonly<Hash64>): StoredRecord | undefined {
    const row = this.sessions.findHash(hash);
    return row > 0 ? this.read(row) : undefined;
  }

  read(row: number): StoredRecord {
    return this.current(this.sessions.read(row));
  }

  /** Returns the shared object if the record is held, and otherwise this copy. */
  current(copy: StoredRecord): StoredRecord {
    return this.#held.get(copy.id) ?? copy;
  }

  /** Whether this object still matches the stored record. */
  isCurrent(record: StoredRecord): boolean {
    if (record.place === "none") return false;
    return record.readAt === this.#changes || record.isHeld;
  }

  /**
   * Merges attributes into a current record whose head is already merged, and returns whether an
   * incoming one won. The store does not change until the record is packed.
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

  /** Prepares a detached record, which owns its attributes, for packing. */
  mergeWhole(record: StoredRecord): void {
    record.beginTally();
    this.#merger.merge(record, undefined, false, record.attributes, { high: 0, low: 0 });
  }

  /** The owner attribute, if an incoming one won the last merge. */
  get mergedOwner(): Attribute | undefined {
    return this.#merger.owner;
  }

  /** Stores a session, by default the result of the last merge. It replaces any tombstone. */
  packSession(record: StoredRecord, content: Content = this.#merger): void {
    this.#changes += 1;
    if (record.hasEnded) {
      this.tombstones.remove(record);
      record.place = "none";
    }
    this.sessions.write(record, content);
  }

  /** Stores the result of the last merge as a tombstone. The session's row must be freed first. */
  packTombstone(record: StoredRecord, isAged: boolean): void {
    this.#changes += 1;
    if (record.hasEnded) this.tombstones.remove(record);
    this.tombstones.add(record, this.#merger, isAged);
  }

  /** Stores a tombstone that is packed already. The store must have no record of its id. */
  insertTombstone(...tombstone: Parameters<Tombstones["insert"]>): void {
    this.#changes += 1;
    this.tombstones.insert(...tombstone);
  }

  /** Stores an expired record among the tombstones. It must be detached, and its row freed. */
  packExpired(record: StoredRecord, isSession: boolean): void {
    this.#changes += 1;
    this.mergeWhole(record);
    this.tombstones.addExpired(record, this.#merger, isSession);
  }

  /** Must be called after a record was removed from its table. */
  gone(record: StoredRecord): void {
    this.#changes += 1;
    if (record.isHeld) {
      this.#justGone.push(record);
      this.evictedUnsentBytes += record.bytes;
    }
    this.release(record);
    record.place = "none";
  }

  oldestTombstone(among: "all" | "expired"): StoredRecord {
    const oldest = among === "all" ? this.tombstones.oldest : this.tombstones.oldestExpired;
    assert(oldest !== undefined, "a full table has a first entry");
    return this.current(oldest);
  }

  /** Marks the record as partial if a peer's stub has another fingerprint. */
  markIfDifferent(hash: Readonly<Hash64>, fingerprint: Readonly<Hash64>): void {
    const row = this.sessions.findHash(hash);
    if (row === 0 || compareHashes(this.read(row).fingerprint, fingerprint) === 0) return;
    this.sessions.setPart(row, true);
  }

  /** Clears the partial flag, once no peer has more of the record. */
  settle(id: string): void {
    if (this.sessions.partialCount === 0) return;
    const row = this.sessions.find(id, this.hashOf(id));
    if (row > 0) this.sessions.setPart(row, false);
  }

  /** Makes lookups return this object. If it is evicted, it keeps its content for this turn. */
  hold(record: StoredRecord): void {
    if (record.place === "none") return;
    record.isHeld = true;
    this.#held.set(record.id, record);
    (this.#heldOfLeaves[record.leaf] as number) += 1;
    this.#justHeld[this.#justHeldCount++] = record;
  }

  /** Saves reading the write back. It is bounded, since one turn may rewrite more than the heap. */
  cacheWrite(record: StoredRecord, attributes: readonly Attribute[]): void {
    this.#cachedWriteBytes += record.bytes;
    if (this.#cachedWriteBytes <= limits.cachedWriteBytesMax) record.written = attributes;
  }

  /** Unsent records drop their cached write, or all their content if they have left the store. */
  endTurn(): void {
    this.#cachedWriteBytes = 0;
    this.evictedUnsentBytes = 0;
    for (; this.#justHeldCount > 0; this.#justHeldCount--) {
      const at = this.#justHeldCount - 1;
      (this.#justHeld[at] as StoredRecord).written = undefined;
      this.#justHeld[at] = undefined;
    }
    while (this.#justGone.length > 0) this.#justGone.pop()?.dropContent();
  }

  /** Undoes `hold`, so that lookups return copies again. */
  release(record: StoredRecord): void {
    if (!record.isHeld) return;
    record.isHeld = false;
    this.#held.delete(record.id);
    (this.#heldOfLeaves[record.leaf] as number) -= 1;
    // In V8, a long-lived Map's discarded tables would keep records alive until a major GC.
    if (this.#held.size === 0) this.#held = new Map();
  }

  has(id: string): boolean {
    const hash = this.hashOf(id);
    if (this.#absentAt === this.#changes) return false;
    const isHere = this.sessions.find(id, hash) > 0 || this.tombstones.has(id, hash);
    if (!isHere) this.#absentAt = this.#changes;
    return isHere;
  }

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

  /** Reads a leaf's records within the range in place. */
  *inPlace(leaf: number, range: TrieRange, omitsAged = false): Generator<RecordReader> {
    yield* this.sessions.inPlace(leaf, range);
    yield* this.tombstones.inPlace(leaf, range, omitsAged);
  }

  /** The caller may change the current record during the iteration. */
  *all(): Generator<StoredRecord> {
    for (const row of this.sessions.all()) yield this.read(row);
    for (const record of this.tombstones.all()) yield this.current(record);
  }

  /** Compacts the pages if necessary. It should be called after changes. */
  compact(): void {
    this.sessions.compact();
    this.tombstones.compact();
  }
}

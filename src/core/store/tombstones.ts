import type { Content, DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import type { TrieRange } from "../../protocol/frames.ts";
import type { Hash64, HashKey } from "../../session/fingerprint.ts";
import { briefTermOf, briefTerms, isMinorEnd } from "../../session/tombstone.ts";
import { limits } from "./limits.ts";
import { PackedTombstones } from "./packed/packed-tombstones.ts";
import type { StoredRecord } from "./stored-record.ts";

/**
 * All tombstones. Locks and cache keys are deleted far more often than users log out, and their
 * "minor" tombstones must not displace those of logouts. So they have separate tables, one for each
 * term. Expired records with a keep mark are kept here too, and displace no logout either.
 */
export class Tombstones {
  readonly #logouts: PackedTombstones;
  /** The index is the term; see `briefTermOf`. */
  readonly #minor: readonly PackedTombstones[];
  readonly #expiredSessions: PackedTombstones;
  readonly #expiredKeys: PackedTombstones;
  readonly #tables: readonly PackedTombstones[];

  constructor(codec: DeltaCodec, hashKey: HashKey) {
    this.#logouts = new PackedTombstones(codec, hashKey);
    this.#minor = [0, ...briefTerms].map(() => new PackedTombstones(codec, hashKey));
    this.#expiredSessions = new PackedTombstones(codec, hashKey);
    this.#expiredKeys = new PackedTombstones(codec, hashKey);
    this.#tables = [this.#logouts, ...this.#minor, this.#expiredSessions, this.#expiredKeys];
  }

  get size(): number {
    let size = 0;
    for (const table of this.#tables) size += table.size;
    return size;
  }

  get bytes(): number {
    let bytes = 0;
    for (const table of this.#tables) bytes += table.bytes;
    return bytes;
  }

  get logoutBytes(): number {
    return this.#logouts.bytes;
  }

  /** The number of expired records, which are included in `size`. */
  get expiredSize(): number {
    return this.#expiredSessions.size + this.#expiredKeys.size;
  }

  get expiredBytes(): number {
    return this.#expiredSessions.bytes + this.#expiredKeys.bytes;
  }

  get expiredSessionBytes(): number {
    return this.#expiredSessions.bytes;
  }

  get isFull(): boolean {
    return this.#tables.some((table) => table.isFull);
  }

  get behind(): boolean {
    return this.#tables.some((table) => table.behind);
  }

  /** The next to drop. Minor tombstones keep a small share, or a late write could revive a lock. */
  get oldest(): StoredRecord | undefined {
    const { size } = this;
    const full = this.#tables.find((table) => table.isFull);
    if (full !== undefined) return full.oldest;
    // An expired key still has its value, and may be as large as thousands of tombstones.
    const keys = this.#expiredKeys;
    if (keys.bytes > this.bytes * limits.probationShare) return keys.oldest;
    const minorSize = size - this.#logouts.size - this.#expiredSessions.size - keys.size;
    if (minorSize <= size * limits.probationShare) {
      return keys.oldest ?? this.#expiredSessions.oldest ?? this.#logouts.oldest;
    }
    // Dropping by age makes all nodes drop the same ones, whatever the order of arrival.
    const times = this.#minor.map((table) => table.oldestTime);
    return this.#minor[times.indexOf(Math.min(...times))]?.oldest;
  }

  /** The next expired record to drop: a session, unless other keys have more than their small share. */
  get oldestExpired(): StoredRecord | undefined {
    const keys = this.#expiredKeys;
    if (keys.bytes > this.expiredBytes * limits.probationShare) return keys.oldest;
    return this.#expiredSessions.oldest;
  }

  add(record: StoredRecord, content: Content): void {
    const minor = isMinorEnd(record.life) ? this.#minor[briefTermOf(record.life)] : undefined;
    (minor ?? this.#logouts).add(record, content);
  }

  addExpired(record: StoredRecord, content: Content, isSession: boolean): void {
    (isSession ? this.#expiredSessions : this.#expiredKeys).add(record, content);
  }

  hasExpired(id: string, hash: Readonly<Hash64>): boolean {
    return this.#expiredSessions.has(id, hash) || this.#expiredKeys.has(id, hash);
  }

  remove(record: StoredRecord): void {
    (this.#tableOf(record.id, record.idHash) ?? this.#logouts).remove(record);
  }

  has(id: string, hash: Readonly<Hash64>): boolean {
    return this.#tableOf(id, hash) !== undefined;
  }

  find(id: string, hash: Readonly<Hash64>): StoredRecord | undefined {
    return this.#tableOf(id, hash)?.find(id, hash);
  }

  openRecord(record: StoredRecord): RecordReader | undefined {
    return this.#tableOf(record.id, record.idHash)?.openRecord(record);
  }

  holds(hash: Readonly<Hash64>): boolean {
    return this.#tables.some((table) => table.holds(hash));
  }

  hasLeaf(leaf: number): boolean {
    return this.#tables.some((table) => table.hasLeaf(leaf));
  }

  ofLeaf(leaf: number): StoredRecord[] {
    return this.#tables.flatMap((table) => table.ofLeaf(leaf));
  }

  *inPlace(leaf: number, range: TrieRange): Generator<RecordReader> {
    for (const table of this.#tables) if (table.size > 0) yield* table.inPlace(leaf, range);
  }

  *all(): Generator<StoredRecord> {
    for (const table of this.#tables) yield* table.all();
  }

  /** `isPast` gets the stamp time of a destroy, and its term. `isMarkOver` gets the end of a mark. */
  past(
    isPast: (time: number, term: number) => boolean,
    isMarkOver: (time: number) => boolean,
    countMax: number,
  ): StoredRecord[] {
    const found = this.#logouts.past((time) => isPast(time, 0), countMax);
    for (const [term, table] of this.#minor.entries()) {
      found.push(...table.past((time) => isPast(time, term), countMax - found.length));
    }
    for (const table of [this.#expiredSessions, this.#expiredKeys]) {
      found.push(...table.past(isMarkOver, countMax - found.length));
    }
    return found;
  }

  compact(): void {
    for (const table of this.#tables) table.compact();
  }

  #tableOf(id: string, hash: Readonly<Hash64>): PackedTombstones | undefined {
    for (const table of this.#tables) if (table.has(id, hash)) return table;
    return undefined;
  }
}

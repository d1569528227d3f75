import type { Content, DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import type { TrieRange } from "../../protocol/frames.ts";
import type { Hash64, HashKey } from "../../session/fingerprint.ts";
import type { Life, SessionState } from "../../session/record.ts";
import { briefTermOf, briefTerms, isMinorEnd } from "../../session/tombstone.ts";
import type { DigestTrie } from "./digest/digest-trie.ts";
import { limits } from "./limits.ts";
import { PackedTombstones } from "./packed/packed-tombstones.ts";
import type { StoredRecord } from "./stored-record.ts";

/**
 * All tombstones. Locks and cache keys are deleted far more often than users log out, and their
 * "minor" tombstones must not displace those of logouts. So they have separate tables, one for each
 * term. Expired records with a keep mark are kept here too, and displace no logout either.
 *
 * A tombstone is aged from the end of the retention until no older copy can be alive. It still ends
 * such copies, but clients no longer see it, and it is dropped before younger ones of its kind.
 */
export class Tombstones {
  readonly #logouts: PackedTombstones;
  /** The index is the term; see `briefTermOf`. */
  readonly #minor: readonly PackedTombstones[];
  readonly #expiredSessions: PackedTombstones;
  readonly #expiredKeys: PackedTombstones;
  readonly #agedLogouts: PackedTombstones;
  readonly #agedKeys: PackedTombstones;
  /** The tables of expired records and aged tombstones. */
  readonly #kept: readonly PackedTombstones[];
  readonly #tables: readonly PackedTombstones[];
  readonly #trie: DigestTrie;

  constructor(codec: DeltaCodec, hashKey: HashKey, trie: DigestTrie) {
    this.#trie = trie;
    this.#logouts = new PackedTombstones(codec, hashKey);
    this.#minor = [0, ...briefTerms].map(() => new PackedTombstones(codec, hashKey));
    this.#expiredSessions = new PackedTombstones(codec, hashKey, "expired");
    this.#expiredKeys = new PackedTombstones(codec, hashKey, "expired");
    this.#agedLogouts = new PackedTombstones(codec, hashKey, "aged");
    this.#agedKeys = new PackedTombstones(codec, hashKey, "aged");
    this.#kept = [this.#expiredSessions, this.#expiredKeys, this.#agedLogouts, this.#agedKeys];
    this.#tables = [this.#logouts, ...this.#minor, ...this.#kept];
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

  get agedSize(): number {
    return this.#agedLogouts.size + this.#agedKeys.size;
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
    if (this.#agedKeys.size > 0) return this.#agedKeys.oldest;
    // An expired key still has its value, and may be as large as thousands of tombstones.
    const keys = this.#expiredKeys;
    if (keys.bytes > this.bytes * limits.reservedShare) return keys.oldest;
    const minorSize = size - this.#logouts.size - this.expiredSize - this.agedSize;
    if (minorSize <= size * limits.reservedShare) {
      const order = [keys, this.#agedLogouts, this.#expiredSessions, this.#logouts];
      return order.find((table) => table.size > 0)?.oldest;
    }
    // Dropping by age makes all nodes drop the same ones, whatever the order of arrival.
    const times = this.#minor.map((table) => table.oldestTime);
    return this.#minor[times.indexOf(Math.min(...times))]?.oldest;
  }

  /** The next expired record to drop: a session, unless other keys have more than their small share. */
  get oldestExpired(): StoredRecord | undefined {
    const keys = this.#expiredKeys;
    if (keys.bytes > this.expiredBytes * limits.reservedShare) return keys.oldest;
    return this.#expiredSessions.oldest;
  }

  add(record: StoredRecord, content: Content, isAged: boolean): void {
    this.#tableFor(record.life, isAged).add(record, content);
    if (isAged) this.#trie.toggleAged(record.leaf, record.fingerprint);
  }

  /** Like `add`, for a tombstone of which there is no `StoredRecord`. */
  insert(
    state: SessionState,
    idHash: Hash64,
    fingerprint: Hash64,
    content: Content,
    isAged: boolean,
  ): void {
    this.#tableFor(state.life, isAged).insert(state, idHash, content);
    if (isAged) this.#trie.toggleAged(idHash.high >>> 16, fingerprint);
  }

  addExpired(record: StoredRecord, content: Content, isSession: boolean): void {
    (isSession ? this.#expiredSessions : this.#expiredKeys).add(record, content);
  }

  hasExpired(id: string, hash: Readonly<Hash64>): boolean {
    return this.#kept.some((table) => table.has(id, hash));
  }

  remove(record: StoredRecord): void {
    const table = this.#tableOf(record.id, record.idHash) ?? this.#logouts;
    // The caller may have merged a delta into its copy already.
    const aged = table.place === "aged" && table.find(record.id, record.idHash);
    if (aged) this.#trie.toggleAged(aged.leaf, aged.fingerprint);
    table.remove(record);
  }

  has(id: string, hash: Readonly<Hash64>): boolean {
    return this.#tableOf(id, hash) !== undefined;
  }

  find(id: string, hash: Readonly<Hash64>): StoredRecord | undefined {
    for (const table of this.#tables) {
      const record = table.find(id, hash);
      if (record !== undefined) return record;
    }
    return undefined;
  }

  openRecord(record: StoredRecord): RecordReader | undefined {
    return this.#tableOf(record.id, record.idHash)?.openRecord(record);
  }

  holds(hash: Readonly<Hash64>): boolean {
    return this.#tables.some((table) => table.holds(hash));
  }

  holdsAged(hash: Readonly<Hash64>): boolean {
    return this.#agedLogouts.holds(hash) || this.#agedKeys.holds(hash);
  }

  hasLeaf(leaf: number): boolean {
    return this.#tables.some((table) => table.hasLeaf(leaf));
  }

  ofLeaf(leaf: number): StoredRecord[] {
    return this.#tables.flatMap((table) => table.ofLeaf(leaf));
  }

  *inPlace(leaf: number, range: TrieRange, omitsAged: boolean): Generator<RecordReader> {
    for (const table of this.#tables) {
      const isOmitted = table.size === 0 || (omitsAged && table.place === "aged");
      if (!isOmitted) yield* table.inPlace(leaf, range);
    }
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
    for (const table of this.#kept) found.push(...table.past(isMarkOver, countMax - found.length));
    return found;
  }

  compact(): void {
    for (const table of this.#tables) table.compact();
  }

  #tableFor(life: Life, isAged: boolean): PackedTombstones {
    if (!isMinorEnd(life)) return isAged ? this.#agedLogouts : this.#logouts;
    return isAged ? this.#agedKeys : (this.#minor[briefTermOf(life)] as PackedTombstones);
  }

  #tableOf(id: string, hash: Readonly<Hash64>): PackedTombstones | undefined {
    for (const table of this.#tables) if (table.has(id, hash)) return table;
    return undefined;
  }
}

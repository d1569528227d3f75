import type { Content, DeltaCodec, RecordReader } from "../../../protocol/delta-codec.ts";
import type { TrieRange } from "../../../protocol/frames.ts";
import { type Hash64, type HashKey, hashAsciiId, hashId } from "../../../session/fingerprint.ts";
import type { SessionState } from "../../../session/record.ts";
import { stampTimeOf } from "../../../session/stamp.ts";
import { isWithin } from "../digest/digest-trie.ts";
import { copiesEndMs, forgetAtMs } from "../expiry/lifetime.ts";
import { TombstoneAges } from "../expiry/tombstone-ages.ts";
import { type RecordSource, StoredRecord } from "../stored-record.ts";
import { LeafTable } from "./leaf-table.ts";
import { isPackedId } from "./packed-id.ts";
import { contentAt, entriesOf, RecordPages } from "./record-pages.ts";

/** The average bytes that a tombstone takes in the hash table. */
const tableBytes = 6;

/**
 * The records of ended sessions, packed outside the heap. They may be weeks of logouts of
 * a busy site, so they have no rows: they are only looked up by id, and removed by age.
 */
export class PackedTombstones implements RecordSource {
  readonly place: StoredRecord["place"];
  readonly #pages: RecordPages;
  readonly #table: LeafTable;
  readonly #ages: TombstoneAges;
  readonly #codec: DeltaCodec;
  readonly #reader: RecordReader;
  /** A second reader, so that lookups do not disturb the one that `inPlace` yields. */
  readonly #ownReader: RecordReader;
  readonly #hashKey: HashKey;
  size = 0;
  /** Whether the last call of `past` stopped at `countMax`. */
  behind = false;

  constructor(codec: DeltaCodec, hashKey: HashKey, place: StoredRecord["place"] = "tombstones") {
    this.place = place;
    const pages = new RecordPages(codec);
    this.#pages = pages;
    this.#codec = codec;
    this.#ownReader = codec.reader();
    this.#reader = codec.reader();
    this.#hashKey = hashKey;
    this.#ages = new TombstoneAges(pages, (entry) => this.#timeOf(entry));
    this.#table = new LeafTable({
      next: (entry) => pages.linkOf(entry),
      setNext: (entry, next) => pages.setLink(entry, next),
      high: (entry) => this.#hashOf(entry).high,
    });
  }

  /** The memory of all tombstones, excluding holes. */
  get bytes(): number {
    return this.#pages.held + this.size * tableBytes;
  }

  get pageBytes(): number {
    return this.#pages.bytes;
  }

  get isFull(): boolean {
    return this.#pages.isFull;
  }

  /** The session must have ended, and have no tombstone yet. */
  add(record: StoredRecord, content: Content): void {
    this.insert(record, record.idHash, content, record.gaveUp);
    record.attach(this);
    record.place = this.place;
  }

  /** Like `add`, without binding a `StoredRecord` to this table. */
  insert(state: SessionState, { high }: Readonly<Hash64>, content: Content, gaveUp = false): void {
    const entry = this.#pages.add(0, gaveUp, content);
    this.#ages.note(entry, timeOf(state, this.place));
    this.#table.link(entry, high);
    this.size += 1;
  }

  /** The session must have a tombstone. */
  remove({ id, idHash }: StoredRecord): void {
    const entry = this.#find(id, idHash);
    this.#table.unlink(entry, idHash.high);
    this.#pages.remove(entry);
    this.size -= 1;
  }

  has(id: string, hash: Readonly<Hash64>): boolean {
    return this.size > 0 && this.#find(id, hash) > 0;
  }

  /** A copy of the record. */
  find(id: string, hash: Readonly<Hash64>): StoredRecord | undefined {
    if (this.size === 0) return undefined;
    const entry = this.#find(id, hash);
    return entry === 0 ? undefined : this.#read(entry, id, hash);
  }

  openRecord({ id, idHash }: StoredRecord): RecordReader | undefined {
    const entry = this.#find(id, idHash);
    return entry === 0 ? undefined : this.#open(entry);
  }

  holds({ high, low }: Readonly<Hash64>): boolean {
    if (this.size === 0) return false;
    let entry = this.#table.first(high);
    for (; entry > 0; entry = this.#pages.linkOf(entry)) {
      const hash = this.#hashOf(entry);
      if (hash.high === high && hash.low === low) return true;
    }
    return false;
  }

  hasLeaf(leaf: number): boolean {
    return this.size > 0 && this.#table.hasLeaf(leaf);
  }

  /** Copies of the records of a leaf, in no particular order. */
  ofLeaf(leaf: number): StoredRecord[] {
    return this.size === 0 ? [] : this.#table.ofLeaf(leaf).map((entry) => this.#read(entry));
  }

  /** See `PackedSessions.inPlace`. */
  *inPlace(leaf: number, range: TrieRange): Generator<RecordReader> {
    if (this.size === 0) return;
    for (const entry of this.#table.ofLeaf(leaf)) {
      if (!isWithin(range, this.#hashOf(entry))) continue;
      this.#reader.open(this.#pages.pageOf(entry).bytes, contentAt(entry));
      yield this.#reader;
    }
  }

  /** The caller may remove and re-add the current record during the iteration. */
  *all(): Generator<StoredRecord> {
    this.#pages.seal();
    for (const page of [...this.#pages.byAge()]) {
      for (const entry of entriesOf(page)) yield this.#read(entry);
    }
  }

  get oldest(): StoredRecord | undefined {
    const entry = this.#ages.oldest();
    return entry === undefined ? undefined : this.#read(entry);
  }

  /** The stamp time of `oldest`, or infinity. */
  get oldestTime(): number {
    const entry = this.#ages.oldest();
    return entry === undefined ? Number.POSITIVE_INFINITY : this.#timeOf(entry);
  }

  /** Returns up to `countMax` records whose `timeOf` is past. The caller must remove them. */
  past(isPast: (time: number) => boolean, countMax: number): StoredRecord[] {
    const found: StoredRecord[] = [];
    this.behind = false;
    for (const entry of this.#ages.past(isPast)) {
      this.behind = found.length === countMax;
      if (this.behind) break;
      found.push(this.#read(entry));
    }
    return found;
  }

  /** Compacts the pages if necessary. It should be called after changes. */
  compact(): void {
    if (!this.#pages.hasManyHoles) return;
    this.#pages.compact((_, from, to) => {
      this.#table.replace(from, to, this.#hashOf(to).high);
      this.#ages.note(to, this.#timeOf(to));
    });
  }

  #find(id: string, { high }: Readonly<Hash64>): number {
    let entry = this.#table.first(high);
    while (entry > 0) {
      const { bytes } = this.#pages.pageOf(entry);
      const at = this.#codec.idAt(bytes, contentAt(entry));
      if (isPackedId(bytes, at, id, this.#codec.utf8)) break;
      entry = this.#pages.linkOf(entry);
    }
    return entry;
  }

  /** Passing `id` and `hash` saves work. */
  #read(entry: number, id?: string, hash?: Readonly<Hash64>): StoredRecord {
    const reader = this.#open(entry);
    const ownId = id ?? reader.id();
    const record = new StoredRecord(ownId, hash ?? hashId(this.#hashKey, ownId));
    record.read(this, reader);
    record.place = this.place;
    record.gaveUp = this.#pages.hasFlag(entry);
    return record;
  }

  #timeOf(entry: number): number {
    return this.place === "tombstones"
      ? this.#open(entry).lifeTime
      : timeOf(this.#read(entry), this.place);
  }

  #hashOf(entry: number): Hash64 {
    const { bytes } = this.#pages.pageOf(entry);
    const at = this.#codec.idAt(bytes, contentAt(entry));
    const hash = hashAsciiId(this.#hashKey, bytes, at + 1, bytes[at] as number);
    return hash ?? hashId(this.#hashKey, this.#open(entry).id());
  }

  #open(entry: number): RecordReader {
    this.#ownReader.open(this.#pages.pageOf(entry).bytes, contentAt(entry));
    return this.#ownReader;
  }
}

/** Tombstones are ordered by the time of their destroy, and all others by the end of their copies. */
function timeOf(record: SessionState, place: StoredRecord["place"]): number {
  if (place === "tombstones") return record.life.stamp.time;
  return stampTimeOf(record.life.alive ? forgetAtMs(record, 0) : copiesEndMs(record));
}

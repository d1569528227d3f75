import { ownerName } from "../../../base/stored-names.ts";
import type { Content, DeltaCodec, RecordReader } from "../../../protocol/delta-codec.ts";
import type { TrieRange } from "../../../protocol/frames.ts";
import { type Hash64, type HashKey, hashId } from "../../../session/fingerprint.ts";
import type { Value } from "../../../session/record.ts";
import { isWithin, leafCount } from "../digest/digest-trie.ts";
import { type RecordSource, StoredRecord } from "../stored-record.ts";
import { LeafTable } from "./leaf-table.ts";
import { isPackedId } from "./packed-id.ts";
import { contentAt, RecordPages } from "./record-pages.ts";
import { Field, RecordRows } from "./record-rows.ts";
import { WideRecords } from "./wide-records.ts";

/** In `Field.own`, flags a partial record: peers may have its create, or a later state. */
const partialFlag = 1 << 31;
/** The other 31 bits hold the local deadline's lead: in ms up to 11 days, coarsely above. */
const exactMsMax = 1_000_000_000;
const coarseMs = 10_000;

/**
 * All sessions that were not destroyed, packed outside the heap. A record is packed in the wire
 * format of a delta with its whole state, so one codec serves both, and sending it can be a plain
 * copy. Data that is not replicated is kept in the record's row.
 */
export class PackedSessions implements RecordSource {
  readonly rows = new RecordRows();
  readonly #pages: RecordPages;
  readonly #table: LeafTable;
  readonly #codec: DeltaCodec;
  readonly #reader: RecordReader;
  /** A second reader, since a `StoredRecord` may be used while a caller holds the first. */
  readonly #ownReader: RecordReader;
  /** The row that `#ownReader` has open. A command scans the same record several times. */
  #openRow = 0;
  readonly #wide = new WideRecords();
  readonly #hashKey: HashKey;
  partialCount = 0;
  #removals = 0;

  constructor(codec: DeltaCodec, hashKey: HashKey) {
    const { rows } = this;
    this.#pages = new RecordPages(codec);
    this.#codec = codec;
    this.#ownReader = codec.reader();
    this.#reader = codec.reader();
    this.#hashKey = hashKey;
    this.#table = new LeafTable({
      next: (row) => rows.get(row, Field.next),
      setNext: (row, next) => rows.set(row, Field.next, next),
      high: (row) => rows.get(row, Field.high),
    });
  }

  /** Whether no more records can be kept, however small they are. */
  get isFull(): boolean {
    return this.#pages.isFull;
  }

  /** Returns the row of a session, or 0. */
  find(id: string, { high }: Readonly<Hash64>): number {
    const { rows } = this;
    let row = this.#table.first(high);
    while (row > 0 && !(rows.get(row, Field.high) === high && this.#isOf(row, id))) {
      row = rows.get(row, Field.next);
    }
    return row;
  }

  /** Returns the row of the session with this hash, or 0. */
  findHash({ high, low }: Readonly<Hash64>): number {
    const { rows } = this;
    let row = this.#table.first(high);
    for (; row > 0; row = rows.get(row, Field.next)) {
      if (rows.get(row, Field.high) !== high) continue;
      if (hashId(this.#hashKey, this.idOf(row)).low === low) return row;
    }
    return 0;
  }

  /** Reads a record without unpacking its attributes. Passing `id` and `hash` saves work. */
  read(row: number, id?: string, hash?: Readonly<Hash64>): StoredRecord {
    const entry = this.#entryOf(row);
    const reader = this.#openOwn(row);
    const ownId = id ?? reader.id();
    const record = new StoredRecord(ownId, hash ?? hashId(this.#hashKey, ownId));
    const tally = this.#wide.tallyOf(row);
    record.read(this, reader, tally);
    if (tally === undefined) this.#wide.set(row, record.totals);
    record.row = row;
    record.removalsBefore = this.#removals;
    record.place = "sessions";
    record.gaveUp = this.#pages.hasFlag(entry);
    record.bytes = record.charge;
    record.ownDeadlineMs = this.ownDeadlineMs(row, record.expiry.idleDeadlineMs);
    return record;
  }

  openRecord(record: StoredRecord): RecordReader | undefined {
    // After any removal, the record's row may have been reused for another session.
    const isSure = record.isHeld || record.removalsBefore === this.#removals;
    const row = isSure ? record.row : this.find(record.id, record.idHash);
    return row === 0 ? undefined : this.#openOwn(row);
  }

  directoryOf(reader: RecordReader): Int32Array | undefined {
    return this.#wide.directoryOf(this.#openRow, reader);
  }

  /** See `StoredRecord.ownDeadlineMs`. */
  ownDeadlineMs(row: number, idleDeadlineMs: number): number | undefined {
    const own = this.rows.get(row, Field.own) & ~partialFlag;
    return own === 0 ? undefined : idleDeadlineMs + distanceOf(own);
  }

  /** Writes the packed form of a record, which gets a row if it has none. */
  write(record: StoredRecord, content: Content): void {
    const { rows } = this;
    this.#openRow = 0;
    if (record.row === 0) {
      record.row = rows.allocate();
      rows.set(record.row, Field.high, record.idHash.high);
      rows.set(record.row, Field.entry, this.#pages.add(record.row, record.gaveUp, content));
      this.#table.link(record.row, record.idHash.high);
    } else if (!this.#pages.rewrite(this.#entryOf(record.row), record.gaveUp, content)) {
      this.#pages.remove(this.#entryOf(record.row));
      rows.set(record.row, Field.entry, this.#pages.add(record.row, record.gaveUp, content));
    }
    record.attach(this);
    this.#wide.set(record.row, record.totals);
    this.noteUse(record);
  }

  /** Stores the idle deadline as extended by local, unreplicated touches. */
  noteUse({ row, ownDeadlineMs, expiry }: StoredRecord): void {
    const distanceMs = (ownDeadlineMs ?? 0) - expiry.idleDeadlineMs;
    const marked = this.rows.get(row, Field.own) & partialFlag;
    this.rows.set(row, Field.own, marked | (distanceMs > 0 ? packedDistance(distanceMs) : 0));
  }

  isPart(row: number): boolean {
    return this.rows.get(row, Field.own) < 0;
  }

  setPart(row: number, isPart: boolean): void {
    const own = this.rows.get(row, Field.own);
    if (own < 0 === isPart) return;
    this.rows.set(row, Field.own, own ^ partialFlag);
    this.partialCount += isPart ? 1 : -1;
  }

  /** The record must already be out of all lists and indexes. */
  remove(record: StoredRecord): void {
    const { row } = record;
    this.#openRow = 0;
    this.#wide.set(row, undefined);
    this.setPart(row, false);
    this.rows.set(row, Field.own, 0);
    this.#table.unlink(row, record.idHash.high);
    this.#pages.remove(this.#entryOf(row));
    this.rows.free(row);
    this.#removals += 1;
    record.row = 0;
  }

  hasLeaf(leaf: number): boolean {
    return this.#table.hasLeaf(leaf);
  }

  /** The rows of a leaf, in no particular order. */
  ofLeaf(leaf: number): readonly number[] {
    return this.#table.ofLeaf(leaf);
  }

  /** Reads a leaf's sessions within the range in place. The store must not change meanwhile. */
  *inPlace(leaf: number, range: TrieRange): Generator<RecordReader> {
    for (const row of this.#table.ofLeaf(leaf)) {
      if (isWithin(range, { high: this.rows.get(row, Field.high) })) yield this.open(row);
    }
  }

  /** The caller may rewrite the current record during the iteration. */
  *all(): Generator<number> {
    for (let leaf = 0; leaf < leafCount; leaf++) yield* this.#table.ofLeaf(leaf);
  }

  idOf(row: number): string {
    return this.#openOwn(row).id();
  }

  ownerOf(row: number): Value | undefined {
    const reader = this.#openOwn(row);
    for (let left = reader.count; left > 0; left--) {
      reader.next();
      if (reader.isNamed(ownerName)) return reader.attribute().value;
    }
    return undefined;
  }

  /** Reads a record in place. The next call uses the same reader. */
  open(row: number): RecordReader {
    return this.#openWith(this.#reader, row);
  }

  utf8Of(id: string): Uint8Array {
    return this.#codec.utf8(id);
  }

  /** A view of the UTF-8 bytes of a session's id. */
  idBytes(row: number): Uint8Array {
    const entry = this.#entryOf(row);
    const { bytes } = this.#pages.pageOf(entry);
    const at = this.#codec.idAt(bytes, contentAt(entry));
    return new Uint8Array(bytes.buffer, bytes.byteOffset + at + 1, bytes[at]);
  }

  /** Compacts the pages if necessary. It should be called after changes. */
  compact(): void {
    if (!this.#pages.hasManyHoles) return;
    this.#openRow = 0;
    this.#pages.compact((row, _, to) => this.rows.set(row, Field.entry, to));
  }

  #openOwn(row: number): RecordReader {
    if (row === this.#openRow) this.#ownReader.rewind();
    else this.#openWith(this.#ownReader, row);
    this.#openRow = row;
    return this.#ownReader;
  }

  #openWith(reader: RecordReader, row: number): RecordReader {
    const entry = this.#entryOf(row);
    reader.open(this.#pages.pageOf(entry).bytes, contentAt(entry));
    return reader;
  }

  #isOf(row: number, id: string): boolean {
    const entry = this.#entryOf(row);
    const { bytes } = this.#pages.pageOf(entry);
    return isPackedId(bytes, this.#codec.idAt(bytes, contentAt(entry)), id, this.#codec.utf8);
  }

  #entryOf(row: number): number {
    return this.rows.get(row, Field.entry) >>> 0;
  }
}

function packedDistance(ms: number): number {
  const coarse = exactMsMax + Math.floor((ms - exactMsMax) / coarseMs);
  return ms <= exactMsMax ? ms : Math.min(coarse, ~partialFlag);
}

function distanceOf(packed: number): number {
  return packed <= exactMsMax ? packed : exactMsMax + (packed - exactMsMax) * coarseMs;
}

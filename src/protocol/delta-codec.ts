import type { Hash64 } from "../session/fingerprint.ts";
import type { Attribute, SessionDelta, SessionHead } from "../session/record.ts";
import type { Stamp } from "../session/stamp.ts";
import type { DifferenceCodec } from "./difference-codec.ts";

/**
 * The interface through which the core reads, merges and packs deltas without knowing their layout.
 * `wire/` implements it, and `daemon/` passes the implementation in.
 */
export interface DeltaCodec {
  readonly differences: DifferenceCodec;
  packer(): DeltaPacker;
  reader(): RecordReader;
  merger(): RecordMerger;
  /**
   * Parses a peer's block, or returns undefined if it is invalid. It never throws. Values are not
   * copied, so the deltas are valid only as long as the block is; see `Attribute.bytes`.
   *
   * `filter` gets a view of each delta, with all its attributes read. If it returns false, the delta is
   * left out, and no object is made for it. The id and later deltas may still turn out to be invalid.
   */
  open(block: Uint8Array, filter?: (reader: RecordReader) => boolean): SessionDelta[] | undefined;
  /** The delta that a filter has got, as a stored record. It is valid until the next call. */
  asRecord(reader: RecordReader, life: Stamp): Content;
  /** Like `open`, but copies the values. */
  decode(block: Uint8Array): SessionDelta[] | undefined;
  /** Allocates a buffer for records. Readers and mergers accept only such buffers. */
  memory(bytes: number): Uint8Array;
  utf8(text: string): Uint8Array;
  /** The offset of a packed record's id: a length byte, followed by UTF-8. */
  idAt(bytes: Uint8Array, start: number): number;
}

/**
 * Reads a packed record in place, without allocating. A packed record is a block with one delta
 * that holds the whole state. Its large values are stored out of line.
 */
export interface RecordReader {
  /** The buffer that holds the record. All offsets below refer to it. */
  readonly bytes: Uint8Array;
  readonly isAlive: boolean;
  /** The stamp times of life, floor and expiry; 0: there is none. */
  readonly lifeTime: number;
  readonly floorTime: number;
  readonly expiryTime: number;
  /** The session's deadlines; see `Life` and `Expiry`. */
  readonly absoluteDeadlineMs: number;
  readonly idleMs: number;
  readonly idleDeadlineMs: number;
  /** The number of attributes, including removed ones. */
  readonly count: number;
  /** The latest write among life, floor and the attributes that were read. A keep mark is no write. */
  readonly newestTime: number;
  readonly newestTag: number;
  /** The latest stamp time read so far. Unlike `newestTime`, it includes the expiry. */
  readonly latestTime: number;
  /** The offset of the delta's flags, which its id follows: a length byte, and then UTF-8. */
  readonly headAt: number;
  /** The offset of the current attribute's name: a length byte, followed by UTF-8. */
  readonly nameAt: number;
  /** The current attribute's stamp. `next` overwrites this object. */
  readonly stamp: Stamp;
  readonly valueAt: number;
  /** Negative: the attribute was removed. */
  readonly valueBytes: number;
  /** Reads the head of the record: everything except the attributes. */
  open(bytes: Uint8Array, start: number): void;
  /** Reads the next attribute, which must be there. */
  next(): void;
  /** Like `next`, but faster, for a stored record only. All stamps are wrong until `rewind`. */
  skip(): void;
  /**
   * Skips from the first attribute to the one with this name, and returns whether there is one. With
   * the record's `directory` it reads no others.
   */
  find(name: string, directory?: Int32Array): boolean;
  /** Lists where the attributes lie, from the first one on. It stays valid if the record moves. */
  directory(): Int32Array;
  /** The time of the current attribute if it is a keep mark, or else 0. */
  keepMs(): number;
  /** Goes back to the first attribute. */
  rewind(): void;
  id(): string;
  /** Copies the record's life, floor and expiry. */
  readHead(into: SessionHead): void;
  /** The current attribute's name. */
  name(): string;
  /** Whether the current attribute has this name. */
  isNamed(name: string): boolean;
  /** Whether its name begins with this ASCII text. */
  hasPrefix(prefix: string): boolean;
  /** The current attribute. Its value is not copied. */
  attribute(): Attribute;
}

/** Scattered bytes that `writeTo` assembles. */
export interface Content {
  readonly length: number;
  /** The target may overlap the source record. */
  writeTo(target: Uint8Array, at: number): void;
}

/** A record whose head was merged already, with `mergeHead`. */
export interface MergeTarget extends SessionHead {
  readonly id: string;
  readonly idHash: Hash64;
  /**
   * Called for each attribute of the result. `valueBytes` is negative for a removed one, and `keepMs`
   * is 0 unless it is a keep mark.
   */
  tally(nameBytes: number, valueBytes: number, stamp: Stamp, keepMs: number): void;
}

/** Merges deltas into packed records. Its content is the record that was merged last. */
export interface RecordMerger extends Content {
  /**
   * Merges attributes as session/merge.ts does, and returns whether an incoming one won. `held` is
   * a reader at the first attribute of the stored record, which must not move until `writeTo`.
   */
  merge(
    record: MergeTarget,
    held: RecordReader | undefined,
    isHeadKept: boolean,
    attributes: readonly Attribute[],
    fingerprint: Hash64,
  ): boolean;
  /** The owner attribute, if an incoming one won the last merge. */
  readonly owner: Attribute | undefined;
}

export interface DeltaPacker {
  /**
   * Appends a delta to the current block. Returns false, and changes nothing, if the block would
   * exceed `bytesMax`. The first delta of a block is always accepted.
   */
  add(delta: SessionDelta, bytesMax: number): boolean;
  /** Appends a whole stored record, which the reader has just opened. */
  copy(record: RecordReader): void;
  /** Returns a copy of the finished block, and starts a new one. */
  take(): Uint8Array;
  /** Like `take`, but returns a view that the next `add` may overwrite. */
  show(): Uint8Array;
  /** The number of deltas in the block under construction, and its bytes so far. */
  readonly count: number;
  readonly bytes: number;
}

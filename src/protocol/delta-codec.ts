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
   * Reads a peer's bytes; undefined: they are no valid block. This never throws. The values stay
   * where they are, so the deltas are valid as long as the block is; see `Attribute.bytes`.
   */
  open(block: Uint8Array): SessionDelta[] | undefined;
  /** The same with copies of the values. */
  decode(block: Uint8Array): SessionDelta[] | undefined;
  /** Memory for records. Readers and mergers take no other. */
  memory(bytes: number): Uint8Array;
  utf8(text: string): Uint8Array;
  /** Where the id of a packed record stands: a byte with its length, and then its UTF-8. */
  idAt(bytes: Uint8Array, start: number): number;
}

/**
 * Reads a packed record in place, without making objects. A packed record is a block with one delta
 * of the whole state, whose large values lie apart.
 */
export interface RecordReader {
  /** The memory in which the record lies, and all that the places below refer to. */
  readonly bytes: Uint8Array;
  readonly isAlive: boolean;
  /** The stamp times of life and floor; 0: there is none. */
  readonly lifeTime: number;
  readonly floorTime: number;
  /** The ends of the session; see `Life` and `Expiry`. */
  readonly absoluteDeadlineMs: number;
  readonly idleMs: number;
  readonly idleDeadlineMs: number;
  /** How many attributes it has, removed ones included. */
  readonly count: number;
  /** The latest write among life, floor and the attributes that were read. */
  readonly newestTime: number;
  readonly newestTag: number;
  /** The latest stamp time of all that was read, mere uses included. */
  readonly latestTime: number;
  /** Of the attribute read last: a byte with the length of its name, and then its UTF-8. */
  readonly nameAt: number;
  /** Its stamp, in an object that the next attribute overwrites. */
  readonly stamp: Stamp;
  readonly valueAt: number;
  /** Negative: the attribute was removed. */
  readonly valueBytes: number;
  /** Reads all but the attributes. */
  open(bytes: Uint8Array, start: number): void;
  /** Reads the next attribute, which must be there. */
  next(): void;
  /** Goes back to the first attribute. */
  rewind(): void;
  id(): string;
  /** Gives a state the life, floor and expiry of the record. */
  readHead(into: SessionHead): void;
  /** Whether the attribute read last has this name. */
  isNamed(name: string): boolean;
  /** Whether its name begins with this ASCII text. */
  hasPrefix(prefix: string): boolean;
  /** The attribute read last, with its value in place. */
  attribute(): Attribute;
}

/** A valid block, and its deltas. */
export interface Block {
  readonly bytes: Uint8Array;
  readonly deltas: readonly SessionDelta[];
}

/** Bytes that are not in one piece yet. */
export interface Content {
  readonly length: number;
  /** The target may overlap the record that this was made of. */
  writeTo(target: Uint8Array, at: number): void;
}

/** A record whose head was merged already, with `mergeHead`. */
export interface MergeTarget extends SessionHead {
  readonly id: string;
  readonly idHash: Hash64;
  /** Told of each attribute of the result. Negative `valueBytes`: it was removed. */
  tally(nameBytes: number, valueBytes: number, stamp: Stamp): void;
  /** Told also of the name of each one that may be a keep mark. */
  tallyMark(name: string): void;
}

/** Merges deltas into packed records. Its content is the record that was merged last. */
export interface RecordMerger extends Content {
  /**
   * Does what `merge` does to the attributes, and returns whether one has won. `held`: a reader at the
   * first attribute of the record, which must stay where it is until `writeTo`.
   */
  merge(
    record: MergeTarget,
    held: RecordReader | undefined,
    isHeadKept: boolean,
    attributes: readonly Attribute[],
    fingerprint: Hash64,
  ): boolean;
  /** The owner's attribute, if it is among those that have won. */
  readonly owner: Attribute | undefined;
}

export interface DeltaPacker {
  /**
   * Appends a delta to the block under construction. False: the block would then be larger than
   * `bytesMax`, and is as it was. The first delta of a block is always taken.
   */
  add(delta: SessionDelta, bytesMax: number): boolean;
  /** Appends a whole record as it lies in the store. The reader has just opened it. */
  copy(record: RecordReader): void;
  /** Appends all deltas of another block, without packing them anew. */
  append(block: Block): void;
  /** The finished block, in memory of its own. The packer begins a new one. */
  take(): Uint8Array;
  /** The same, in the packer's memory: the next `add` may overwrite it. */
  show(): Uint8Array;
  /** The number of deltas in the block under construction, and its bytes so far. */
  readonly count: number;
  readonly bytes: number;
}

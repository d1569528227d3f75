import type { Attribute, SessionDelta } from "../session/record.ts";
import type { DifferenceCodec } from "./difference-codec.ts";

/** A delta that belongs to its reader alone, who may change it. */
export interface OwnDelta extends SessionDelta {
  readonly attributes: Attribute[];
}

/**
 * How the core encodes and decodes deltas without knowing their layout: the `wire` room implements
 * this interface, and the `daemon` room passes the implementation in.
 */
export interface DeltaCodec {
  readonly differences: DifferenceCodec;
  /** Starts a block; stamps in it are cheap when they are `base` or shortly after, by `tag`. */
  packer(): DeltaPacker;
  reader(): RecordReader;
  /** Decodes a peer's bytes; undefined: they are no valid block. This never throws. */
  decode(block: Uint8Array): SessionDelta[] | undefined;
  /**
   * Decodes the first delta of a block that this node has made itself, and that begins at `start`.
   * `id`: the id, if it is known.
   */
  read(bytes: Uint8Array, start: number, id?: string): OwnDelta;
  /** Memory of which it reads fastest. */
  memory(bytes: number): Uint8Array;
  utf8(text: string): Uint8Array;
  /** The id of that delta. */
  idOf(bytes: Uint8Array, start: number): string;
  /** Where the id of that delta stands: a byte with its length, and then its UTF-8. */
  idAt(bytes: Uint8Array, start: number): number;
  /** The time of the first stamp in the delta, which is the one of its life if it has any. */
  timeAt(bytes: Uint8Array, start: number): number;
}

/** Reads a packed record without making objects; see `DeltaCodec.reader`. */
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
  readonly valueAt: number;
  /** Negative: the attribute was removed. */
  readonly valueBytes: number;
  /** Reads all but the attributes. */
  open(bytes: Uint8Array, start: number): void;
  /** Reads the next attribute, which must be there. */
  next(): void;
  /** Goes back to the first attribute. */
  rewind(): void;
}

export interface DeltaPacker {
  /**
   * Appends a delta to the block under construction. False: the block would then be larger than
   * `bytesMax`, and is as it was. The first delta of a block is always taken.
   */
  add(delta: SessionDelta, bytesMax: number): boolean;
  /** Appends a whole record as it lies in the store. The reader has just opened it. */
  copy(record: RecordReader): void;
  /** The finished block, in memory of its own. The packer begins a new one. */
  take(): Uint8Array;
  /** The same, in the packer's memory: the next `add` may overwrite it. */
  show(): Uint8Array;
  /** The number of deltas in the block under construction, and its bytes so far. */
  readonly count: number;
  readonly bytes: number;
}

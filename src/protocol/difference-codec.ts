import type { Hash64 } from "../session/fingerprint.ts";
import type { Attribute, Value } from "../session/record.ts";
import type { Stamp } from "../session/stamp.ts";

/** The attributes from which a difference starts, as sender and receiver both find them. */
export interface BaseName {
  /** Their names, in this order. None: all that the record has, in its order. */
  readonly names: readonly string[];
  /** The hash of their names and stamps. */
  readonly version: Readonly<Hash64>;
}

/** All attributes of one delta, expressed by what they have in common with earlier ones. */
export interface Difference extends BaseName {
  /** The latest of their stamps. */
  readonly stamp: Stamp;
  readonly checksum: number;
  readonly script: Uint8Array;
}

/** A block of the stream: an ordinary block, and the differences of its deltas by their index. */
export interface StreamBlock {
  readonly differences: ReadonlyMap<number, Difference>;
  readonly block: Uint8Array;
}

/** How the core makes and reads differences without knowing their layout; see `DeltaCodec`. */
export interface DifferenceCodec {
  table(): DifferenceTable;
  /**
   * Whether some sample of a new value is in the old one, near its place. This spares encrypted
   * values the copy of their base and the search for a script. It may err either way.
   */
  resembles(value: Value, old: Attribute): boolean;
  /** Splits a peer's bytes, of which the result holds views; undefined: they are invalid. */
  split(bytes: Uint8Array): StreamBlock | undefined;
  /**
   * Returns the attributes, which are valid until the next call; undefined: the difference is
   * invalid, or was made of another base.
   */
  rebuild(base: readonly Attribute[], difference: Difference): readonly Attribute[] | undefined;
}

/** Collects the differences of the block under construction. */
export interface DifferenceTable {
  /** What the table adds to the block. */
  readonly bytes: number;
  /**
   * Adds the attributes of the delta with this index. Returns the bytes
   * that this saves; 0: it would save too little, and nothing was added.
   */
  add(
    index: number,
    name: BaseName,
    base: readonly Attribute[],
    attributes: readonly Attribute[],
  ): number;
  /** Takes back what was added last. */
  undo(): void;
  /** Returns the block with the table before it, valid until the next `add`, and begins anew. */
  join(block: Uint8Array): Uint8Array;
}

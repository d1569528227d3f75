import { assert } from "../base/assert.ts";
import type { DeltaCodec, DeltaPacker } from "../protocol/delta-codec.ts";
import { type Attribute, copyOf, type SessionDelta, valueBytesOf } from "../session/record.ts";
import { type Stamp, zeroStamp } from "../session/stamp.ts";
import { blockAt, Flag } from "./delta-layout.ts";
import { DeltaReader } from "./delta-reader.ts";
import { DeltaWriter } from "./delta-writer.ts";
import { differenceCodecOf } from "./difference-codec.ts";
import { RecordCopy } from "./record-copy.ts";
import { PackedMerger } from "./record-merger.ts";

const blockReader = new DeltaReader();
const recordCopy = new RecordCopy();

/**
 * Packs deltas by hand, because they are nearly all of the traffic: this takes a third less than a
 * self-describing format would. PROTOCOL.md, "Blocks", has the layout.
 */
const blockCodec: Omit<DeltaCodec, "differences"> = {
  packer: () => new Packer(),
  reader: () => new DeltaReader(),
  merger: () => new PackedMerger(),
  open: (block, filter) => blockReader.all(block, filter),
  asRecord: (reader, life) => recordCopy.of(reader as DeltaReader, life),
  decode: (block) =>
    blockReader
      .all(block)
      ?.map((delta) => ({ ...delta, attributes: delta.attributes.map(copyOf) })),
  // A SharedArrayBuffer would cause fewer garbage collections, but copies at half the speed.
  memory: (bytes) => Buffer.from(new ArrayBuffer(bytes)),
  utf8: (text) => Buffer.from(text),
  idAt,
};

class Packer implements DeltaPacker {
  readonly #writer = new DeltaWriter();
  count = 0;

  get bytes(): number {
    return this.#writer.out.position;
  }

  add(delta: SessionDelta, bytesMax: number): boolean {
    const writer = this.#writer;
    const { out } = writer;
    const { position } = out;
    const { time, tag } = writer.last;
    if (this.count === 0) writer.begin(firstStamp(delta));
    writer.head(delta.id, delta.life, delta.floor, delta.expiry);
    out.varint(delta.attributes.length);
    const endMax = this.count === 0 ? Number.POSITIVE_INFINITY : bytesMax;
    let fits = out.position <= endMax;
    for (const attribute of delta.attributes) fits &&= this.#attribute(attribute, endMax);
    if (fits) this.count += 1;
    else {
      out.position = position;
      writer.follow({ time, tag });
    }
    return fits;
  }

  copy(record: DeltaReader): void {
    if (record.hasOutOfLineValues) {
      const delta = record.delta();
      assert(delta !== undefined, "a stored record is valid");
      this.add(delta, Number.POSITIVE_INFINITY);
      return;
    }
    const { bytes, headAt, base } = record;
    for (let left = record.count; left > 0; left--) record.next();
    this.#splice(bytes, headAt, record.at, base, record.stamp);
    this.count += 1;
  }

  take(): Uint8Array {
    const block = this.show();
    return block.buffer === this.#writer.out.memory.buffer ? Buffer.from(block) : block;
  }

  show(): Uint8Array {
    this.count = 0;
    return this.#writer.out.finish();
  }

  /**
   * Copies encoded deltas, and re-encodes only their first stamp. That must equal the base stamp of
   * its block, and so takes one byte. Later stamps are relative, and valid in any block.
   */
  #splice(bytes: Uint8Array, headAt: number, end: number, first: Stamp, last: Stamp): void {
    const writer = this.#writer;
    const stampAt = firstStampAt(bytes, headAt);
    if (this.count === 0) writer.begin(first);
    writer.out.part(bytes, headAt, stampAt);
    writer.stamp(first);
    writer.out.part(bytes, stampAt + 1, end);
    writer.follow(last);
  }

  /** Returns false, without copying the value, if it would end after `endMax`. */
  #attribute(attribute: Attribute, endMax: number): boolean {
    const { out } = this.#writer;
    const size = valueBytesOf(attribute);
    out.text(attribute.name);
    this.#writer.stamp(attribute.stamp);
    out.varint(size + 1);
    if (out.position + Math.max(0, size) > endMax) return false;
    const { bytes, valueAt = 0 } = attribute;
    if (bytes !== undefined) out.part(bytes, valueAt, valueAt + Math.max(0, size));
    else if (size > 0) out.binary(attribute.value ?? "");
    return true;
  }
}

export const deltaCodec: DeltaCodec = { ...blockCodec, differences: differenceCodecOf(blockCodec) };

function firstStamp(delta: SessionDelta): Stamp {
  return (
    delta.life?.stamp ??
    delta.floor ??
    delta.expiry?.stamp ??
    delta.attributes[0]?.stamp ??
    zeroStamp
  );
}

/** The first stamp follows the id if there is a life, floor or expiry; else the first name. */
function firstStampAt(bytes: Uint8Array, headAt: number): number {
  let at = headAt + 2 + (bytes[headAt + 1] as number);
  if ((bytes[headAt] as number) & (Flag.life | Flag.floor | Flag.expiry)) return at;
  while ((bytes[at] as number) >= 128) at += 1;
  return at + 2 + (bytes[at + 1] as number);
}

/** The id follows the base stamp and the flags of the first delta. */
function idAt(bytes: Uint8Array, start: number): number {
  let at = blockAt(bytes, start);
  while ((bytes[at] as number) >= 128) at += 1;
  return at + 6;
}

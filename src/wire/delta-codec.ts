import type { DeltaCodec, DeltaPacker, OwnDelta } from "../protocol/delta-codec.ts";
import type { Attribute, Expiry, Life, SessionDelta } from "../session/record.ts";
import { compareStamps, type Stamp, zeroStamp } from "../session/stamp.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { differenceCodec } from "./difference-codec.ts";
import { PackedRecordReader } from "./record-reader.ts";

/**
 * Packs deltas by hand, because they are nearly all of the traffic: this takes a third less than a
 * self-describing format would. PROTOCOL.md, "Blocks", has the layout.
 *
 * A stamp is written as the difference to the one before. The changes of one request share a stamp,
 * and those of one sender follow closely, so most stamps take one byte.
 */
export const deltaCodec: DeltaCodec = {
  differences: differenceCodec,
  packer: () => new Packer(),
  reader: () => new PackedRecordReader(),
  decode: (block) => new BlockReader(block).all(),
  read: (bytes, start, id) => ownReader.first(bytes, start, id),
  // Shared memory would cause fewer collections, but copying from it takes twice the time.
  memory: (bytes) => Buffer.from(new ArrayBuffer(bytes)),
  utf8: (text) => Buffer.from(text),
  idOf: (bytes, start) => new ByteReader(bytes, idAt(bytes, start)).text(),
  idAt,
  timeAt,
};

const Flag = {
  life: 1,
  alive: 2,
  absoluteDeadline: 4,
  floor: 8,
  floorIsLife: 16,
  expiry: 32,
} as const;

const stampTagChanged = 64;
const stampBackwards = 32;
const stampLowBits = 31;

class Packer implements DeltaPacker {
  readonly #writer = new ByteWriter();
  #count = 0;
  #time = 0;
  #tag = 0;

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#writer.position;
  }

  add(delta: SessionDelta, bytesMax: number): boolean {
    const { position } = this.#writer;
    const time = this.#time;
    const tag = this.#tag;
    if (this.#count === 0) {
      const first = firstStamp(delta);
      this.#beginAt(first.time, first.tag);
    }
    this.#write(delta);
    if (this.#writer.position > bytesMax && this.#count > 0) {
      this.#writer.position = position;
      this.#time = time;
      this.#tag = tag;
      return false;
    }
    this.#count += 1;
    return true;
  }

  copy(record: PackedRecordReader): void {
    for (let left = record.count; left > 0; left--) record.next();
    const { bytes, headAt, stampAt, baseTime, baseTag } = record;
    const { at, time, tag } = record.end;
    if (this.#count === 0) this.#beginAt(baseTime, baseTag);
    this.#writer.part(bytes, headAt, stampAt);
    // The first stamp refers to the one before the record. All others refer to their predecessors,
    // so the rest is the same in any block. The first one takes one byte there.
    this.#stamp({ time: baseTime, tag: baseTag });
    this.#writer.part(bytes, stampAt + 1, at);
    this.#time = time;
    this.#tag = tag;
    this.#count += 1;
  }

  take(): Uint8Array {
    return Buffer.from(this.show());
  }

  show(): Uint8Array {
    const block = this.#writer.written();
    this.#writer.position = 0;
    this.#count = 0;
    return block;
  }

  #beginAt(time: number, tag: number): void {
    this.#time = time;
    this.#tag = tag;
    this.#writer.varint(time);
    this.#writer.u32(tag);
  }

  #write(delta: SessionDelta): void {
    const writer = this.#writer;
    const { life, floor, expiry } = delta;
    const floorIsLife =
      floor !== undefined && life !== undefined && compareStamps(floor, life.stamp) === 0;
    let flags = 0;
    if (life !== undefined) flags |= Flag.life;
    if (life?.alive) flags |= Flag.alive;
    if (life !== undefined && life.absoluteDeadlineMs > 0) flags |= Flag.absoluteDeadline;
    if (floorIsLife) flags |= Flag.floorIsLife;
    else if (floor !== undefined) flags |= Flag.floor;
    if (expiry !== undefined) flags |= Flag.expiry;
    writer.u8(flags);
    writer.text(delta.id);
    if (life !== undefined) {
      this.#stamp(life.stamp);
      if (life.absoluteDeadlineMs > 0) writer.varint(life.absoluteDeadlineMs);
    }
    if (floor !== undefined && !floorIsLife) this.#stamp(floor);
    if (expiry !== undefined) {
      this.#stamp(expiry.stamp);
      writer.varint(expiry.idleMs);
      writer.varint(expiry.idleDeadlineMs);
    }
    writer.varint(delta.attributes.length);
    for (const attribute of delta.attributes) this.#attribute(attribute);
  }

  #attribute(attribute: Attribute): void {
    this.#writer.text(attribute.name);
    this.#stamp(attribute.stamp);
    const { value } = attribute;
    if (value === undefined) {
      this.#writer.varint(0);
      return;
    }
    this.#writer.varint(value.length + 1);
    this.#writer.binary(value);
  }

  #stamp(stamp: Stamp): void {
    const backwards = stamp.time < this.#time;
    const distance = backwards ? this.#time - stamp.time : stamp.time - this.#time;
    const tagChanged = stamp.tag !== this.#tag;
    const low = distance & stampLowBits;
    const more = distance >= 32;
    const head = low | (backwards ? stampBackwards : 0) | (tagChanged ? stampTagChanged : 0);
    this.#writer.u8(more ? head | 128 : head);
    if (more) this.#writer.varint(Math.floor(distance / 32));
    if (tagChanged) this.#writer.u32(stamp.tag);
    this.#time = stamp.time;
    this.#tag = stamp.tag;
  }
}

function firstStamp(delta: SessionDelta): Stamp {
  return (
    delta.life?.stamp ??
    delta.floor ??
    delta.expiry?.stamp ??
    delta.attributes[0]?.stamp ??
    zeroStamp
  );
}

/** The id stands behind the base stamp and the flags of the first delta. */
function idAt(bytes: Uint8Array, start: number): number {
  let at = start;
  while ((bytes[at] as number) >= 128) at += 1;
  return at + 6;
}

function timeAt(bytes: Uint8Array, start: number): number {
  return new ByteReader(bytes, start).varint();
}

class BlockReader {
  readonly #reader: ByteReader;
  #stamp: Stamp = zeroStamp;

  constructor(block: Uint8Array) {
    this.#reader = new ByteReader(block);
    if (block.length > 0) this.#begin();
  }

  #begin(): void {
    this.#stamp = { time: this.#reader.varint(), tag: this.#reader.u32() };
  }

  all(): SessionDelta[] | undefined {
    const deltas: SessionDelta[] = [];
    while (this.#reader.remaining > 0) deltas.push(this.#delta());
    return this.#reader.failed || deltas.length === 0 ? undefined : deltas;
  }

  /** Reads the first delta of another block. `id`: the id, if it is known. */
  first(bytes: Uint8Array, start: number, id?: string): OwnDelta {
    this.#reader.open(bytes, start);
    this.#begin();
    return this.#delta(id);
  }

  #delta(known?: string): OwnDelta {
    const reader = this.#reader;
    const flags = reader.u8();
    const id = known ?? reader.text();
    if (known !== undefined) reader.skip(reader.u8());
    if (id.length === 0 || flags > 63) reader.fail();
    const life = flags & Flag.life ? this.#life(flags) : undefined;
    let floor: Stamp | undefined;
    if (flags & Flag.floorIsLife) {
      if (life === undefined || flags & Flag.floor) reader.fail();
      floor = life?.stamp;
    } else if (flags & Flag.floor) {
      floor = this.#nextStamp();
    }
    const expiry = flags & Flag.expiry ? this.#expiry() : undefined;
    return { id, life, floor, attributes: this.#attributes(), expiry };
  }

  #life(flags: number): Life {
    const stamp = this.#nextStamp();
    const absoluteDeadlineMs = flags & Flag.absoluteDeadline ? this.#reader.varint() : 0;
    return { stamp, alive: (flags & Flag.alive) !== 0, absoluteDeadlineMs };
  }

  #expiry(): Expiry {
    const stamp = this.#nextStamp();
    return { stamp, idleMs: this.#reader.varint(), idleDeadlineMs: this.#reader.varint() };
  }

  #attributes(): Attribute[] {
    const reader = this.#reader;
    const count = reader.varint();
    // The number and size of attributes have no limit here: writes are limited, but merging the
    // writes of two partitions may give more. The bytes are bounded, so a false count runs out of
    // them.
    const attributes: Attribute[] = [];
    for (let index = 0; index < count && !reader.failed; index++) {
      const name = reader.name();
      const stamp = this.#nextStamp();
      const sizePlusOne = reader.varint();
      const value = sizePlusOne === 0 ? undefined : reader.binary(sizePlusOne - 1);
      attributes.push({ name, stamp, value });
    }
    return attributes;
  }

  /** Equal neighbours share one object. The changes of one request nearly always do. */
  #nextStamp(): Stamp {
    const head = this.#reader.u8();
    const more = head & 128 ? this.#reader.varint() : 0;
    const distance = more * 32 + (head & stampLowBits);
    const tag = head & stampTagChanged ? this.#reader.u32() : this.#stamp.tag;
    if (distance === 0 && tag === this.#stamp.tag) return this.#checked(this.#stamp);
    const time = this.#stamp.time + (head & stampBackwards ? -distance : distance);
    this.#stamp = { time, tag };
    return this.#checked(this.#stamp);
  }

  #checked(stamp: Stamp): Stamp {
    if (stamp.time <= 0 || stamp.time > Number.MAX_SAFE_INTEGER) this.#reader.fail();
    return stamp;
  }
}

/** Reads what this node has packed itself. It is used again and again. */
const ownReader = new BlockReader(new Uint8Array(0));

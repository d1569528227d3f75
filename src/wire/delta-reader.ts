import { Buffer, isUtf8 } from "node:buffer";
import type { Native } from "../base/native-text.ts";
import { TextCache } from "../base/text-cache.ts";
import type { RecordReader } from "../protocol/delta-codec.ts";
import { keepMsOfName, mayBeKeepMark } from "../session/keep-mark.ts";
import {
  type Attribute,
  type Expiry,
  type Life,
  neverUsed,
  type SessionDelta,
  type SessionHead,
  unborn,
  type Value,
} from "../session/record.ts";
import { type Stamp, zeroStamp } from "../session/stamp.ts";
import { blockAt, Flag, OutOfLine, StampBit, u32At } from "./delta-layout.ts";

/** Arrays are presized up to this length, since growing an empty one over-allocates. */
const presizedMax = 16;
const names = new TextCache();
const noBytes = Buffer.alloc(0) as Native<Buffer>;

/** An attribute whose name and value are decoded lazily. */
export class PackedAttribute implements Attribute {
  readonly stamp: Stamp;
  readonly bytes: Native<Buffer>;
  readonly valueAt: number;
  readonly valueBytes: number;
  readonly #nameAt: number;
  #name: string | undefined;

  constructor({ bytes, nameAt, valueAt, valueBytes }: DeltaReader, stamp: Stamp) {
    this.stamp = stamp;
    this.bytes = bytes;
    this.valueAt = valueAt;
    this.valueBytes = valueBytes;
    this.#nameAt = nameAt;
  }

  get name(): string {
    this.#name ??= nameAt(this.bytes, this.#nameAt);
    return this.#name;
  }

  get nameBytes(): number {
    return this.bytes[this.#nameAt] as number;
  }

  get value(): Value | undefined {
    const { bytes, valueAt, valueBytes } = this;
    return valueBytes < 0 ? undefined : bytes.latin1Slice(valueAt, valueAt + valueBytes);
  }
}

/**
 * The only parser of deltas, for blocks from peers and files and for stored records. It is
 * reusable, and allocates only on request. It never throws: bytes past the end read as zeros, and
 * `all` checks the position after each attribute.
 */
export class DeltaReader implements RecordReader {
  bytes: Native<Buffer> = noBytes;
  isAlive = false;
  lifeTime = 0;
  floorTime = 0;
  expiryTime = 0;
  absoluteDeadlineMs = 0;
  idleMs = 0;
  idleDeadlineMs = 0;
  count = 0;
  newestTime = 0;
  newestTag = 0;
  latestTime = 0;
  nameAt = 0;
  readonly stamp = { time: 0, tag: 0 };
  valueAt = 0;
  valueBytes = -1;
  /** The offset of the next unread byte. */
  at = 0;
  /** The block's base stamp, to which its first stamp is relative. */
  readonly base = { time: 0, tag: 0 };
  /** The offsets of the block, the delta, the attribute count and the current value's size. */
  baseAt = 0;
  headAt = 0;
  countAt = 0;
  sizeAt = 0;
  /** The offset behind the stamp of the life. */
  lifeEndAt = 0;
  #lifeTag = 0;
  #floorTag = 0;
  #expiryTag = 0;
  /** Where the attributes begin, and the stamp before them. */
  #firstAt = 0;
  readonly #first = { time: 0, tag: 0 };
  /** The offsets of the first and the next out-of-line value, or 0 if there are none. */
  #firstOutOfLineAt = 0;
  #outOfLineAt = 0;
  /** The last stamp object allocated, which the changes of one request can share. */
  #cachedStamp: Stamp = { time: 0, tag: 0 };
  #isInvalid = false;

  open(bytes: Uint8Array, start: number): void {
    const at = blockAt(bytes, start);
    this.#isInvalid = false;
    this.#firstOutOfLineAt = at === start ? 0 : start + OutOfLine.headerBytes;
    this.#outOfLineAt = this.#firstOutOfLineAt;
    this.#begin(bytes, at);
    this.#head();
  }

  /** Parses an untrusted block; see `DeltaCodec.open`. */
  all(block: Uint8Array, filter?: (reader: this) => boolean): SessionDelta[] | undefined {
    const { length } = block;
    // One read past the end of a buffer would make V8 use slower code for all later blocks.
    if (length === 0) return undefined;
    const bytes = Buffer.isBuffer(block)
      ? block
      : Buffer.from(block.buffer, block.byteOffset, length);
    this.#isInvalid = false;
    this.#outOfLineAt = 0;
    this.#begin(bytes, 0);
    if (this.at >= length) return undefined;
    const deltas: SessionDelta[] = [];
    while (this.at < length) {
      this.#head();
      if (this.#isInvalid || this.at > length) return undefined;
      if (filter !== undefined) {
        for (let left = this.count; left > 0; left--) {
          this.next();
          if (this.#isInvalid || this.at > length) return undefined;
        }
        if (!filter(this)) continue;
        this.rewind();
      }
      const delta = this.delta();
      if (delta === undefined) return undefined;
      deltas.push(delta);
    }
    return this.#isInvalid ? undefined : deltas;
  }

  /** Reads the attributes and returns the delta, or undefined if invalid. Values are not copied. */
  delta(): SessionDelta | undefined {
    // The number and size of attributes have no limit here: writes are limited, but merging the
    // writes of two partitions may give more. A false count runs out of bytes.
    const life = this.#life();
    const floor = this.#floor();
    const expiry = this.#expiry();
    const attributes = new Array<Attribute>(Math.min(this.count, presizedMax));
    for (let index = 0; index < this.count; index++) {
      this.next();
      if (!this.#isValid(this.nameAt)) return undefined;
      attributes[index] = this.attribute();
    }
    const id = this.id();
    // Decoding replaces invalid UTF-8 with this character, which is far quicker to look for.
    if (id.includes("\ufffd") && !this.#isValid(this.headAt + 1)) return undefined;
    return { id, life, floor, attributes, expiry };
  }

  rewind(): void {
    this.at = this.#firstAt;
    this.#outOfLineAt = this.#firstOutOfLineAt;
    this.stamp.time = this.#first.time;
    this.stamp.tag = this.#first.tag;
  }

  next(): void {
    const { bytes, at } = this;
    this.nameAt = at;
    const stampAt = at + 1 + ((bytes[at] as number) | 0);
    // Most attributes repeat the previous stamp, which was already checked.
    if (bytes[stampAt] === 0 && at !== this.#firstAt) this.at = stampAt + 1;
    else {
      this.at = stampAt;
      this.#stamp();
    }
    this.sizeAt = this.at;
    const size = this.#size();
    this.valueBytes = size - 1;
    if (this.#isNewest() && this.keepMs() === 0) this.#noteNewest();
    this.#passValue(size);
  }

  skip(): void {
    const { bytes } = this;
    this.nameAt = this.at;
    let at = this.at + 1 + (bytes[this.at] as number);
    const head = bytes[at++] as number;
    if (head & StampBit.more) while ((bytes[at++] as number) >= 128);
    this.at = head & StampBit.tagChanged ? at + 4 : at;
    const size = this.#size();
    this.valueBytes = size - 1;
    this.#passValue(size);
  }

  /** It has the hashes of all names, then their offsets, and then those of out-of-line values. */
  directory(): Int32Array {
    const { bytes, count } = this;
    const directory = new Int32Array((this.hasOutOfLineValues ? 3 : 2) * count);
    for (let index = 0; index < count; index++) {
      directory[count + index] = this.at - this.#firstAt;
      if (this.hasOutOfLineValues)
        directory[2 * count + index] = this.#outOfLineAt - this.#firstOutOfLineAt;
      this.skip();
      const end = this.nameAt + (bytes[this.nameAt] as number);
      let hash = 0;
      for (let at = this.nameAt + 1; at <= end; at++) hash = hashedWith(hash, bytes[at] as number);
      directory[index] = hash;
    }
    this.rewind();
    return directory;
  }

  find(name: string, directory?: Int32Array): boolean {
    const { count } = this;
    let hash = 0;
    for (let at = 0; directory !== undefined && at < name.length; at++)
      hash = hashedWith(hash, name.charCodeAt(at));
    for (let index = 0; index < count; index++) {
      if (directory !== undefined) {
        if (directory[index] !== hash) continue;
        this.at = this.#firstAt + (directory[count + index] as number);
        if (this.hasOutOfLineValues)
          this.#outOfLineAt = this.#firstOutOfLineAt + (directory[2 * count + index] as number);
      }
      this.skip();
      if (this.isNamed(name)) return true;
    }
    return false;
  }

  #passValue(size: number): void {
    if (size > OutOfLine.bytesMin && this.#outOfLineAt > 0) {
      this.valueAt = this.#outOfLineAt;
      this.#outOfLineAt += size - 1;
      return;
    }
    this.valueAt = this.at;
    if (size > 0) this.at += size - 1;
  }

  get hasOutOfLineValues(): boolean {
    return this.#outOfLineAt > 0;
  }

  id(): string {
    return textAt(this.bytes, this.headAt + 1);
  }

  readHead(into: SessionHead): void {
    into.life = this.#life() ?? unborn;
    into.floor = this.#floor() ?? zeroStamp;
    into.expiry = this.#expiry() ?? neverUsed;
  }

  name(): string {
    return nameAt(this.bytes, this.nameAt);
  }

  keepMs(): number {
    const nameBytes = this.bytes[this.nameAt] as number;
    // A truncated block is refused only after `next`, so the name may lie beyond its end.
    const mayBeMark = mayBeKeepMark(nameBytes, this.valueBytes) && this.at <= this.bytes.length;
    return mayBeMark ? keepMsOfName(this.name()) : 0;
  }

  isNamed(name: string): boolean {
    const { bytes, nameAt } = this;
    const length = bytes[nameAt] as number;
    // A string has at least as many UTF-8 bytes as UTF-16 units.
    if (length < name.length) return false;
    // The names of one record often begin alike. ASCII is the same in both encodings.
    const last = name.charCodeAt(name.length - 1);
    if (last < 128 && last !== bytes[nameAt + length]) return false;
    for (let index = 0; index < name.length; index++) {
      const unit = name.charCodeAt(index);
      if (unit >= 128) return this.name() === name;
      if (unit !== bytes[nameAt + 1 + index]) return false;
    }
    return length === name.length;
  }

  hasPrefix(prefix: string): boolean {
    const { bytes, nameAt } = this;
    if ((bytes[nameAt] as number) < prefix.length) return false;
    for (let index = 0; index < prefix.length; index++) {
      if (prefix.charCodeAt(index) !== bytes[nameAt + 1 + index]) return false;
    }
    return true;
  }

  attribute(): PackedAttribute {
    return new PackedAttribute(this, this.#stampOf(this.stamp.time, this.stamp.tag));
  }

  #begin(bytes: Uint8Array, start: number): void {
    const { stamp, base } = this;
    this.bytes = bytes as Native<Buffer>;
    this.baseAt = start;
    this.at = start;
    stamp.time = this.#varint();
    stamp.tag = this.#u32();
    base.time = stamp.time;
    base.tag = stamp.tag;
  }

  #head(): void {
    const { bytes, at, stamp } = this;
    const flags = (bytes[at] as number) | 0;
    const idBytes = (bytes[at + 1] as number) | 0;
    this.headAt = at;
    this.at = at + 2 + idBytes;
    this.newestTime = 0;
    this.newestTag = 0;
    this.latestTime = 0;
    this.isAlive = false;
    this.lifeTime = 0;
    this.absoluteDeadlineMs = 0;
    if (flags & Flag.life) {
      this.#contentStamp();
      this.lifeEndAt = this.at;
      this.isAlive = (flags & Flag.alive) > 0;
      this.lifeTime = stamp.time;
      this.#lifeTag = stamp.tag;
      if (flags & Flag.absoluteDeadline) this.absoluteDeadlineMs = this.#varint();
    }
    if (flags & Flag.floor) this.#contentStamp();
    this.floorTime = flags & (Flag.floor | Flag.floorIsLife) ? stamp.time : 0;
    this.#floorTag = stamp.tag;
    this.expiryTime = 0;
    this.idleMs = 0;
    this.idleDeadlineMs = 0;
    if (flags & Flag.expiry) {
      this.#stamp();
      this.expiryTime = stamp.time;
      this.#expiryTag = stamp.tag;
      this.idleMs = this.#varint();
      this.idleDeadlineMs = this.#varint();
    }
    this.countAt = this.at;
    this.count = this.#size();
    this.#firstAt = this.at;
    this.#first.time = stamp.time;
    this.#first.tag = stamp.tag;
    const isFloorOdd = flags & Flag.floorIsLife && (flags & (Flag.life | Flag.floor)) !== Flag.life;
    if (flags > 63 || idBytes === 0 || isFloorOdd) this.#isInvalid = true;
  }

  /**
   * Whether everything read so far is valid, including the text at this offset. Invalid UTF-8 is
   * rejected, since replacement characters could make the text too long to re-encode.
   */
  #isValid(textAt: number): boolean {
    const { bytes } = this;
    if (this.#isInvalid || this.at > bytes.length) return false;
    const end = textAt + 1 + (bytes[textAt] as number);
    return isAscii(bytes, textAt + 1, end) || isUtf8(bytes.subarray(textAt + 1, end));
  }

  #life(): Life | undefined {
    if (this.lifeTime === 0) return undefined;
    const stamp = this.#stampOf(this.lifeTime, this.#lifeTag);
    return { stamp, alive: this.isAlive, absoluteDeadlineMs: this.absoluteDeadlineMs };
  }

  #floor(): Stamp | undefined {
    return this.floorTime === 0 ? undefined : this.#stampOf(this.floorTime, this.#floorTag);
  }

  #expiry(): Expiry | undefined {
    if (this.expiryTime === 0) return undefined;
    const stamp = this.#stampOf(this.expiryTime, this.#expiryTag);
    return { stamp, idleMs: this.idleMs, idleDeadlineMs: this.idleDeadlineMs };
  }

  #stampOf(time: number, tag: number): Stamp {
    if (time !== this.#cachedStamp.time || tag !== this.#cachedStamp.tag)
      this.#cachedStamp = { time, tag };
    return this.#cachedStamp;
  }

  /** Reads the stamp of a life or floor, and updates the newest stamp. */
  #contentStamp(): void {
    this.#stamp();
    if (this.#isNewest()) this.#noteNewest();
  }

  #isNewest(): boolean {
    const { time, tag } = this.stamp;
    return time > this.newestTime || (time === this.newestTime && tag > this.newestTag);
  }

  #noteNewest(): void {
    this.newestTime = this.stamp.time;
    this.newestTag = this.stamp.tag;
  }

  #stamp(): void {
    const { stamp } = this;
    const head = (this.bytes[this.at++] as number) | 0;
    const distance = (head & StampBit.more ? this.#varint() * 32 : 0) + (head & StampBit.distance);
    const time = head & StampBit.backwards ? stamp.time - distance : stamp.time + distance;
    stamp.time = time;
    if (head & StampBit.tagChanged) stamp.tag = this.#u32();
    if (time > this.latestTime) this.latestTime = time;
    if (time <= 0 || time > Number.MAX_SAFE_INTEGER) this.#isInvalid = true;
  }

  /** Reads a count or a size. The buffer's length bounds it, so it stays a small integer. */
  #size(): number {
    const { bytes, at } = this;
    const first = (bytes[at] as number) | 0;
    if (first < 128) {
      this.at = at + 1;
      return first;
    }
    const second = (bytes[at + 1] as number) | 0;
    if (second < 128) {
      this.at = at + 2;
      return (first & 127) | (second << 7);
    }
    const size = this.#varint();
    if (size <= this.bytes.length) return size | 0;
    this.#isInvalid = true;
    return 0;
  }

  /** Reads up to eight bytes in two halves, because 32-bit arithmetic is faster. */
  #varint(): number {
    const { bytes } = this;
    let { at } = this;
    let low = 0;
    let high = 0;
    let byte = 128;
    for (let shift = 0; shift < 56 && byte >= 128; shift += 7) {
      byte = (bytes[at++] as number) | 0;
      if (shift < 28) low |= (byte & 127) << shift;
      else high |= (byte & 127) << (shift - 28);
    }
    this.at = at;
    if (byte >= 128 || high >= 2 ** 25) this.#isInvalid = true;
    return high === 0 ? low : high * 2 ** 28 + low;
  }

  #u32(): number {
    this.at += 4;
    return u32At(this.bytes, this.at - 4);
  }
}

/** Only ASCII counts, so a name has the same hash as a string and as UTF-8. */
function hashedWith(hash: number, unit: number): number {
  return unit < 128 ? (Math.imul(hash, 131) + unit) | 0 : hash;
}

function isAscii(bytes: Uint8Array, start: number, end: number): boolean {
  let bits = 0;
  for (let at = start; at < end; at++) bits |= bytes[at] as number;
  return bits < 128;
}

/** `at` is the offset of the text's length byte. */
function textAt(bytes: Native<Buffer>, at: number): string {
  return bytes.utf8Slice(at + 1, at + 1 + (bytes[at] as number));
}

/** Like `textAt`, but interns the string, since many sessions share attribute names. */
function nameAt(bytes: Native<Buffer>, at: number): string {
  const end = at + 1 + (bytes[at] as number);
  return names.find(bytes, at + 1, end) ?? names.keep(textAt(bytes, at), bytes, at + 1, end);
}

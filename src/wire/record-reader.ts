import type { RecordReader } from "../protocol/delta-codec.ts";

/**
 * Reads a record in place, which this node has packed itself, without making objects or strings:
 * a read copies the session from here into the reply. One reader is used again and again.
 */
export class PackedRecordReader implements RecordReader {
  bytes: Uint8Array = new Uint8Array(0);
  isAlive = false;
  lifeTime = 0;
  floorTime = 0;
  absoluteDeadlineMs = 0;
  idleMs = 0;
  idleDeadlineMs = 0;
  count = 0;
  newestTime = 0;
  newestTag = 0;
  latestTime = 0;
  /** The stamp to which the first one refers. */
  baseTime = 0;
  baseTag = 0;
  /** Where the record begins after that, and where its first stamp stands. */
  headAt = 0;
  stampAt = 0;
  nameAt = 0;
  valueAt = 0;
  valueBytes = -1;
  #at = 0;
  #time = 0;
  #tag = 0;
  /** Where the attributes begin, and the stamp before them. */
  #firstAt = 0;
  #firstTime = 0;
  #firstTag = 0;

  open(bytes: Uint8Array, start: number): void {
    this.bytes = bytes;
    this.#at = start;
    this.#time = this.#varint();
    this.#tag = this.#u32();
    this.baseTime = this.#time;
    this.baseTag = this.#tag;
    this.newestTime = 0;
    this.newestTag = 0;
    this.latestTime = 0;
    this.headAt = this.#at;
    this.stampAt = 0;
    const flags = bytes[this.#at] as number;
    this.#at += 2 + (bytes[this.#at + 1] as number);
    this.isAlive = (flags & 2) > 0;
    if (flags & 1) this.#write();
    this.lifeTime = flags & 1 ? this.#time : 0;
    this.absoluteDeadlineMs = flags & 4 ? this.#varint() : 0;
    if (flags & 8) this.#write();
    this.floorTime = flags & (8 | 16) ? this.#time : 0;
    this.idleMs = 0;
    this.idleDeadlineMs = 0;
    if (flags & 32) {
      this.#stamp();
      this.idleMs = this.#varint();
      this.idleDeadlineMs = this.#varint();
    }
    this.count = this.#varint();
    this.#firstAt = this.#at;
    this.#firstTime = this.#time;
    this.#firstTag = this.#tag;
  }

  rewind(): void {
    this.#at = this.#firstAt;
    this.#time = this.#firstTime;
    this.#tag = this.#firstTag;
  }

  next(): void {
    this.nameAt = this.#at;
    this.#at += 1 + (this.bytes[this.#at] as number);
    this.#write();
    this.valueBytes = this.#varint() - 1;
    this.valueAt = this.#at;
    this.#at += Math.max(0, this.valueBytes);
  }

  /** Where the record ends, once all attributes were read, and the last stamp in it. */
  get end(): { readonly at: number; readonly time: number; readonly tag: number } {
    return { at: this.#at, time: this.#time, tag: this.#tag };
  }

  /** Reads the stamp of a write, which may be the newest. */
  #write(): void {
    this.#stamp();
    const order = this.#time - this.newestTime || this.#tag - this.newestTag;
    if (order <= 0) return;
    this.newestTime = this.#time;
    this.newestTag = this.#tag;
  }

  /** See `BlockReader` in delta-codec.ts. */
  #stamp(): void {
    if (this.stampAt === 0) this.stampAt = this.#at;
    const head = this.bytes[this.#at++] as number;
    const distance = (head & 128 ? this.#varint() * 32 : 0) + (head & 31);
    this.#time += head & 32 ? -distance : distance;
    if (head & 64) this.#tag = this.#u32();
    if (this.#time > this.latestTime) this.latestTime = this.#time;
  }

  #varint(): number {
    const { bytes } = this;
    let octet = bytes[this.#at++] as number;
    let value = octet & 127;
    for (let scale = 128; octet >= 128; scale *= 128) {
      octet = bytes[this.#at++] as number;
      value += (octet & 127) * scale;
    }
    return value;
  }

  #u32(): number {
    const { bytes } = this;
    const at = this.#at;
    this.#at += 4;
    const high = ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
    return high * 65_536 + (((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number));
  }
}

import { OutputBuffer } from "./output-buffer.ts";

const two32 = 4_294_967_296;

/** Appends frames. Several gather until the owner sends them all at once. */
export class MsgpackWriter extends OutputBuffer {
  /** Leaves room for the length, and returns where the body starts, for `endFrame`. */
  beginFrame(): number {
    this.reserve(4);
    this.end += 4;
    return this.end;
  }

  endFrame(bodyStart: number): void {
    this.buffer.writeUInt32BE(this.end - bodyStart, bodyStart - 4);
  }

  nil(): void {
    this.#u8(0xc0);
  }

  boolean(value: boolean): void {
    this.#u8(value ? 0xc3 : 0xc2);
  }

  number(value: number): void {
    if (!Number.isSafeInteger(value) || value < -0x80000000) this.float(value);
    else if (value < 0) {
      if (value >= -32) this.#u8(256 + value);
      else this.#tagged(0xd2, value + two32, 4);
    } else if (value < 0x80) this.#u8(value);
    else if (value < 0x100) this.#tagged(0xcc, value, 1);
    else if (value < 0x10000) this.#tagged(0xcd, value, 2);
    else if (value < two32) this.#tagged(0xce, value, 4);
    else {
      this.#tagged(0xcf, Math.floor(value / two32), 4);
      this.#unsigned(value % two32, 4);
    }
  }

  float(value: number): void {
    this.reserve(9);
    this.buffer[this.end] = 0xcb;
    this.end = this.buffer.writeDoubleBE(value, this.end + 1);
  }

  text(value: string): void {
    const length = value.length;
    this.reserve(5 + length * 3);
    // Names and most ids are short, and a loop copies them faster than a native call.
    if (length < 32 && this.#shortAscii(value)) return;
    const bytes = Buffer.byteLength(value);
    if (bytes < 32) this.#u8(0xa0 | bytes);
    else if (bytes < 0x100) this.#tagged(0xd9, bytes, 1);
    else if (bytes < 0x10000) this.#tagged(0xda, bytes, 2);
    else this.#tagged(0xdb, bytes, 4);
    this.buffer.utf8Write(value, this.end, bytes);
    this.end += bytes;
  }

  bytes(value: Uint8Array): void {
    this.#binaryHeader(value.length);
    this.buffer.set(value, this.end);
    this.end += value.length;
  }

  /** Writes a text whose UTF-8 lies there. It has at most 255 bytes. */
  copyText(source: Uint8Array, start: number, bytes: number): void {
    this.reserve(2 + bytes);
    if (bytes < 32) this.#u8(0xa0 | bytes);
    else this.#tagged(0xd9, bytes, 1);
    this.copy(source, start, bytes);
  }

  /** Writes a value that lies there. */
  copyValue(source: Uint8Array, start: number, bytes: number): void {
    this.#binaryHeader(bytes);
    this.copy(source, start, bytes);
  }

  /** Writes a `bin` whose content, written by `body`, is MessagePack itself. */
  nested(body: () => void): void {
    this.#binaryHeader(0xffff_ffff, 0);
    const start = this.end;
    body();
    this.buffer.writeUInt32BE(this.end - start, start - 4);
  }

  arrayHeader(count: number): void {
    this.#header(0x90, 0xdc, count);
  }

  mapHeader(count: number): void {
    this.#header(0x80, 0xde, count);
  }

  #header(short: number, long: number, count: number): void {
    if (count < 16) this.#u8(short | count);
    else if (count < 0x10000) this.#tagged(long, count, 2);
    else this.#tagged(long + 1, count, 4);
  }

  #shortAscii(value: string): boolean {
    const start = this.end + 1;
    for (let index = 0; index < value.length; index++) {
      const unit = value.charCodeAt(index);
      if (unit >= 0x80) return false;
      this.buffer[start + index] = unit;
    }
    this.buffer[this.end] = 0xa0 | value.length;
    this.end = start + value.length;
    return true;
  }

  #binaryHeader(bytes: number, reserved = bytes): void {
    this.reserve(5 + reserved);
    if (bytes < 0x100) this.#tagged(0xc4, bytes, 1);
    else if (bytes < 0x10000) this.#tagged(0xc5, bytes, 2);
    else this.#tagged(0xc6, bytes, 4);
  }

  #tagged(tag: number, value: number, bytes: 1 | 2 | 4): void {
    this.reserve(1 + bytes);
    this.buffer[this.end++] = tag;
    this.#unsigned(value, bytes);
  }

  #unsigned(value: number, bytes: 1 | 2 | 4): void {
    this.reserve(bytes);
    const buffer = this.buffer;
    if (bytes === 4) {
      buffer[this.end++] = value >>> 24;
      buffer[this.end++] = value >>> 16;
    }
    if (bytes !== 1) buffer[this.end++] = value >>> 8;
    buffer[this.end++] = value;
  }

  #u8(value: number): void {
    this.reserve(1);
    this.buffer[this.end++] = value;
  }
}

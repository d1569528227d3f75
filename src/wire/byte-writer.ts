import { assert } from "../base/assert.ts";
import type { Native } from "../base/native-text.ts";
import { limits } from "../protocol/limits.ts";

const bytesInitialDefault = 2_048;
/** Up to this many bytes, a loop copies faster than a native call. */
const loopCopyBytesMax = 24;
/** The number of values that four bytes of a varint can have. */
const halfVarintRange = 2 ** 28;

/** It works on any Uint8Array, and unlike `set` it needs no view of the source. */
const { copy } = Buffer.prototype as Buffer;

/** Copies between two buffers. */
export function copyBytes(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
): void {
  const length = end - start;
  if (length > loopCopyBytesMax) copy.call(source, target, at, start, end);
  else
    for (let index = 0; index < length; index++)
      target[at + index] = source[start + index] as number;
}

/** Copies a binary string into a Buffer, one byte per character. */
export function copyText(text: string, target: Uint8Array, at: number): void {
  const { length } = text;
  if (length > loopCopyBytesMax) (target as Native<Buffer>).latin1Write(text, at, length);
  else for (let index = 0; index < length; index++) target[at + index] = text.charCodeAt(index);
}

/**
 * Appends big-endian numbers, text and bytes to memory that grows on demand. The packer checks
 * sizes, so a number out of range is a bug here and fails an assertion.
 */
export class ByteWriter {
  #buffer: Native<Buffer>;
  position = 0;

  constructor(bytesInitial = bytesInitialDefault) {
    this.#buffer = Buffer.allocUnsafe(bytesInitial) as Native<Buffer>;
  }

  /** The underlying buffer, valid until the next write. */
  get memory(): Uint8Array {
    return this.#buffer;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#buffer[this.position++] = value;
  }

  u16(value: number): void {
    this.#reserve(2);
    this.position = this.#buffer.writeUInt16BE(value, this.position);
  }

  u32(value: number): void {
    this.#reserve(4);
    assert(value >>> 0 === value, "a u32 is in range");
    const buffer = this.#buffer;
    const at = this.position;
    buffer[at] = value >>> 24;
    buffer[at + 1] = value >>> 16;
    buffer[at + 2] = value >>> 8;
    buffer[at + 3] = value;
    this.position = at + 4;
  }

  u48(value: number): void {
    this.#reserve(6);
    this.position = this.#buffer.writeUIntBE(value, this.position, 6);
  }

  /** An integer below 2^53 in 64 bits. */
  u64(value: number): void {
    this.u32(Math.floor(value / 4_294_967_296));
    this.u32(value >>> 0);
  }

  /** An integer below 2^53, seven bits per byte, the lowest first. */
  varint(value: number): void {
    assert(value >= 0 && value <= Number.MAX_SAFE_INTEGER, "a varint is a safe natural number");
    this.#reserve(8);
    const buffer = this.#buffer;
    let at = this.position;
    let rest = value | 0;
    if (value >= halfVarintRange) {
      // A long varint is written in two halves, because 32-bit arithmetic is faster.
      for (let shift = 0; shift < 28; shift += 7) buffer[at++] = (rest >>> shift) | 128;
      rest = (value / halfVarintRange) | 0;
    }
    for (; rest >= 128; rest >>>= 7) buffer[at++] = rest | 128;
    buffer[at] = rest;
    this.position = at + 1;
  }

  /** UTF-8 of at most 255 bytes, after a byte with the length. */
  text(value: string): void {
    this.#reserve(1 + value.length * 3);
    const start = this.position + 1;
    // Names are short and nearly always ASCII, where this loop beats a native call.
    const buffer = this.#buffer;
    let index = 0;
    const looped = value.length > loopCopyBytesMax ? 0 : value.length;
    for (; index < looped; index++) {
      const unit = value.charCodeAt(index);
      if (unit >= 128) break;
      buffer[start + index] = unit;
    }
    const bytes = index === value.length ? index : buffer.utf8Write(value, start, value.length * 3);
    assert(bytes <= 255, "text has at most 255 bytes");
    buffer[start - 1] = bytes;
    this.position = start + bytes;
  }

  /** A binary string, one byte per character. */
  binary(value: string): void {
    this.#reserve(value.length);
    copyText(value, this.#buffer, this.position);
    this.position += value.length;
  }

  bytes(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#buffer.set(value, this.position);
    this.position += value.length;
  }

  part(source: Uint8Array, start: number, end: number): void {
    this.#reserve(end - start);
    copyBytes(source, start, end, this.#buffer, this.position);
    this.position += end - start;
  }

  hex(value: string): void {
    this.#reserve(value.length / 2);
    this.position += this.#buffer.write(value, this.position, "hex");
  }

  /** A view of the bytes written, which the next write may overwrite. */
  written(): Buffer {
    return this.#buffer.subarray(0, this.position);
  }

  /** Like `written`, and starts anew. The memory of a large session is not kept for the next use. */
  finish(): Buffer {
    const written = this.written();
    this.position = 0;
    if (written.length > limits.smallRecordBytesMax)
      this.#buffer = Buffer.allocUnsafe(bytesInitialDefault) as Native<Buffer>;
    return written;
  }

  /** Overwrites the 16 bits at `position`, for lengths that are known only later. */
  patchU16(position: number, value: number): void {
    this.#buffer.writeUInt16BE(value, position);
  }

  #reserve(bytes: number): void {
    const needed = this.position + bytes;
    if (needed <= this.#buffer.length) return;
    // The margin keeps the few bytes after a large value from doubling the memory.
    const length = Math.max(needed + (needed >>> 4), this.#buffer.length * 2);
    const grown = Buffer.allocUnsafe(length) as Native<Buffer>;
    this.#buffer.copy(grown, 0, 0, this.position);
    this.#buffer = grown;
  }
}

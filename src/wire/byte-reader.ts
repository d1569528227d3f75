import { Buffer, isUtf8 } from "node:buffer";
import type { Native } from "../base/native-text.ts";

/** The number of values that four bytes of a varint can have. */
const halfVarintRange = 2 ** 28;

/**
 * Reads a peer's bytes. It never throws: past the end, or at a malformed number, it sets `failed`
 * and returns zeros from then on. So a parser checks once at the end instead of at every step.
 */
export class ByteReader {
  readonly #buffer: Native<Buffer>;
  readonly #end: number;
  #position: number;
  #failed = false;

  constructor(bytes: Uint8Array, start = 0) {
    this.#buffer = (
      Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    ) as Native<Buffer>;
    this.#position = start;
    this.#end = bytes.length;
  }

  get failed(): boolean {
    return this.#failed;
  }

  get remaining(): number {
    return this.#failed ? 0 : this.#end - this.#position;
  }

  /** Lets a parser reject input that breaks its own rules. */
  fail(): void {
    this.#failed = true;
  }

  skip(bytes: number): void {
    this.#take(bytes);
  }

  u8(): number {
    return this.#take(1) ? (this.#buffer[this.#position - 1] as number) : 0;
  }

  u16(): number {
    return this.#take(2) ? this.#buffer.readUInt16BE(this.#position - 2) : 0;
  }

  u32(): number {
    return this.#take(4) ? this.#buffer.readUInt32BE(this.#position - 4) : 0;
  }

  u48(): number {
    return this.#take(6) ? this.#buffer.readUIntBE(this.#position - 6, 6) : 0;
  }

  u64(): number {
    const high = this.u32();
    const low = this.u32();
    if (high >= 2_097_152) this.#failed = true;
    return this.#failed ? 0 : high * 4_294_967_296 + low;
  }

  flag(): boolean {
    const flag = this.u8();
    if (flag > 1) this.fail();
    return flag === 1;
  }

  varint(): number {
    const low = this.#halfVarint();
    if (low < halfVarintRange) return low;
    // A long varint is read in two halves, because 32-bit arithmetic is faster.
    const high = this.#halfVarint();
    const value = (high % halfVarintRange) * halfVarintRange + (low - halfVarintRange);
    if (high >= halfVarintRange || value > Number.MAX_SAFE_INTEGER) this.#failed = true;
    return this.#failed ? 0 : value;
  }

  /** Reads up to four bytes of a varint. Adds `halfVarintRange` if more follow. */
  #halfVarint(): number {
    let value = 0;
    for (let shift = 0; shift < 28; shift += 7) {
      if (!this.#take(1)) return 0;
      const byte = this.#buffer[this.#position - 1] as number;
      value |= (byte & 127) << shift;
      if (byte < 128) return value;
    }
    return value + halfVarintRange;
  }

  /** Rejects invalid UTF-8: replacement characters could make the text too long to re-encode. */
  text(): string {
    const bytes = this.u8();
    return this.#take(bytes) ? this.#decode(this.#position - bytes) : "";
  }

  #decode(start: number): string {
    for (let index = start; index < this.#position; index++) {
      if ((this.#buffer[index] as number) >= 128) {
        this.#failed = !isUtf8(this.#buffer.subarray(start, this.#position));
        return this.#failed ? "" : this.#buffer.toString("utf8", start, this.#position);
      }
    }
    return this.#buffer.latin1Slice(start, this.#position);
  }

  hex(bytes: number): string {
    if (!this.#take(bytes)) return "";
    return this.#buffer.toString("hex", this.#position - bytes, this.#position);
  }

  /** Returns a view into the input, without copying. */
  view(bytes: number): Uint8Array {
    if (!this.#take(bytes)) return this.#buffer.subarray(0, 0);
    return this.#buffer.subarray(this.#position - bytes, this.#position);
  }

  #take(bytes: number): boolean {
    if (this.#failed || bytes < 0 || bytes > this.#end - this.#position) {
      this.#failed = true;
      return false;
    }
    this.#position += bytes;
    return true;
  }
}

import { isUtf8 } from "node:buffer";
import type { Native } from "../../../base/native-text.ts";
import type { Value } from "../../../session/record.ts";
import { bytesTag, headerBytesOf, textTag } from "./stored-value.ts";

/** Below this length a loop checks for text faster than a native call. */
const shortBytes = 64;
const keptMax = 256;

/**
 * The arguments of one command, including its name. They are read in place. `value` overwrites the
 * RESP length before an argument with a MessagePack header, so that one call reads both.
 */
export class Arguments {
  count = 0;
  /** Where a client's command begins, in bytes from the start of its connection. */
  offset = 0;
  #buffer: Native<Buffer> = Buffer.alloc(0) as Native<Buffer>;
  /** The command starts here, and all offsets are relative to it. */
  #base = 0;
  /** These may be longer than `count`, since truncating them costs more than the rest of a read. */
  #starts: number[] = [];
  #ends: number[] = [];
  #isAscii = false;
  #first: string | undefined;

  /** Makes a command of byte strings. */
  static of(words: readonly string[]): Arguments {
    const args = new Arguments();
    let text = "";
    for (const word of words) {
      // The gap is room for the header that `value` writes.
      text += `     ${word}`;
      args.add(text.length - word.length, text.length);
    }
    args.locate(Buffer.from(text, "latin1"), 0);
    return args;
  }

  /** The length of the command up to the end of the last added argument. */
  get bytes(): number {
    return this.count === 0 ? 0 : (this.#ends[this.count - 1] as number);
  }

  clear(): void {
    // One long command must not keep its memory for good.
    if (this.count > keptMax) {
      this.#starts = [];
      this.#ends = [];
    }
    this.count = 0;
    this.#first = undefined;
  }

  /** `start` and `end` count from the command's first byte. */
  add(start: number, end: number): void {
    this.#starts[this.count] = start;
    this.#ends[this.count] = end;
    this.count += 1;
  }

  /** Sets where the command is, and whether its bytes are known to be ASCII. */
  locate(buffer: Buffer, base: number, isAscii = false): void {
    this.#isAscii = isAscii;
    this.#buffer = buffer as Native<Buffer>;
    this.#base = base;
  }

  /** Returns a copy with its own memory, for a command that runs later. */
  copy(): Arguments {
    const copy = new Arguments();
    copy.locate(Buffer.from(this.#buffer.subarray(this.#base, this.#base + this.bytes)), 0);
    copy.count = this.count;
    copy.offset = this.offset;
    copy.#starts = this.#starts.slice(0, this.count);
    copy.#ends = this.#ends.slice(0, this.count);
    return copy;
  }

  /** Returns some of the arguments without copying their bytes. */
  pick(indexes: readonly number[]): Arguments {
    const picked = new Arguments();
    picked.locate(this.#buffer, this.#base, this.#isAscii);
    for (const at of indexes) picked.add(this.#starts[at] as number, this.#ends[at] as number);
    return picked;
  }

  bytesOf(index: number): number {
    return (this.#ends[index] as number) - (this.#starts[index] as number);
  }

  /** Returns an argument as a byte string. */
  raw(index: number): string {
    return this.#buffer.latin1Slice(this.#startOf(index), this.#endOf(index));
  }

  /** Returns an option or a subcommand in upper case. */
  word(index: number): string {
    return this.raw(index).toUpperCase();
  }

  /** The first byte of the command's name. */
  get initial(): number {
    return this.#buffer[this.#startOf(0)] as number;
  }

  /** Compares the command's name, ignoring case, with a name in lower case. */
  isNamed(name: string): boolean {
    if (this.bytesOf(0) !== name.length) return false;
    const start = this.#startOf(0);
    for (let at = 0; at < name.length; at++) {
      const byte = this.#buffer[start + at] as number;
      const small = byte >= 0x41 && byte <= 0x5a ? byte | 0x20 : byte;
      if (small !== name.charCodeAt(at)) return false;
    }
    return true;
  }

  /** The first argument as a text, which is the key of most commands. */
  get id(): string {
    if (this.#first === undefined) this.#first = (this.count > 1 && this.#decode(1)) || "";
    return this.#first;
  }

  /** Returns undefined if the argument is not UTF-8. */
  text(index: number): string | undefined {
    return index === 1 && this.id !== "" ? this.id : this.#decode(index);
  }

  #decode(index: number): string | undefined {
    const start = this.#startOf(index);
    const end = this.#endOf(index);
    const buffer = this.#buffer;
    for (let at = this.#isAscii ? end : start; at < end; at++) {
      if ((buffer[at] as number) < 0x80) continue;
      return isUtf8(buffer.subarray(start, end)) ? buffer.utf8Slice(start, end) : undefined;
    }
    return buffer.latin1Slice(start, end);
  }

  /** Returns undefined unless the argument is a safe integer. */
  integer(index: number): number | undefined {
    const buffer = this.#buffer;
    const end = this.#endOf(index);
    let at = this.#startOf(index);
    const isNegative = buffer[at] === 0x2d;
    if (isNegative) at += 1;
    if (at === end || end - at > 16 || (buffer[at] === 0x30 && end - at > 1)) return undefined;
    let value = 0;
    for (; at < end; at++) {
      const digit = (buffer[at] as number) - 0x30;
      if (digit < 0 || digit > 9) return undefined;
      value = value * 10 + digit;
    }
    if (isNegative && value === 0) return undefined;
    return Number.isSafeInteger(value) ? (isNegative ? -value : value) : undefined;
  }

  /**
   * Returns an argument in its stored form; see stored-value.ts. The header overwrites the
   * argument's RESP length, which is never shorter, so that one call reads both as one string.
   */
  value(index: number): Value {
    const start = this.#startOf(index);
    const end = this.#endOf(index);
    const bytes = end - start;
    const tag = this.#isText(start, end) ? textTag(bytes) : bytesTag(bytes);
    const from = start - headerBytesOf(tag);
    const buffer = this.#buffer;
    buffer[from] = tag;
    for (let at = start - 1, rest = bytes; at > from; at--) {
      buffer[at] = rest;
      rest = Math.floor(rest / 256);
    }
    return buffer.latin1Slice(from, end);
  }

  #isText(start: number, end: number): boolean {
    if (this.#isAscii) return true;
    const buffer = this.#buffer;
    if (end - start < shortBytes) {
      let at = start;
      while (at < end && (buffer[at] as number) < 0x80) at += 1;
      if (at === end) return true;
    }
    return isUtf8(buffer.subarray(start, end));
  }

  #startOf(index: number): number {
    return this.#base + (this.#starts[index] as number);
  }

  #endOf(index: number): number {
    return this.#base + (this.#ends[index] as number);
  }
}

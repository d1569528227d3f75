import type { Native } from "../base/native-text.ts";
import { TextCache } from "../base/text-cache.ts";
import { limits } from "./limits.ts";

/** The element size of each typed array, by its type number. 16 and 17 are plain bytes. */
const elementBytes = [1, 1, 1, 2, 2, 4, 4, 4, 8, 8, 8, 0, 0, 0, 0, 0, 1, 1];
const setType = 0x73;
const refusal = new RangeError("the bytes are not one value of a type that clients may store");

/** The other extensions by type: whether a payload of this size and first byte is valid. */
const extensions: Readonly<Record<number, (bytes: number, first: number) => boolean>> = {
  // An undefined item, a large integer, a typed array, and a timestamp, of 1 byte for an invalid Date.
  0: (bytes) => bytes === 1,
  66: (bytes) => bytes > 0,
  116: (bytes, first) => bytes > 0 && (bytes - 1) % (elementBytes[first] ?? 0) === 0,
  255: (bytes) => [1, 4, 8, 12].includes(bytes),
};

/**
 * Decodes packed values, and throws for anything else. Other programs may store any bytes, and
 * msgpackr would build whatever these describe. Some of that is dangerous: records (it compiles code
 * for them), references, bundled strings, errors (a name such as `valueOf` exposes its internal table)
 * and regular expressions (they can hang a program). So it gets only the extensions listed here, each
 * length is checked against the remaining bytes, and the depth is limited to protect the stack.
 */
export class ValueReader {
  readonly #unpack: ((extension: Buffer) => unknown) | undefined;
  readonly #keys = new TextCache();
  #input = Buffer.alloc(0) as Native<Buffer>;
  #position = 0;
  #end = 0;
  /** The input from `#latin1Start` on. Cutting short texts from it spares a native call for each. */
  #latin1 = "";
  #latin1Start = 0;

  /** Without `unpack` it reads reports, which have no extensions, and no integers beyond 2^53. */
  constructor(unpack?: (extension: Buffer) => unknown) {
    this.#unpack = unpack;
  }

  /** Returns the one value from `start` to `end`, which keeps no view of the input. */
  read(input: Buffer, start: number, end: number): unknown {
    this.#input = input as Native<Buffer>;
    this.#position = start;
    this.#end = end;
    this.#latin1 = "";
    this.#latin1Start = 0;
    const value = this.#value(0);
    return this.#position === end ? value : refuse();
  }

  #value(depth: number): unknown {
    const tag = this.#input[this.#take(1)] as number;
    if (tag < 0x80) return tag;
    if (tag < 0x90) return this.#map(tag - 0x80, depth);
    if (tag < 0xa0) return this.#array(tag - 0x90, depth);
    if (tag < 0xc0) return this.#text(tag - 0xa0);
    if (tag >= 0xe0) return tag - 0x100;
    if (tag < 0xc4) return tag === 0xc0 ? null : tag === 0xc1 ? refuse() : tag === 0xc3;
    if (tag >= 0xca && tag < 0xd4) return this.#number(tag);
    if (tag >= 0xde) return this.#map(this.#unsigned(2 << (tag - 0xde)), depth);
    if (tag >= 0xdc) return this.#array(this.#unsigned(2 << (tag - 0xdc)), depth);
    if (tag >= 0xd9) return this.#text(this.#unsigned(1 << (tag - 0xd9)));
    if (tag >= 0xc7) return this.#extension(tag, depth);
    const start = this.#take(this.#unsigned(1 << (tag - 0xc4)));
    // Unlike `Buffer.from`, this shares no memory with other buffers.
    return Uint8Array.prototype.slice.call(this.#input, start, this.#position);
  }

  #array(count: number, depth: number): unknown[] {
    if (depth >= limits.valueDepthMax) refuse();
    const items: unknown[] = [];
    while (items.length < count) items.push(this.#value(depth + 1));
    return items;
  }

  #map(count: number, depth: number): object {
    if (depth >= limits.valueDepthMax) refuse();
    const fields: Record<string, unknown> = {};
    for (let left = count; left > 0; left--) {
      const key = this.#key();
      // No stored value may change a prototype.
      fields[key === "__proto__" ? "__proto_" : key] = this.#value(depth + 1);
    }
    return fields;
  }

  /** Accepts a string, or what converts to one without running code: a number, a boolean or nil. */
  #key(): string {
    const input = this.#input;
    const tag = input[this.#position] as number;
    if (tag >= 0xa0 && tag < 0xc0) {
      const start = this.#take(1 + tag - 0xa0) + 1;
      const end = this.#position;
      const known = this.#keys.find(input, start, end);
      return known ?? this.#keys.keep(input.utf8Slice(start, end), input, start, end);
    }
    if ((tag >= 0xc4 && tag < 0xca) || (tag >= 0xd4 && tag < 0xd9)) refuse();
    return String(this.#value(limits.valueDepthMax));
  }

  #text(bytes: number): string {
    const input = this.#input;
    const start = this.#take(bytes);
    const end = this.#position;
    let bits = bytes > limits.shortTextBytesMax ? 0x80 : 0;
    for (let at = start; at < end && bits < 0x80; at++) bits |= input[at] as number;
    if (bits >= 0x80) return input.utf8Slice(start, end);
    if (end > this.#latin1Start + this.#latin1.length) {
      this.#latin1 = input.latin1Slice(start, Math.min(this.#end, start + limits.textWindowBytes));
      this.#latin1Start = start;
    }
    return this.#latin1.substring(start - this.#latin1Start, end - this.#latin1Start);
  }

  #number(tag: number): number | bigint {
    const input = this.#input;
    if (tag === 0xcb) return input.readDoubleBE(this.#take(8));
    if (tag === 0xca) return input.readFloatBE(this.#take(4));
    const bytes = 1 << (tag & 3);
    if (bytes < 8)
      return tag < 0xd0 ? this.#unsigned(bytes) : input.readIntBE(this.#take(bytes), bytes);
    const large = input[tag < 0xd0 ? "readBigUInt64BE" : "readBigInt64BE"](this.#take(8));
    return this.#unpack ? large : Number(large);
  }

  #extension(tag: number, depth: number): unknown {
    const [input, tagAt] = [this.#input, this.#position - 1];
    const bytes = tag >= 0xd4 ? 1 << (tag - 0xd4) : this.#unsigned(1 << (tag - 0xc7));
    const [type = 0, first = 0] = input.subarray(this.#take(1 + bytes), this.#position);
    if (this.#unpack === undefined) refuse();
    if (extensions[type]?.(bytes, first))
      return this.#unpack(input.subarray(tagAt, this.#position));
    // A set is one byte, followed by an array.
    const next = input[this.#position] as number;
    const isArrayNext = (next >= 0x90 && next < 0xa0) || next === 0xdc || next === 0xdd;
    if (type !== setType || bytes !== 1 || !isArrayNext) refuse();
    return new Set(this.#value(depth) as unknown[]);
  }

  #unsigned(bytes: number): number {
    return this.#input.readUIntBE(this.#take(bytes), bytes);
  }

  /** Moves past so many bytes, and returns where they start. */
  #take(bytes: number): number {
    const start = this.#position;
    if (bytes > this.#end - start) refuse();
    this.#position = start + bytes;
    return start;
  }
}

function refuse(): never {
  throw refusal;
}

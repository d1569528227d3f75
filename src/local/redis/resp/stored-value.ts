import { isUtf8 } from "node:buffer";
import type { Value } from "../../../session/record.ts";

/**
 * All clients of a cluster store MessagePack. So a Redis value is stored as a string, or as binary
 * if it is not UTF-8, and `sessioncast get` and the client library can read it. That only takes a
 * header.
 */

/** The empty string in MessagePack. */
export const emptyText: Value = "\xa0";

export function textTag(bytes: number): number {
  if (bytes < 32) return 0xa0 | bytes;
  if (bytes < 0x100) return 0xd9;
  return bytes < 0x10000 ? 0xda : 0xdb;
}

export function bytesTag(bytes: number): number {
  if (bytes < 0x100) return 0xc4;
  return bytes < 0x10000 ? 0xc5 : 0xc6;
}

/** Returns the length of the header with this tag, or 0 for types other than string and binary. */
export function headerBytesOf(tag: number): number {
  if (tag >= 0xa0 && tag < 0xc0) return 1;
  if (tag === 0xd9 || tag === 0xc4) return 2;
  if (tag === 0xda || tag === 0xc5) return 3;
  return tag === 0xdb || tag === 0xc6 ? 5 : 0;
}

/** Returns a stored value as a byte string. Other types than string and binary stay MessagePack. */
export function rawOf(value: Value): string {
  return value.slice(headerBytesOf(value.charCodeAt(0)));
}

/** Returns the stored form of a byte string. */
export function storedValue(raw: string): Value {
  const bytes = raw.length;
  const isText = !/[\x80-\xff]/.test(raw) || isUtf8(Buffer.from(raw, "latin1"));
  const tag = isText ? textTag(bytes) : bytesTag(bytes);
  let header = String.fromCharCode(tag);
  for (let shift = 8 * (headerBytesOf(tag) - 2); shift >= 0; shift -= 8)
    header += String.fromCharCode((bytes >>> shift) & 0xff);
  return header + raw;
}

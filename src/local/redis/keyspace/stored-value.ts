import { isUtf8 } from "node:buffer";
import type { Value } from "../../../session/record.ts";

/**
 * All clients of a cluster store MessagePack. So a value from the Redis protocol is kept as a text,
 * or as bytes if it is no UTF-8, and `sessioncast get` and apps with the client library can read
 * it. Only the header has to be put before it and taken away again.
 */

/** The text without any characters, as it is stored. */
export const emptyText: Value = "\xa0";

/** The first byte of a text with so many bytes. */
export function textTag(bytes: number): number {
  if (bytes < 32) return 0xa0 | bytes;
  if (bytes < 0x100) return 0xd9;
  return bytes < 0x10000 ? 0xda : 0xdb;
}

/** The same of a value that is no text. */
export function bytesTag(bytes: number): number {
  if (bytes < 0x100) return 0xc4;
  return bytes < 0x10000 ? 0xc5 : 0xc6;
}

/** The length of the header that begins with this tag; 0: it begins neither text nor bytes. */
export function headerBytesOf(tag: number): number {
  if (tag >= 0xa0 && tag < 0xc0) return 1;
  if (tag === 0xd9 || tag === 0xc4) return 2;
  if (tag === 0xda || tag === 0xc5) return 3;
  return tag === 0xdb || tag === 0xc6 ? 5 : 0;
}

/** What was stored, one character a byte. Other kinds than text and bytes stay MessagePack. */
export function rawOf(value: Value): string {
  return value.slice(headerBytesOf(value.charCodeAt(0)));
}

/** The value to store for these bytes, one character each. */
export function storedValue(raw: string): Value {
  const bytes = raw.length;
  const tag = isUtf8(Buffer.from(raw, "latin1")) ? textTag(bytes) : bytesTag(bytes);
  const header = Buffer.alloc(headerBytesOf(tag));
  if (header.length > 1) header.writeUIntBE(bytes, 1, header.length - 1);
  header[0] = tag;
  return header.toString("latin1") + raw;
}

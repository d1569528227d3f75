import { readSync } from "node:fs";

/**
 * Reads an open file as text, or returns undefined if it is larger than `bytesMax`. Bytes that
 * cannot be decoded become U+FFFD.
 */
export function readText(descriptor: number, bytesMax: number): string | undefined {
  const buffer = Buffer.allocUnsafe(bytesMax + 1);
  let length = 0;
  for (;;) {
    const read = readSync(descriptor, buffer, length, buffer.length - length, null);
    length += read;
    if (read === 0 || length === buffer.length) break;
  }
  return length > bytesMax ? undefined : decodeText(buffer.subarray(0, length));
}

/**
 * Decodes UTF-8, or UTF-16 as Windows writes it. UTF-16 is recognised by a byte order mark, or by
 * the zero byte of a first character below U+0100. Byte order marks are removed.
 */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const isLittle = (first === 0xff && second === 0xfe) || second === 0;
  const isBig = (first === 0xfe && second === 0xff) || first === 0;
  const encoding = isBig ? "utf-16be" : isLittle ? "utf-16le" : "utf-8";
  return new TextDecoder(encoding).decode(bytes);
}

import { readSync } from "node:fs";

/**
 * What an open file holds, as text; undefined when it has more than `bytesMax`. Letters that are in
 * no encoding that this knows become U+FFFD.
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
 * UTF-8, or UTF-16 as editors of Windows and its shell write it. Such a text begins with a mark,
 * or at least with a character below U+0100, of which one octet is zero. Marks are taken off.
 */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const isLittle = (first === 0xff && second === 0xfe) || second === 0;
  const isBig = (first === 0xfe && second === 0xff) || first === 0;
  const encoding = isBig ? "utf-16be" : isLittle ? "utf-16le" : "utf-8";
  return new TextDecoder(encoding).decode(bytes);
}

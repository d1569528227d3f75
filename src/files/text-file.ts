import { isUtf8 } from "node:buffer";
import { readSync } from "node:fs";
import { OperatorError } from "../base/operator-error.ts";

/** Reads an open file, or returns undefined if it is larger than `bytesMax`. */
export function readBytes(descriptor: number, bytesMax: number): Buffer | undefined {
  const buffer = Buffer.allocUnsafe(bytesMax + 1);
  let length = 0;
  for (;;) {
    const read = readSync(descriptor, buffer, length, buffer.length - length, null);
    length += read;
    if (read === 0 || length === buffer.length) break;
  }
  return length > bytesMax ? undefined : buffer.subarray(0, length);
}

/**
 * Decodes UTF-8, and removes a byte order mark. For any other encoding it throws an OperatorError
 * with this `code`, which calls the file `name`.
 */
export function decodeText(bytes: Buffer, code: OperatorError["code"], name: string): string {
  // UTF-16 without a byte order mark can be valid UTF-8, but has zero bytes.
  if (isUtf8(bytes) && !bytes.includes(0)) return new TextDecoder().decode(bytes);
  throw new OperatorError(code, `${name} is not text in UTF-8`, "Save it as UTF-8");
}

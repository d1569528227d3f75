import { isUtf8 } from "node:buffer";
import { closeSync, constants, fstatSync, openSync, readSync, type Stats } from "node:fs";
import { OperatorError } from "../base/operator-error.ts";

/**
 * Reads a file, or returns undefined if it is larger than `bytesMax`. Throws the system's errors.
 * `check` sees the open file and not the path, since the file could be replaced in between.
 */
export function readBytes(
  path: string,
  bytesMax: number,
  check?: (found: Stats) => void,
): Buffer | undefined {
  // Without O_NONBLOCK a named pipe would keep `check` from refusing it until somebody writes to it.
  const descriptor = openSync(path, constants.O_RDONLY | (check ? constants.O_NONBLOCK : 0));
  try {
    check?.(fstatSync(descriptor));
    const buffer = Buffer.allocUnsafe(bytesMax + 1);
    for (let length = 0; length <= bytesMax;) {
      const read = readSync(descriptor, buffer, length, buffer.length - length, null);
      if (read === 0) return buffer.subarray(0, length);
      length += read;
    }
    return undefined;
  } finally {
    closeSync(descriptor);
  }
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

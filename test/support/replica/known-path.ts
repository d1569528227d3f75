import { Path } from "../../../src/core/membership/path.ts";
import { limits } from "../../../src/protocol/limits.ts";

/** The way to a peer once it has been checked; it passes the usual size unless told otherwise. */
export function knownPath(datagramBytes: number = limits.datagramBytesUsual): Path {
  const path = new Path();
  path.isKnown = true;
  path.datagramBytes = datagramBytes;
  path.tries = undefined;
  path.dueMs = Number.POSITIVE_INFINITY;
  return path;
}

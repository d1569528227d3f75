import { Packr, Unpackr } from "msgpackr";
import type { Native } from "../base/native-text.ts";
import type { PackedAttribute } from "../local/protocol/request-encoder.ts";
import { limits } from "../protocol/limits.ts";
import { invalid, SessioncastError } from "./errors.ts";
import { shown } from "./option-values.ts";
import { hiddenIn, unstorableIn } from "./unstorable.ts";
import { isReport, isValue } from "./value-walk.ts";

/**
 * Values are MessagePack. Without records every object is a plain map, which clients in other
 * languages read as well; records would need a table of keys that all writers share. Dates are
 * MessagePack timestamps. Sets, typed arrays and large integers use extensions of msgpackr. A Map
 * comes back as an object, and a key `__proto__` inside a value as `__proto_`: msgpackr renames it,
 * so that no stored value can change a prototype.
 *
 * Only this file uses msgpackr, and only on bytes that `value-walk.ts` has validated.
 */
const packr = new Packr({
  useRecords: false,
  variableMapSize: true,
  moreTypes: true,
  structuredClone: false,
});

const unpackr = new Unpackr({
  useRecords: false,
  mapsAsObjects: true,
  structuredClone: false,
  // The bytes are copied, since the socket's next read overwrites its receive buffer.
  copyBuffers: true,
});

/** A name of up to this length always fits, since UTF-8 needs at most three bytes for each unit. */
const nameLengthSure = limits.attributeNameBytesMax / 3;

/** The position of the value to unpack. One object is enough, since unpacking is synchronous. */
const range = { start: 0, end: 0 };

/** Reports hold counts, never integers beyond 2^53. */
const reportUnpackr = new Unpackr({
  useRecords: false,
  mapsAsObjects: true,
  int64AsType: "number",
  copyBuffers: true,
});

export interface PackedAttributes {
  readonly attributes: readonly PackedAttribute[];
  /** Names whose value is undefined: like in JSON, such an attribute is not there. */
  readonly absent: readonly string[];
}

/**
 * Throws SESSIONCAST_INVALID, with the name of the attribute, for a value that could not come back
 * as it was: a function, a promise, an Error, a cycle, more than 256 levels of nesting.
 */
export function packAttributes(values: unknown): PackedAttributes {
  if (typeof values !== "object" || values === null) {
    throw invalid("the attributes of a session have to be in an object");
  }
  const found = hiddenIn(values);
  if (found !== undefined) throw invalid(`the attributes of a session cannot be ${found}`);
  const attributes: PackedAttribute[] = [];
  const absent: string[] = [];
  for (const [name, value] of Object.entries(values)) {
    requireName(name);
    if (value === undefined) absent.push(name);
    else attributes.push({ name, bytes: packValue(name, value) });
  }
  return { attributes, absent };
}

/**
 * Throws SESSIONCAST_INVALID for bytes that are no value; some other program stored them. Most
 * values are texts, and those need no unpacker.
 */
export function unpackValue(name: string, buffer: Buffer, start: number, end: number): unknown {
  const textStart = startOfText(buffer, start, end);
  if (textStart > 0) return (buffer as Native<Buffer>).utf8Slice(textStart, end);
  if (!isValue(buffer, start, end)) throw notValue(name);
  range.start = start;
  range.end = end;
  try {
    return unpackr.unpack(buffer, range);
  } catch (cause) {
    throw notValue(name, cause);
  }
}

function notValue(name: string, cause?: unknown): SessioncastError {
  return invalid(`the attribute ${shown(name)} holds data that cannot be decoded`, cause);
}

/** Returns where the text begins if the value is a string, and otherwise 0. */
function startOfText(buffer: Buffer, start: number, end: number): number {
  const tag = buffer[start] as number;
  if (tag >= 0xa0 && tag < 0xc0) return end - start === 1 + tag - 0xa0 ? start + 1 : 0;
  if (tag < 0xd9 || tag > 0xdb) return 0;
  // These three tags are followed by a length of 1, 2 or 4 bytes.
  const textStart = start + 1 + (1 << (tag - 0xd9));
  if (textStart > end) return 0;
  let bytes = 0;
  for (let at = start + 1; at < textStart; at++) bytes = bytes * 256 + (buffer[at] as number);
  return textStart + bytes === end ? textStart : 0;
}

/** Returns undefined if the bytes are not a report. */
export function unpackReport(bytes: Uint8Array): Record<string, unknown> | undefined {
  return isReport(bytes) ? reportUnpackr.unpack(bytes) : undefined;
}

/** Rejects a long name, and one with a lone surrogate, which would be stored as another name. */
export function requireName(name: string): void {
  if (!name.isWellFormed())
    throw invalid("the name of an attribute was cut in the middle of a character");
  if (name.length <= nameLengthSure) return;
  const bytes = Buffer.byteLength(name);
  if (bytes <= limits.attributeNameBytesMax) return;
  const allowed = `the limit for attribute names is ${limits.attributeNameBytesMax}`;
  throw invalid(`the name ${shown(name)} has ${bytes} bytes; ${allowed}`);
}

/** Rejects a value that could not be decoded again, since it would make the session unreadable. */
function packValue(name: string, value: unknown): Uint8Array {
  let bytes: Uint8Array | undefined;
  let found: string | undefined;
  try {
    found = unstorableIn(value);
    if (found === undefined) bytes = packr.pack(value);
  } catch (cause) {
    throw invalid(`the attribute ${shown(name)} has a value that cannot be encoded`, cause);
  }
  if (bytes === undefined) {
    throw invalid(`the attribute ${shown(name)} cannot be stored: it holds ${found}`);
  }
  const isReadable = typeof value !== "object" || isValue(bytes, 0, bytes.length);
  if (isReadable) return bytes;
  throw invalid(`the attribute ${shown(name)} has a value that could not be decoded again`);
}

/** Adds the largest attribute to a SESSIONCAST_TOO_LARGE error, as the sidecar does not name it. */
export function withLargest(error: unknown, attributes: readonly PackedAttribute[]): unknown {
  const isTooLarge = error instanceof SessioncastError && error.code === "SESSIONCAST_TOO_LARGE";
  const [largest] = [...attributes].sort((a, b) => b.bytes.length - a.bytes.length);
  if (!isTooLarge || largest === undefined) return error;
  const which = `the largest is ${shown(largest.name)} with ${largest.bytes.length} bytes`;
  const message = `${error.message}; of the ${attributes.length} attributes given, ${which}`;
  return new SessioncastError(error.code, message);
}

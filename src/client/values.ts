import { Packr, Unpackr } from "msgpackr";
import type { PackedAttribute } from "../local/protocol/request-encoder.ts";
import { limits } from "../protocol/limits.ts";
import { invalid, SessioncastError } from "./errors.ts";
import { JsonForm } from "./json-form.ts";
import { shown } from "./option-values.ts";
import { hiddenIn, unstorableIn } from "./unstorable.ts";
import { ValueReader } from "./value-reader.ts";

/**
 * Values are MessagePack. Without records every object is a plain map, which clients in other
 * languages read as well; records would need a table of keys that all writers share. Dates are
 * MessagePack timestamps. Sets, typed arrays and large integers use extensions of msgpackr. A Map
 * comes back as an object, and a key `__proto__` inside a value as `__proto_`.
 *
 * Only this file uses msgpackr, and unpacks only extensions that `value-reader.ts` has validated.
 */
const packr = new Packr({
  useRecords: false,
  variableMapSize: true,
  moreTypes: true,
  structuredClone: false,
});

// The bytes are copied, since the socket's next read overwrites its receive buffer.
const unpackr = new Unpackr({ useRecords: false, structuredClone: false, copyBuffers: true });
const valueReader = new ValueReader((extension) => unpackr.unpack(extension));
const reportReader = new ValueReader();

/** A name of up to this length always fits, since UTF-8 needs at most three bytes for each unit. */
const nameLengthSure = limits.attributeNameBytesMax / 3;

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

/** Throws SESSIONCAST_INVALID for bytes that are no value; some other program stored them. */
export function unpackValue(name: string, buffer: Buffer, start: number, end: number): unknown {
  try {
    return valueReader.read(buffer, start, end);
  } catch (cause) {
    throw invalid(`the attribute ${shown(name)} holds data that cannot be decoded`, cause);
  }
}

/** Returns undefined if the bytes are not a report: one map without extension types. */
export function unpackReport(bytes: Buffer): Record<string, unknown> | undefined {
  try {
    const report = reportReader.read(bytes, 0, bytes.length) as Record<string, unknown>;
    return Object.getPrototypeOf(report) === Object.prototype ? report : undefined;
  } catch {
    return undefined;
  }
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
  if (value instanceof JsonForm) return value.pack() ?? packValue(name, value.toJSON());
  const walk = { isPlain: true };
  let bytes: Buffer | undefined;
  let found: string | undefined;
  try {
    found = unstorableIn(value, walk);
    if (found === undefined) bytes = packr.pack(value);
  } catch (cause) {
    throw invalid(`the attribute ${shown(name)} has a value that cannot be encoded`, cause);
  }
  if (bytes === undefined) {
    throw invalid(`the attribute ${shown(name)} cannot be stored: it holds ${found}`);
  }
  try {
    if (!walk.isPlain) valueReader.read(bytes, 0, bytes.length);
    return bytes;
  } catch {
    throw invalid(`the attribute ${shown(name)} has a value that could not be decoded again`);
  }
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

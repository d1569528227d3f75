import { assert } from "../../base/assert.ts";
import { limits } from "../../protocol/limits.ts";
import type { Stamp } from "../../session/stamp.ts";
import type { RefusalReason } from "./messages.ts";
import type { MsgpackReader } from "./msgpack-reader.ts";
import type { Versions } from "./versions.ts";

/** Whether the text that was read last may be a session id or the name of an attribute. */
export function isName(reader: MsgpackReader): boolean {
  return reader.textBytes >= 1 && reader.textBytes <= limits.sessionIdBytesMax;
}

assert(
  limits.sessionIdBytesMax === limits.attributeNameBytesMax,
  "one rule serves for ids and names",
);

/** Whether the text that was read last may be an owner. */
export function isOwner(reader: MsgpackReader): boolean {
  return reader.textBytes >= 1 && reader.textBytes <= limits.ownerBytesMax;
}

export function areVersions({ lowest, highest }: Versions): boolean {
  return isWithin(highest, Number.MAX_SAFE_INTEGER) && isWithin(lowest, highest);
}

export function isStamp({ time, tag }: Stamp): boolean {
  return isWithin(time, Number.MAX_SAFE_INTEGER) && (tag === 0 || isWithin(tag, 4_294_967_295));
}

export function isDuration(value: number | undefined): boolean {
  if (value === undefined) return true;
  return Number.isSafeInteger(value) && value >= 0 && value <= limits.durationMsMax;
}

export function isWithin(value: number, max: number): boolean {
  return Number.isInteger(value) && value >= 1 && value <= max;
}

/** The refusal of a last argument. If more follows, the frame was misread. */
export function atEnd(reader: MsgpackReader, reason: RefusalReason): RefusalReason {
  return reader.finished ? reason : "malformedFrame";
}

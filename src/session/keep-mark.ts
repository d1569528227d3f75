/**
 * A keep mark says that an older copy of a record may outlive it, and for how long after the last
 * write of its life or expiry. It is a removed attribute with that time in its name. So no client
 * sees it, and every release stores and replicates it. Of several marks the longest counts.
 */
import { keepPrefix } from "../base/stored-names.ts";
import { type Attribute, type SessionHead, valueBytesOf } from "./record.ts";
import { stampWallMs } from "./stamp.ts";

/** The time is in seconds, in base 36. The fixed length lets a reader skip other names unread. */
const digits = 6;

/** The mark has a stamp that the record has already, so it does not count as a later write. */
export function keepMark({ life, floor }: SessionHead, keepMs: number): Attribute {
  const seconds = Math.min(Math.ceil(keepMs / 1_000), 36 ** digits - 1);
  const name = keepPrefix + seconds.toString(36).padStart(digits, "0");
  return { name, stamp: floor.time > 0 ? floor : life.stamp, value: undefined };
}

export function mayBeKeepMark(nameBytes: number, valueBytes: number): boolean {
  return valueBytes < 0 && nameBytes === keepPrefix.length + digits;
}

/** The time in the name of a mark, or 0 for any other name. */
export function keepMsOfName(name: string): number {
  const seconds = name.startsWith(keepPrefix) ? Number.parseInt(name.slice(-digits), 36) : 0;
  return seconds > 0 ? seconds * 1_000 : 0;
}

/** The time of a mark, or 0 for any other attribute. */
export function keepMsOf(attribute: Attribute): number {
  const nameBytes = attribute.nameBytes ?? attribute.name.length;
  return mayBeKeepMark(nameBytes, valueBytesOf(attribute)) ? keepMsOfName(attribute.name) : 0;
}

export function isKeepMark(attribute: Attribute): boolean {
  return keepMsOf(attribute) > 0;
}

export function longestKeepMs(attributes: readonly Attribute[]): number {
  return attributes.reduce((ms, attribute) => Math.max(ms, keepMsOf(attribute)), 0);
}

/** The moment from which a mark counts, in milliseconds since 1970. */
export function keptFromMs({ life, expiry }: SessionHead): number {
  return stampWallMs(Math.max(life.stamp.time, expiry.stamp.time));
}

/** Until when a mark of this time keeps a record. Without a mark that is 0. */
export function keptUntilMs(head: SessionHead, keepMs: number): number {
  return keepMs === 0 ? 0 : keptFromMs(head) + keepMs;
}

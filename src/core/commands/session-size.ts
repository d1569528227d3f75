import { ownerName } from "../../base/stored-names.ts";
import { limits } from "../../protocol/limits.ts";
import { type Attribute, names, valueBytesOf } from "../../session/record.ts";
import { attributeBytes, type StoredRecord } from "../store/stored-record.ts";
import { limits as commandLimits } from "./limits.ts";

const blank = { name: "", value: "" };

/** The limited quantities of a session: its attributes, their bytes, and its removal markers. */
export interface Size {
  attributes: number;
  bytes: number;
  removals: number;
}

export function sizeOf(attributes: readonly Attribute[]): Size {
  const size = { attributes: 0, bytes: 0, removals: 0 };
  for (const attribute of attributes) addSize(size, attribute);
  return size;
}

/**
 * Returns the size of a session after `changes` are merged into it, or an upper bound if that is
 * within the lowest limits. Most sessions are far below them, so their attributes need not be read.
 */
export function sizeAfter(held: StoredRecord, changes: readonly Attribute[]): Size {
  const size = sizeOf(changes);
  const count = held.count + changes.length;
  const bytes = size.bytes + held.charge + held.count * attributeBytes(blank);
  if (count <= limits.attributesPerSessionMax && bytes <= limits.smallRecordBytesMax) {
    return { attributes: count, bytes, removals: count };
  }
  for (const attribute of held.inPlace()) {
    if (!names(changes, attribute.name)) addSize(size, attribute);
  }
  return size;
}

function addSize(size: Size, attribute: Attribute): void {
  if (!isKept(attribute)) {
    size.removals += 1;
    return;
  }
  if (attribute.name !== ownerName) size.attributes += 1;
  size.bytes += attributeBytes(attribute);
}

export function isKept(attribute: Attribute): boolean {
  return valueBytesOf(attribute) >= 0;
}

/**
 * Returns the size limit of one session on a node whose store has `storeBytesMax`. In a small store
 * the limit is lower, so that a few sessions can neither evict all others nor fill the backlog.
 */
export function sessionBytesMaxOf(storeBytesMax: number, isCache: boolean): number {
  const share = Math.floor(storeBytesMax * shareOf(isCache));
  return Math.max(limits.smallRecordBytesMax, Math.min(limits.sessionBytesMax, share));
}

/** The least store in which a session may have the largest size. */
export function roomyStoreBytes(isCache: boolean): number {
  return limits.sessionBytesMax / shareOf(isCache);
}

function shareOf(isCache: boolean): number {
  return isCache ? commandLimits.backedSessionShareMax : commandLimits.sessionShareMax;
}

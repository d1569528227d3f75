import { limits } from "../../protocol/limits.ts";
import { type Attribute, names, ownerName, valueBytesOf } from "../../session/record.ts";
import { attributeBytes, type StoredRecord } from "../store/stored-record.ts";
import type { Refusal } from "./commands.ts";

const blank = { name: "", value: "" };

/** The limited quantities of a session: its attributes, their bytes, and its removal markers. */
interface Size {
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
 * within all limits. Most sessions are far below the limits, so their attributes need not be read.
 */
export function sizeAfter(held: StoredRecord, changes: readonly Attribute[]): Size {
  const size = sizeOf(changes);
  const count = held.count + changes.length;
  const bytes = size.bytes + held.charge + held.count * attributeBytes(blank);
  if (count <= limits.attributesPerSessionMax && bytes <= limits.sessionBytesMax) {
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

export function refusalOf(id: string, size: Size): Refusal | undefined {
  if (id.length === 0) return "bad_id";
  if (size.attributes > limits.attributesPerSessionMax) return "too_many_attributes";
  return size.bytes > limits.sessionBytesMax ? "too_large" : undefined;
}

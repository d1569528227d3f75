/**
 * A list is one value, a MessagePack array, which each write replaces. So it needs no pages, and its
 * order no positions that two nodes could both take. The price is a bound on its size, and that of
 * two writes without a common lease only the later one stays.
 */
import { stringName } from "../../../base/stored-names.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import type { Value } from "../../../session/record.ts";
import { limits } from "../limits.ts";
import { headerBytesOf } from "../resp/stored-value.ts";
import { valueIn } from "./record-layout.ts";

/** This tag begins an array whose length follows in two bytes. */
const arrayTag = 0xdc;
export const listHeaderBytes = 3;

/** `bytes` is the length of all items as clients see them. */
export function fitsList(count: number, bytes: number): boolean {
  return count <= limits.redisListItemsMax && bytes <= limits.redisListBytesMax;
}

export function listValue(items: readonly Value[]): Value {
  return String.fromCharCode(arrayTag, items.length >> 8, items.length & 0xff) + items.join("");
}

/** Returns the first `count` items. */
export function listIn(record: StoredRecord, count: number = limits.redisListItemsMax): Value[] {
  const value = valueIn(record, stringName) ?? "";
  const ends = endsIn(value, Math.min(count, limits.redisListItemsMax));
  return ends.map((end, at) => value.slice(at === 0 ? listHeaderBytes : ends[at - 1], end));
}

export function lengthOfList(record: StoredRecord): number {
  return endsIn(valueIn(record, stringName) ?? "", limits.redisListItemsMax).length;
}

/** Finds where each item ends. A native client can store anything, so it stops at other bytes. */
function endsIn(value: Value, countMax: number): number[] {
  const ends: number[] = [];
  if (value.charCodeAt(0) !== arrayTag) return ends;
  for (let at = listHeaderBytes; at < value.length && ends.length < countMax;) {
    const tag = value.charCodeAt(at);
    const header = headerBytesOf(tag);
    let bytes = header === 1 ? tag & 0x1f : 0;
    for (let place = 1; place < header; place++) bytes = bytes * 256 + value.charCodeAt(at + place);
    at += header + bytes;
    if (header === 0 || !(at <= value.length)) break;
    ends.push(at);
  }
  return ends;
}

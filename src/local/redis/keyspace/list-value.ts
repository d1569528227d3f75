/**
 * A list is one value, a MessagePack array, which each write replaces. So it needs no pages, and its
 * order no positions that two nodes could both take. The price is a bound on its size, and that of
 * two writes without a common lease only the later one stays.
 */
import { stringName } from "../../../base/stored-names.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import type { Attribute, Value } from "../../../session/record.ts";
import { limits } from "../limits.ts";
import { headerBytesOf, rawOf } from "../resp/stored-value.ts";
import { valueIn } from "./record-layout.ts";

/** This tag begins an array whose length follows in two bytes. */
const arrayTag = 0xdc;
export const listHeaderBytes = 3;
const itemHeaderBytesMax = 5;

/** `bytes` is the length of all items as clients see them. */
export function fitsList(count: number, bytes: number): boolean {
  return count <= limits.redisListItemsMax && bytes <= limits.redisListBytesMax;
}

/**
 * Items as they are stored, one after the other. A long list has so many that a string for each would
 * hold up all other commands, so a list is split only as far as a command needs single items.
 */
export interface Items {
  readonly count: number;
  readonly packed: string;
}

export const noItems: Items = { count: 0, packed: "" };

export function pack(values: readonly Value[]): Items {
  return { count: values.length, packed: values.join("") };
}

export function joined(head: Items, tail: Items): Items {
  return { count: head.count + tail.count, packed: head.packed + tail.packed };
}

export function listValue({ count, packed }: Items): Value {
  return String.fromCharCode(arrayTag, count >> 8, count & 0xff) + packed;
}

export function listIn(record: StoredRecord): Items {
  const value = valueIn(record, stringName) ?? "";
  if (value.charCodeAt(0) !== arrayTag || value.length <= listHeaderBytes) return noItems;
  const count = value.charCodeAt(1) * 256 + value.charCodeAt(2);
  return { count, packed: value.slice(listHeaderBytes) };
}

/** Each header has at least one byte, so only a list that is nearly full has to be measured. */
export function hasRoom({ count, packed }: Items, addedCount: number, addedBytes: number): boolean {
  if (fitsList(count + addedCount, packed.length - count + addedBytes)) return true;
  let bytes = addedBytes;
  for (let at = 0, end = endOf(packed, 0); end > at; at = end, end = endOf(packed, at))
    bytes += end - at - headerBytesOf(packed.charCodeAt(at));
  return fitsList(count + addedCount, bytes);
}

/** Both ends of the range are inclusive, and a negative one counts from the end of the list. */
export function rangeOf(items: Items, first: number, last: number): Items {
  const from = first < 0 ? Math.max(items.count + first, 0) : first;
  const to = last < 0 ? items.count + last + 1 : Math.min(last + 1, items.count);
  if (from >= to) return noItems;
  const start = skip(items.packed, 0, from);
  const end = to === items.count ? undefined : skip(items.packed, start, to - from);
  return { count: to - from, packed: items.packed.slice(start, end) };
}

export function unpack({ packed }: Items): Value[] {
  const values: Value[] = [];
  for (let at = 0, end = endOf(packed, 0); end > at; at = end, end = endOf(packed, at))
    values.push(packed.slice(at, end));
  return values;
}

type Stored = Pick<Attribute, "value" | "bytes" | "valueAt" | "valueBytes">;

/** Returns the first item as clients see it. Every write asks for it, so it copies no other. */
export function firstItemOf(list: Stored | undefined): string {
  const head = list ? startOf(list, listHeaderBytes + itemHeaderBytesMax) : "";
  if (list === undefined || head.charCodeAt(0) !== arrayTag) return "";
  const end = listHeaderBytes + (sizeAt(head, listHeaderBytes) || 0);
  return rawOf(startOf(list, end).slice(listHeaderBytes));
}

function startOf(list: Stored, length: number): string {
  const { bytes, valueAt = 0, valueBytes = 0 } = list;
  if (bytes === undefined) return list.value?.slice(0, length) ?? "";
  return Buffer.from(bytes.subarray(valueAt, valueAt + Math.min(length, valueBytes))).toString(
    "latin1",
  );
}

function skip(packed: string, start: number, count: number): number {
  let at = start;
  for (let left = count; left > 0; left--) at = endOf(packed, at);
  return at;
}

/** Returns `at` if no item begins there, since a native client can store anything. */
function endOf(packed: string, at: number): number {
  if (at >= packed.length) return at;
  const end = at + sizeAt(packed, at);
  return end <= packed.length ? end : at;
}

/** Includes the header. It is NaN if the header is cut off. */
function sizeAt(packed: string, at: number): number {
  const tag = packed.charCodeAt(at);
  const header = headerBytesOf(tag);
  let bytes = header === 1 ? tag & 0x1f : 0;
  for (let place = 1; place < header; place++) bytes = bytes * 256 + packed.charCodeAt(at + place);
  return header + bytes;
}

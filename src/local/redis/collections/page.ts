import type { Held } from "../../../core/commands/key-commands.ts";
import {
  attributeBytes,
  type StoredRecord,
  type Unstamped,
} from "../../../core/store/stored-record.ts";
import { copyOf, type Value, valueBytesOf } from "../../../session/record.ts";
import { type Stamp, zeroStamp } from "../../../session/stamp.ts";
import { settledTime } from "../../../session/write-stamps.ts";
import { type Change, databaseMark } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";

/** After this many lookups in one record, unpacking all of it is faster. */
const lookupsMax = 32;
const blankBytes = bytesOf("", "");

/** An attribute whose value stays in the store, since a command may touch more than the heap holds. */
class LazyAttribute implements Unstamped {
  readonly name: string;
  readonly valueBytes: number;
  readonly #record: StoredRecord;

  constructor(record: StoredRecord, attribute: Unstamped) {
    this.name = attribute.name;
    this.valueBytes = valueBytesOf(attribute);
    this.#record = record;
  }

  get value(): Value | undefined {
    return this.#record.peek(this.name)?.value;
  }
}

/** One record of a collection, with the command's uncommitted changes. */
export class Page {
  readonly id: string;
  readonly held: Held | undefined;
  /** The size of its attributes with the changes, as limits count it. */
  bytes = 0;
  /** The attributes that have a value in the store, or get one. */
  #count = 0;
  #recentRemovals: number | undefined;
  #changes: Map<string, Value | undefined> | undefined;
  #lookups = 0;
  /** All stored attributes, once the page is unpacked. */
  #stored: Map<string, Unstamped> | undefined;
  readonly #unpacked: Set<Page>;
  readonly #isTop: boolean;

  /** The pages of one command share `unpacked`, so that it never has a large key on the heap. */
  constructor(id: string, held: Held | undefined, unpacked: Set<Page>, isTop = false) {
    this.#isTop = isTop;
    this.#unpacked = unpacked;
    this.id = id;
    this.held = held;
    if (held === undefined) return;
    const { count, removals, textBytes, removalBytes } = held.record.totals;
    this.#count = count - removals;
    this.bytes = textBytes - removalBytes + this.#count * blankBytes;
  }

  get isChanged(): boolean {
    return this.#changes !== undefined;
  }

  changes(): Change[] {
    const changes: Change[] = [];
    for (const [name, value] of this.#changes ?? []) changes.push({ name, value });
    return changes;
  }

  /** The size of an attribute, or 0 if it is absent. It leaves the value in the store. */
  bytesOf(name: string): number {
    if (this.#changes?.has(name)) return bytesOf(name, this.#changes.get(name));
    const stored = this.#find(name);
    const valueBytes = stored === undefined ? -1 : valueBytesOf(stored);
    return valueBytes < 0 ? 0 : name.length + valueBytes + blankBytes;
  }

  get(name: string): Value | undefined {
    return this.#changes?.has(name) ? this.#changes.get(name) : this.#find(name)?.value;
  }

  /** The stamp of the stored attribute. */
  stampOf(name: string): Stamp {
    const deferred = this.held?.access?.find((each) => each.name === name);
    return (deferred ?? this.held?.record.attribute(name))?.stamp ?? zeroStamp;
  }

  set(name: string, value: Value | undefined): void {
    const before = this.bytesOf(name);
    if (before === 0) this.#count += 1;
    this.bytes += bytesOf(name, value) - before;
    this.#changes ??= new Map();
    this.#changes.set(name, value);
  }

  /** Removal markers count until they can be dropped, so a busy collection spreads over pages. */
  hasFewerThan(countMax: number, nowMs: number): boolean {
    const record = this.held?.record;
    if (record === undefined || this.#count >= countMax) return this.#count < countMax;
    if (this.#count + record.totals.removals < countMax) return true;
    this.#recentRemovals ??=
      record.removalTimes().filter((time) => time > settledTime(nowMs)).length -
      Number((record.attribute(databaseMark.name)?.stamp.time ?? 0) > settledTime(nowMs));
    return this.#count + this.#recentRemovals < countMax;
  }

  dropCache(): void {
    this.#stored = undefined;
    this.#lookups = 0;
    this.#unpacked.delete(this);
  }

  /** The result is valid until the store changes. */
  #find(name: string): Unstamped | undefined {
    const { held } = this;
    if (held === undefined) return undefined;
    const deferred = held.access?.find((each) => each.name === name);
    if (deferred !== undefined) return deferred;
    const isWorthIt = this.#stored === undefined && ++this.#lookups > lookupsMax;
    if (isWorthIt && this.#unpacked.size < limits.redisPagesKeptMax) this.#unpack(held.record);
    return this.#stored === undefined ? held.record.peek(name) : this.#stored.get(name);
  }

  /** A command has only one top record, so all values of that one may be copied. */
  #unpack(record: StoredRecord): void {
    this.#unpacked.add(this);
    this.#stored = new Map();
    for (const each of record.inPlace()) {
      const isCopied = this.#isTop || valueBytesOf(each) <= limits.redisCachedValueBytesMax;
      this.#stored.set(each.name, isCopied ? copyOf(each) : new LazyAttribute(record, each));
    }
  }
}

export function bytesOf(name: string, value: Value | undefined): number {
  return value === undefined ? 0 : attributeBytes({ name, value });
}

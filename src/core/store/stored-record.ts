import { keepPrefix, ownerName } from "../../base/stored-names.ts";
import type { MergeTarget, RecordReader } from "../../protocol/delta-codec.ts";
import { limits } from "../../protocol/limits.ts";
import { fingerprintOf, type Hash64 } from "../../session/fingerprint.ts";
import { isKeepMark, keepMsOf, longestKeepMs } from "../../session/keep-mark.ts";
import {
  type Attribute,
  copyOf,
  deltaSince,
  type Expiry,
  findAttribute,
  hasLife,
  type Life,
  neverUsed,
  type SessionDelta,
  type SessionState,
  unborn,
  valueBytesOf,
} from "../../session/record.ts";
import { laterStamp, type Stamp, zeroStamp } from "../../session/stamp.ts";
import { isConcurrentFloor, isOfLaterVisit } from "../../session/write-stamps.ts";
import { hasReturned, returnedMark } from "./eviction/returning.ts";
import { Tally } from "./tally.ts";

const noTally = new Tally(zeroStamp, false);
/** Up to so many names are searched for one by one, which costs less than decoding all. */
const searchedMax = 8;

/** An attribute without its stamp, which is most of what a scan has to decode. */
export type Unstamped = Omit<Attribute, "stamp">;

/** A table of packed records. */
export interface RecordSource {
  /** Returns a reader that is valid until the next call, or undefined if the record is gone. */
  openRecord(record: StoredRecord): RecordReader | undefined;
  /** Returns the directory of the record that `openRecord` has just opened, if it has one. */
  directoryOf?(reader: RecordReader): Int32Array | undefined;
}

/**
 * A view of one packed session. Life, floor, expiry and some totals are copies, valid until the
 * record changes. The attributes stay packed, and are read from the store on each access. Callers
 * share one object only while the session has unsent changes; see records.ts.
 */
export class StoredRecord implements SessionState, MergeTarget {
  readonly id: string;
  readonly idHash: Readonly<Hash64>;
  life: Life = unborn;
  floor: Stamp = zeroStamp;
  expiry: Expiry = neverUsed;
  /** `none`: not in the store. `expired`, `aged`: a session or tombstone kept for older copies. */
  place: "none" | "sessions" | "tombstones" | "expired" | "aged" = "none";
  /** The row of the record while it is in `sessions`. */
  row = 0;
  /** The store's change and removal counts at the lookup, to detect a stale copy or row. */
  readAt = 0;
  removalsBefore = -1;
  /** The memory that is charged for the record while it is in `sessions`. */
  bytes = 0;
  /** The idle deadline as moved by local uses that were not replicated, if there were any. */
  ownDeadlineMs: number | undefined = undefined;
  /** True if the record may have been evicted before, so that our own writes may be missing. */
  gaveUp = false;
  /** The stamp time of this node's first unsent change, or undefined if all changes were sent. */
  dirtySince: number | undefined = undefined;
  /** The stamp time at which the record became dirty. A backdated change has an earlier stamp. */
  queuedTime = 0;
  /** The unsent changes with stamps before `dirtySince`: their earliest time, and their attributes. */
  backdated: { time: number; readonly names: Set<string> } | undefined = undefined;
  /** False if the record has left the store and its attributes were not kept. */
  hasContent = true;
  /** The attributes of a client's write, if it was the last change and made in this turn. */
  written: readonly Attribute[] | undefined = undefined;
  /** True if the record was dropped from the tombstones for lack of capacity. */
  isDropped = false;
  /** True while all lookups return this object; see `Records.hold`. */
  isHeld = false;
  /** The table with the packed attributes, or undefined if the record is detached and owns them. */
  #source: RecordSource | undefined = undefined;
  #own: Attribute[] | undefined = undefined;
  #tally = noTally;
  /** The newest stamp time before the last change. */
  #earlierTime = 0;
  /** A prefix that no attribute name has, cached from the last failed search. */
  #absentPrefix: string | undefined = undefined;

  // V8 fixes the size of a class's objects at the seventh one (slack tracking). If the first six
  // have been garbage collected by then, as on a quiet node, it leaves no room for fields. Every
  // later record would be in dictionary mode, which is slow and six times as large.
  static {
    Array.from({ length: 16 }, () => new StoredRecord("", { high: 0, low: 0 }));
  }

  constructor(id: string, idHash: Readonly<Hash64>) {
    this.id = id;
    this.idHash = idHash;
  }

  /** Binds the record to the table in which it is packed. Its tally must be complete. */
  attach(source: RecordSource): void {
    this.#source = source;
    this.#own = undefined;
    // A search between the merge and this call saw the old attributes.
    this.#absentPrefix = undefined;
    this.#tally.memos = undefined;
  }

  /** Copies the head of a record that the reader has just opened, and tallies it unless that is `known`. */
  read(source: RecordSource, reader: RecordReader, known?: Tally): void {
    reader.readHead(this);
    if (known !== undefined) this.#tally = known;
    else {
      this.beginTally();
      for (let left = reader.count; left > 0; left--) {
        reader.next();
        const nameBytes = reader.bytes[reader.nameAt] as number;
        this.tally(nameBytes, reader.valueBytes, reader.stamp, reader.keepMs());
      }
    }
    this.#source = source;
  }

  /** Resets the totals. The head must be final, and `tally` must follow for each attribute. */
  beginTally(): void {
    const { life, floor, expiry } = this;
    this.written = undefined;
    this.#absentPrefix = undefined;
    const { newestTime, nameLengths } = this.#tally;
    this.#earlierTime = newestTime;
    this.#tally = new Tally(
      laterStamp(life.stamp, floor),
      isOfLaterVisit(expiry.stamp, life.stamp),
    );
    // Until the result of a merge is packed, searches still see the old attributes.
    this.#tally.nameLengths = nameLengths;
  }

  tally(nameBytes: number, valueBytes: number, stamp: Stamp, keepMs: number): void {
    this.#tally.add(nameBytes, valueBytes, stamp, keepMs, this.life.stamp);
  }

  /** The totals as of the last read or merge. */
  get totals(): Readonly<Tally> {
    return this.#tally;
  }

  /**
   * Returns `derive(this)`, which must depend only on the record's id and attributes. For a wide record
   * it is computed once per version. The result must be small, and must hold no views.
   */
  memoized<T>(derive: (record: StoredRecord) => T): T {
    const tally = this.#tally;
    if (this.#source === undefined || !tally.isWide) return derive(this);
    tally.memos ??= new Map();
    if (!tally.memos.has(derive)) tally.memos.set(derive, derive(this));
    return tally.memos.get(derive) as T;
  }

  /** The duration of the longest keep mark, or 0. It is valid as soon as a merge is done. */
  get keepMs(): number {
    return this.#tally.keepMs || (this.#own === undefined ? 0 : longestKeepMs(this.#own));
  }

  /** Copies the attributes out of the store, so that they survive the record's removal. */
  detach(): void {
    this.attributes = [...this.attributes];
  }

  dropContent(): void {
    this.attributes = [];
    this.hasContent = false;
  }

  /** Copies all attributes. Hot paths should use `attribute` or `inPlace`. */
  get attributes(): Attribute[] {
    if (this.#source !== undefined) return this.inPlace().map(copyOf);
    this.#own ??= [];
    return this.#own;
  }

  set attributes(attributes: Attribute[]) {
    this.#source = undefined;
    this.#own = attributes;
  }

  /**
   * The attributes with this ASCII prefix, stamped at `time` or later. They are views, valid until
   * the store changes.
   */
  inPlace(prefix = "", time = 0): Attribute[] {
    if (this.#source === undefined) {
      return this.attributes.filter(
        ({ name, stamp }) => name.startsWith(prefix) && stamp.time >= time,
      );
    }
    const found: Attribute[] = [];
    const reader = this.#source.openRecord(this);
    for (let left = reader?.count ?? 0; reader !== undefined && left > 0; left--) {
      reader.next();
      if (reader.stamp.time >= time && reader.hasPrefix(prefix)) found.push(reader.attribute());
    }
    return found;
  }

  /** `test` gets zero-copy views, and must not use the store. */
  some(test: (attribute: Attribute) => boolean): boolean {
    if (this.#source === undefined) return this.attributes.some(test);
    const reader = this.#source.openRecord(this);
    for (let left = reader?.count ?? 0; reader !== undefined && left > 0; left--) {
      reader.next();
      if (test(reader.attribute())) return true;
    }
    return false;
  }

  /** Counts the attributes that have a value and pass the test, up to `countMax`. See `some`. */
  countValues(
    test: (attribute: Unstamped) => boolean,
    countMax = Number.POSITIVE_INFINITY,
  ): number {
    if (this.#source === undefined) {
      const passed = this.attributes.filter((each) => valueBytesOf(each) >= 0 && test(each));
      return Math.min(passed.length, countMax);
    }
    let count = 0;
    const reader = this.#source.openRecord(this);
    if (reader === undefined) return 0;
    for (let left = reader.count; left > 0 && count < countMax; left--) {
      reader.skip();
      if (reader.valueBytes >= 0 && test(reader.attribute())) count += 1;
    }
    return count;
  }

  /** The stamp times of the removed attributes. */
  removalTimes(): number[] {
    if (this.#source === undefined)
      return this.attributes.flatMap((each) => (valueBytesOf(each) < 0 ? each.stamp.time : []));
    const times: number[] = [];
    const reader = this.#source.openRecord(this);
    for (let left = reader?.count ?? 0; reader !== undefined && left > 0; left--) {
      reader.next();
      if (reader.valueBytes < 0) times.push(reader.stamp.time);
    }
    return times;
  }

  /** A copy of one attribute. */
  attribute(name: string): Attribute | undefined {
    if (this.#source === undefined) return findAttribute(this, name);
    if (name === ownerName && !this.#mayHave(name)) return undefined;
    const reader = this.#source.openRecord(this);
    for (let left = reader?.count ?? 0; reader !== undefined && left > 0; left--) {
      reader.next();
      if (!reader.isNamed(name)) continue;
      const { stamp, value } = reader.attribute();
      return { name, stamp, value };
    }
    return undefined;
  }

  /** A view of one attribute, valid until the store changes. It is found faster than by `attribute`. */
  peek(name: string): Unstamped | undefined {
    if (this.#source === undefined) return findAttribute(this, name);
    const reader = this.#source.openRecord(this);
    return reader?.find(name, this.#source.directoryOf?.(reader)) ? reader.attribute() : undefined;
  }

  /** Like `peek`, for all attributes with this ASCII prefix. */
  peekAll(prefix: string): Unstamped[] {
    if (this.#source === undefined) return this.inPlace(prefix);
    const found: Unstamped[] = [];
    if (this.#absentPrefix !== undefined && prefix.startsWith(this.#absentPrefix)) return found;
    const reader = this.#source.openRecord(this);
    for (let left = reader?.count ?? 0; reader !== undefined && left > 0; left--) {
      reader.skip();
      if (reader.hasPrefix(prefix)) found.push(reader.attribute());
    }
    if (found.length === 0) this.#absentPrefix = prefix;
    return found;
  }

  /** Whether the record already has all these values, and removal marks for the undefined ones. */
  holds(values: readonly Pick<Attribute, "name" | "value">[]): boolean {
    const all = values.length > searchedMax ? this.peekAll("") : undefined;
    const byName = all && new Map(all.map((each) => [each.name, each]));
    return values.every((wanted) => {
      const held = byName ? byName.get(wanted.name) : this.peek(wanted.name);
      // Comparing sizes first avoids copying the old value for most real changes.
      return held && valueBytesOf(held) === valueBytesOf(wanted) && held.value === wanted.value;
    });
  }

  /** Whether it has an attribute with this ASCII name, removed or not. */
  has(name: string): boolean {
    return (this.#source === undefined || this.#mayHave(name)) && this.peek(name) !== undefined;
  }

  #mayHave(asciiName: string): boolean {
    return (this.#tally.nameLengths & (1 << asciiName.length)) !== 0;
  }

  /** See `deltaSince`. The values are zero-copy views, valid until the store changes. */
  since(since: Stamp, ofAll: boolean): SessionDelta {
    const delta = this.#changesSince(since, ofAll);
    const { id, life, floor, expiry } = delta;
    if (this.#tally.keepMarks === 0 || !(life || floor || expiry)) return delta;
    // A keep mark's stamp does not show that it is new, so it is sent with each head change.
    const isLongest = (each: Attribute) => keepMsOf(each) === this.#tally.keepMs;
    if (delta.attributes.some(isLongest)) return delta;
    const attributes = [...delta.attributes, ...this.inPlace(keepPrefix).filter(isLongest)];
    return { id, life, floor, attributes, expiry };
  }

  #changesSince(since: Stamp, ofAll: boolean): SessionDelta {
    if (this.backdated !== undefined) return this.#withBackdated(since, this.backdated);
    if (this.#source === undefined) return deltaSince(this, since, ofAll);
    const { id, life, floor, expiry, written } = this;
    // Usually there was only one write, which is cached, so the record need not be read.
    const isAll = written !== undefined && this.#earlierTime < since.time;
    const attributes = isAll ? written : this.inPlace("", since.time);
    return deltaSince({ id, life, floor, expiry, attributes }, since, ofAll);
  }

  /** Tracks an unsent write with backdated stamps, which `since` would otherwise miss. */
  noteBackdated({ floor, expiry, attributes }: SessionDelta): void {
    const backdated = this.backdated ?? { time: Number.POSITIVE_INFINITY, names: new Set() };
    for (const stamp of [floor && isConcurrentFloor(floor) ? undefined : floor, expiry?.stamp]) {
      if (stamp !== undefined) backdated.time = Math.min(backdated.time, stamp.time);
    }
    for (const { name, stamp } of attributes) {
      backdated.time = Math.min(backdated.time, stamp.time);
      backdated.names.add(name);
    }
    this.backdated = backdated;
  }

  /**
   * Includes the backdated attributes, but not others of that age, which were sent already. A life
   * or floor is sent with all attributes, since peers treat that as the whole content.
   */
  #withBackdated(since: Stamp, backdated: NonNullable<StoredRecord["backdated"]>): SessionDelta {
    const { id, life, floor, expiry } = this;
    const from = { time: Math.min(since.time, backdated.time), tag: since.tag };
    const head = deltaSince({ id, life, floor, expiry, attributes: [] }, from, true);
    if (floor.time >= from.time || life.stamp.time >= since.time) {
      return { ...head, attributes: this.inPlace() };
    }
    const attributes = this.inPlace("", from.time).filter(
      ({ name, stamp }) => stamp.time >= since.time || backdated.names.has(name),
    );
    return { ...head, life: undefined, floor: undefined, attributes };
  }

  /** The number of attributes, with removed ones but without keep marks. */
  get count(): number {
    if (this.#source !== undefined) return this.#tally.count - this.#tally.keepMarks;
    return this.attributes.filter((each) => !isKeepMark(each)).length;
  }

  /** The memory to charge for the record's current state; see `measureBytes`. */
  get charge(): number {
    if (this.#source === undefined) return measureBytes(this);
    return chargeOf(this.id, this.#tally.count, this.#tally.textBytes);
  }

  /** The size of the names and values in the packed record. */
  get textBytes(): number {
    return this.#tally.textBytes;
  }

  /** Whether the packed record has more than any record but a session may have. */
  get isLarge(): boolean {
    return this.#tally.textBytes > limits.smallRecordBytesMax;
  }

  get hasEnded(): boolean {
    return this.place !== "sessions" && this.place !== "none";
  }

  /** Whether the record was evicted. A dropped tombstone does not count: it hides no session. */
  get isEvicted(): boolean {
    return this.place === "none" && !this.isDropped && (this.life.alive || !hasLife(this));
  }

  /** See returning.ts. */
  get hasReturned(): boolean {
    if (this.#source === undefined) return hasReturned(this);
    return this.life.alive && (this.#tally.hasLaterVisit || this.has(returnedMark.name));
  }

  get fingerprint(): Hash64 {
    const { life, floor, expiry } = this;
    return fingerprintOf({ life, floor, expiry, attributes: this.inPlace() }, this.idHash);
  }

  /**
   * The stamp of the latest write to life, floor or attributes. A touch does not count. Nor does a
   * keep mark, which may arrive before the write whose stamp it has.
   */
  get newest(): Stamp {
    if (this.#source !== undefined)
      return { time: this.#tally.newestTime, tag: this.#tally.newestTag };
    let newest = laterStamp(this.life.stamp, this.floor);
    for (const each of this.attributes) {
      if (!isKeepMark(each)) newest = laterStamp(newest, each.stamp);
    }
    return newest;
  }

  /** The leaf of the digest trie that it belongs to: the first four hex digits of the hashed id. */
  get leaf(): number {
    return this.idHash.high >>> 16;
  }
}

/** A stored record, or a delta with a whole record. */
interface Sized {
  readonly id: string;
  readonly attributes: readonly Unstamped[];
}

/** The fixed bytes of a record besides its strings, including its row and its index entries. */
const recordBytes = 92;
const attributeOverheadBytes = 8;
const packedHeadBytesMax = 512;
const packedAttributeBytesMax = 24;
/** The average fragmentation: holes take between 0 and a fifth of the records' memory. */
const holesShare = 0.1;

/** The largest charge of a record without attributes. */
export const tombstoneBytesMax = withHoles(recordBytes + limits.sessionIdBytesMax);

/** The memory that is charged for a record, which is what it takes on average. */
export function measureBytes({ id, attributes }: Sized): number {
  return chargeOf(id, attributes.length, textBytesOf(attributes));
}

/** An upper bound of the bytes of a delta in a block, which has a stamp for each attribute. */
export function packedBytesMax({ attributes }: Sized): number {
  return packedHeadBytesMax + attributes.length * packedAttributeBytesMax + textBytesOf(attributes);
}

function textBytesOf(attributes: readonly Unstamped[]): number {
  let bytes = 0;
  for (const each of attributes) bytes += nameBytesOf(each) + Math.max(0, valueBytesOf(each));
  return bytes;
}

export function chargeOf(id: string, attributes: number, textBytes: number): number {
  return withHoles(recordBytes + id.length + attributes * attributeOverheadBytes + textBytes);
}

function nameBytesOf(attribute: Unstamped): number {
  if (attribute.nameBytes !== undefined) return attribute.nameBytes;
  const text = attribute.name;
  let bytes = text.length;
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index);
    // Each half of a surrogate pair stands for two bytes.
    if (unit >= 0x80) bytes += unit < 0x800 || (unit >= 0xd800 && unit < 0xe000) ? 1 : 2;
  }
  return bytes;
}

function withHoles(bytes: number): number {
  return Math.ceil(bytes * (1 + holesShare));
}

/** The size of an attribute as counted against `sessionBytesMax`. */
export function attributeBytes(attribute: Unstamped): number {
  return attribute.name.length + Math.max(0, valueBytesOf(attribute)) + 16;
}

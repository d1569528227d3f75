import { assert } from "../../../base/assert.ts";
import { guessedMarkText, ownerMarkPrefix, ownerName } from "../../../base/stored-names.ts";
import { isNote, type Value } from "../../../session/record.ts";
import type { StoredRecord } from "../stored-record.ts";
import { OrderedRows } from "./ordered-rows.ts";
import { compareBytes } from "./packed-id.ts";
import type { PackedSessions } from "./packed-sessions.ts";

/** Who has written a record: a client of Redis, a store for Node without a prefix, an import for itself, or another app. */
export const Origin = { other: 0, redisClient: 1, unprefixedStore: 2, import: 3 } as const;
export type Origin = (typeof Origin)[keyof typeof Origin];
export type OriginOf = (record: StoredRecord) => Origin;

/**
 * Indexes the live sessions of this node by id, in byte order, and by owner. The sort keys are read
 * from the packed records, so a session is added after it is packed, and removed before its packed
 * form changes. Notes are left out, so that nothing lists or counts them. The records of an import
 * are indexed, since the import scans them, but they are not counted as sessions.
 */
export class LiveSessions {
  /** Whether any session has had an owner that is no store's guess, which shows that an app sets them. */
  hasSeenNamedOwner = false;
  readonly #sessions: PackedSessions;
  readonly #ids: OrderedRows;
  /** The sessions that have an owner, grouped by owner; see `ownedText`. */
  readonly #owned: OrderedRows;
  readonly #originOf: OriginOf;
  /** Holds the origin under which each row is counted. */
  #origins = new Uint8Array(0);
  #keyCount = 0;
  /** The number of sessions of the stores without a prefix. */
  unprefixedSize = 0;
  #importCount = 0;

  constructor(sessions: PackedSessions, originOf: OriginOf = () => Origin.other) {
    this.#originOf = originOf;
    this.#sessions = sessions;
    this.#ids = new OrderedRows((row) => sessions.idBytes(row));
    this.#owned = new OrderedRows((row) => ownedText(sessions.ownerOf(row), sessions.idBytes(row)));
  }

  get size(): number {
    return this.#ids.size - this.#importCount;
  }

  /** Whether an import has left a note or a mark. */
  get hasImport(): boolean {
    return this.#importCount > 0;
  }

  isOfImport({ row }: StoredRecord): boolean {
    return this.#origins[row] === Origin.import;
  }

  /** The number of sessions that belong to no client of Redis. */
  get nativeSize(): number {
    return this.size - this.#keyCount;
  }

  /** The number of ids with this prefix. Byte 255 is an upper bound, as UTF-8 never has it. */
  countWith(prefix: string): number {
    const first = this.#sessions.utf8Of(prefix);
    return this.#ids.rank(Uint8Array.of(...first, 255)) - this.#ids.rank(first);
  }

  add(record: StoredRecord): void {
    if (isNote(record.id)) return;
    this.#ids.add(record.row, this.#sessions.idBytes(record.row));
    this.own(record);
    this.changed(record);
  }

  remove(record: StoredRecord, owner: Value | undefined): void {
    if (isNote(record.id)) return;
    this.#ids.remove(this.#sessions.idBytes(record.row));
    this.disown(record, owner);
    this.#setOrigin(record.row, Origin.other);
  }

  /** A write may turn a key into a native session, or the reverse. */
  changed(record: StoredRecord): void {
    const origin = isNote(record.id) ? Origin.other : this.#originOf(record);
    const wasKey = this.#origins[record.row] === Origin.redisClient;
    this.#setOrigin(record.row, origin);
    if (wasKey && origin !== Origin.redisClient && ownerOf(record) !== undefined)
      this.#noteOwner(record);
  }

  #setOrigin(row: number, origin: Origin): void {
    const before = this.#origins[row] ?? Origin.other;
    if (origin === before) return;
    if (row >= this.#origins.length) {
      const grown = new Uint8Array(2 * row);
      grown.set(this.#origins);
      this.#origins = grown;
    }
    this.#origins[row] = origin;
    const gainOf = (counted: Origin) => Number(origin === counted) - Number(before === counted);
    this.#keyCount += gainOf(Origin.redisClient);
    this.unprefixedSize += gainOf(Origin.unprefixedStore);
    this.#importCount += gainOf(Origin.import);
  }

  own(record: StoredRecord): void {
    const owner = ownerOf(record);
    if (owner === undefined || isNote(record.id)) return;
    this.#noteOwner(record);
    this.#owned.add(record.row, this.#ownedText(owner, record.id));
  }

  /** An imported key can hold no mark until a store takes it over, so its owner may be a guess. */
  #noteOwner(record: StoredRecord): void {
    this.hasSeenNamedOwner ||=
      !isOwnerGuessed(record) && this.#originOf(record) !== Origin.redisClient;
  }

  disown(record: StoredRecord, owner: Value | undefined): void {
    if (owner === undefined || isNote(record.id)) return;
    this.#owned.remove(this.#ownedText(owner, record.id));
  }

  /**
   * Yields the ids with this prefix that sort after `after`, optionally of one owner only. Sessions
   * must not change during the iteration.
   */
  *ids(prefix: string, after: string, owner: Value | undefined): Generator<string> {
    const sessions = this.#sessions;
    const isAfter = compareBytes(sessions.utf8Of(after), sessions.utf8Of(prefix)) > 0;
    const start = isAfter ? after : prefix;
    const rows =
      owner === undefined
        ? this.#ids.from(sessions.utf8Of(start))
        : this.#owned.from(this.#ownedText(owner, start));
    for (const row of rows) {
      if (owner !== undefined && sessions.ownerOf(row) !== owner) return;
      const id = sessions.idOf(row);
      if (!id.startsWith(prefix)) return;
      if (id !== after) yield id;
    }
  }

  #ownedText(owner: Value, id: string): Uint8Array {
    return ownedText(owner, this.#sessions.utf8Of(id));
  }
}

/** The sort key: owner length, owner, id. The length keeps each owner's keys contiguous. */
function ownedText(owner: Value | undefined, id: Uint8Array): Uint8Array {
  assert(owner !== undefined, "sessions without an owner are not in this order");
  const { length } = owner;
  const text = new Uint8Array(4 + length + id.length);
  for (let index = 0; index < 4; index++) text[index] = length >>> (24 - 8 * index);
  for (let index = 0; index < length; index++) text[4 + index] = owner.charCodeAt(index);
  text.set(id, 4 + length);
  return text;
}

export function ownerOf(record: StoredRecord): Value | undefined {
  return record.life.alive ? record.attribute(ownerName)?.value : undefined;
}

/** A mark that is older than the owner says nothing of it: the app has named that owner since. */
function isOwnerGuessed(record: StoredRecord): boolean {
  const marks = record.inPlace(ownerMarkPrefix, record.attribute(ownerName)?.stamp.time);
  return marks.some(({ value }) => value?.endsWith(guessedMarkText));
}

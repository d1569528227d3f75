import { limits } from "../../protocol/limits.ts";
import { type SessionDelta, type SessionState, wholeDelta } from "../../session/record.ts";
import { measureBytes, type StoredRecord } from "../store/stored-record.ts";
import { mergeStored } from "./merge-stored.ts";

interface Entry {
  /** How many wait for it to be stored: this node, and each peer that has written it. */
  pins: number;
  bytes: number;
  spilled: SessionState | undefined;
}

/**
 * The records with changes that may not be in the backing store yet. The LRU passes over them. One
 * that has to leave the store all the same, because it ends or nothing else can, is spilled: a copy
 * stays here.
 */
export class Backlog {
  /** The charge of the records, and of their entries. */
  bytes = 0;
  readonly #entries = new Map<string, Entry>();

  get size(): number {
    return this.#entries.size;
  }

  ids(): Iterable<string> {
    return this.#entries.keys();
  }

  has(id: string): boolean {
    return this.#entries.has(id);
  }

  pin(id: string): void {
    const entry = this.#entries.get(id);
    if (entry !== undefined) entry.pins += 1;
    else {
      this.#entries.set(id, { pins: 1, bytes: 0, spilled: undefined });
      this.bytes += limits.backlogEntryBytes;
    }
  }

  release(id: string): void {
    const entry = this.#entries.get(id);
    if (entry === undefined || --entry.pins > 0) return;
    this.#entries.delete(id);
    this.bytes -= limits.backlogEntryBytes + entry.bytes;
  }

  /** Call it after each change of a pinned record. */
  changed(record: StoredRecord): void {
    const entry = this.#entries.get(record.id);
    if (record.place === "none") this.spill(record);
    else if (entry !== undefined) this.#charge(entry, record.row > 0 ? record.bytes : 0);
  }

  /** Keeps a copy of a record that leaves the store, if it is pinned. */
  spill(record: StoredRecord): void {
    if (this.has(record.id)) this.keep(wholeDelta(record));
  }

  /** Keeps a delta of a pinned record that is not in the store. */
  keep(delta: SessionDelta): void {
    const entry = this.#entries.get(delta.id);
    if (entry === undefined) return;
    entry.spilled = mergeStored(entry.spilled, delta).state;
    this.#charge(entry, 0);
  }

  spilled(id: string): SessionState | undefined {
    return this.#entries.get(id)?.spilled;
  }

  #charge(entry: Entry, heldBytes: number): void {
    const bytes = heldBytes + (entry.spilled === undefined ? 0 : measureBytes(entry.spilled));
    this.bytes += bytes - entry.bytes;
    entry.bytes = bytes;
  }
}

import { type SessionDelta, type SessionState, wholeDelta } from "../../session/record.ts";
import type { Spilled } from "../store/store.ts";
import { measureBytes, type StoredRecord } from "../store/stored-record.ts";
import { limits } from "./limits.ts";
import { mergeStored } from "./merge-stored.ts";

const none: readonly Spilled[] = [];

interface Entry {
  /** The reference count: one for this node, and one for each peer with an unsaved write. */
  pins: number;
  bytes: number;
  spilled: Spilled | undefined;
}

/**
 * The records whose changes may not be in the backing store yet. Eviction skips them. If one must
 * leave the store anyway, because it ends or nothing else can be evicted, it is spilled: a copy
 * stays here and is served to peers like any other record.
 */
export class Backlog {
  /** The memory charged for the records and their entries. */
  bytes = 0;
  readonly #entries = new Map<string, Entry>();
  readonly #spilledOfLeaves = new Map<number, Spilled[]>();
  readonly #dropped: (leaf: number) => void;

  /** `dropped` is called when a spilled copy in this leaf of the trie is released. */
  constructor(dropped: (leaf: number) => void) {
    this.#dropped = dropped;
  }

  get size(): number {
    return this.#entries.size;
  }

  ids(): Iterable<string> {
    return this.#entries.keys();
  }

  has(id: string): boolean {
    return this.#entries.has(id);
  }

  pinsOf(id: string): number {
    return this.#entries.get(id)?.pins ?? 0;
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
    if (entry.spilled === undefined) return;
    const { leaf } = entry.spilled;
    this.#dropped(leaf);
    const others = this.spilledOf(leaf).filter((spilled) => spilled !== entry.spilled);
    if (others.length > 0) this.#spilledOfLeaves.set(leaf, others);
    else this.#spilledOfLeaves.delete(leaf);
  }

  /** Call it after each change of a pinned record. */
  changed(record: StoredRecord): void {
    const entry = this.#entries.get(record.id);
    if (record.place === "none") this.spill(record);
    else if (entry !== undefined) this.#charge(entry, record.row > 0 ? record.bytes : 0);
  }

  /** Keeps a copy of a record that leaves the store, if it is pinned. */
  spill(record: StoredRecord): void {
    if (this.has(record.id)) this.keep(wholeDelta(record), record.idHash);
  }

  /** Keeps a delta of a pinned record that is not in the store. */
  keep(delta: SessionDelta, idHash: Spilled["idHash"]): void {
    const entry = this.#entries.get(delta.id);
    if (entry === undefined) return;
    const { state } = mergeStored(entry.spilled?.state, delta);
    if (entry.spilled !== undefined) entry.spilled.state = state;
    else {
      const leaf = idHash.high >>> 16;
      entry.spilled = { leaf, idHash, state };
      this.#spilledOfLeaves.set(leaf, [...this.spilledOf(leaf), entry.spilled]);
    }
    this.#charge(entry, 0);
  }

  spilled(id: string): SessionState | undefined {
    return this.#entries.get(id)?.spilled?.state;
  }

  spilledOf(leaf: number): readonly Spilled[] {
    return this.#spilledOfLeaves.get(leaf) ?? none;
  }

  #charge(entry: Entry, heldBytes: number): void {
    const bytes = heldBytes + (entry.spilled === undefined ? 0 : measureBytes(entry.spilled.state));
    this.bytes += bytes - entry.bytes;
    entry.bytes = bytes;
  }
}

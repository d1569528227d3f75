import type { Content, DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import type { TrieRange } from "../../protocol/frames.ts";
import type { Hash64, HashKey } from "../../session/fingerprint.ts";
import { isMinorEnd } from "../../session/record.ts";
import { limits } from "./limits.ts";
import { PackedTombstones } from "./packed-tombstones.ts";
import type { StoredRecord } from "./stored-record.ts";

/**
 * All tombstones, in two tables. Locks and cache keys are deleted far more often than users log
 * out, and their tombstones must not displace those that keep users logged out.
 */
export class Tombstones {
  readonly #logouts: PackedTombstones;
  readonly #minor: PackedTombstones;

  constructor(codec: DeltaCodec, hashKey: HashKey) {
    this.#logouts = new PackedTombstones(codec, hashKey);
    this.#minor = new PackedTombstones(codec, hashKey);
  }

  get size(): number {
    return this.#logouts.size + this.#minor.size;
  }

  get bytes(): number {
    return this.#logouts.bytes + this.#minor.bytes;
  }

  get isFull(): boolean {
    return this.#logouts.isFull || this.#minor.isFull;
  }

  get behind(): boolean {
    return this.#logouts.behind || this.#minor.behind;
  }

  /** The one to drop first. Minor ones keep a small share, or a late write could undo a release. */
  get oldest(): StoredRecord | undefined {
    const isMinor = this.#minor.size > this.size * limits.probationShare || this.#minor.isFull;
    return (isMinor && !this.#logouts.isFull ? this.#minor : this.#logouts).oldest;
  }

  add(record: StoredRecord, content: Content): void {
    (isMinorEnd(record.life) ? this.#minor : this.#logouts).add(record, content);
  }

  remove(record: StoredRecord): void {
    (this.#minor.has(record.id, record.idHash) ? this.#minor : this.#logouts).remove(record);
  }

  has(id: string, hash: Readonly<Hash64>): boolean {
    return this.#logouts.has(id, hash) || this.#minor.has(id, hash);
  }

  find(id: string, hash: Readonly<Hash64>): StoredRecord | undefined {
    return this.#logouts.find(id, hash) ?? this.#minor.find(id, hash);
  }

  openRecord(record: StoredRecord): RecordReader | undefined {
    return this.#logouts.openRecord(record) ?? this.#minor.openRecord(record);
  }

  holds(hash: Readonly<Hash64>): boolean {
    return this.#logouts.holds(hash) || this.#minor.holds(hash);
  }

  hasLeaf(leaf: number): boolean {
    return this.#logouts.hasLeaf(leaf) || this.#minor.hasLeaf(leaf);
  }

  ofLeaf(leaf: number): StoredRecord[] {
    return [...this.#logouts.ofLeaf(leaf), ...this.#minor.ofLeaf(leaf)];
  }

  *inPlace(leaf: number, range: TrieRange): Generator<RecordReader> {
    yield* this.#logouts.inPlace(leaf, range);
    yield* this.#minor.inPlace(leaf, range);
  }

  *all(): Generator<StoredRecord> {
    yield* this.#logouts.all();
    yield* this.#minor.all();
  }

  past(isPast: (time: number) => boolean, countMax: number): StoredRecord[] {
    const found = this.#logouts.past(isPast, countMax);
    return [...found, ...this.#minor.past(isPast, countMax - found.length)];
  }

  tidy(): void {
    this.#logouts.tidy();
    this.#minor.tidy();
  }
}

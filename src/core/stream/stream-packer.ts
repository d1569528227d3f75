import type { DeltaCodec, DeltaPacker } from "../../protocol/delta-codec.ts";
import type { DifferenceCodec, DifferenceTable } from "../../protocol/difference-codec.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import {
  type Attribute,
  copyOf,
  names,
  type SessionDelta,
  valueBytesOf,
} from "../../session/record.ts";
import type { Counters } from "../counters.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { hasValue, inOrderOf, versionOf } from "./difference-base.ts";
import { limits } from "./limits.ts";

/** The attribute values that unsent writes have replaced. Peers are assumed to have them. */
interface Base {
  readonly attributes: Attribute[];
  /** Whether the base is the whole record, so that no names need to be sent. */
  readonly isAll: boolean;
  bytes: number;
}

/**
 * Packs the blocks of the stream, with differences in place of whole attributes where that saves
 * many bytes. Session libraries save the whole session even when little or nothing has changed, so
 * whole values would cost over ten times the bytes on the network, and far more CPU.
 *
 * The value that a write replaces is kept until the write is sent, and serves as the base. The
 * sender does not know which peers have the base: one that lacks it pulls the record; see
 * `BaseMisses`. So any base is correct, and a delta without one is sent whole.
 */
export class StreamPacker {
  readonly #makesDifferences: () => boolean;
  readonly #tag: number;
  readonly #packer: DeltaPacker;
  readonly #codec: DifferenceCodec;
  readonly #table: DifferenceTable;
  readonly #counters: Counters["stream"];
  #bases = new Map<string, Base>();
  baseBytes = 0;

  constructor(
    self: { readonly tag: number; makesDifferences(): boolean },
    codec: DeltaCodec,
    counters: Counters,
  ) {
    this.#tag = self.tag;
    this.#makesDifferences = self.makesDifferences;
    this.#packer = codec.packer();
    this.#codec = codec.differences;
    this.#table = codec.differences.table();
    this.#counters = counters.stream;
  }

  get count(): number {
    return this.#packer.count;
  }

  /** Call it before a write of this node is merged into the record. It keeps the old values. */
  willChange(record: StoredRecord, { attributes, floor }: SessionDelta): void {
    const newBytes = bytesOf(attributes);
    if (newBytes < limits.differenceBytesMin || !this.#makesDifferences()) return;
    const earlier = this.#bases.get(record.id);
    if (earlier?.isAll === true) return;
    const held = record.inPlace();
    if (this.#isMostlyNew(attributes, newBytes, held)) return;
    const isUnsent = ({ name, stamp }: Attribute) =>
      record.backdated?.names.has(name) ||
      (stamp.tag === this.#tag && stamp.time >= (record.dirtySince ?? Number.POSITIVE_INFINITY));
    const isAll = earlier === undefined && floor !== undefined && !held.some(isUnsent);
    const base = earlier ?? { attributes: [], isAll, bytes: 0 };
    const isReplaced = (old: Attribute) =>
      names(attributes, old.name) && !isUnsent(old) && !names(base.attributes, old.name);
    const replaced = held.filter((old) => hasValue(old) && (isAll || isReplaced(old)));
    const bytes = bytesOf(replaced) + replaced.length * limits.differenceAttributeBytes;
    const isFull =
      this.baseBytes + bytes > limits.differenceBasesBytesMax ||
      base.attributes.length + replaced.length > protocolLimits.attributesPerSessionMax;
    if (replaced.length === 0 || isFull) return;
    for (const old of replaced) base.attributes.push(copyOf(old));
    base.bytes += bytes;
    this.baseBytes += bytes;
    this.#bases.set(record.id, base);
  }

  /** Drops the record's base, once its changes are sent or must be sent whole. */
  forget(record: StoredRecord): void {
    const base = this.baseBytes === 0 ? undefined : this.#bases.get(record.id);
    if (base === undefined) return;
    this.baseBytes -= base.bytes;
    this.#bases.delete(record.id);
    // In V8 a long-lived Map's discarded tables would keep every base alive until a full GC.
    if (this.#bases.size === 0) this.#bases = new Map();
  }

  /** Adds the unsent changes of the record; see `DeltaPacker.add`. */
  add(record: StoredRecord, delta: SessionDelta, bytesMax: number): boolean {
    const savedBytes = this.#addDifference(record, delta);
    const { id, life, floor, expiry } = delta;
    const rest = savedBytes === 0 ? delta : { id, life, floor, attributes: [], expiry };
    const fits = this.#packer.add(rest, bytesMax - this.#table.bytes);
    if (savedBytes === 0) this.forget(record);
    else if (!fits) this.#table.undo();
    else {
      this.#counters.differencesSent += 1;
      this.#counters.differenceBytesSaved += savedBytes;
    }
    return fits;
  }

  /** Like `add`, but never encodes a difference. */
  addWhole(delta: SessionDelta, bytesMax: number): boolean {
    return this.#packer.add(delta, bytesMax - this.#table.bytes);
  }

  /** The finished block, which the next `add` may overwrite. */
  show(): Uint8Array {
    return this.#table.join(this.#packer.show());
  }

  /** Whether one value is so large and so different that no edit script could be short enough. */
  #isMostlyNew(written: readonly Attribute[], bytes: number, held: readonly Attribute[]): boolean {
    for (const { name, value = "" } of written) {
      if (value.length <= bytes * protocolLimits.differenceShareMax) continue;
      const old = held.find((each) => each.name === name);
      return old !== undefined && !this.#codec.resembles(value, old);
    }
    return false;
  }

  /** Returns the bytes saved, or 0 if the attributes must be sent whole. */
  #addDifference(record: StoredRecord, { attributes }: SessionDelta): number {
    const base = this.baseBytes === 0 ? undefined : this.#bases.get(record.id);
    if (base === undefined || !this.#makesDifferences()) return 0;
    // An edit script reads its base forwards only, so both lists need the same order.
    const old = base.isAll ? base.attributes : inOrderOf(namesOf(attributes), base.attributes);
    if (old.length === 0) return 0;
    const name = { names: base.isAll ? [] : namesOf(old), version: versionOf(old, record.idHash) };
    return this.#table.add(this.count, name, old, attributes);
  }
}

function namesOf(attributes: readonly Attribute[]): string[] {
  return attributes.map(({ name }) => name);
}

function bytesOf(attributes: readonly Attribute[]): number {
  let bytes = 0;
  for (const each of attributes) bytes += each.name.length + Math.max(0, valueBytesOf(each));
  return bytes;
}

import { ownerName } from "../base/stored-names.ts";
import type { MergeTarget, RecordMerger } from "../protocol/delta-codec.ts";
import { type Hash64, hashComponent, xorInto } from "../session/fingerprint.ts";
import { keepMsOf } from "../session/keep-mark.ts";
import { admitted, attributeWins, incomingScannedMax, indexesOf } from "../session/merge.ts";
import { type Attribute, valueBytesOf } from "../session/record.ts";
import { compareStamps, type Stamp, zeroStamp } from "../session/stamp.ts";
import { ByteWriter } from "./byte-writer.ts";
import { OutOfLine } from "./delta-layout.ts";
import type { DeltaReader } from "./delta-reader.ts";
import { DeltaWriter } from "./delta-writer.ts";
import { Gather } from "./gather.ts";

/**
 * Merges attributes into a packed record in one pass, without unpacking it. A property test checks
 * that the result equals that of session/merge.ts.
 *
 * Each stamp is relative to the previous one. So in a run of unchanged attributes only the first
 * stamp is re-encoded. The rest of the run is copied as one piece, and only if its offset changes.
 */
export class PackedMerger implements RecordMerger {
  owner: Attribute | undefined = undefined;
  readonly #writer = new DeltaWriter();
  readonly #content = new Gather(this.#writer.out);
  /** The count precedes the attributes but is known only afterwards, so it has its own piece. */
  readonly #countWriter = new ByteWriter(8);
  /** The index of the count's piece, or -1 until the head is written. */
  #countPiece = -1;
  #count = 0;
  #hasWinner = false;
  /** For each incoming attribute, whether it was compared with a stored one. */
  #isCompared = new Uint8Array(256);

  get length(): number {
    return this.#content.length;
  }

  writeTo(target: Uint8Array, at: number): void {
    this.#content.writeTo(target, at);
  }

  merge(
    record: MergeTarget,
    held: DeltaReader | undefined,
    isHeadKept: boolean,
    attributes: readonly Attribute[],
    fingerprint: Hash64,
  ): boolean {
    this.owner = undefined;
    this.#countPiece = -1;
    this.#count = 0;
    this.#hasWinner = false;
    this.#content.clear();
    if (held !== undefined && isHeadKept && held.lifeTime > 0) this.#keepHead(held);
    const incoming = attributes.length > 1 ? admitted(attributes, record.floor) : attributes;
    if (incoming.length > this.#isCompared.length) {
      this.#isCompared = new Uint8Array(incoming.length);
    }
    for (let index = 0; index < incoming.length; index++) this.#isCompared[index] = 0;
    if (held !== undefined) this.#mergeHeld(record, held, incoming, fingerprint);
    for (let index = 0; index < incoming.length; index++) {
      const attribute = incoming[index] as Attribute;
      if (this.#isCompared[index] === 1 || compareStamps(attribute.stamp, record.floor) < 0)
        continue;
      this.#writeIncoming(record, attribute, fingerprint);
    }
    if (this.#countPiece < 0) this.#writeHead(record, zeroStamp);
    this.#countWriter.position = 0;
    this.#countWriter.varint(this.#count);
    this.#content.grow(this.#countPiece, this.#countWriter.position);
    return this.#hasWinner;
  }

  #mergeHeld(
    record: MergeTarget,
    held: DeltaReader,
    incoming: readonly Attribute[],
    fingerprint: Hash64,
  ): void {
    const { stamp, bytes } = held;
    const { floor, idHash } = record;
    const indexes = incoming.length > incomingScannedMax ? indexesOf(incoming) : undefined;
    let run = -1;
    for (let left = held.count; left > 0; left--) {
      held.next();
      const isDropped = compareStamps(stamp, floor) < 0;
      const winner = isDropped ? undefined : this.#winnerOver(held, incoming, indexes);
      if (isDropped || winner !== undefined) {
        const name = winner?.name ?? held.name();
        xorInto(fingerprint, hashComponent(idHash, "attribute", name, stamp));
        if (winner !== undefined) this.#writeIncoming(record, winner, fingerprint);
        run = -1;
        continue;
      }
      const { nameAt, sizeAt, at } = held;
      const nameBytes = bytes[nameAt] as number;
      if (run < 0) {
        if (this.#countPiece < 0) this.#writeHead(record, stamp);
        this.#writer.out.part(bytes, nameAt, nameAt + 1 + nameBytes);
        this.#writer.stamp(stamp);
        run = this.#content.add(bytes, sizeAt, at - sizeAt);
      } else {
        this.#content.grow(run, at - nameAt);
        this.#writer.follow(stamp);
      }
      if (held.valueBytes >= OutOfLine.bytesMin)
        this.#content.addFront(bytes, held.valueAt, held.valueBytes);
      this.#count += 1;
      record.tally(nameBytes, held.valueBytes, stamp, held.keepMs());
    }
  }

  /** Returns the incoming attribute that replaces the reader's current one, if any. */
  #winnerOver(
    held: DeltaReader,
    incoming: readonly Attribute[],
    indexes: Map<string, number> | undefined,
  ): Attribute | undefined {
    let index = indexes === undefined ? 0 : (indexes.get(held.name()) ?? incoming.length);
    for (; index < incoming.length; index++) {
      const attribute = incoming[index] as Attribute;
      if (!held.isNamed(attribute.name)) continue;
      this.#isCompared[index] = 1;
      const order = compareStamps(attribute.stamp, held.stamp);
      const wins = order === 0 ? attributeWins(attribute, held.attribute()) : order > 0;
      return wins ? attribute : undefined;
    }
    return undefined;
  }

  #writeIncoming(record: MergeTarget, attribute: Attribute, fingerprint: Hash64): void {
    const { name, stamp } = attribute;
    const { out } = this.#writer;
    const size = valueBytesOf(attribute);
    xorInto(fingerprint, hashComponent(record.idHash, "attribute", name, stamp));
    if (this.#countPiece < 0) this.#writeHead(record, stamp);
    const nameAt = out.position;
    out.text(name);
    const nameBytes = out.position - nameAt - 1;
    const keepMs = keepMsOf(attribute);
    record.tally(nameBytes, size, stamp, keepMs);
    this.#writer.stamp(stamp);
    out.varint(size + 1);
    const { bytes, valueAt = 0 } = attribute;
    const source = bytes ?? attribute.value ?? "";
    if (size >= OutOfLine.bytesMin) this.#content.addFront(source, valueAt, size);
    else if (size > 0) this.#content.add(source, valueAt, size);
    if (name === ownerName) this.owner = attribute;
    this.#count += 1;
    this.#hasWinner ||= keepMs === 0;
  }

  #keepHead(held: DeltaReader): void {
    this.#writer.out.position = 0;
    this.#writer.follow(held.stamp);
    this.#content.add(held.bytes, held.baseAt, held.countAt - held.baseAt);
    this.#countPiece = this.#content.add(this.#countWriter.memory, 0, 0);
  }

  /** `next` is the first attribute's stamp. It is the base stamp if the head has no stamp. */
  #writeHead(record: MergeTarget, next: Stamp): void {
    const life = record.life.stamp.time > 0 ? record.life : undefined;
    const floor = record.floor.time > 0 ? record.floor : undefined;
    const expiry = record.expiry.stamp.time > 0 ? record.expiry : undefined;
    this.#writer.begin(life?.stamp ?? floor ?? expiry?.stamp ?? next);
    this.#writer.head(record.id, life, floor, expiry);
    this.#countPiece = this.#content.add(this.#countWriter.memory, 0, 0);
  }
}

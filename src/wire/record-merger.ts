import type { RecordMerger } from "../protocol/delta-codec.ts";
import { type Hash64, hashComponent, xorInto } from "../session/fingerprint.ts";
import { attributeWins } from "../session/merge.ts";
import { type Attribute, type SessionHead, valueBytesOf } from "../session/record.ts";
import { compareStamps, type Stamp, zeroStamp } from "../session/stamp.ts";
import type { DeltaReader } from "./delta-reader.ts";
import { DeltaWriter } from "./delta-writer.ts";
import { Gather } from "./gather.ts";

/** Up to this many incoming names are compared one by one. A peer may send a million. */
const scannedMax = 8;

type Head = SessionHead & { readonly id: string; readonly idHash: Hash64 };

/**
 * Neighbouring attributes that stay. Each stamp refers to the one before it, so only the first has to
 * be written anew, and all behind it are one piece of the old record.
 */
interface Run {
  readonly nameAt: number;
  readonly stamp: Stamp;
  readonly start: number;
  end: number;
  readonly last: { time: number; tag: number };
}

/**
 * Merges attributes into a packed record, bytes into bytes. The result is the record that packing the
 * result of session/merge.ts gives, which a property test demands. Attributes that stay are neither
 * unpacked nor, if their place stays the same, copied.
 */
export class PackedMerger implements RecordMerger {
  readonly #writer = new DeltaWriter();
  readonly #content = new Gather(this.#writer.out);
  /** The incoming attributes, one for each name; undefined: it was compared with the held one. */
  #incoming: (Attribute | undefined)[] = [];
  #indexes: Map<string, number> | undefined;
  /** The attributes of the result in their order, and their number. */
  #parts: (Attribute | Run)[] = [];
  #count = 0;
  #hasWinner = false;

  get length(): number {
    return this.#content.length;
  }

  writeTo(target: Uint8Array, at: number): void {
    this.#content.writeTo(target, at);
  }

  merge(
    head: Head,
    held: DeltaReader | undefined,
    attributes: readonly Attribute[],
    fingerprint: Hash64,
  ): boolean {
    this.#parts = [];
    this.#count = 0;
    this.#hasWinner = false;
    this.#admit(attributes, head.floor);
    if (held !== undefined) this.#mergeHeld(head, held, fingerprint);
    for (const attribute of this.#incoming) {
      if (attribute !== undefined) this.#take(attribute, head.idHash, fingerprint);
    }
    this.#write(head, held);
    return this.#hasWinner;
  }

  winner(name: string): Attribute | undefined {
    for (const part of this.#parts) if (!("last" in part) && part.name === name) return part;
    return undefined;
  }

  /** Keeps the attributes that are not below the floor, and of two with one name the winner. */
  #admit(attributes: readonly Attribute[], floor: Stamp): void {
    const incoming: Attribute[] = [];
    const indexes = attributes.length > scannedMax ? new Map<string, number>() : undefined;
    for (const attribute of attributes) {
      if (compareStamps(attribute.stamp, floor) < 0) continue;
      const { name } = attribute;
      let index = indexes === undefined ? 0 : (indexes.get(name) ?? incoming.length);
      while (index < incoming.length && incoming[index]?.name !== name) index += 1;
      if (index === incoming.length) {
        indexes?.set(name, index);
        incoming.push(attribute);
      } else if (attributeWins(attribute, incoming[index] as Attribute)) {
        incoming[index] = attribute;
      }
    }
    this.#incoming = incoming;
    this.#indexes = indexes;
  }

  #mergeHeld({ floor, idHash }: Head, held: DeltaReader, fingerprint: Hash64): void {
    const { stamp } = held;
    let run: Run | undefined;
    for (let left = held.count; left > 0; left--) {
      held.next();
      const isDropped = compareStamps(stamp, floor) < 0;
      const winner = isDropped ? undefined : this.#winnerOver(held);
      if (isDropped || winner !== undefined) {
        const name = winner?.name ?? held.name();
        xorInto(fingerprint, hashComponent(idHash, "attribute", name, stamp));
        if (winner !== undefined) this.#take(winner, idHash, fingerprint);
        run = undefined;
        continue;
      }
      if (run === undefined) {
        const { time, tag } = stamp;
        const { nameAt, sizeAt } = held;
        run = { nameAt, stamp: { time, tag }, start: sizeAt, end: 0, last: { time, tag } };
        this.#parts.push(run);
      }
      run.end = held.at;
      run.last.time = stamp.time;
      run.last.tag = stamp.tag;
      this.#count += 1;
    }
  }

  /** The incoming attribute that replaces the one read last. */
  #winnerOver(held: DeltaReader): Attribute | undefined {
    const incoming = this.#incoming;
    let index =
      this.#indexes === undefined ? 0 : (this.#indexes.get(held.name()) ?? incoming.length);
    for (; index < incoming.length; index++) {
      const attribute = incoming[index];
      if (attribute === undefined || !held.isNamed(attribute.name)) continue;
      incoming[index] = undefined;
      const order = compareStamps(attribute.stamp, held.stamp);
      const wins = order === 0 ? attributeWins(attribute, held.attribute()) : order > 0;
      return wins ? attribute : undefined;
    }
    return undefined;
  }

  #take(attribute: Attribute, idHash: Hash64, fingerprint: Hash64): void {
    xorInto(fingerprint, hashComponent(idHash, "attribute", attribute.name, attribute.stamp));
    this.#parts.push(attribute);
    this.#count += 1;
    this.#hasWinner = true;
  }

  #write(head: Head, held: DeltaReader | undefined): void {
    const writer = this.#writer;
    const { out } = writer;
    const content = this.#content;
    const life = head.life.stamp.time > 0 ? head.life : undefined;
    const floor = head.floor.time > 0 ? head.floor : undefined;
    const expiry = head.expiry.stamp.time > 0 ? head.expiry : undefined;
    content.clear();
    writer.begin(life?.stamp ?? floor ?? expiry?.stamp ?? this.#parts[0]?.stamp ?? zeroStamp);
    writer.head(head.id, life, floor, expiry);
    out.varint(this.#count);
    for (const part of this.#parts) {
      if ("last" in part) {
        const { bytes } = held as DeltaReader;
        out.part(bytes, part.nameAt, part.nameAt + 1 + (bytes[part.nameAt] as number));
        writer.stamp(part.stamp);
        content.add(bytes, part.start, part.end - part.start);
        writer.follow(part.last);
        continue;
      }
      const size = valueBytesOf(part);
      out.text(part.name);
      writer.stamp(part.stamp);
      out.varint(size + 1);
      if (size > 0) content.add(part.bytes ?? part.value ?? "", part.valueAt ?? 0, size);
    }
  }
}

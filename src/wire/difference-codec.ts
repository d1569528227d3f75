import { crc32 } from "node:zlib";
import type {
  BaseName,
  Difference,
  DifferenceCodec,
  DifferenceTable,
  StreamBlock,
} from "../protocol/difference-codec.ts";
import { limits } from "../protocol/limits.ts";
import type { Attribute } from "../session/record.ts";
import { laterStamp, type Stamp, zeroStamp } from "../session/stamp.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { runScript, writeScript } from "./edit-script.ts";

/**
 * Encodes differences; PROTOCOL.md, "Differences", has the layout. Old and new attributes are each
 * written as one list, and a script turns the first into the second. So a session of many small
 * attributes gains as much as one large value.
 */
export const differenceCodec: DifferenceCodec = { table: () => new Table(), split, rebuild };

/** No ordinary block begins like this, and nodes without the feature refuse one that does. */
const mark = Buffer.of(0, 0, 0, 0, 0, 64);
const none: ReadonlyMap<number, Difference> = new Map();

/** The memory of the two lists, and of a script. It is used again and again. */
const baseList = new ByteWriter();
const targetList = new ByteWriter();
const script = new ByteWriter();

class Table implements DifferenceTable {
  readonly #writer = new ByteWriter();
  #lastAt = 0;

  get bytes(): number {
    const { position } = this.#writer;
    return position === 0 ? 0 : position + 1;
  }

  add(
    index: number,
    { names, version }: BaseName,
    base: readonly Attribute[],
    attributes: readonly Attribute[],
  ): number {
    let stamp = zeroStamp;
    for (const attribute of attributes) stamp = laterStamp(stamp, attribute.stamp);
    const target = listOf(targetList, attributes, stamp);
    const bytesMax = Math.floor(target.length * limits.differenceShareMax);
    script.position = 0;
    if (!writeScript(script, listOf(baseList, base), target, bytesMax)) return 0;
    const writer = this.#writer;
    this.#lastAt = writer.position;
    if (writer.position === 0) writer.bytes(mark);
    writer.varint(index + 1);
    writer.varint(stamp.time);
    writer.u32(stamp.tag);
    writer.u32(version.high >>> 0);
    writer.u32(version.low >>> 0);
    writer.u32(crc32(target));
    writer.varint(names.length);
    for (const name of names) writer.text(name);
    writer.varint(script.position);
    writer.bytes(script.written());
    const savedBytes = target.length - (this.bytes - this.#lastAt);
    if (savedBytes <= 0) this.undo();
    return Math.max(0, savedBytes);
  }

  undo(): void {
    this.#writer.position = this.#lastAt;
  }

  join(block: Uint8Array): Uint8Array {
    const writer = this.#writer;
    if (writer.position === 0) return block;
    writer.u8(0);
    writer.bytes(block);
    const joined = writer.written();
    writer.position = 0;
    return joined;
  }
}

function split(bytes: Uint8Array): StreamBlock | undefined {
  for (let at = 0; at < mark.length; at++) {
    if (bytes[at] !== mark[at]) return { differences: none, block: bytes };
  }
  const reader = new ByteReader(bytes, mark.length);
  const differences = new Map<number, Difference>();
  for (let last = 0, place = reader.varint(); place > 0; last = place, place = reader.varint()) {
    const stamp = { time: reader.varint(), tag: reader.u32() };
    if (place <= last || stamp.time === 0) return undefined;
    const version = { high: reader.u32() | 0, low: reader.u32() | 0 };
    const checksum = reader.u32();
    const names = readNames(reader);
    differences.set(place - 1, {
      stamp,
      version,
      checksum,
      names,
      script: reader.view(reader.varint()),
    });
  }
  return reader.failed ? undefined : { differences, block: reader.view(reader.remaining) };
}

/** A name that came twice would let a small difference yield a large session. */
function readNames(reader: ByteReader): string[] {
  const count = reader.varint();
  if (count > limits.attributesPerSessionMax) reader.fail();
  const names: string[] = [];
  while (names.length < count && !reader.failed) {
    const name = reader.text();
    if (names.includes(name)) reader.fail();
    names.push(name);
  }
  return names;
}

function rebuild(base: readonly Attribute[], difference: Difference): Attribute[] | undefined {
  targetList.position = 0;
  if (!runScript(targetList, listOf(baseList, base), difference.script)) return undefined;
  const list = targetList.written();
  return crc32(list) === difference.checksum ? readList(list, difference.stamp) : undefined;
}

/** Without `latest`, the stamps are left out as if all were the latest, which new ones mostly are. */
function listOf(writer: ByteWriter, attributes: readonly Attribute[], latest?: Stamp): Buffer {
  writer.position = 0;
  for (const { name, stamp, value } of attributes) {
    writer.text(name);
    writer.varint(latest === undefined ? 0 : latest.time - stamp.time);
    writer.varint(value === undefined ? 0 : value.length + 1);
    if (value !== undefined) writer.binary(value);
  }
  return writer.written();
}

function readList(list: Uint8Array, latest: Stamp): Attribute[] | undefined {
  const reader = new ByteReader(list);
  const attributes: Attribute[] = [];
  while (reader.remaining > 0) {
    const name = reader.text();
    const age = reader.varint();
    if (age >= latest.time) return undefined;
    const stamp = age === 0 ? latest : { time: latest.time - age, tag: latest.tag };
    const sizePlusOne = reader.varint();
    const value = sizePlusOne === 0 ? undefined : reader.binary(sizePlusOne - 1);
    attributes.push({ name, stamp, value });
  }
  return reader.failed ? undefined : attributes;
}

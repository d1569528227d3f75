import { crc32 } from "node:zlib";
import type { DeltaCodec, DeltaPacker } from "../protocol/delta-codec.ts";
import type {
  BaseName,
  Difference,
  DifferenceCodec,
  DifferenceTable,
  StreamBlock,
} from "../protocol/difference-codec.ts";
import { limits } from "../protocol/limits.ts";
import type { Attribute, Value } from "../session/record.ts";
import { laterStamp, zeroStamp } from "../session/stamp.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { runScript, writeScript } from "./edit-script.ts";

/**
 * Encodes differences; PROTOCOL.md, "Differences", has the layout. Old and new attributes are each
 * packed as a block, and a script turns the first into the second. So a session of many small
 * attributes gains as much as one large value.
 */
export function differenceCodecOf(blocks: Pick<DeltaCodec, "packer" | "open">): DifferenceCodec {
  const packer = blocks.packer();
  const result = new ByteWriter();
  return {
    table: () => new Table(packer, blocks.packer()),
    resembles,
    split,
    rebuild(base, { script, checksum }) {
      result.position = 0;
      if (!runScript(result, blockOf(packer, base), script)) return undefined;
      const block = result.finish();
      return crc32(block) === checksum ? blocks.open(block)?.[0]?.attributes : undefined;
    },
  };
}

/** The prefix of a table of differences. No ordinary block begins with these bytes. */
const mark = Buffer.of(0, 0, 0, 0, 0, 64);
const none: ReadonlyMap<number, Difference> = new Map();

const sampleBytes = 12;

/** A reusable buffer for scripts. */
const script = new ByteWriter();

class Table implements DifferenceTable {
  readonly #basePacker: DeltaPacker;
  readonly #targetPacker: DeltaPacker;
  readonly #writer = new ByteWriter();
  #lastAt = 0;

  constructor(basePacker: DeltaPacker, targetPacker: DeltaPacker) {
    this.#basePacker = basePacker;
    this.#targetPacker = targetPacker;
  }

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
    const target = blockOf(this.#targetPacker, attributes);
    const bytesMax = Math.floor(target.length * limits.differenceShareMax);
    script.position = 0;
    if (!writeScript(script, blockOf(this.#basePacker, base), target, bytesMax)) return 0;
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
    writer.part(script.memory, 0, script.position);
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
    return writer.finish();
  }
}

function resembles(value: Value, { bytes, valueAt = 0, valueBytes = 0 }: Attribute): boolean {
  if (bytes === undefined) return true;
  const growth = value.length - valueBytes;
  const slack = 2 * sampleBytes + (value.length >> 4);
  for (let quarter = 1; quarter < 4; quarter++) {
    const from = (quarter * (value.length - sampleBytes)) >> 2;
    let equal = 0;
    while (
      equal < sampleBytes &&
      bytes[valueAt + from + equal] === value.charCodeAt(from + equal)
    ) {
      equal += 1;
    }
    if (equal === sampleBytes) return true;
    const start = valueAt + Math.max(0, from - slack - Math.max(0, growth));
    const end = valueAt + Math.min(valueBytes, from + slack + Math.max(0, -growth));
    const near = (bytes as Buffer).toString("latin1", start, end);
    if (near.includes(value.slice(from, from + sampleBytes))) return true;
  }
  return false;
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

/** Rejects duplicate names, which would let a small difference expand to a large session. */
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

/** Packs these attributes as a block of one delta. Returns a view into the packer's buffer. */
function blockOf(packer: DeltaPacker, attributes: readonly Attribute[]): Buffer {
  const delta = { id: "-", life: undefined, floor: undefined, attributes, expiry: undefined };
  packer.add(delta, Number.POSITIVE_INFINITY);
  return packer.show() as Buffer;
}

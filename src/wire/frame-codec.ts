import {
  type Chunk,
  type Confirm,
  type Credit,
  type Digest,
  type Fragment,
  type Frame,
  type Leaves,
  type Nak,
  type Publish,
  type Published,
  Tag,
  type TrieRange,
} from "../protocol/frames.ts";
import { limits } from "../protocol/limits.ts";
import type { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";
import { isConsistencyFrame, readConsistency, writeConsistency } from "./consistency-codec.ts";
import { readHistory, writeHistory } from "./history-codec.ts";
import { readMembership, writeMembership } from "./membership-codec.ts";

/** Writes a frame: a u8 tag, a u16 body length, and the body. PROTOCOL.md has the bodies. */
export function writeFrame(writer: ByteWriter, frame: Frame): void {
  writer.u8(frame.tag);
  const lengthAt = writer.position;
  writer.u16(0);
  writeBody(writer, frame);
  writer.patchU16(lengthAt, writer.position - lengthAt - 2);
}

/**
 * Reads all frames, or returns undefined if any is malformed. Two frames of one kind are refused
 * too: no node sends them, and this bounds the work that a datagram can cause.
 */
export function readFrames(reader: ByteReader): Frame[] | undefined {
  const frames: Frame[] = [];
  while (reader.remaining > 0) {
    const tag = reader.u8();
    for (const earlier of frames) if (earlier.tag === tag) return undefined;
    const length = reader.u16();
    const before = reader.remaining;
    const frame = readBody(reader, tag, length);
    if (frame === undefined || reader.failed) return undefined;
    if (before - reader.remaining !== length) return undefined;
    frames.push(frame);
  }
  return reader.failed || frames.length === 0 ? undefined : frames;
}

function writeBody(writer: ByteWriter, frame: Frame): void {
  switch (frame.tag) {
    case Tag.absent:
    case Tag.evicted:
      writer.u32(frame.nonce);
      return;
    case Tag.delta:
      writer.u48(frame.sequence);
      writer.bytes(frame.block);
      return;
    case Tag.fragment:
      writeFragment(writer, frame);
      return;
    case Tag.nak:
      writeNak(writer, frame);
      return;
    case Tag.nakMiss:
      writer.u48(frame.oldest);
      return;
    case Tag.digest:
      writeDigest(writer, frame);
      return;
    case Tag.want:
      writer.u32(frame.transfer);
      writeRanges(writer, frame.ranges);
      return;
    case Tag.offer:
      writeRanges(writer, frame.ranges);
      return;
    case Tag.chunk:
      writer.u32(frame.transfer);
      writer.u32(frame.index);
      writer.u8(frame.last ? 1 : 0);
      writer.bytes(frame.bytes);
      return;
    case Tag.credit:
      writeCredit(writer, frame);
      return;
    case Tag.fetch:
      writer.u32(frame.nonce);
      writer.text(frame.id);
      return;
    case Tag.found:
      writer.u32(frame.nonce);
      writer.u8(frame.kept ? 1 : 0);
      writer.bytes(frame.block);
      return;
    case Tag.confirmed:
      writer.bytes(frame.bytes);
      return;
    case Tag.confirm:
      writer.u48(frame.first);
      writer.u48(frame.last);
      return;
    case Tag.leaves:
      writeLeaves(writer, frame);
      return;
    case Tag.publish:
    case Tag.published:
      writeMessages(writer, frame);
      return;
    case Tag.history:
      writeHistory(writer, frame);
      return;
    default:
      if (isConsistencyFrame(frame)) writeConsistency(writer, frame);
      else writeMembership(writer, frame);
  }
}

function readBody(reader: ByteReader, tag: number, length: number): Frame | undefined {
  switch (tag) {
    case Tag.absent:
    case Tag.evicted:
      return { tag, nonce: reader.u32() };
    case Tag.delta:
      return { tag, sequence: reader.u48(), block: reader.view(length - 6) };
    case Tag.fragment:
      return readFragment(reader, length);
    case Tag.nak:
      return readNak(reader);
    case Tag.nakMiss:
      return { tag, oldest: reader.u48() };
    case Tag.digest:
      return readDigest(reader);
    case Tag.want:
      return { tag, transfer: reader.u32(), ranges: readRanges(reader) };
    case Tag.offer:
      return { tag, ranges: readRanges(reader) };
    case Tag.chunk:
      return readChunk(reader, length);
    case Tag.credit:
      return readCredit(reader);
    case Tag.fetch:
      return readFetch(reader);
    case Tag.found:
      return { tag, nonce: reader.u32(), kept: reader.flag(), block: reader.view(length - 5) };
    case Tag.confirm:
      return readConfirm(reader);
    case Tag.confirmed:
      return { tag, bytes: reader.view(length) };
    case Tag.leaves:
      return readLeaves(reader);
    case Tag.publish:
      return readPublish(reader, length);
    case Tag.published:
      return { tag, boot: reader.hex(12), next: reader.u48() };
    case Tag.history:
      return readHistory(reader);
    default:
      return readConsistency(reader, tag) ?? readMembership(reader, tag);
  }
}

function writeMessages(writer: ByteWriter, frame: Publish | Published): void {
  writer.hex(frame.boot);
  if (frame.tag === Tag.published) writer.u48(frame.next);
  else {
    writer.u48(frame.first);
    writer.u48(frame.offset);
    writer.bytes(frame.bytes);
  }
}

function readPublish(reader: ByteReader, length: number): Publish | undefined {
  const [boot, first, offset] = [reader.hex(12), reader.u48(), reader.u48()];
  // The end offset must fit the u48 of the PUBLISHED reply.
  if (length <= 24 || first > offset || offset + length - 24 >= 2 ** 48) return undefined;
  return { tag: Tag.publish, boot, first, offset, bytes: reader.view(length - 24) };
}

function readFetch(reader: ByteReader): Frame | undefined {
  const nonce = reader.u32();
  const id = reader.text();
  return id.length === 0 ? undefined : { tag: Tag.fetch, nonce, id };
}

function readConfirm(reader: ByteReader): Confirm | undefined {
  const first = reader.u48();
  const last = reader.u48();
  return first === 0 || first > last ? undefined : { tag: Tag.confirm, first, last };
}

function writeFragment(writer: ByteWriter, frame: Fragment): void {
  writer.u48(frame.sequence);
  writer.u16(frame.index);
  writer.u16(frame.count);
  writer.bytes(frame.bytes);
}

function readFragment(reader: ByteReader, length: number): Fragment | undefined {
  const sequence = reader.u48();
  const index = reader.u16();
  const count = reader.u16();
  if (count < 2 || count > limits.fragmentsPerMessageMax || index >= count) return undefined;
  if (sequence <= index || length <= 10) return undefined;
  return { tag: Tag.fragment, sequence, index, count, bytes: reader.view(length - 10) };
}

function writeNak(writer: ByteWriter, frame: Nak): void {
  writer.hex(frame.boot);
  writer.u8(frame.ranges.length);
  for (const range of frame.ranges) {
    writer.u48(range.first);
    writer.u16(range.count);
  }
}

function readNak(reader: ByteReader): Nak | undefined {
  const boot = reader.hex(12);
  const readRange = () => ({ first: reader.u48(), count: reader.u16() });
  const ranges = reader.list(1, limits.nakRangesMax, readRange);
  if (ranges.some(({ count }) => count === 0)) return undefined;
  const sequences = ranges.reduce((sum, { count }) => sum + count, 0);
  return sequences > limits.nakSequencesMax ? undefined : { tag: Tag.nak, boot, ranges };
}

function writeDigest(writer: ByteWriter, frame: Digest): void {
  writer.u8(frame.level);
  writer.u8(frame.nodes.length);
  for (const node of frame.nodes) {
    writer.u16(node.prefix);
    for (const half of node.children) writer.u32(half >>> 0);
  }
}

/** The lowest level of nodes that have children, just above the leaves. */
const digestLevelMax = 3;

function readDigest(reader: ByteReader): Digest | undefined {
  const level = reader.u8();
  if (level > digestLevelMax) return undefined;
  const nodes = reader.list(1, limits.digestNodesPerFrame, () => {
    const prefix = reader.u16();
    if (prefix >= 16 ** level) reader.fail();
    const children: number[] = [];
    for (let half = 0; half < 32; half++) children.push(reader.u32() | 0);
    return { prefix, children };
  });
  return { tag: Tag.digest, level, nodes };
}

function writeLeaves(writer: ByteWriter, frame: Leaves): void {
  writer.u8(frame.leaves.length);
  for (const { leaf, records } of frame.leaves) {
    writer.u16(leaf);
    writer.u8(records.length);
    for (const { key, high, low } of records) {
      writer.u16(key);
      writer.u32(high >>> 0);
      writer.u32(low >>> 0);
    }
  }
}

function readLeaves(reader: ByteReader): Leaves {
  const readRecord = () => ({ key: reader.u16(), high: reader.u32() | 0, low: reader.u32() | 0 });
  const leaves = reader.list(1, limits.leavesPerFrameMax, () => ({
    leaf: reader.u16(),
    records: reader.list(1, limits.leafRecordsMax, readRecord),
  }));
  return { tag: Tag.leaves, leaves };
}

function writeRanges(writer: ByteWriter, ranges: readonly TrieRange[]): void {
  writer.u16(ranges.length);
  for (const range of ranges) {
    writer.u8(range.level);
    writer.u32(range.prefix);
  }
}

/** A range is any node of the trie, or a record named by the upper half of its hashed id. */
const isRangeLevel = (level: number) => level <= digestLevelMax + 1 || level === 8;

/** A malformed list fails the reader, which fails the frame. */
function readRanges(reader: ByteReader): TrieRange[] {
  const count = reader.u16();
  if (count === 0 || count > limits.rangesPerFrameMax) reader.fail();
  const ranges: TrieRange[] = [];
  for (let index = 0; index < count && !reader.failed; index++) {
    const range = { level: reader.u8(), prefix: reader.u32() };
    if (!isRangeLevel(range.level) || range.prefix >= 16 ** range.level) reader.fail();
    ranges.push(range);
  }
  return ranges;
}

function readChunk(reader: ByteReader, length: number): Chunk {
  const transfer = reader.u32();
  const index = reader.u32();
  return { tag: Tag.chunk, transfer, index, last: reader.flag(), bytes: reader.view(length - 9) };
}

function writeCredit(writer: ByteWriter, frame: Credit): void {
  writer.u32(frame.transfer);
  writer.u32(frame.next);
  writer.u16(frame.window);
  writer.u16(frame.missing.length);
  // Missing chunks lie between `next` and the end of the window, so the distance fits 16 bits.
  for (const index of frame.missing) writer.u16(index - frame.next);
}

function readCredit(reader: ByteReader): Credit | undefined {
  const transfer = reader.u32();
  const next = reader.u32();
  const window = reader.u16();
  const count = reader.u16();
  if (count > limits.creditMissingMax || window > limits.transferWindowChunks) return undefined;
  const missing: number[] = [];
  for (let index = 0; index < count && !reader.failed; index++) missing.push(next + reader.u16());
  return { tag: Tag.credit, transfer, next, window, missing };
}

import { endKinds, type HistoryFrame, type Past, Tag } from "../protocol/frames.ts";
import { limits } from "../protocol/limits.ts";
import type { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";

const Flag = { isCache: 1, hasStorage: 2, all: 3 } as const;

/** Writes the body of a history frame. PROTOCOL.md has the layout. */
export function writeHistory(writer: ByteWriter, frame: HistoryFrame): void {
  writer.u8(Number(frame.isAsking));
  writer.u8((frame.isCache ? Flag.isCache : 0) | (frame.storage ? Flag.hasStorage : 0));
  writer.u48(frame.pausedMs);
  writer.u16(frame.nodes);
  writer.hex(frame.eldest);
  writePast(writer, frame);
}

/** A malformed body sets `reader.failed`. */
export function readHistory(reader: ByteReader): HistoryFrame {
  const [isAsking, flags, pausedMs] = [reader.flag(), reader.u8(), reader.u48()];
  if (flags > Flag.all) reader.fail();
  const isCache = (flags & Flag.isCache) !== 0;
  const [nodes, eldest] = [reader.u16(), reader.hex(12)];
  const past = readPast(reader, () => (flags & Flag.hasStorage) !== 0);
  return { tag: Tag.history, isAsking, isCache, pausedMs, nodes, eldest, ...past };
}

/** Writes the part that a node also keeps on disk. */
export function writePast(writer: ByteWriter, { contacts, formerRuns, storage }: Past): void {
  writer.u8(contacts.length);
  for (const { tag, atMs, isLost } of contacts) {
    writer.u32(tag);
    writer.u48(atMs);
    writer.u8(Number(isLost));
  }
  writer.u8(formerRuns.length);
  for (const { atMs, tag } of formerRuns) {
    writer.u48(atMs);
    writer.u32(tag);
  }
  if (storage === undefined) return;
  for (const kind of endKinds) writer.u48(storage.ends[kind]);
  writer.u48(storage.writtenMs);
  writer.u8(Number(storage.hasDroppedAged));
}

export function readPast(reader: ByteReader, hasStorage: () => boolean): Past {
  const readContact = () => ({ tag: reader.u32(), atMs: reader.u48(), isLost: reader.flag() });
  const readRun = () => ({ atMs: reader.u48(), tag: reader.u32() });
  const contacts = reader.list(1, limits.historyContactsMax, readContact);
  const past = { contacts, formerRuns: reader.list(0, limits.historyRunsMax, readRun) };
  if (!hasStorage()) return past;
  const ends = { dropped: reader.u48(), unaged: reader.u48(), endless: reader.u48() };
  return { ...past, storage: { ends, writtenMs: reader.u48(), hasDroppedAged: reader.flag() } };
}

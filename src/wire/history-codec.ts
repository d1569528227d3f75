import { endKinds, type HistoryFrame, type Past, Tag } from "../protocol/frames.ts";
import { limits } from "../protocol/limits.ts";
import type { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";

const hasStorageFlag = 2;
const paddingBytes = 14;

/** Writes the body of a history frame. PROTOCOL.md has the layout. */
export function writeHistory(writer: ByteWriter, frame: HistoryFrame): void {
  writer.u8(Number(frame.isAsking));
  writer.u8(frame.storage ? hasStorageFlag : 0);
  writer.u48(frame.pausedMs);
  writer.hex(frame.padding ?? "00".repeat(paddingBytes));
  writePast(writer, frame);
}

/** A malformed body sets `reader.failed`. */
export function readHistory(reader: ByteReader): HistoryFrame {
  const [isAsking, flags, pausedMs] = [reader.flag(), reader.u8(), reader.u48()];
  if (flags !== 0 && flags !== hasStorageFlag) reader.fail();
  const padding = reader.hex(paddingBytes);
  const past = readPast(reader, () => flags === hasStorageFlag);
  return { tag: Tag.history, isAsking, pausedMs, padding, ...past };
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

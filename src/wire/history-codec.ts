import type { HistoryFrame, Past } from "../protocol/frames.ts";
import { limits } from "../protocol/limits.ts";
import type { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";
import { flag, type Layout, list, struct, u32, u48 } from "./layout.ts";

const hasStorageFlag = 2;
const paddingBytes = 14;

/** The body of a history frame. PROTOCOL.md has the layout. */
export const history: Layout<Omit<HistoryFrame, "tag">> = {
  write(writer, frame) {
    writer.u8(Number(frame.isAsking));
    writer.u8(frame.storage ? hasStorageFlag : 0);
    writer.u48(frame.pausedMs);
    writer.hex(frame.padding ?? "00".repeat(paddingBytes));
    writePast(writer, frame);
  },
  read(reader) {
    const [isAsking, flags, pausedMs] = [reader.flag(), reader.u8(), reader.u48()];
    if (flags !== 0 && flags !== hasStorageFlag) reader.fail();
    const padding = reader.hex(paddingBytes);
    return { isAsking, pausedMs, padding, ...readPast(reader, () => flags === hasStorageFlag) };
  },
};

const runs = struct({
  contacts: list(1, limits.historyContactsMax, struct({ tag: u32, atMs: u48, isLost: flag })),
  formerRuns: list(0, limits.historyRunsMax, struct({ atMs: u48, tag: u32 })),
});
const ends = struct({ dropped: u48, unaged: u48, endless: u48 });
const storage = struct({ ends, writtenMs: u48, hasDroppedAged: flag });

/** Writes the part that a node also keeps on disk. */
export function writePast(writer: ByteWriter, past: Past): void {
  runs.write(writer, past);
  if (past.storage !== undefined) storage.write(writer, past.storage);
}

export function readPast(reader: ByteReader, hasStorage: () => boolean): Past {
  const past = runs.read(reader, 0);
  return hasStorage() ? { ...past, storage: storage.read(reader, 0) } : past;
}

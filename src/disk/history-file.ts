import type { Past } from "../protocol/frames.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import { readPast, writePast } from "../wire/history-codec.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { SmallFile } from "./small-file.ts";

/** Reads the contacts and the horizon of this node, if it can. FORMAT.md describes the file. */
export async function readHistory(file: SmallFile, opener: BlockOpener): Promise<Past | undefined> {
  const block = await file.read(opener);
  if (block === undefined) return undefined;
  const reader = new ByteReader(block.content);
  const past = readPast(reader, () => reader.remaining > 0);
  return reader.failed ? undefined : past;
}

export function writeHistory(file: SmallFile, past: Past): Promise<void> {
  const writer = new ByteWriter();
  writePast(writer, past);
  return file.write(Buffer.from(writer.written()));
}

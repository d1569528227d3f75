import type { Past } from "../protocol/frames.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import { readPast, writePast } from "../wire/history-codec.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { type SealFile, SmallFile } from "./small-file.ts";

/** Stores the contacts and the horizon of this node. FORMAT.md describes the file. */
export class HistoryFile {
  readonly #file: SmallFile;

  constructor(directory: Directory, seal: SealFile) {
    this.#file = new SmallFile(directory, "history", seal);
  }

  /** Returns undefined if the file is missing or unreadable. */
  async read(opener: BlockOpener): Promise<Past | undefined> {
    const block = await this.#file.read(opener);
    if (block === undefined) return undefined;
    const reader = new ByteReader(block.content);
    const past = readPast(reader, () => reader.remaining > 0);
    return reader.failed ? undefined : past;
  }

  write(past: Past): Promise<void> {
    const writer = new ByteWriter();
    writePast(writer, past);
    return this.#file.write(Buffer.from(writer.memory.subarray(0, writer.position)));
  }
}

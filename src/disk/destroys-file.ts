import type { PendingDestroy } from "../core/commands/pending-destroys.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { type SealFile, SmallFile } from "./small-file.ts";

const entryBytes = 14;

/** Stores the pending destroys of this node. FORMAT.md describes the file. */
export class DestroysFile {
  readonly #file: SmallFile;

  constructor(directory: Directory, seal: SealFile) {
    this.#file = new SmallFile(directory, "destroys", seal);
  }

  /** Returns none if the file is missing or unreadable. */
  async read(opener: BlockOpener): Promise<PendingDestroy[]> {
    const reader = new ByteReader((await this.#file.read(opener))?.content ?? Buffer.alloc(0));
    return Array.from({ length: Math.floor(reader.remaining / entryBytes) }, () => ({
      idHash: { high: reader.u32() | 0, low: reader.u32() | 0 },
      endedMs: reader.u48(),
    }));
  }

  /** Always replaces the file, since the key may have changed. */
  write(destroys: readonly PendingDestroy[]): Promise<void> {
    const writer = new ByteWriter(destroys.length * entryBytes);
    for (const { idHash, endedMs } of destroys) {
      writer.u32(idHash.high >>> 0);
      writer.u32(idHash.low >>> 0);
      writer.u48(endedMs);
    }
    this.#file.invalidate();
    return this.#file.write(writer.written());
  }
}

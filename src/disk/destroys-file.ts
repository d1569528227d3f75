import type { Now } from "../base/now.ts";
import type { PendingDestroy } from "../core/commands/pending-destroys.ts";
import type { StoredDestroys } from "../core/lifecycle/stored-destroys.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { limits } from "./limits.ts";
import { type SealFile, SmallFile } from "./small-file.ts";

const entryBytes = 14;

/**
 * Stores the pending destroys of this node. FORMAT.md describes the file. Most logins destroy an
 * unknown id, so the list is often full, and rewriting it for each change would wear the disk.
 */
export class DestroysFile {
  readonly #file: SmallFile;
  readonly #destroys: StoredDestroys;
  #written = { version: 0, bytes: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(directory: Directory, seal: SealFile, destroys: StoredDestroys) {
    this.#file = new SmallFile(directory, "destroys", seal);
    this.#destroys = destroys;
  }

  /** A file that is missing or unreadable has none. */
  async read(opener: BlockOpener, now: Now): Promise<void> {
    const reader = new ByteReader((await this.#file.read(opener))?.content ?? Buffer.alloc(0));
    const stored = Array.from({ length: Math.floor(reader.remaining / entryBytes) }, () => ({
      idHash: { high: reader.u32() | 0, low: reader.u32() | 0 },
      endedMs: reader.u48(),
    }));
    this.#destroys.recall(stored, now);
    this.invalidate();
  }

  /** Makes the next `update` write all destroys, if there are any. */
  invalidate(): void {
    this.#written = { version: 0, bytes: 0, atMs: Number.NEGATIVE_INFINITY };
  }

  /** Replaces the file if that is due. It is urgent while sessions may be out of reach. */
  async update(now: Now, isUrgent: boolean): Promise<void> {
    const { version } = this.#destroys;
    const { bytes, atMs } = this.#written;
    const restMs = isUrgent ? bytes / limits.diskDestroysBytesPerMs : limits.diskKeepAliveMs;
    if (version === this.#written.version || now.monotonicMs < atMs + restMs) return;
    const content = encode(this.#destroys.toStore(now));
    const written = { version, bytes: content.length, atMs: now.monotonicMs };
    this.#written = written;
    this.#file.invalidate();
    await this.#file.write(content);
    if (!this.#file.isCurrent) written.version = 0;
  }
}

function encode(destroys: readonly PendingDestroy[]): Buffer {
  const writer = new ByteWriter(destroys.length * entryBytes);
  for (const { idHash, endedMs } of destroys) {
    writer.u32(idHash.high >>> 0);
    writer.u32(idHash.low >>> 0);
    writer.u48(endedMs);
  }
  return writer.written();
}

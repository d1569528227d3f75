import type { Now } from "../base/now.ts";
import type { PendingDestroy } from "../core/commands/pending-destroys.ts";
import type { StoredDestroys } from "../core/lifecycle/stored-destroys.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import type { BlockOpener, BlockSealer } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { limits } from "./limits.ts";
import { readFile, systemCodeOf } from "./restore.ts";
import { replaceFile } from "./small-file.ts";

const [whole, recent] = ["destroys", "destroys.recent"];
const entryBytes = 14;

type NextWrite =
  /** All destroys go to a new `whole` file, and the `recent` file is removed. */
  | { readonly kind: "replace" }
  /** The new destroys are appended to the `recent` file, which has room for so many more bytes. */
  | { readonly kind: "append"; readonly sealer: BlockSealer; roomBytes: number };

/**
 * Stores the pending destroys of this node. FORMAT.md describes the files. Most logins destroy an
 * unknown id, so the list is often full, and rewriting it for each change would wear the disk. So:
 *
 * 1. The first write replaces both files.
 * 2. Later writes append only the new destroys to the `recent` file.
 * 3. When the `recent` file has used up its room, or after `invalidate` or a failure, the next write
 *    replaces both files again.
 *
 * Only one write runs at a time. A destroy or an `invalidate` that comes during a write is left to
 * the first `update` after that write.
 */
export class DestroysFile {
  failures = 0;
  readonly #directory: Directory;
  readonly #newSealer: () => BlockSealer;
  readonly #destroys: StoredDestroys;
  /** The version of the destroys that the files have, or will have after the write in progress. */
  #version = 0;
  #next: NextWrite = { kind: "replace" };
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #writing: Promise<void> | undefined;

  constructor(directory: Directory, newSealer: () => BlockSealer, destroys: StoredDestroys) {
    this.#directory = directory;
    this.#newSealer = newSealer;
    this.#destroys = destroys;
  }

  /** Recalls the stored destroys. A file or a block that is missing or unreadable is skipped. */
  async read(opener: BlockOpener, now: Now): Promise<void> {
    const blocks: PendingDestroy[][] = [];
    for (const name of [whole, recent])
      await readFile(this.#directory, name, opener, ({ content }) => blocks.push(decode(content)));
    this.#destroys.recall(blocks.flat(), now);
    this.invalidate();
  }

  /** Makes the next `update` write all destroys, if there are any. */
  invalidate(): void {
    this.#version = 0;
    this.#next = { kind: "replace" };
    this.#retryAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Writes the new destroys. Call it regularly, since it may leave them to a later call. */
  async update(now: Now): Promise<void> {
    // The files are up to date.
    if (this.#destroys.version === this.#version) return;
    // A write has just failed, and each retry rewrites the whole list.
    if (now.monotonicMs < this.#retryAtMs) return;
    // Two writes at once could append to a file that is being removed.
    if (this.#writing !== undefined) return;
    this.#writing = this.#write(now).finally(() => {
      this.#writing = undefined;
    });
    await this.#writing;
  }

  /** Waits for the write that is in progress. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  async #write(now: Now): Promise<void> {
    const written = this.#version;
    const next = this.#next;
    this.#version = this.#destroys.version;
    try {
      if (next.kind === "replace") return await this.#replace(now);
      const bytes = next.sealer.seal(encode(this.#destroys.since(written, now)), now.wallMs);
      next.roomBytes -= bytes.length;
      if (next.roomBytes <= 0) this.#next = { kind: "replace" };
      await this.#directory.perform({ kind: "append", file: recent, bytes, sync: true });
    } catch (error) {
      // `systemCodeOf` rethrows anything but a system error. The journal warns of disk faults.
      systemCodeOf(error);
      this.failures += 1;
      this.invalidate();
      this.#retryAtMs = now.monotonicMs + limits.diskRetryMsMax;
    }
  }

  async #replace(now: Now): Promise<void> {
    const bytes = this.#newSealer().seal(encode(this.#destroys.toStore(now)), now.wallMs, true);
    const { diskDestroysBytesMin, diskDestroysShare } = limits;
    const roomBytes = Math.max(diskDestroysBytesMin, bytes.length * diskDestroysShare);
    this.#next = { kind: "append", sealer: this.#newSealer(), roomBytes };
    await replaceFile(this.#directory, whole, bytes);
    await this.#directory.perform({ kind: "remove", files: [recent] });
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

function decode(content: Uint8Array): PendingDestroy[] {
  const reader = new ByteReader(Buffer.from(content));
  return Array.from({ length: Math.floor(content.length / entryBytes) }, () => ({
    idHash: { high: reader.u32() | 0, low: reader.u32() | 0 },
    endedMs: reader.u48(),
  }));
}

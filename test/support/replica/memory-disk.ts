import type { Prng } from "../../../src/base/prng.ts";
import type { BlockOpener } from "../../../src/disk/block-seal.ts";
import type { DiskWork } from "../../../src/disk/disk-log.ts";
import { blocksToRestore, type RestoredBlock } from "./restored-blocks.ts";

interface StoredFile {
  /** What was written, and how much of that the device has. */
  bytes: Buffer;
  syncedBytes: number;
}

/** A disk for `DiskLog` that can be full, fail, and lose its power. */
export class MemoryDisk {
  readonly files = new Map<string, StoredFile>();
  bytesMax = Number.POSITIVE_INFINITY;
  /** Fails whatever it is true for, with this code. */
  fails: (work: DiskWork) => string | undefined = () => undefined;

  get bytes(): number {
    return [...this.files.values()].reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  list(): { readonly name: string; readonly bytes: number }[] {
    return [...this.files].map(([name, { bytes }]) => ({ name, bytes: bytes.length }));
  }

  blocksToRestore(opener: BlockOpener): RestoredBlock[] {
    const partsOf = (name: string) => [this.files.get(name)?.bytes ?? Buffer.alloc(0)];
    return [...blocksToRestore([...this.files.keys()], partsOf, opener)];
  }

  /** Returns the code of what went wrong. */
  perform(work: DiskWork): string | undefined {
    const code = this.fails(work);
    if (code !== undefined) return code;
    if (work.kind === "remove") for (const name of work.files) this.files.delete(name);
    else if (work.kind === "rename") {
      const file = this.files.get(work.file);
      if (file === undefined) return "ENOENT";
      this.files.delete(work.file);
      this.files.set(work.to, file);
    } else return this.#append(work);
    return undefined;
  }

  #append({ file: name, bytes, sync }: Extract<DiskWork, { kind: "append" }>): string | undefined {
    const file = this.files.get(name) ?? { bytes: Buffer.alloc(0), syncedBytes: 0 };
    this.files.set(name, file);
    const room = Math.max(0, this.bytesMax - this.bytes);
    file.bytes = Buffer.concat([file.bytes, bytes.subarray(0, room)]);
    if (room < bytes.length) return "ENOSPC";
    if (sync) file.syncedBytes = file.bytes.length;
    return undefined;
  }

  copy(): MemoryDisk {
    const copy = new MemoryDisk();
    for (const [name, { bytes, syncedBytes }] of this.files) {
      copy.files.set(name, { bytes: Buffer.from(bytes), syncedBytes });
    }
    return copy;
  }

  /** The device did not have what it said to have. */
  forgetEnds(prng: Prng): void {
    for (const file of this.files.values()) {
      file.bytes = file.bytes.subarray(0, prng.below(file.bytes.length + 1));
    }
  }

  /** What the device did not have yet is lost, but for a part of it. */
  losePower(keep: (unsyncedBytes: number) => number): void {
    for (const file of this.files.values()) {
      const unsynced = file.bytes.length - file.syncedBytes;
      file.bytes = file.bytes.subarray(0, file.syncedBytes + keep(unsynced));
    }
  }
}

import { type FileHandle, open, readdir, rename, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import type { DiskWork } from "./disk-log.ts";
import { readFileName } from "./file-names.ts";
import { limits } from "./limits.ts";

/** The only place that touches the files. Whatever fails rejects with the error of the system. */
export class Directory {
  readonly path: string;
  /** The files that this process has made, as far as it may go on writing to them. */
  readonly #open = new Map<string, FileHandle>();

  constructor(path: string) {
    this.path = path;
  }

  /** Our files, with their sizes. */
  async list(): Promise<{ readonly name: string; readonly bytes: number }[]> {
    const names = (await readdir(this.path)).filter((name) => readFileName(name) !== undefined);
    const sizes = names.map(async (name) => (await stat(join(this.path, name))).size);
    return (await Promise.all(sizes)).map((bytes, index) => ({ name: names[index] ?? "", bytes }));
  }

  /** Reads a file from `start` on. Each piece is valid until the next one is asked for. */
  async *read(name: string, start = 0): AsyncGenerator<Buffer> {
    const file = await open(join(this.path, name), "r");
    try {
      const buffer = Buffer.allocUnsafe(limits.diskReadBytes);
      for (let at = start; ; ) {
        const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
        if (bytesRead === 0) return;
        at += bytesRead;
        yield buffer.subarray(0, bytesRead);
      }
    } finally {
      await file.close();
    }
  }

  async perform(work: DiskWork): Promise<void> {
    switch (work.kind) {
      case "append":
        await this.#append(work.file, work.bytes, work.sync);
        return;
      case "rename":
        await this.#release(work.file);
        await rename(join(this.path, work.file), join(this.path, work.to));
        await this.#syncNames();
        return;
      case "remove":
        for (const file of work.files) await this.#remove(file);
        return;
      default:
        work satisfies never;
    }
  }

  async close(): Promise<void> {
    for (const file of [...this.#open.keys()]) await this.#release(file);
  }

  async #append(name: string, bytes: Buffer, sync: boolean): Promise<void> {
    const known = this.#open.get(name);
    const isNew = known === undefined;
    // Whoever else has made a file of this name keeps it.
    const file = known ?? (await open(join(this.path, name), "ax", 0o600));
    this.#open.set(name, file);
    // `appendFile` would cut this into pieces, and come back to a busy event loop after each.
    for (let at = 0; at < bytes.length; ) at += (await file.write(bytes, at)).bytesWritten;
    if (sync) await file.datasync();
    // A part is of no use before it gets its final name.
    if (isNew && readFileName(name)?.kind !== "part") await this.#syncNames();
  }

  async #remove(name: string): Promise<void> {
    await this.#release(name);
    await unlink(join(this.path, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
  }

  /** After a failed write, closing fails as well on some systems. */
  async #release(name: string): Promise<void> {
    const file = this.#open.get(name);
    this.#open.delete(name);
    await file?.close().catch(() => {});
  }

  /** A file whose name the device does not have is lost with the power. */
  async #syncNames(): Promise<void> {
    const directory = await open(this.path, "r");
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  }
}

import { type FileHandle, mkdir, open, readdir, rename, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { openFile, syncFileData } from "../files/file-handles.ts";
import { syncDirectoryAsync } from "../files/sync-directory.ts";
import { blockStep } from "./block-head.ts";
import type { DiskWork } from "./disk-log.ts";
import { asideName, inReadingOrder, readFileName } from "./file-names.ts";
import { limits } from "./limits.ts";

/** Does all file I/O in the sessions directory. Failures reject with the system's error. */
export class Directory {
  readonly path: string;
  /** The files that this process has created and may still append to. */
  readonly #open = new Map<string, FileHandle>();

  constructor(path: string) {
    this.path = path;
  }

  /** Lists the journals and snapshots, including unfinished ones, with their sizes. */
  async list(): Promise<{ readonly name: string; readonly bytes: number }[]> {
    const names = (await readdir(this.path)).filter((name) => readFileName(name) !== undefined);
    const sizes = names.map(async (name) => (await stat(join(this.path, name))).size);
    return (await Promise.all(sizes)).map((bytes, index) => ({ name: names[index] ?? "", bytes }));
  }

  /** Reads a file from offset `start`. A chunk is valid until the next is asked for. */
  async *read(name: string, start = 0): AsyncGenerator<Buffer> {
    await using file = await openFile(join(this.path, name), "r");
    const readInto = (buffer: Buffer, at: number) => {
      const reading = file.read(buffer, 0, buffer.length, at);
      // The error is thrown where the read is awaited, which may be many turns later.
      reading.catch(() => {});
      return reading;
    };
    // The next chunk is read while the caller works on this one.
    let spare: Buffer = Buffer.allocUnsafe(limits.diskReadBytes);
    let reading = readInto(Buffer.allocUnsafe(limits.diskReadBytes), start);
    for (let at = start; ;) {
      const { buffer, bytesRead } = await reading;
      if (bytesRead === 0) return;
      at += bytesRead;
      reading = readInto(spare, at);
      spare = buffer;
      yield buffer.subarray(0, bytesRead);
    }
  }

  /** Reads all snapshots and journals as one file. A torn end is padded to the next block. */
  async *readAll(): AsyncGenerator<Buffer> {
    for (const name of inReadingOrder(await readdir(this.path))) {
      for await (const chunk of this.read(name))
        yield Buffer.concat([chunk], Math.ceil(chunk.length / blockStep) * blockStep);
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
        await syncDirectoryAsync(this.path);
        return;
      case "remove":
        for (const file of work.files) await this.#remove(file);
        return;
      default:
        work satisfies never;
    }
  }

  async setAside(name: string): Promise<void> {
    await mkdir(join(this.path, asideName), { recursive: true, mode: 0o700 });
    await this.perform({ kind: "rename", file: name, to: join(asideName, name) });
  }

  async close(): Promise<void> {
    for (const file of [...this.#open.keys()]) await this.#release(file);
  }

  async #append(name: string, bytes: Buffer, sync: boolean): Promise<void> {
    const known = this.#open.get(name);
    const isNew = known === undefined;
    // The exclusive flag protects a file of this name that another process has created.
    const file = known ?? (await open(join(this.path, name), "ax", 0o600));
    this.#open.set(name, file);
    // `appendFile` would split the write, and wait for a busy event loop after each chunk.
    for (let at = 0; at < bytes.length;) at += (await file.write(bytes, at)).bytesWritten;
    if (sync) await syncFileData(file);
    // An unfinished snapshot is useless until it is renamed, so its name need not be durable.
    if (isNew && readFileName(name)?.kind !== "part") await syncDirectoryAsync(this.path);
  }

  async #remove(name: string): Promise<void> {
    await this.#release(name);
    await unlink(join(this.path, name)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
  }

  /** Closes a file and ignores errors: on some systems, closing fails too after a failed write. */
  async #release(name: string): Promise<void> {
    const file = this.#open.get(name);
    this.#open.delete(name);
    await file?.close().catch(() => {});
  }
}

import type { ScannedBlock } from "./block-scanner.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { readFile, systemCodeOf } from "./restore.ts";

/** Seals content as a file of one block. */
export type SealFile = (content: Buffer) => Buffer;

/** Replaces a file atomically: after a crash it has the old content or the new. */
export async function replaceFile(
  directory: Directory,
  name: string,
  bytes: Buffer,
): Promise<void> {
  const part = `${name}.part`;
  await directory.perform({ kind: "remove", files: [part] });
  await directory.perform({ kind: "append", file: part, bytes, sync: true });
  await directory.perform({ kind: "rename", file: part, to: name });
}

/** A file of one block beside the sessions, which is replaced atomically. */
export class SmallFile {
  readonly #directory: Directory;
  readonly #name: string;
  readonly #seal: SealFile;
  #wanted: Buffer = Buffer.alloc(0);
  #written: Buffer | undefined;
  #writing: Promise<void> | undefined;

  constructor(directory: Directory, name: string, seal: SealFile) {
    this.#directory = directory;
    this.#name = name;
    this.#seal = seal;
  }

  /** Returns undefined if the file is missing or cannot be decrypted. */
  async read(opener: BlockOpener): Promise<ScannedBlock | undefined> {
    let found: ScannedBlock | undefined;
    await readFile(this.#directory, this.#name, opener, (block) => {
      found = block;
    });
    return found;
  }

  /** Replaces the file if the content has changed. After a failure the next call tries again. */
  write(content: Buffer): Promise<void> {
    this.#wanted = content;
    this.#writing ??= this.#replace().finally(() => {
      this.#writing = undefined;
    });
    return this.#writing;
  }

  /** Forces the next `write` to replace the file, because it is gone or needs another key. */
  invalidate(): void {
    this.#written = undefined;
  }

  async #replace(): Promise<void> {
    try {
      while (!this.#written?.equals(this.#wanted)) {
        this.#written = this.#wanted;
        await replaceFile(this.#directory, this.#name, this.#seal(this.#wanted));
      }
    } catch (error) {
      // `systemCodeOf` rethrows anything but a system error. The journal reports disk faults.
      systemCodeOf(error);
      this.invalidate();
    }
  }
}

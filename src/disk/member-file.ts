import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { codeOf, readFile } from "./restore.ts";

const fileName = "members";
const partName = "members.part";
/** Earlier releases read this as a list without names. */
const stoppedLast = "\n";

/** Seals content as a file of one block. */
export type SealFile = (content: Buffer) => Buffer;

/**
 * Stores the names of the members that run alongside this node. After a restart, they may have
 * changes that this directory lacks. FORMAT.md describes the file.
 */
export class MemberFile {
  readonly #directory: Directory;
  readonly #seal: SealFile;
  #wanted = "";
  #written: string | undefined;
  #writing: Promise<void> | undefined;

  constructor(directory: Directory, seal: SealFile) {
    this.#directory = directory;
    this.#seal = seal;
  }

  /**
   * Returns no names if the file is missing or cannot be decrypted. `stoppedLastMs` is the host's
   * time of `writeStoppedLast`.
   */
  async read(opener: BlockOpener): Promise<{ names: string[]; stoppedLastMs: number | undefined }> {
    let text = "";
    let stoppedLastMs: number | undefined;
    await readFile(this.#directory, fileName, opener, ({ content, machineMs }) => {
      text = Buffer.from(content).toString();
      if (text === stoppedLast) stoppedLastMs = machineMs;
    });
    return { names: text.split("\n").filter((name) => name !== ""), stoppedLastMs };
  }

  /** Notes that no member outlives this node, and that the directory has all its sessions. */
  writeStoppedLast(): Promise<void> {
    return this.write([stoppedLast]);
  }

  /** Replaces the file if the names have changed. After a failure the next call tries again. */
  write(names: readonly string[]): Promise<void> {
    this.#wanted = names.join("\n");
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
      while (this.#written !== this.#wanted) {
        this.#written = this.#wanted;
        const bytes = this.#seal(Buffer.from(this.#wanted));
        await this.#directory.perform({ kind: "remove", files: [partName] });
        await this.#directory.perform({ kind: "append", file: partName, bytes, sync: true });
        await this.#directory.perform({ kind: "rename", file: partName, to: fileName });
      }
    } catch (error) {
      // `codeOf` rethrows anything but a system error. The journal reports disk faults.
      codeOf(error);
      this.invalidate();
    }
  }
}

import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { type SealFile, SmallFile } from "./small-file.ts";

/** Earlier releases read this as a list without names. */
const stoppedLast = "\n";

/**
 * Stores the names of the members that run alongside this node. After a restart, they may have
 * changes that this directory lacks. FORMAT.md describes the file.
 */
export class MemberFile {
  readonly #file: SmallFile;

  constructor(directory: Directory, seal: SealFile) {
    this.#file = new SmallFile(directory, "members", seal);
  }

  /**
   * Returns no names if the file is missing or cannot be decrypted. `stoppedLastMs` is the host's
   * time of `writeStoppedLast`.
   */
  async read(opener: BlockOpener): Promise<{ names: string[]; stoppedLastMs: number | undefined }> {
    const block = await this.#file.read(opener);
    const text = Buffer.from(block?.content ?? []).toString();
    const stoppedLastMs = text === stoppedLast ? block?.machineMs : undefined;
    return { names: text.split("\n").filter((name) => name !== ""), stoppedLastMs };
  }

  /** Notes that no member outlives this node, and that the directory has all its sessions. */
  writeStoppedLast(): Promise<void> {
    return this.write([stoppedLast]);
  }

  write(names: readonly string[]): Promise<void> {
    return this.#file.write(Buffer.from(names.join("\n")));
  }

  invalidate(): void {
    this.#file.invalidate();
  }
}

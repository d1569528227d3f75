import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { type SealFile, SmallFile } from "./small-file.ts";

/** What a node knows of the members that run beside it. */
export interface Members {
  /** After a restart, these may have changes that the directory lacks. */
  readonly names: readonly string[];
  /** Those of `names` that have had all that the directory has. */
  readonly successors: readonly string[];
  /** Whether the node serves without any member, and has its sessions in the directory. */
  readonly isAlone: boolean;
}

/**
 * Stores `Members`; FORMAT.md describes the file. Empty lines carry all but the names, because
 * earlier releases skip those.
 */
export class MemberFile {
  readonly #file: SmallFile;

  constructor(directory: Directory, seal: SealFile) {
    this.#file = new SmallFile(directory, "members", seal);
  }

  /** Returns no names if the file is missing or cannot be decrypted. `writtenMs` is the host's time. */
  async read(opener: BlockOpener): Promise<Members & { readonly writtenMs: number }> {
    const block = await this.#file.read(opener);
    const text = Buffer.from(block?.content ?? []).toString();
    const [successors = ""] = text.split("\n\n");
    return {
      names: namesIn(text),
      successors: namesIn(successors),
      isAlone: text.endsWith("\n"),
      writtenMs: block?.machineMs ?? 0,
    };
  }

  write({ names, successors, isAlone }: Members): Promise<void> {
    const first = names.filter((name) => successors.includes(name)).join("\n");
    const rest = names.filter((name) => !successors.includes(name)).join("\n");
    const text = rest === "" ? first : `${first}\n\n${rest}`;
    return this.#file.write(Buffer.from(isAlone ? `${text}\n` : text));
  }

  invalidate(): void {
    this.#file.invalidate();
  }
}

function namesIn(text: string): string[] {
  return text.split("\n").filter((name) => name !== "");
}

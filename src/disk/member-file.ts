import { parseJson } from "../base/parse-json.ts";
import type { Survivor } from "../core/membership/survivors.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { readFile } from "./restore.ts";
import { type SealFile, SmallFile } from "./small-file.ts";

/** What a node knows of the members that run beside it. */
export interface Members {
  /** After a restart, these may have changes that the directory lacks. */
  readonly survivors: readonly Survivor[];
  /** Those of `survivors` that have had all that the directory has. */
  readonly successors: readonly Survivor[];
  /** Whether the node serves without any member, and has its sessions in the directory. */
  readonly isAlone: boolean;
}

const fileName = "members";

/**
 * Stores `Members`; FORMAT.md describes the file. Release 0.11.0 reads only the last block, and takes
 * each of its lines for a name. So all else about the members is in a block before that one.
 */
export class MemberFile {
  readonly #directory: Directory;
  readonly #file: SmallFile;

  constructor(directory: Directory, seal: SealFile) {
    this.#directory = directory;
    this.#file = new SmallFile(directory, fileName, (content) => {
      const end = content.indexOf("\n");
      return Buffer.concat([seal(content.subarray(0, end)), seal(content.subarray(end + 1))]);
    });
  }

  /** Returns no members if the file is missing or cannot be decrypted. `writtenMs` is the host's time. */
  async read(opener: BlockOpener): Promise<Members & { readonly writtenMs: number }> {
    let [text, writtenMs] = ["", 0];
    let details: unknown[] = [];
    await readFile(this.#directory, fileName, opener, ({ content, machineMs }) => {
      const block = Buffer.from(content).toString();
      // No name has a bracket.
      if (block.startsWith("[")) details = (parseJson(block) ?? []) as unknown[];
      else [text, writtenMs] = [block, machineMs];
    });
    const survivors = namesIn(text).map((name, at) => ({ name, ...Object(details[at]) }));
    const successors = survivors.slice(0, namesIn(text.split("\n\n")[0] ?? "").length);
    return { survivors, successors, isAlone: text.endsWith("\n"), writtenMs };
  }

  write({ survivors, successors, isAlone }: Members): Promise<void> {
    const first = survivors.filter(({ name, boot }) =>
      successors.some((successor) => successor.name === name && successor.boot === boot),
    );
    const rest = survivors.filter((survivor) => !first.includes(survivor));
    const details = JSON.stringify(
      [...first, ...rest],
      ["boot", "address", "formerTag", "sawLeave"],
    );
    const text = rest.length === 0 ? linesOf(first) : `${linesOf(first)}\n\n${linesOf(rest)}`;
    return this.#file.write(Buffer.from(`${details}\n${text}${isAlone ? "\n" : ""}`));
  }

  invalidate(): void {
    this.#file.invalidate();
  }
}

function linesOf(members: readonly Survivor[]): string {
  return members.map(({ name }) => name).join("\n");
}

function namesIn(text: string): string[] {
  return text.split("\n").filter((name) => name !== "");
}

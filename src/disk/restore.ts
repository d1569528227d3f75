import { setImmediate as turn } from "node:timers/promises";
import { blockStep } from "./block-head.ts";
import { BlockScanner, type ScanFaults, type ScannedBlock } from "./block-scanner.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { inReadingOrder } from "./file-names.ts";
import { limits } from "./limits.ts";

/** What came of reading a file. */
export interface FileReport {
  readonly name: string;
  readonly blocks: number;
  readonly faults: Readonly<ScanFaults>;
  /** Whether it has all blocks of a whole state. */
  readonly isWhole: boolean;
  /** The code of the system, if the file could not be read to its end. */
  readonly code: string | undefined;
  /** The fingerprints of the keys that opened its blocks. */
  readonly keys: ReadonlySet<number>;
}

/**
 * Reads files, whatever their state is, and passes each block on. Clients are served meanwhile.
 * Journals come after snapshots, though any order would do.
 */
export async function readFiles(
  directory: Directory,
  names: readonly string[],
  opener: BlockOpener,
  take: (block: ScannedBlock) => void,
): Promise<FileReport[]> {
  const reports: FileReport[] = [];
  for (const name of inReadingOrder(names)) {
    reports.push(await readFile(directory, name, opener, take));
  }
  return reports;
}

export async function readFile(
  directory: Directory,
  name: string,
  opener: BlockOpener,
  take: (block: ScannedBlock) => void,
  start = 0,
): Promise<FileReport> {
  const scanner = new BlockScanner(opener);
  let blocks = 0;
  let code: string | undefined;
  const takeAll = async () => {
    let endMs = performance.now() + limits.diskReadTurnMs;
    for (let block = scanner.next(); block !== undefined; block = scanner.next()) {
      blocks += 1;
      take(block);
      if (performance.now() < endMs) continue;
      await turn();
      endMs = performance.now() + limits.diskReadTurnMs;
    }
  };
  try {
    for await (const piece of directory.read(name, start)) {
      scanner.feed(piece);
      await takeAll();
    }
  } catch (error) {
    code = codeOf(error);
  }
  scanner.feed();
  await takeAll();
  const { faults, isWhole, keys } = scanner;
  return { name, blocks, faults, isWhole, code, keys };
}

/**
 * The block of each file that was written last, by its own account: the dates of files change when
 * they are copied. A file whose end cannot be read has none.
 */
export async function lastBlocks(
  directory: Directory,
  files: readonly { readonly name: string; readonly bytes: number }[],
  opener: BlockOpener,
): Promise<ReadonlyMap<string, ScannedBlock>> {
  const blocks = new Map<string, ScannedBlock>();
  for (const { name, bytes } of files) {
    const start = Math.max(0, bytes - limits.diskReadBytes);
    const take = (block: ScannedBlock) => {
      if (block.wallMs >= (blocks.get(name)?.wallMs ?? 0)) blocks.set(name, block);
    };
    await readFile(directory, name, opener, take, start - (start % blockStep));
  }
  return blocks;
}

export function codeOf(error: unknown): string {
  const isSystems = error instanceof Error && "code" in error && typeof error.code === "string";
  if (!isSystems) throw error;
  return error.code as string;
}

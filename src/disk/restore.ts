import { setImmediate as turn } from "node:timers/promises";
import { codeOf } from "../base/error-code.ts";
import { blockStep } from "./block-head.ts";
import { BlockScanner, type ScanFaults, type ScannedBlock } from "./block-scanner.ts";
import type { BlockOpener } from "./block-seal.ts";
import type { Directory } from "./directory.ts";
import { inReadingOrder } from "./file-names.ts";
import { limits } from "./limits.ts";
import { type FileToRead, restoreOrder } from "./restore-order.ts";

export interface FileReport {
  readonly name: string;
  readonly blocks: number;
  readonly faults: Readonly<ScanFaults>;
  /** Whether the file is a snapshot of which no block is missing. */
  readonly isWhole: boolean;
  /** The system's error code, if the file could not be read to its end. */
  readonly code: string | undefined;
  /** The fingerprints of the keys that decrypted its blocks. */
  readonly keys: ReadonlySet<number>;
}

/**
 * Passes each readable block of these files to `take`, and yields regularly so that clients are
 * served. Snapshots are read before journals, although any order gives the same result.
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

/** Like `readFiles`, for a node that is starting; see `restoreOrder`. */
export async function restoreFiles(
  directory: Directory,
  names: readonly string[],
  opener: BlockOpener,
  take: (block: ScannedBlock, file: FileToRead) => void,
): Promise<FileReport[]> {
  const reports = new Map<string, FileReport>();
  for (const file of restoreOrder(names, (name) => reports.get(name)?.isWhole === true)) {
    const report = await readFile(directory, file.name, opener, (block) => take(block, file));
    // The first reading of a journal is the one that must have been complete.
    if (!reports.has(file.name)) reports.set(file.name, report);
  }
  return [...reports.values()];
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
    for await (const chunk of directory.read(name, start)) {
      scanner.feed(chunk);
      await takeAll();
    }
  } catch (error) {
    code = systemCodeOf(error);
  }
  scanner.feed();
  await takeAll();
  const { faults, isWhole, keys } = scanner;
  return { name, blocks, faults, isWhole, code, keys };
}

/**
 * Returns the newest block of each file, by the time in its header, since copying changes a file's
 * own timestamps. A file whose end is unreadable has no entry.
 */
export async function lastBlocks(
  directory: Directory,
  files: readonly { readonly name: string; readonly bytes: number }[],
  opener: BlockOpener,
): Promise<ReadonlyMap<string, ScannedBlock>> {
  const blocks = new Map<string, ScannedBlock>();
  for (const { name, bytes } of files) {
    const take = (block: ScannedBlock) => {
      if (block.wallMs >= (blocks.get(name)?.wallMs ?? 0)) blocks.set(name, block);
    };
    // Most blocks are small, and a start waits for this.
    for (const tailBytes of [2 * limits.diskBlockBytes, limits.diskReadBytes]) {
      const start = Math.max(0, bytes - tailBytes);
      await readFile(directory, name, opener, take, start - (start % blockStep));
      if (blocks.has(name)) break;
    }
  }
  return blocks;
}

/** Rethrows anything but a system error. */
export function systemCodeOf(error: unknown): string {
  const code = codeOf(error);
  if (code === undefined) throw error;
  return code;
}

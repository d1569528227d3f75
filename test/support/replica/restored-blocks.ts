import { BlockScanner, type ScannedBlock } from "../../../src/disk/block-scanner.ts";
import type { BlockOpener } from "../../../src/disk/block-seal.ts";
import { type FileToRead, restoreOrder } from "../../../src/disk/restore-order.ts";

export type RestoredBlock = ScannedBlock & { readonly file: FileToRead };

/** Yields the blocks of files in memory, as a starting sidecar reads those of its directory. */
export function* blocksToRestore(
  names: readonly string[],
  partsOf: (name: string) => readonly Uint8Array[],
  opener: BlockOpener,
): Generator<RestoredBlock> {
  const whole = new Set<string>();
  for (const file of restoreOrder(names, (name) => whole.has(name))) {
    const scanner = new BlockScanner(opener);
    for (const part of [...partsOf(file.name), undefined]) {
      scanner.feed(part);
      for (let block = scanner.next(); block; block = scanner.next()) yield { ...block, file };
    }
    if (scanner.isWhole) whole.add(file.name);
  }
}

import type { DiskFile } from "../core/lifecycle/restoration.ts";
import { leafCount } from "../core/store/digest/digest-trie.ts";
import { inReadingOrder, readFileName } from "./file-names.ts";
import { limits } from "./limits.ts";

export interface FileToRead extends DiskFile {
  readonly name: string;
}

/**
 * Yields the files of a directory in the order in which they were begun. The store then never holds
 * more than it did at that time. `isWhole` is asked about each snapshot after it was read.
 *
 * About half of a journal's deltas are in later snapshots, too. They are left out where that is
 * certain, and are read after all if the snapshot turns out to be damaged. Once a file has given a
 * session, every later one must be read for it: a snapshot lacks a deletion whose tombstone was dropped.
 */
export function* restoreOrder(
  names: readonly string[],
  isWhole: (snapshot: string) => boolean,
): Generator<FileToRead> {
  const files = inReadingOrder(names)
    .map((name) => ({ name, number: 0, range: undefined, ...readFileName(name) }))
    .sort((left, right) => left.number - right.number);
  const rangeOfSnapshot = new Map<number, number>();
  for (const { number, range } of files)
    if (range !== undefined) rangeOfSnapshot.set(number, range);
  const journals: { readonly name: string; readonly covered: ReadonlySet<number> }[] = [];
  let unread = Array.from({ length: limits.diskRanges }, (_, range) => range);
  for (const { name, kind, number, range } of files) {
    if (kind === "journal") {
      const later = coveredRanges(number, rangeOfSnapshot);
      unread = unread.filter((each) => later.has(each));
      const covered = new Set(unread);
      journals.push({ name, covered });
      yield {
        name,
        kind,
        ...(covered.size > 0 && { takes: (leaf) => !covered.has(rangeOf(leaf)) }),
      };
      continue;
    }
    unread = unread.filter((each) => range !== undefined && each !== range);
    yield { name, kind: "snapshot" };
    if (range === undefined || isWhole(name)) continue;
    for (const journal of journals.filter(({ covered }) => covered.has(range)))
      yield { name: journal.name, kind: "journal", takes: (leaf) => rangeOf(leaf) === range };
  }
}

/**
 * The ranges whose snapshots were written after this journal by the same process. A later process may
 * have been unable to read it. A start takes a number for its journal alone, which leaves a gap.
 */
function coveredRanges(journal: number, rangeOfSnapshot: ReadonlyMap<number, number>): Set<number> {
  const covered = new Set<number>();
  for (let number = journal + 1; rangeOfSnapshot.has(number); number++)
    covered.add(rangeOfSnapshot.get(number) as number);
  return covered;
}

function rangeOf(leaf: number): number {
  return Math.floor((leaf * limits.diskRanges) / leafCount);
}

import { limits } from "./limits.ts";

/**
 * Journals and snapshots share one sequence of numbers. A snapshot holds one range of the sessions,
 * and has the extension `.part` while it is being written.
 */
export type FileKind = "journal" | "snapshot" | "part";

export interface FileName {
  readonly number: number;
  readonly kind: FileKind;
  /** Undefined if the file may hold sessions of any range. */
  readonly range: number | undefined;
}

/** The folder in the directory for files that could undo logouts. */
export const asideName = "set-aside";

const pattern = /^(\d{10})(?:-(\d\d))?\.(journal|snapshot|part)$/;

export function journalName(number: number): string {
  return `${digits(number, 10)}.journal`;
}

export function snapshotName(number: number, range: number, kind: "snapshot" | "part"): string {
  return `${digits(number, 10)}-${digits(range, 2)}.${kind}`;
}

/** Returns undefined if the name is not that of a journal or a snapshot. */
export function readFileName(name: string): FileName | undefined {
  const [, number, range, kind] = pattern.exec(name) ?? [];
  if (number === undefined || kind === undefined) return undefined;
  return {
    number: Number(number),
    kind: kind as FileKind,
    range: range === undefined ? undefined : Number(range),
  };
}

/** Returns the snapshots and then the journals, each sorted by number. */
export function inReadingOrder(names: readonly string[]): string[] {
  const ofKind = (kind: FileKind) =>
    names.filter((name) => readFileName(name)?.kind === kind).sort();
  return [...ofKind("snapshot"), ...ofKind("journal")];
}

/** Returns the number of each range's newest snapshot, or 0 for a range without one. */
export function newestSnapshots(names: Iterable<string>): number[] {
  const newest = Array.from({ length: limits.diskRanges }, () => 0);
  for (const name of names) {
    const file = readFileName(name);
    if (file?.kind !== "snapshot") continue;
    const isIn = (range: number) => file.range === undefined || file.range === range;
    for (const [range, number] of newest.entries()) {
      if (isIn(range)) newest[range] = Math.max(number, file.number);
    }
  }
  return newest;
}

/** Returns the files that newer snapshots, numbered `soundFrom` or higher, make obsolete. */
export function replacedFiles(names: readonly string[], soundFrom = 0): string[] {
  const newest = newestSnapshots(names);
  const all = Math.min(...newest);
  const isReplaced = (name: string) => {
    const { number, range } = readFileName(name) ?? { number: all, range: undefined };
    const by = range === undefined ? all : (newest[range] ?? all);
    return number < by && by >= soundFrom;
  };
  return names.filter(isReplaced).sort();
}

/**
 * Whether data is missing: some ranges have a snapshot and others do not, and there is no journal
 * from before the first snapshot that would cover those.
 */
export function lacksRanges(names: readonly string[]): boolean {
  const newest = newestSnapshots(names);
  const isSome = newest.some((number) => number > 0) && newest.includes(0);
  const files = names.flatMap((name) => readFileName(name) ?? []);
  const ofRanges = files.filter(({ range }) => range !== undefined);
  const first = Math.min(...ofRanges.map(({ number }) => number));
  return isSome && !files.some(({ number, range }) => range === undefined && number < first);
}

function digits(value: number, count: number): string {
  return String(value).padStart(count, "0");
}

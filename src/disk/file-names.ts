import { limits } from "./limits.ts";

/**
 * The files of a directory: journals and snapshots, numbered together. A snapshot holds one range
 * of the sessions. It is a part as long as it is being written.
 */
export type FileKind = "journal" | "snapshot" | "part";

export interface FileName {
  readonly number: number;
  readonly kind: FileKind;
  /** Undefined: it may hold any session. */
  readonly range: number | undefined;
}

const pattern = /^(\d{10})(?:-(\d\d))?\.(journal|snapshot|part)$/;

export function journalName(number: number): string {
  return `${digits(number, 10)}.journal`;
}

export function snapshotName(number: number, range: number, kind: "snapshot" | "part"): string {
  return `${digits(number, 10)}-${digits(range, 2)}.${kind}`;
}

/** Undefined: it is no file of ours. */
export function readFileName(name: string): FileName | undefined {
  const [, number, range, kind] = pattern.exec(name) ?? [];
  if (number === undefined || kind === undefined) return undefined;
  return {
    number: Number(number),
    kind: kind as FileKind,
    range: range === undefined ? undefined : Number(range),
  };
}

/** Snapshots first, and then journals, each in the order of their numbers. */
export function inReadingOrder(names: readonly string[]): string[] {
  const ofKind = (kind: FileKind) =>
    names.filter((name) => readFileName(name)?.kind === kind).sort();
  return [...ofKind("snapshot"), ...ofKind("journal")];
}

/** The number of the newest snapshot of each range; 0: there is none. */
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

/**
 * The files whose place newer snapshots take, in the order of their numbers. Snapshots with a
 * number below `soundFrom` take the place of nothing.
 */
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
 * Whether some ranges have no snapshot, and no file tells what was in them: a journal from before
 * all snapshots.
 */
export function lacksRanges(names: readonly string[]): boolean {
  const newest = newestSnapshots(names);
  const isSome = newest.some((number) => number > 0) && newest.includes(0);
  const numbersOf = (isWanted: (range: number | undefined) => boolean) =>
    names.flatMap((name) => {
      const file = readFileName(name);
      return file !== undefined && isWanted(file.range) ? [file.number] : [];
    });
  const first = Math.min(...numbersOf((range) => range !== undefined));
  return isSome && !numbersOf((range) => range === undefined).some((number) => number < first);
}

/**
 * The names of these files but for those that a snapshot had replaced and that are old. Such a file
 * is left where it could not be read, and what it holds may have been destroyed since.
 */
export function withoutOutdated(
  files: readonly { readonly name: string }[],
  isOld: (name: string) => boolean,
): string[] {
  const names = files.map(({ name }) => name);
  const replaced = new Set(replacedFiles(names));
  return names.filter((name) => !replaced.has(name) || !isOld(name));
}

function digits(value: number, count: number): string {
  return String(value).padStart(count, "0");
}

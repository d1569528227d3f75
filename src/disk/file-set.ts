import { newestSnapshots, readFileName, replacedFiles } from "./file-names.ts";

interface KnownFile {
  bytes: number;
  /** The fingerprints of the keys that are needed to read the file. */
  readonly keys: Set<number>;
}

/** Tracks the names, sizes and keys of the directory's files in memory. */
export class FileSet {
  readonly #files = new Map<string, KnownFile>();
  /** Files that this node cannot read, and keeps because they may still be needed. */
  readonly #kept = new Set<string>();

  /** Replaces the whole set with these files. */
  reset(files: readonly { readonly name: string; readonly bytes: number }[]): void {
    this.#files.clear();
    this.#kept.clear();
    for (const { name, bytes } of files) this.grow(name, bytes);
  }

  /** Adds bytes to a file's size, and registers the file if it is new. */
  grow(name: string, bytes: number, key?: number): void {
    const file = this.#files.getOrInsertComputed(name, () => ({ bytes: 0, keys: new Set() }));
    file.bytes += bytes;
    if (key !== undefined) file.keys.add(key);
  }

  /** Protects a file from removal, and excludes it from all totals. */
  keep(name: string): void {
    this.#files.delete(name);
    this.#kept.add(name);
  }

  rename(name: string, to: string): void {
    const file = this.#files.get(name);
    if (file === undefined) return;
    this.#files.delete(name);
    this.#files.set(to, file);
  }

  remove(name: string): void {
    this.#files.delete(name);
  }

  /** Returns the files that newer snapshots make obsolete; see `replacedFiles`. */
  replaced(soundFrom = 0): string[] {
    return replacedFiles([...this.#files.keys()], soundFrom);
  }

  /** The range with the oldest snapshot, and that snapshot's number, which is 0 if it has none. */
  get oldest(): { readonly range: number; readonly number: number } {
    const newest = newestSnapshots(this.#files.keys());
    const number = Math.min(...newest);
    return { range: newest.indexOf(number), number };
  }

  get count(): number {
    return this.#files.size;
  }

  get lastNumber(): number {
    const names = [...this.#files.keys(), ...this.#kept];
    return Math.max(0, ...names.map((name) => readFileName(name)?.number ?? 0));
  }

  get bytes(): number {
    return this.#sum(() => true);
  }

  /** The total size of the finished snapshots. */
  get snapshotBytes(): number {
    return this.#sum((name) => readFileName(name)?.kind === "snapshot");
  }

  get journalBytes(): number {
    return this.#sum((name) => readFileName(name)?.kind === "journal");
  }

  /** The fingerprints of all keys that are needed to read the files. */
  get keys(): ReadonlySet<number> {
    return new Set([...this.#files.values()].flatMap(({ keys }) => [...keys]));
  }

  #sum(isCounted: (name: string) => boolean): number {
    let sum = 0;
    for (const [name, { bytes }] of this.#files) if (isCounted(name)) sum += bytes;
    return sum;
  }
}

import { mkdirSync, mkdtempSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { makeWithMode } from "../../files/permissions.ts";

export type Entry =
  | { readonly path: string; readonly content: Buffer; readonly isExecutable?: boolean }
  | { readonly path: string; readonly linkTo: string };

/** Writes the entries below `root`, with modes that do not depend on the umask. */
export function writeEntries(entries: readonly Entry[], root: string): void {
  for (const entry of entries) {
    const path = join(root, entry.path);
    makeWithMode(0o755, () => mkdirSync(dirname(path), { recursive: true }));
    if ("linkTo" in entry) symlinkSync(entry.linkTo, path);
    else {
      const mode = entry.isExecutable ? 0o755 : 0o644;
      makeWithMode(mode, () => writeFileSync(path, entry.content, { mode }));
    }
  }
}

/** Returns an archive in which each path begins with `prefix`. It leaves files in `directory`. */
export async function gzippedTarOf(
  entries: readonly Entry[],
  { directory, prefix, level }: { directory: string; prefix: string; level: number },
): Promise<Buffer> {
  // Loaded late, so that `checkNeeds` can say that the package is not installed.
  const { create } = await import("tar");
  const cwd = mkdtempSync(join(directory, "tar-"));
  writeEntries(entries, join(cwd, prefix));
  const names = prefix === "." ? readdirSync(cwd).map((name) => `./${name}`) : [prefix];
  // Otherwise a server's root would unpack files that belong to some other user.
  const ownedByRoot = { uid: 0, gid: 0, uname: "root", gname: "root" };
  const onWriteEntry = (entry: object) => Object.assign(entry, ownedByRoot);
  return buffer(create({ cwd, gzip: { level }, strict: true, onWriteEntry }, names));
}

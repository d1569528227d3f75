import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../../../", import.meta.url));

/** Returns the reason why the commit cannot be built here, or false if it can. */
export function withoutCommit(commit: string): string | false {
  const { status } = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: root });
  return status === 0 ? false : `git is missing, or its history lacks commit ${commit}`;
}

/** Builds a commit in an empty directory, with this checkout's packages. Returns its program. */
export function buildRelease(commit: string, directory: string): string {
  const archive = join(directory, "release.tar");
  // Its tests may need packages that this checkout no longer has.
  execFileSync("git", ["archive", "--output", archive, commit, ":!test/*.ts"], { cwd: root });
  execFileSync("tar", ["-xf", archive], { cwd: directory });
  // A checkout keeps the last release's number until the next one, and tests must tell them apart.
  const manifestPath = join(directory, "package.json");
  const manifest = JSON.parse(readFileSync(manifestPath, "utf8"));
  manifest.version += `+${commit}`;
  writeFileSync(manifestPath, JSON.stringify(manifest));
  symlinkSync(join(root, "node_modules"), join(directory, "node_modules"));
  execFileSync("npm", ["run", "build"], { cwd: directory });
  return join(directory, "bin/sessioncast.js");
}

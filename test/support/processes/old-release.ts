import { execFileSync, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type Client, connect } from "../../../src/client/connect.ts";
import { ownCheckout } from "../checkout.ts";
import { previousRelease, releases } from "../releases.ts";

/** Returns the reason why the commit cannot be built here, or false if it can. */
export function withoutCommit(commit: string): string | false {
  const { status } = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], {
    cwd: ownCheckout,
  });
  return status === 0 ? false : `git is missing, or its history lacks commit ${commit}`;
}

/**
 * Returns the directory of a commit that is built with this checkout's packages. The build stays
 * in `dist/releases` for other test files and later runs, so a test must not change it.
 */
export function buildRelease(commit: string): string {
  const directory = join(ownCheckout, "dist/releases", commit);
  if (existsSync(directory)) return directory;
  // Test files run in parallel, so the directory gets its name only when the build is complete.
  const draft = `${directory}.${randomUUID()}`;
  try {
    build(commit, draft);
    renameSync(draft, directory);
  } catch (error) {
    // The rename fails if another process has finished the same build first.
    if (!existsSync(directory)) throw error;
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return directory;
}

/** Returns the program `sessioncast` of a commit. */
export function releaseBin(commit: string): string {
  return join(buildRelease(commit), "bin/sessioncast.js");
}

/** Connects to a sidecar that runs `bin`. One from before the last release gets its own client. */
export async function connectTo(bin: string, socket: string, timeoutMs: number): Promise<Client> {
  const release = releases.find(({ commit }) =>
    bin.startsWith(join(ownCheckout, "dist/releases", commit)),
  );
  if (release === undefined || release === previousRelease) return connect({ socket, timeoutMs });
  const library = await import(join(buildRelease(release.commit), "dist/src/client/connect.js"));
  return library.connect({ socket, timeoutMs });
}

function build(commit: string, directory: string): void {
  mkdirSync(directory, { recursive: true });
  const archive = join(directory, "release.tar");
  // Its tests may need packages that this checkout no longer has.
  execFileSync("git", ["archive", "--output", archive, commit, ":!test/*.ts"], {
    cwd: ownCheckout,
  });
  execFileSync("tar", ["-xf", archive], { cwd: directory });
  rmSync(archive);
  // A checkout keeps the last release's number until the next one, and tests must tell them apart.
  editJson(join(directory, "package.json"), (manifest: { version: string }) => {
    manifest.version += `+${commit}`;
  });
  // The types of an old release need not fit today's compiler and packages, and no test needs them.
  editJson(join(directory, "tsconfig.json"), (config: { compilerOptions: object }) => {
    Object.assign(config.compilerOptions, { noCheck: true, declaration: false });
  });
  symlinkSync("../../../node_modules", join(directory, "node_modules"));
  execFileSync("npm", ["run", "build"], { cwd: directory });
}

function editJson<Content>(path: string, edit: (content: Content) => void): void {
  const content = JSON.parse(readFileSync(path, "utf8"));
  edit(content);
  writeFileSync(path, JSON.stringify(content));
}

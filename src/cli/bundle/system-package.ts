/** Describes the bundle to nFPM, which makes a .deb or an .rpm of it. */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { OperatorError } from "../../base/operator-error.ts";
import { packaged, programRoot, shippedUnits } from "../service/shipped-units.ts";
import type { NodeRuntime } from "./node-runtime.ts";
import type { Entry } from "./tar.ts";

export interface PackageOptions {
  readonly format: "deb" | "rpm";
  readonly version: string;
  readonly revision: string;
  readonly runtime: NodeRuntime;
  readonly isFast: boolean;
}

/** nFPM takes Go's names, which differ from Node's for these. */
const architectures: Readonly<Record<string, string>> = {
  x64: "amd64",
  arm: "arm7",
  ppc64: "ppc64le",
};

/** Writes the package into `out`, where it appears only when it is complete. Returns its path. */
export function writePackage(
  bundle: readonly Entry[],
  out: string,
  options: PackageOptions,
): string {
  const { platform } = options.runtime;
  if (platform !== "linux") {
    const fact = `a .${options.format} needs a Node for Linux, and this one is for ${platform}`;
    throw new OperatorError("E_BUNDLE", fact, "Make it on Linux, or in a container");
  }
  const stage = mkdtempSync(resolve(out, ".sessioncast-"));
  try {
    const contents = stageFiles(filesOf(bundle), stage);
    writeFileSync(join(stage, "nfpm.yaml"), JSON.stringify({ ...describe(options), contents }));
    mkdirSync(join(stage, "made"));
    runNfpm(["package", "--packager", options.format, "--target", "made"], stage);
    const [name = ""] = readdirSync(join(stage, "made"));
    renameSync(join(stage, "made", name), resolve(out, name));
    return resolve(out, name);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

function describe({ version, revision, runtime, isFast }: PackageOptions) {
  const script = (name: string) => join(programRoot, "src/cli/bundle", name);
  const atomic = (name: string) => (runtime.needsLibatomic ? [name] : []);
  return {
    name: "sessioncast",
    version,
    release: revision,
    arch: architectures[runtime.arch] ?? runtime.arch,
    section: "net",
    maintainer: "The sessioncast authors",
    license: "MIT",
    description: `Replicates web sessions between app servers\nIt includes Node ${runtime.version}.`,
    scripts: {
      postinstall: script("after-install.sh"),
      preremove: script("before-removal.sh"),
      postremove: script("after-removal.sh"),
    },
    deb: { compression: isFast ? "none" : "gzip" },
    rpm: { compression: isFast ? "gzip:1" : "gzip" },
    overrides: {
      deb: { depends: ["libc6", "libstdc++6", "passwd", ...atomic("libatomic1")] },
      rpm: { depends: ["bash", "glibc", "libstdc++", "shadow-utils", ...atomic("libatomic")] },
    },
  };
}

function filesOf(bundle: readonly Entry[]): Entry[] {
  const units = shippedUnits(packaged.command);
  return [
    ...bundle
      .filter(({ path }) => !units.some(({ name }) => name === path))
      .map((entry) => ({ ...entry, path: join(packaged.bundle, entry.path) })),
    ...units.map(({ name, text }) => ({
      path: join(packaged.units, name),
      content: Buffer.from(text),
    })),
    { path: packaged.command, linkTo: "../lib/sessioncast/bin/sessioncast" },
    { path: packaged.config, linkTo: "../lib/sessioncast/lib/sessioncast/config" },
  ];
}

/** rpm removes only the directories that a package lists, so those of the bundle get entries. */
function stageFiles(entries: readonly Entry[], stage: string): object[] {
  const directories = new Set<string>();
  const files = entries.map((entry, at) => {
    const dst = entry.path;
    for (let up = dirname(dst); up.startsWith(packaged.bundle); up = dirname(up)) {
      directories.add(up);
    }
    if ("linkTo" in entry) return { dst, src: entry.linkTo, type: "symlink" };
    writeFileSync(join(stage, String(at)), entry.content);
    return { dst, src: String(at), file_info: { mode: entry.isExecutable ? 0o755 : 0o644 } };
  });
  return [...[...directories].sort().map((dst) => ({ dst, type: "dir" })), ...files];
}

function runNfpm(words: readonly string[], cwd: string): void {
  const { error, status, stdout, stderr } = spawnSync("nfpm", words, { cwd, encoding: "utf8" });
  if (error !== undefined) {
    const remedy = "Install nFPM from https://nfpm.goreleaser.com, and put it on the PATH";
    throw new OperatorError("E_BUNDLE", `nfpm cannot be run (${error.message})`, remedy);
  }
  if (status === 0) return;
  const remedy = `Check that ${dirname(cwd)} has room, and that nFPM is up to date`;
  throw new OperatorError("E_BUNDLE", `nfpm failed: ${(stderr || stdout).trim()}`, remedy);
}

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { whyNodeIsTooOld } from "../../base/node-version.ts";
import { OperatorError } from "../../base/operator-error.ts";

export interface NodeRuntime {
  /** The real path of the binary, even if it was named through a link or a wrapper. */
  readonly path: string;
  readonly version: string;
  readonly platform: string;
  readonly arch: string;
  /** The options with which this Node was compiled. */
  readonly build: Readonly<Record<string, unknown>>;
  /** Official builds of Node load this library, which small images of Linux lack. */
  readonly needsLibatomic: boolean;
  /** Whether this is Debian's own Node, on which a .deb depends because it cannot include it. */
  readonly isOfSystem?: boolean;
}

const probe = `JSON.stringify({ path: process.execPath, version: process.versions.node,
  platform: process.platform, arch: process.arch, build: process.config.variables,
  needsLibatomic: process.report.getReport().sharedObjects.some((path) => /libatomic/.test(path)) })`;

const useOfficialBuild =
  "Unpack a build from nodejs.org and run npm run bundle -- --node DIRECTORY/bin/node";

/** These are relative to the parent of `bin`. nodejs.org's layout comes before those of system packages. */
const licensePaths = [
  "LICENSE",
  "share/doc/node/LICENSE",
  "share/doc/nodejs/LICENSE",
  "share/doc/nodejs/copyright",
  "share/licenses/nodejs/LICENSE",
];

/**
 * Describes a Node binary. Throws if a copy of it would not run sessioncast on another host. For a
 * .deb, the Node of Debian's package will do.
 */
export function runtimeFor(binary: string, isForDeb: boolean): NodeRuntime {
  const runtime = ask(binary);
  const tooOld = whyNodeIsTooOld(runtime.version);
  if (tooOld !== undefined) throw new OperatorError("E_BUNDLE", tooOld, useOfficialBuild);
  const libraries = sharedLibraries(runtime);
  if (libraries.length === 0) return runtime;
  const owner = () => spawnSync("dpkg-query", ["--search", runtime.path], { encoding: "utf8" });
  if (isForDeb && owner().stdout?.startsWith("nodejs:")) return { ...runtime, isOfSystem: true };
  const fact = `${runtime.path} needs shared libraries that a server may lack: ${libraries.join(", ")}`;
  throw new OperatorError("E_BUNDLE", fact, useOfficialBuild);
}

function ask(binary: string): NodeRuntime {
  const { stdout } = spawnSync(binary, ["--print", probe], { encoding: "utf8" });
  if (stdout?.startsWith('{"path":')) return JSON.parse(stdout) as NodeRuntime;
  const fact = `${binary} is not a Node binary that runs on this machine`;
  throw new OperatorError("E_BUNDLE", fact, useOfficialBuild);
}

function sharedLibraries({ build }: NodeRuntime): string[] {
  const libraries = Object.entries(build)
    .filter(([option, value]) => option.startsWith("node_shared") && String(value) === "true")
    .map(([option]) => option.slice("node_shared_".length) || "libnode");
  return String(build.icu_gyp_path).includes("icu-system") ? [...libraries, "icu"] : libraries;
}

/** Returns Node's licence, from `named` or from its installation. */
export function licenseOf(runtime: NodeRuntime, named: string | undefined): Buffer {
  const usual = licensePaths.map((path) => join(runtime.path, "..", "..", path));
  const candidates = named === undefined ? usual : [named];
  const license = candidates
    .filter((path) => existsSync(path))
    .map((path) => readFileSync(path))
    // A file such as /usr/local/LICENSE may belong to another program.
    .find((text) => text.includes("Node.js is licensed for use as follows"));
  if (license !== undefined) return license;
  throw new OperatorError(
    "E_BUNDLE",
    `Node's licence is not in ${candidates.join(" or ")}`,
    `Get the file LICENSE of Node ${runtime.version} and run npm run bundle -- --node-license FILE`,
  );
}

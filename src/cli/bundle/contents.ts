import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { OperatorError } from "../../base/operator-error.ts";
import { programRoot as checkout } from "../../files/program-files.ts";
import { packaged, shippedUnits } from "../service/shipped-units.ts";
import type { Entry } from "./tar.ts";

interface Manifest {
  readonly name: string;
  readonly version: string;
  readonly files?: readonly string[];
  readonly dependencies?: Readonly<Record<string, string>>;
}

const packageFolder = "lib/sessioncast";
/** npm publishes these although `files` does not list them. */
const alwaysPublished = ["package.json", "README.md", "README.zh-CN.md", "LICENSE"];
/** The sidecar loads these on demand, for Lua scripts and for a backing store. */
const optionalPeers = ["wasmoon", "ioredis"];

const read = (path: string) => readFileSync(join(checkout, path));

export function manifestOf(folder: string): Manifest {
  return JSON.parse(read(join(folder, "package.json")).toString()) as Manifest;
}

function bundledPackages(): string[] {
  const { dependencies = {} } = manifestOf(".");
  return installedPackages([...Object.keys(dependencies), ...optionalPeers]);
}

/** Throws unless the build tools are installed, and each package of the bundle with its licence. */
export function requirePackages(): void {
  for (const name of ["typescript", "esbuild", "tar"]) locate(name, ".");
  for (const folder of bundledPackages()) licenseOfPackage(folder);
}

/**
 * Returns all files of a bundle whose unit expects it at `prefix`. Without Node's licence, the
 * bundle only links to `node`.
 */
export function contentsOf(node: string, nodeLicense: Buffer | undefined, prefix: string): Entry[] {
  const { files = [] } = manifestOf(".");
  const packages = bundledPackages();
  const ofNode = nodeLicense
    ? [
        { path: "lib/node", content: readFileSync(node), isExecutable: true },
        { path: "licenses/node.txt", content: nodeLicense },
      ]
    : [{ path: "lib/node", linkTo: relative(join(packaged.bundle, "lib"), node) }];
  // The launcher is the bundle's only program, so none of these files is executable.
  const copied = [...alwaysPublished, ...files, ...packages].flatMap(filesIn);
  return [
    { path: "bin/sessioncast", content: read("src/cli/bundle/launcher.sh"), isExecutable: true },
    ...ofNode,
    ...copied.map((path) => ({ path: join(packageFolder, path), content: read(path) })),
    ...shippedUnits(join(prefix, "bin/sessioncast")).map(({ name, text }) => ({
      path: name,
      content: Buffer.from(text),
    })),
    { path: "manual", linkTo: `${packageFolder}/config/manual` },
    { path: "licenses/sessioncast.txt", content: read("LICENSE") },
    { path: "licenses/lua.txt", content: read("src/cli/bundle/lua-license.txt") },
    ...new Map(packages.map(licenseOfPackage).map((entry) => [entry.path, entry])).values(),
  ];
}

/**
 * Nested packages are skipped, because each one that is needed is listed by itself. So are hidden
 * files, which only configure tools.
 */
function filesIn(path: string): string[] {
  if (!statSync(join(checkout, path)).isDirectory()) return [path];
  return readdirSync(join(checkout, path))
    .filter((name) => name !== "node_modules" && !name.startsWith("."))
    .flatMap((name) => filesIn(join(path, name)));
}

/** Returns the folders of these packages and of all that they need, without optional addons. */
function installedPackages(names: readonly string[]): string[] {
  const folders = new Set(names.map((name) => locate(name, ".")));
  // The loop also visits the folders that it adds.
  for (const folder of folders) {
    const { dependencies = {} } = manifestOf(folder);
    for (const name of Object.keys(dependencies)) folders.add(locate(name, folder));
  }
  return [...folders];
}

function locate(name: string, from: string): string {
  const folder = join(from, "node_modules", name);
  if (existsSync(join(checkout, folder, "package.json"))) return folder;
  if (from !== ".") return locate(name, dirname(from));
  const fact = `the package ${name} is not installed`;
  throw new OperatorError("E_BUNDLE", fact, "Run npm ci --include=dev");
}

function licenseOfPackage(folder: string): Entry {
  const { name, version } = manifestOf(folder);
  const file = readdirSync(join(checkout, folder)).find((each) => /^licen[cs]e/i.test(each));
  if (file === undefined) {
    const remedy = "Install the locked versions with npm ci --include=dev";
    throw new OperatorError("E_BUNDLE", `${folder} has no licence file`, remedy);
  }
  const path = `licenses/${name.replace("/", "-")}-${version}.txt`;
  return { path, content: read(join(folder, file)) };
}

/** `npm run bundle`: writes one archive or package that runs on a server without Node, npm or a network. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { OperatorError } from "../../base/operator-error.ts";
import { programRoot } from "../../files/program-files.ts";
import { print, printError } from "../output/output.ts";
import { checkPlatform } from "../process/platform.ts";
import { contentsOf, manifestOf } from "./contents.ts";
import { writeDeb } from "./deb.ts";
import { checkNeeds } from "./needs.ts";
import { writeRpm } from "./rpm.ts";
import { filesOf, type PackageOptions } from "./system-package.ts";
import { type Entry, gzippedTarOf } from "./tar.ts";

const help = `usage: npm run bundle -- [options]

  --format FORMAT      tar, deb or rpm (default: tar); rpm needs rpmbuild
  --revision NUMBER    tells apart the packages of one release (default: 1)
  --node FILE          the Node binary to include (default: the one that runs this command)
  --node-license FILE  Node's LICENSE file (default: the one installed with that binary)
  --prefix DIRECTORY   where the systemd unit expects the bundle (default: /opt/sessioncast)
  --out DIRECTORY      where to write the archive (default: the checkout)
  --fast               compress faster, which makes the archive larger`;

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      format: { type: "string", default: "tar" },
      revision: { type: "string", default: "1" },
      node: { type: "string" },
      "node-license": { type: "string" },
      prefix: { type: "string" },
      out: { type: "string" },
      fast: { type: "boolean" },
      build: { type: "boolean" },
      help: { type: "boolean" },
    },
  });
  if (values.help) return print(help);
  checkPlatform();
  const { node = process.execPath, prefix = "/opt/sessioncast", out = "." } = values;
  // systemd gives spaces, quotes, "%" and "$" a meaning in commands.
  if (!/^\/[\w./+-]*$/.test(prefix)) {
    const remedy = "Use an absolute path of letters, digits and the characters _ . / + -";
    throw new OperatorError("E_BUNDLE", `the unit cannot use the prefix ${prefix}`, remedy);
  }
  const { format, revision } = values;
  if (format !== "tar" && format !== "deb" && format !== "rpm") {
    throw new OperatorError("E_BUNDLE", `--format ${format} is not known`, "Use tar, deb or rpm");
  }
  if (!/^\d[a-z\d.]*$/.test(revision)) {
    throw new OperatorError("E_BUNDLE", `--revision ${revision} is not valid`, "Use a number");
  }
  if (format !== "tar" && values.prefix !== undefined) {
    throw new OperatorError("E_BUNDLE", `a .${format} installs in /usr`, "Leave out --prefix");
  }
  if (format === "tar" && revision !== "1") {
    throw new OperatorError("E_BUNDLE", "an archive has no revision", "Leave out --revision");
  }
  const included = checkNeeds({ format, node, nodeLicense: values["node-license"], out });
  if (values.build) return buildAndRepeat();
  const { runtime } = included;
  const contents = contentsOf(runtime.path, included.license, prefix);
  const options = {
    version: manifestOf(".").version,
    revision,
    runtime,
    level: values.fast ? 1 : 6,
  };
  const write = { tar: writeArchive, deb: writeDeb, rpm: writeRpm }[format];
  // The file appears in `out` only when it is complete. `using` would not load on an older Node,
  // on which this program has to explain how to get a newer one.
  const stage = mkdtempSync(resolve(out, ".sessioncast-"));
  try {
    const name = await write(format === "tar" ? contents : filesOf(contents), stage, options);
    renameSync(join(stage, name), resolve(out, name));
    print(resolve(out, name));
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
  if (format === "tar" && runtime.needsLibatomic) {
    const remedy = "Install libatomic1 (Debian, Ubuntu) or libatomic (Red Hat) on each server";
    printError(`sessioncast: Node ${runtime.version} does not start without libatomic. ${remedy}`);
  }
}

/** `npm run bundle` adds --build. A new process goes on, because the build may change this program. */
function buildAndRepeat(): void {
  const built = spawnSync("npm", ["run", "build"], { cwd: programRoot, stdio: "inherit" });
  if (built.status !== 0) throw new Error("npm run build has failed");
  const words = process.argv.slice(1).filter((word) => word !== "--build");
  process.exitCode = spawnSync(process.execPath, words, { stdio: "inherit" }).status ?? 1;
}

async function writeArchive(
  contents: readonly Entry[],
  directory: string,
  { version, runtime, level }: PackageOptions,
): Promise<string> {
  const name = `sessioncast-${version}-${runtime.platform}-${runtime.arch}`;
  const archive = await gzippedTarOf(contents, { directory, prefix: name, level });
  writeFileSync(join(directory, `${name}.tar.gz`), archive);
  return `${name}.tar.gz`;
}

await main().catch((error: Error) => {
  printError(`sessioncast: no bundle was made: ${error.message}`);
  process.exitCode = 1;
});

/** `npm run bundle`: writes one archive or package that runs on a server without Node, npm or a network. */
import { createWriteStream, mkdirSync, renameSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { pipeline } from "node:stream/promises";
import { parseArgs } from "node:util";
import { createGzip } from "node:zlib";
import { OperatorError } from "../../base/operator-error.ts";
import { print, printError } from "../output/output.ts";
import { checkPlatform } from "../process/platform.ts";
import { contentsOf, manifestOf } from "./contents.ts";
import { licenseOf, portableRuntime } from "./node-runtime.ts";
import { writePackage } from "./system-package.ts";
import { type Entry, tarOf } from "./tar.ts";

const help = `usage: npm run bundle -- [options]

  --format FORMAT      tar, deb or rpm (default: tar); deb and rpm need nfpm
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
  const runtime = portableRuntime(node);
  const contents = contentsOf(runtime.path, licenseOf(runtime, values["node-license"]), prefix);
  const { version } = manifestOf(".");
  mkdirSync(out, { recursive: true });
  if (format !== "tar") {
    const isFast = values.fast === true;
    return print(writePackage(contents, out, { format, version, revision, runtime, isFast }));
  }
  const name = `sessioncast-${version}-${runtime.platform}-${runtime.arch}`;
  const entries = contents.map((entry) => ({ ...entry, path: join(name, entry.path) }));
  const archive = resolve(out, `${name}.tar.gz`);
  await write(archive, entries, values.fast ? 1 : 6);
  print(archive);
  if (runtime.needsLibatomic) {
    const remedy = "Install libatomic1 (Debian, Ubuntu) or libatomic (Red Hat) on each server";
    printError(`sessioncast: Node ${runtime.version} does not start without libatomic. ${remedy}`);
  }
}

/** The archive gets its name only when it is complete. */
async function write(archive: string, entries: readonly Entry[], level: number): Promise<void> {
  const partial = `${archive}.partial`;
  try {
    const gzip = createGzip({ level, chunkSize: 2 ** 20 });
    await pipeline(tarOf(entries), gzip, createWriteStream(partial));
    renameSync(partial, archive);
  } finally {
    rmSync(partial, { force: true });
  }
}

await main().catch((error: Error) => {
  printError(`sessioncast: no bundle was made: ${error.message}`);
  process.exitCode = 1;
});

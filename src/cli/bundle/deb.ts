/** Writes a .deb, which is an ar archive of two tar archives (deb(5)). So it needs no other program. */
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { programRoot } from "../../files/program-files.ts";
import { packaged } from "../service/shipped-units.ts";
import { librariesOf } from "./libraries.ts";
import { descriptionOf, type PackageOptions, scriptOf, summary } from "./system-package.ts";
import { type Entry, gzippedTarOf } from "./tar.ts";

/** Debian's names differ from Node's for these. */
const architectures: Readonly<Record<string, string>> = {
  x64: "amd64",
  ia32: "i386",
  arm: "armhf",
  ppc64: "ppc64el",
};

/** Writes the package into `directory`, which it also works in, and returns its name. */
export async function writeDeb(
  files: readonly Entry[],
  directory: string,
  options: PackageOptions,
): Promise<string> {
  const { version, revision, runtime, level } = options;
  const architecture = architectures[runtime.arch] ?? runtime.arch;
  // With a tilde, a prerelease sorts before its release.
  const full = `${version.replace("-", "~")}-${revision}`;
  const data = [...files, ...documents(full)];
  const plain = data.filter((entry) => "content" in entry);
  const fields = {
    Package: "sessioncast",
    Version: full,
    Architecture: architecture,
    Maintainer: maintainer(),
    "Installed-Size": plain.reduce((sum, { content }) => sum + Math.ceil(content.length / 1024), 0),
    Depends: [...dependencies(options), "passwd"].join(", "),
    Suggests: "systemd (>= 247)",
    Section: "net",
    Priority: "optional",
    Description: [summary, ...descriptionOf(runtime)].join("\n "),
  };
  const md5 = (content: Buffer) => hash("md5", content);
  const control = [
    textFile(
      "control",
      Object.entries(fields).map(([name, value]) => `${name}: ${value}`),
    ),
    textFile(
      "md5sums",
      plain.map(({ path, content }) => `${md5(content)}  ${path.slice(1)}`),
    ),
    { path: "postinst", content: Buffer.from(scriptOf("after-install")), isExecutable: true },
    { path: "prerm", content: Buffer.from(scriptOf("before-removal")), isExecutable: true },
    { path: "postrm", content: Buffer.from(scriptOf("after-removal")), isExecutable: true },
  ];
  const packed = (entries: readonly Entry[]) =>
    gzippedTarOf(entries, { directory, prefix: ".", level });
  const name = `sessioncast_${full}_${architecture}.deb`;
  const archive = [
    Buffer.from("!<arch>\n"),
    ...member("debian-binary", Buffer.from("2.0\n")),
    ...member("control.tar.gz", await packed(control)),
    ...member("data.tar.gz", await packed(data)),
  ];
  writeFileSync(join(directory, name), Buffer.concat(archive));
  return name;
}

function dependencies({ runtime }: PackageOptions): string[] {
  if (runtime.isOfSystem) return [`nodejs (>= ${runtime.version})`];
  return librariesOf(runtime).map(({ deb, version }) => (version ? `${deb} (>= ${version})` : deb));
}

/** Debian demands an address, and takes the builder's from these variables. `.invalid` means none. */
function maintainer(): string {
  const { DEBFULLNAME, DEBEMAIL = "" } = process.env;
  const [address = "none@maintainer.invalid"] = /[^\s<>]+@[^\s<>]+/.exec(DEBEMAIL) ?? [];
  return `${DEBFULLNAME?.replace(/\s+/g, " ").trim() || "The sessioncast authors"} <${address}>`;
}

function documents(version: string): Entry[] {
  const folder = "/usr/share/doc/sessioncast";
  const read = (name: string) => readFileSync(join(programRoot, name));
  const date = new Date(performance.timeOrigin).toUTCString().replace("GMT", "+0000");
  const entry = `sessioncast (${version}) unstable; urgency=medium\n\n  * See changelog.gz.\n\n -- ${maintainer()}  ${date}\n`;
  const others = `The licences of the included programs are in ${packaged.bundle}/licenses.`;
  return [
    textFile(`${folder}/copyright`, [String(read("LICENSE")), others]),
    { path: `${folder}/changelog.Debian.gz`, content: gzipSync(entry, { level: 9 }) },
    { path: `${folder}/changelog.gz`, content: gzipSync(read("CHANGELOG.md"), { level: 9 }) },
  ];
}

function textFile(path: string, lines: readonly string[]): Entry {
  return { path, content: Buffer.from(`${lines.join("\n")}\n`) };
}

/** A header has name, time, user, group, mode and size. The content is padded to an even length. */
function member(name: string, content: Buffer): Buffer[] {
  const time = Math.floor(performance.timeOrigin / 1_000);
  const header = `${name.padEnd(16)}${String(time).padEnd(12)}0     0     100644  ${String(content.length).padEnd(10)}\`\n`;
  return [Buffer.from(header), content, Buffer.from("\n".repeat(content.length % 2))];
}

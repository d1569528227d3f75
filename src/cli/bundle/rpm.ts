/** Describes the bundle to rpmbuild, which makes an .rpm of it. */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { OperatorError } from "../../base/operator-error.ts";
import { packaged } from "../service/shipped-units.ts";
import { librariesOf } from "./libraries.ts";
import { descriptionOf, type PackageOptions, scriptOf, summary } from "./system-package.ts";
import { type Entry, writeEntries } from "./tar.ts";

/** rpm's names differ from Node's for these. */
const architectures: Readonly<Record<string, string>> = {
  x64: "x86_64",
  ia32: "i686",
  arm: "armv7hl",
  arm64: "aarch64",
  ppc64: "ppc64le",
};

export function requireRpmbuild(): void {
  if (spawnSync("rpmbuild", ["--version"]).status === 0) return;
  const remedy = "Run apt install rpm, or dnf install rpm-build";
  throw new OperatorError("E_BUNDLE", "an .rpm needs the program rpmbuild", remedy);
}

/** Writes the package into `directory`, which it also works in, and returns its name. */
export function writeRpm(
  files: readonly Entry[],
  directory: string,
  options: PackageOptions,
): string {
  const { revision, runtime, level } = options;
  // With a tilde, a prerelease sorts before its release.
  const version = options.version.replace("-", "~");
  const architecture = architectures[runtime.arch] ?? runtime.arch;
  const name = `sessioncast-${version}-${revision}.${architecture}.rpm`;
  writeEntries(files, join(directory, "files"));
  writeFileSync(join(directory, "spec"), specOf(files, { ...options, version }));
  const macros = {
    _topdir: directory,
    _rpmdir: directory,
    _rpmfilename: name,
    _binary_payload: `w${level}.gzdio`,
    // The files go into the package as they are: nothing is stripped, compiled or linked.
    __os_install_post: "%{nil}",
    debug_package: "%{nil}",
    _build_id_links: "none",
  };
  const defined = Object.entries(macros).flatMap((macro) => ["--define", macro.join(" ")]);
  const words = ["-bb", "--quiet", "--target", architecture, ...defined, "spec"];
  const { status, stderr } = spawnSync("rpmbuild", words, { cwd: directory, encoding: "utf8" });
  if (status === 0) return name;
  const remedy = `Check that ${dirname(directory)} has room, and a path without spaces`;
  throw new OperatorError("E_BUNDLE", `rpmbuild failed: ${stderr.trim()}`, remedy);
}

function specOf(files: readonly Entry[], { version, revision, runtime }: PackageOptions): string {
  const libraries = librariesOf(runtime).map(({ rpm, version }) =>
    version ? `${rpm} >= ${version}` : rpm,
  );
  const outside = files.map(({ path }) => path).filter((path) => !path.startsWith(packaged.bundle));
  const script = (name: Parameters<typeof scriptOf>[0]) => scriptOf(name).replaceAll("%", "%%");
  return `Name: sessioncast
Version: ${version}
Release: ${revision}
Summary: ${summary}
License: MIT
AutoReqProv: no
Requires: ${["bash", "coreutils", "shadow-utils", ...libraries].join(", ")}
%description
${descriptionOf(runtime).join("\n")}
%install
mkdir -p "%{buildroot}"
mv "%{_topdir}/files/usr" "%{buildroot}"
%post
${script("after-install")}
%preun
${script("before-removal")}
%postun
${script("after-removal")}
%files
%defattr(-,root,root,-)
${[packaged.bundle, ...outside].join("\n")}
`;
}

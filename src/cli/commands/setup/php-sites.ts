/** Finds the PHP sites of a Debian or Ubuntu server: the pools of php-fpm, and the sites of Apache's module. */
import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { Glob } from "../../../local/redis/key-facts.ts";

export interface PhpSite {
  readonly kind: "fpm" | "apache2";
  readonly name: string;
  readonly version: string;
  /** The directory with its php.ini and conf.d. */
  readonly directory: string;
  /** The file that defines the site. */
  readonly file: string;
  /** Apache's sites have no user of their own. */
  readonly user: string | undefined;
  /** What the operator has set in php.ini and for the site. */
  readonly settings: ReadonlyMap<string, string>;
  /** The names that are set with `php_admin_value`, which a `php_value` does not override. */
  readonly fixed: ReadonlySet<string>;
  /** The values of `open_basedir` that the web server sets for some requests, perhaps of this site. */
  readonly passedBasedirs?: readonly string[];
  /** Whether Apache sets an `auto_prepend_file`, which may concern only one host or directory. */
  readonly hasScopedPrepend?: boolean;
}

const iniLines =
  /^[ \t]*([\w.[\]]+)[ \t]*=[ \t]*["']?((?<=")[^"\r\n]*|(?<=')[^'\r\n]*|[^"';\r\n]*)/gm;
const passedLines = /^[^#\n]*open_basedir[ \t]*=[ \t]*([^"';\s\\]*)/gm;
const includeLines = /^[ \t]*include(?:optional)?[ \t=]+["']?([^"';\s]+).*/gim;
const apacheLines = /^[ \t]*(php_\w+[ \t]+[\w.]+)[ \t]+["']?((?<=")[^"\r\n]*|[^"'\r\n]*)/gm;

export function phpSites(root = "/"): PhpSite[] {
  return pathsIn(join(root, "etc/php")).flatMap((home) => {
    const version = basename(home);
    const hasFpm = existsSync(join(root, `usr/sbin/php-fpm${version}`));
    const hasModule = existsSync(join(root, `etc/apache2/mods-enabled/php${version}.load`));
    return [...(hasFpm ? poolsOf(root, home) : []), ...(hasModule ? hostsOf(root, home) : [])];
  });
}

function poolsOf(root: string, home: string): PhpSite[] {
  const passedBasedirs = ["", "conf.d", "sites-enabled", "snippets"]
    .flatMap((folder) => pathsIn(join(root, "etc/nginx", folder)))
    .flatMap((path) => Array.from(textOf(path).matchAll(passedLines), ([, list = ""]) => list));
  return pathsIn(join(home, "fpm/pool.d"), ".conf").flatMap((file) =>
    withIncludes(file, "/usr")
      .split(/^(?=[ \t]*\[)/m)
      .flatMap((section) => {
        const name = /^\s*\[([^\]]+)\]/.exec(section)?.[1];
        // In a pool, the first of two values for PHP counts.
        const lines = new Map(pairsIn(section, iniLines).reverse());
        // A pool in a chroot cannot reach the socket.
        if (name === undefined || !lines.has("listen") || lines.get("chroot")) return [];
        for (const [key, value] of lines) lines.set(key, value.replaceAll("$pool", name));
        return { ...siteOf({ kind: "fpm", name, file }, home, lines), passedBasedirs };
      }),
  );
}

function hostsOf(root: string, home: string): PhpSite[] {
  const base = join(root, "etc/apache2");
  const shared = [join(base, "apache2.conf"), ...pathsIn(join(base, "conf-enabled"), ".conf")].map(
    textOf,
  );
  return pathsIn(join(base, "sites-enabled"), ".conf").flatMap((file) => {
    if (!/^\s*<VirtualHost/im.test(textOf(file))) return [];
    const lines = pairsIn([...shared, withIncludes(file, base)].join("\n"), apacheLines);
    const valuesOf = (name: string) =>
      lines.flatMap(([key, value]) => (key.endsWith(name) ? value : []));
    return {
      ...siteOf({ kind: "apache2", name: basename(file, ".conf"), file }, home, new Map(lines)),
      passedBasedirs: valuesOf("open_basedir"),
      hasScopedPrepend: valuesOf("auto_prepend_file").length > 0,
    };
  });
}

/** Returns a file's text with that of the operator's files which it includes. */
function withIncludes(file: string, base: string, outer: readonly string[] = []): string {
  if (outer.includes(file) || basename(file).startsWith("sessioncast-")) return "";
  return textOf(file).replace(includeLines, (_, pattern: string) => {
    const glob = new Glob(basename(pattern));
    const paths = pathsIn(dirname(resolve(base, pattern))).filter((path) =>
      glob.matches(basename(path)),
    );
    return paths.map((path) => withIncludes(path, base, [...outer, file])).join("\n");
  });
}

function siteOf(
  site: Pick<PhpSite, "kind" | "name" | "file">,
  home: string,
  lines: ReadonlyMap<string, string>,
): PhpSite {
  const directory = join(home, site.kind);
  const added = pathsIn(join(directory, "conf.d"), ".ini").filter(
    (path) => !basename(path).includes("-sessioncast"),
  );
  const ini = [join(directory, "php.ini"), ...added].map(textOf).join("\n");
  const settings = new Map(pairsIn(ini, iniLines));
  const fixed = new Set<string>();
  for (const [key, value] of lines) {
    const [, admin, name] = /^php_(admin_)?\w+\W+([\w.]+)/.exec(key) ?? [];
    if (name === undefined || fixed.has(name)) continue;
    settings.set(name, value);
    if (admin) fixed.add(name);
  }
  return { ...site, version: basename(home), directory, user: lines.get("user"), settings, fixed };
}

export function pairsIn(text: string, lines = iniLines): [name: string, value: string][] {
  return Array.from(text.matchAll(lines), ([, name = "", value = ""]) => [
    name,
    value.trim().replace(/^(?:none|off)$/i, ""),
  ]);
}

function pathsIn(directory: string, end = ""): string[] {
  const names = existsSync(directory) ? readdirSync(directory).sort() : [];
  return names.filter((name) => name.endsWith(end)).map((name) => join(directory, name));
}

export function textOf(path: string): string {
  return statSync(path, { throwIfNoEntry: false })?.isFile() ? readFileSync(path, "utf8") : "";
}

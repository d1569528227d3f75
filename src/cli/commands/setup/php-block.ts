/** The commands that make the PHP of Debian or Ubuntu use the sidecar. `setup` only prints them. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { shellWord } from "../../../base/shell-word.ts";

/** One version of PHP in one kind of server. */
export interface Php {
  readonly version: string;
  /** The directory with its php.ini and conf.d. */
  readonly directory: string;
  readonly unit: string;
  /** The `auto_prepend_file` that the operator has set, or "". */
  readonly prepended: string;
}

const linkName = "90-sessioncast.ini";
/** PHP reads this one last, so that no `auto_prepend_file` turns the script off unnoticed. */
const localName = "zzz-sessioncast-paths.ini";
/** Release 0.5.0 had the script copied here. */
const copiedScript = "/etc/php/php-prepend.php";

export function installedPhp(): Php[] {
  const versions = namesIn("/etc/php").filter((name) => /^\d+\.\d+$/.test(name));
  return versions.flatMap((version) => {
    const servers = [
      ["fpm", `/usr/sbin/php-fpm${version}`, `php${version}-fpm`],
      ["apache2", `/etc/apache2/mods-enabled/php${version}.load`, "apache2"],
    ] as const;
    return servers
      .filter(([, sign]) => existsSync(sign))
      .map(([kind, , unit]) => {
        const directory = join("/etc/php", version, kind);
        return { version, directory, unit, prepended: prependedIn(directory) };
      });
  });
}

function namesIn(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory).sort() : [];
}

function prependedIn(directory: string): string {
  const added = namesIn(join(directory, "conf.d"))
    .filter((name) => name.endsWith(".ini") && name !== linkName && name !== localName)
    .map((name) => join(directory, "conf.d", name));
  const files = [join(directory, "php.ini"), ...added].filter((path) => existsSync(path));
  const text = files.map((path) => readFileSync(path, "utf8")).join("\n");
  const lines = text.matchAll(/^[ \t]*auto_prepend_file[ \t]*=[ \t]*["']?([^"';\r\n]*)/gm);
  const path = [...lines].at(-1)?.[1]?.trim() ?? "";
  return /^(?:none|off)$/i.test(path) || path === copiedScript ? "" : path;
}

/** The settings and the script are linked and not copied, so that an upgrade updates them. */
export function phpCommands(all: readonly Php[], config: string, socket: string): string[] {
  const modules = new Set(all.map(({ version }) => `php${version}-redis`));
  const units = new Set(all.map(({ unit }) => unit));
  return [
    `apt-get install -y php-redis ${[...modules].join(" ")}`,
    ...all.flatMap((php) => [
      ...settingCommands(php, config, socket),
      ...orderCommands(php, config),
    ]),
    "systemctl daemon-reload",
    `systemctl restart ${[...units].join(" ")}`,
  ];
}

function settingCommands({ directory, prepended }: Php, config: string, socket: string): string[] {
  const shipped = join(config, "examples/php/php.ini");
  const ours = join(config, "php-prepend.php");
  // PHP takes only one such file, and the operator's must keep running.
  const both = join(directory, "sessioncast-prepend.php");
  const hasOwn = prepended !== "" && prepended !== ours;
  const requires = ["<?php", `require "${ours}";`, 'require get_cfg_var("sessioncast.next_file");'];
  const [savePath = ""] = /^session\.save_path.*/m.exec(readFileSync(shipped, "utf8")) ?? [];
  const ownPath = savePath.replace("/run/sessioncast/redis.sock", () => socket);
  // The script is always named, because the settings of release 0.5.0 expect a copy of it.
  const paths = [`auto_prepend_file = ${hasOwn ? both : ours}`];
  if (hasOwn) paths.push(`sessioncast.next_file = "${prepended}"`);
  if (ownPath !== savePath) paths.push(ownPath);
  return [
    ...(hasOwn ? [writeCommand(requires, both)] : []),
    `ln -sf ${shellWord(shipped)} ${directory}/conf.d/${linkName}`,
    writeCommand(paths, `${directory}/conf.d/${localName}`),
  ];
}

/** The workers must be able to read the file, whatever the operator's umask. */
function writeCommand(lines: readonly string[], path: string): string {
  return `(umask 022; printf '%s\\n' ${lines.map(shellWord).join(" ")} > ${path})`;
}

/** In a reboot, PHP must finish its requests and release their locks before the sidecar stops. */
function orderCommands({ unit }: Php, config: string): string[] {
  const dropIns = `/etc/systemd/system/${unit}.service.d`;
  const path = `${dropIns}/sessioncast.conf`;
  if (unit === "apache2")
    return [`install -d ${dropIns}`, writeCommand(["[Unit]", "After=sessioncast.service"], path)];
  // This one is copied, because a link would lead nowhere after a rollback to release 0.5.0.
  return [`install -D -m 644 ${shellWord(join(config, "php-fpm-order.conf"))} ${path}`];
}

/** The commands that make one PHP site use the sidecar. `setup` only prints them. */
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { shellWord } from "../../../base/shell-word.ts";
import { type PhpSite, pairsIn, textOf } from "./php-sites.ts";

/** The settings are copied, because a link would lead nowhere after a rollback. */
export function phpBlock(site: PhpSite, config: string, socket: string) {
  const { kind, version, directory } = site;
  const unit = kind === "fpm" ? `php${version}-fpm` : kind;
  const stem = join(directory, `sessioncast-${site.name.replace(/[^\w.-]/g, "_")}`);
  const shipped = readFileSync(join(config, "php-sessions.ini"), "utf8");
  const earlier = textOf(`${stem}.conf`);
  const forAll = textOf(join(directory, "conf.d/90-sessioncast.ini"));
  const [kept = [], ...others] = keyOptionsOf(site, earlier, forAll);
  const address = `${socket}?${[...kept, ""].join("&")}`;
  const getsLock = needsOurLock(site, earlier || forAll);
  const settings = pairsIn(shipped.replace("/run/sessioncast/redis.sock?", () => address)).filter(
    ([name]) => getsLock || !name.startsWith("redis.session.lock"),
  );
  const commands = [`apt-get install -y php-redis php${version}-redis`];
  const remarks: string[] = [];
  if (!getsLock) remarks.push("This site has used Redis, so its lock settings stay as they are.");
  if (others.some((options) => namesOf(options) !== namesOf(kept))) {
    remarks.push(
      "The servers in this site's session.save_path differ in their prefix or database. " +
        "The block keeps those of the first, so users of the others must log in again.",
    );
  }

  const ours = join(config, "php-prepend.php");
  const own = site.settings.get("auto_prepend_file") ?? "";
  // PHP takes only one such file, and the operator's must keep running.
  const hasOwn = own !== "" && basename(own) !== basename(ours);
  const script = hasOwn ? `${stem}.php` : ours;
  const unreadable = [...new Set([ours, script])].filter((path) => !mayRead(site, path));
  if (site.hasScopedPrepend) {
    remarks.push(`Failover is lost until each auto_prepend_file of this site requires ${ours}.`);
  } else if (unreadable.length > 0) {
    remarks.push(
      "Failover is lost: open_basedir forbids our script, so this site answers 500 while its sidecar is away. " +
        `To get it, add ${unreadable.join(":")} to open_basedir, and repeat this command.`,
    );
  } else {
    settings.push(["auto_prepend_file", script]);
    if (hasOwn)
      commands.push(writeCommand(["<?php", `require '${ours}';`, `require '${own}';`], script));
  }

  if (forAll !== "") {
    remarks.push(
      `${directory}/conf.d/*-sessioncast*.ini still give all sites the sidecar and session.use_strict_mode. ` +
        "Remove them once each site that needs the sidecar has its block, and strict mode if it wants that.",
    );
  }
  commands.push(
    ...includeCommands(site, settings, `${stem}.conf`),
    ...orderCommands(unit, config),
    "systemctl daemon-reload",
    `systemctl restart ${unit}`,
  );
  return { remarks, commands };
}

/**
 * Returns the options that say where the keys are, for each server in the site's save path. Another
 * database or prefix would log the site's users out.
 */
function keyOptionsOf({ settings }: PhpSite, earlier: string, forAll: string): string[][] {
  const ours = /^\s*php_\w+\W+session\.save_path[\]\s=]+(["']?)(\S*?)(?:,|\1(?!\S))/m.exec(
    earlier,
  )?.[2];
  const path = ours ?? settings.get("session.save_path") ?? "";
  // Of two values, PHP takes the last.
  const last = (name: string, query: string) =>
    query.split("&").findLast((option) => option.startsWith(`${name}=`));
  if (!earlier && !forAll && /^rediscluster$/i.test(settings.get("session.save_handler") ?? "")) {
    // This handler's path is one query, and may have the characters that end a server for `redis`.
    const prefix = last("prefix", path) ?? "prefix=PHPREDIS_CLUSTER_SESSION:";
    return [[prefix.replace(/[\s,]/g, encodeURIComponent)]];
  }
  return (path.match(/[^\s,]+/g) ?? []).map((server) =>
    ["database", "prefix"].flatMap((name) => last(name, server.replace("?", "&")) ?? []),
  );
}

function namesOf(options: readonly string[]): string {
  const query = new URLSearchParams(options.join("&"));
  return `${query.get("database") ?? 0} ${query.get("prefix") ?? "PHPREDIS_SESSION:"}`;
}

/**
 * A site keeps the locking that it had. Files are locked. Redis is not by default, and a page that
 * keeps its session open, such as an event stream, would hold up its user under a new lock.
 */
function needsOurLock({ settings }: PhpSite, earlierBlock: string): boolean {
  if (earlierBlock !== "") return earlierBlock.includes("redis.session.locking_enabled");
  return !/^redis(?:cluster)?$/i.test(settings.get("session.save_handler") ?? "");
}

function mayRead({ settings, passedBasedirs = [] }: PhpSite, path: string): boolean {
  const covers = (root: string) => root !== "" && `${path}/`.startsWith(join(root, "/"));
  return [settings.get("open_basedir"), ...passedBasedirs].every(
    (list) => !list || list.split(":").some(covers),
  );
}

/** The first value counts in a pool, and the last in a virtual host. Both run without the included file. */
function includeCommands(
  { kind, name, file, fixed, version }: PhpSite,
  settings: readonly [string, string][],
  path: string,
): string[] {
  const lines = settings.map(([key, value]) => {
    const directive = fixed.has(key) ? "php_admin_value" : "php_value";
    return kind === "fpm" ? `${directive}[${key}] = "${value}"` : `${directive} ${key} "${value}"`;
  });
  const module = version.startsWith("7") ? "php7_module" : "php_module";
  const edit =
    kind === "fpm"
      ? `/^\\s*\\[${name.replace(/[.*/[\\]/g, "\\$&")}\\]/a include = ${path}`
      : `/^\\s*<\\/VirtualHost/Ii IncludeOptional ${path}`;
  return [
    writeCommand(kind === "fpm" ? lines : [`<IfModule ${module}>`, ...lines, "</IfModule>"], path),
    `sed -i --follow-symlinks -e '\\,${path},d' -e ${shellWord(edit)} ${shellWord(file)}`,
  ];
}

/** The workers must be able to read the file, whatever the operator's umask. */
function writeCommand(lines: readonly string[], path: string): string {
  return `(umask 022; printf '%s\\n' ${lines.map(shellWord).join(" ")} > ${path})`;
}

/** In a reboot, PHP must finish its requests and release their locks before the sidecar stops. */
function orderCommands(unit: string, config: string): string[] {
  const dropIns = `/etc/systemd/system/${unit}.service.d`;
  const path = `${dropIns}/sessioncast.conf`;
  if (unit === "apache2")
    return [`install -d ${dropIns}`, writeCommand(["[Unit]", "After=sessioncast.service"], path)];
  return [`install -D -m 644 ${shellWord(join(config, "php-fpm-order.conf"))} ${path}`];
}

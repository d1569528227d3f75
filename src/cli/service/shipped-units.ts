/** The systemd units in config/, which the bundle, the packages and `setup` all install. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { programRoot } from "../../files/program-files.ts";

/** Where the .deb and the .rpm put things. */
export const packaged = {
  bundle: "/usr/lib/sessioncast",
  command: "/usr/bin/sessioncast",
  config: "/usr/share/sessioncast",
  units: "/usr/lib/systemd/system",
} as const;

export const isPackaged = programRoot === join(packaged.bundle, "lib/sessioncast");

/** Returns the units with `command` in place of the bare name, which could find another copy. */
export function shippedUnits(command: string): { name: string; text: string }[] {
  const folder = join(programRoot, "config");
  return readdirSync(folder)
    .filter((name) => /^sessioncast.*\.(?:service|socket|path)$/.test(name))
    .map((name) => {
      const text = readFileSync(join(folder, name), "utf8");
      return {
        name,
        text: text.replace(/^(Exec\w+=[-+]*)sessioncast\b/gm, (_, start) => start + command),
      };
    });
}

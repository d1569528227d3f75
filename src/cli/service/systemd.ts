/** Asks systemd about a unit, so that drop-ins and specifiers count as they will at a start. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";

/** Returns the values of a property. Some, such as `Listen`, have several. */
export type Unit = (property: string) => string[];

export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** If systemd does not answer, no property has a value. */
export function askUnit(name: string): Unit {
  const { stdout } = spawnSync("systemctl", ["show", name], { encoding: "utf8" });
  return (property) => valuesIn(stdout ?? "", property);
}

/** Returns the values of the lines `name=value` in a unit file, or in what systemctl shows. */
export function valuesIn(text: string, name: string): string[] {
  const lines = text.matchAll(new RegExp(`^[ \\t]*${name}[ \\t]*=(.+)$`, "gm"));
  return [...lines].map(([, value = ""]) => value.trim());
}

/** Splits a list, in which systemctl quotes the words that have special characters. */
export function wordsOf(unit: Unit, property: string): string[] {
  const list = unit(property).join(" ");
  return [...list.matchAll(/"((?:\\.|[^"\\])*)"|\S+/g)].map(
    ([word, quoted]) => quoted?.replace(/\\(.)/g, "$1") ?? word,
  );
}

export function listenersOf(socket: Unit): string[] {
  return socket("Listen").map((each) => each.replace(/ \(\w+\)$/, ""));
}

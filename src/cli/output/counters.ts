import { isObject } from "../../base/shapes.ts";
import { printable } from "../../base/shown-text.ts";
import { formatBytes } from "../../base/size.ts";
import { formatDuration } from "./format.ts";
import { formatPairs } from "./table.ts";

type Fields = Readonly<Record<string, unknown>>;

/**
 * Prints single values first, then one sorted block for each group and each record of a list. It
 * knows no counter by name, so it cannot fall behind the sidecar.
 */
export function formatCounters(counters: Fields): string {
  const blocks: string[] = [];
  const pairs = pairsOf(counters);
  if (pairs.length > 0) blocks.push(formatPairs(pairs));
  for (const [name, value] of sortedEntries(counters)) {
    if (isObject(value)) blocks.push(formatGroup(name, value));
  }
  for (const [name, value] of sortedEntries(counters)) {
    if (!isRecordList(value)) continue;
    for (const record of value) blocks.push(formatGroup(`${name} ${record.node}`, record));
  }
  return blocks.filter((block) => block !== "").join("\n\n");
}

function formatGroup(name: string, group: Fields): string {
  const pairs = pairsOf(group, name);
  return pairs.length === 0 ? "" : `${printable(name)}:\n${formatPairs(pairs, "  ")}`;
}

/** `group` is the name of the enclosing group. Nested groups are flattened to names such as `naks.sent`. */
function pairsOf(counters: Fields, group?: string): (readonly [string, string])[] {
  const pairs: (readonly [string, string])[] = [];
  for (const [name, value] of sortedEntries(counters)) {
    if (isObject(value)) {
      if (group === undefined) continue;
      for (const [inner, text] of pairsOf(value, name))
        pairs.push([`${printable(name)}.${inner}`, text]);
    } else if (!isRecordList(value)) {
      pairs.push([printable(name), formatValue(name, group, value)]);
    }
  }
  return pairs;
}

const shownBootCharacters = 8;

/** The unit is taken from the counter's name, or from its group's name. */
function formatValue(name: string, group: string | undefined, value: unknown): string {
  if (typeof value === "number") {
    if (/Ms$/.test(name) || /Ms$/.test(group ?? "")) return formatDuration(value);
    if (/bytes/i.test(name)) return formatBytes(value);
    return Number.isInteger(value) ? String(value) : value.toFixed(2);
  }
  if (typeof value === "bigint" || typeof value === "boolean") return String(value);
  if (value === undefined || value === null) return "-";
  if (typeof value !== "string") return printable(JSON.stringify(value));
  return printable(name === "boot" ? value.slice(0, shownBootCharacters) : value);
}

function sortedEntries(counters: Fields): [string, unknown][] {
  return Object.entries(counters).sort(([left], [right]) => (left < right ? -1 : 1));
}

function isRecordList(value: unknown): value is readonly Fields[] {
  return Array.isArray(value) && value.length > 0 && value.every(isObject);
}

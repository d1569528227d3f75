import { printable } from "../../base/shown-text.ts";
import { formatSize } from "../../base/size.ts";
import { formatDuration } from "./format.ts";

/** Shows the value as a file would have it, and adds a readable form to large durations and sizes. */
export function formatSetting(key: string, value: unknown): string {
  const text = String(value);
  if (typeof value !== "number" || value < 1_000) return text === "" ? '""' : printable(text);
  if (/Ms$/.test(key)) return `${text} (${formatDuration(value)})`;
  return /bytes/i.test(key) ? `${text} (${formatSize(value)})` : text;
}

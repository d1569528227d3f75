import { basename } from "node:path/posix";
import { type Ban, type SourceRule, violationsOf } from "./rule.ts";
import { scanSource } from "./source-text.ts";

/** Names that say where something was put instead of what it is. */
const emptyNames = ["utils", "util", "helpers", "helper", "common", "types", "misc", "index"];

function isScript(path: string): boolean {
  return /\.[cm]?[jt]s$/.test(path);
}

export const filesAreNamedAfterTheirContent: SourceRule = (path) => {
  if (!isScript(path)) return [];
  const stem = basename(path).replace(/(?:(?:\.slow)?\.test|\.d)?\.[cm]?[jt]s$/, "");
  const isEmpty = stem.split("-").some((word) => emptyNames.includes(word));
  return isEmpty ? [{ path, line: 1, fact: `"${stem}" says nothing about the content` }] : [];
};

/**
 * A file that only passes on the exports of others hides which folder is really imported. Biome's
 * rule does not fit: it overlooks types, and also bans the public entry points.
 */
export const noBarrels: SourceRule = (path, text) => {
  if (!isScript(path)) return [];
  const { code } = scanSource(text);
  const passedOn = /\bexport\s+(?:type\s+)?(?:\*|\{[^}]*\w[^}]*\})/;
  const rest = code
    .replace(/\bexport\s+(?:type\s+)?\{[^}]*\}(?:\s*from\s*["'][^"']*["'])?/g, "")
    .replace(/\bexport\s+(?:type\s+)?\*(?:\s*as\s+\w+)?\s*from\s*["'][^"']*["']/g, "")
    .replace(/\bimport\b[^;"']*["'][^"']*["']/g, "");
  const barrel = passedOn.test(code) && /^[\s;]*$/.test(rest);
  return barrel ? [{ path, line: 1, fact: "only passes on the exports of other files" }] : [];
};

const codeBans: readonly Ban[] = [
  { pattern: /\.only\s*\(|\bonly\s*:\s*true\b/g, fact: "only: the other tests would not run" },
];

const commentBans: readonly Ban[] = [
  { pattern: /\b(?:TODO|FIXME|XXX|HACK)\b/g, fact: "a note of unfinished work" },
];

export const nothingLeftBehind: SourceRule = (path, text) => {
  if (!isScript(path)) return [];
  const { code, comments } = scanSource(text);
  const masked = [...violationsOf(path, code, codeBans), ...violationsOf(path, code, commentBans)];
  return [...masked, ...violationsOf(path, comments, commentBans)];
};

import { type Ban, folderOf, type SourceRule, violationsOf } from "./rule.ts";
import { scanSource } from "./source-text.ts";

const pureFolders = ["base", "session", "protocol", "core"];

const asyncBan: Ban = {
  pattern: /(?<![.#\w$])(?:async|await)(?![\w$])/g,
  fact: "async: pure folders run to completion",
};

/** Pulls in types that the purity gate of the compiler leaves out on purpose. */
const referenceBan: Ban = { pattern: /\/\/\/\s*<reference\b/g, fact: "a reference directive" };

/** A simulation replays these folders from a seed. Biome bans clocks, chance and timers in them. */
export const pureFoldersStayPure: SourceRule = (path, text) => {
  if (!path.endsWith(".ts") || !pureFolders.includes(folderOf(path) ?? "")) return [];
  const { code, comments } = scanSource(text);
  return [...violationsOf(path, code, [asyncBan]), ...violationsOf(path, comments, [referenceBan])];
};

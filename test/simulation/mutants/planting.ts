/** Puts a planted bug into the text of a source file. */
import type { PlantedBug } from "./planted-bugs.ts";

/** Matches the code wherever the formatter has broken its lines, and added a comma to a list. */
function patternOf(code: string): RegExp {
  const tokens = code.replace(/,(?=\s*[)\]}])/g, "").match(/\w+|\S/g) ?? [];
  const parts = tokens.map((token, at) => {
    const comma = ")]}".includes(token) ? "(?:,\\s*)?" : "";
    return `${at === 0 ? "" : `\\s*${comma}`}${RegExp.escape(token)}`;
  });
  return new RegExp(parts.join(""), "g");
}

/** Returns the source with the bug, or undefined unless the bug's code occurs exactly once. */
export function plant(
  source: string,
  { find, replace }: Pick<PlantedBug, "find" | "replace">,
): string | undefined {
  const pattern = patternOf(find);
  return source.match(pattern)?.length === 1 ? source.replace(pattern, () => replace) : undefined;
}

import type { SourceRule } from "./rule.ts";
import { importsOf, lineAt } from "./source-text.ts";

const seeded = "test/support/generators/seeded-fast-check.ts";

/** Left to itself, fast-check draws a new seed for each run, so a test could fail by chance. */
export const propertiesAreSeeded: SourceRule = (path, text) => {
  if (path === seeded) return [];
  return importsOf(text)
    .filter(({ specifier }) => specifier === "fast-check")
    .map(({ offset }) => ({ path, line: lineAt(text, offset), fact: `take fc from ${seeded}` }));
};

import type { UnprotectedPattern } from "../../../migration/unprotected-keys.ts";
import { formatTable } from "../../output/table.ts";

const rowsMax = 10;

/** The section of `import --check` on keys that a full node evicts first, if there are any. */
export function describeUnprotected(patterns: readonly UnprotectedPattern[]): string[] {
  if (patterns.length === 0) return [];
  const rows = patterns
    .slice(0, rowsMax)
    .map(({ pattern, keys, hasRandomIds }) => [
      pattern || "(no prefix)",
      String(Math.round(keys)),
      hasRandomIds ? "random ids, as of sessions or tokens" : "",
    ]);
  const others = patterns.slice(rowsMax).reduce((sum, { keys }) => sum + keys, 0);
  if (others > 0) rows.push(["(others)", String(Math.round(others)), ""]);
  const columns = [
    { title: "KEYS" },
    { title: "COUNT", align: "right" } as const,
    { title: "NOTE" },
  ];
  return [
    `Keys that are not known as sessions\n${formatTable(columns, rows)}\n` +
      "A full node evicts these first. If some are sessions, tokens or lists of them, add their " +
      "pattern to sessions.evictLast.",
  ];
}

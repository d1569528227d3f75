/** Formats the report of `import --check`. */

import { printable } from "../../../base/shown-text.ts";
import { formatMebibytes, formatSize } from "../../../base/size.ts";
import { sizing } from "../../../daemon/memory/sizing.ts";
import type { Fit, KeyGroup } from "../../../migration/check-fit.ts";
import type { MissingCommand } from "../../../migration/command-usage.ts";
import type { UnprotectedPattern } from "../../../migration/unprotected-keys.ts";
import { formatTable } from "../../output/table.ts";

/** Further groups are summed up in one row. */
const rowsMax = 20;
const countColumn = { title: "COUNT", align: "right" } as const;

export function needsRedis({ groups, missing }: Fit): boolean {
  return (
    groups.some(({ obstacles }) => obstacles.size > 0) ||
    (Array.isArray(missing) && missing.length > 0)
  );
}

export function describeFit({ groups, unprotected, largestBytes, missing }: Fit): string {
  const moving = groups.filter(({ obstacles }) => obstacles.size === 0);
  const staying = groups.filter(({ obstacles }) => obstacles.size > 0);
  // An import also copies the other keys of a group that must stay.
  const sessionBytes = sumOf(groups, "bytes");
  const { bytesMax, memoryLimit } = sizing({ sessionBytes, largestBytes });
  return [
    section("Keys that move", moving, "MEMORY", (some) => formatSize(sumOf(some, "bytes"))),
    section("Keys that must stay on Redis", staying, "BECAUSE OF", (some) =>
      namesOf(some, "obstacles"),
    ),
    describeCommands(missing),
    ...describeUnprotected(unprotected),
    "Redis keeps no statistics of options, so try each app on a sidecar and run sessioncast doctor.",
    `Each node needs about ${formatSize(sessionBytes)} for the keys and the import's records of them. ` +
      `Let sessions.bytesMax be ${formatMebibytes(bytesMax)} at least, with a memory limit of ` +
      `${formatMebibytes(memoryLimit)}, and more if the keys will grow.`,
  ].join("\n\n");
}

function section(
  title: string,
  groups: readonly KeyGroup[],
  lastTitle: string,
  lastOf: (some: readonly KeyGroup[]) => string,
): string {
  if (groups.length === 0) return `${title}: none`;
  const row = (prefix: string, database: string, some: readonly KeyGroup[]) => [
    ...[prefix, database, namesOf(some, "types")],
    ...[String(sumOf(some, "keys")), lastOf(some)],
  ];
  const rows = groups.slice(0, rowsMax).map((group) => {
    const prefix = group.prefix === "" ? "(no prefix)" : `${printable(group.prefix)}*`;
    return row(prefix, String(group.database), [group]);
  });
  if (groups.length > rowsMax) rows.push(row("(others)", "", groups.slice(rowsMax)));
  return `${title}\n${formatTable(["KEYS", "DB", "TYPES", countColumn, lastTitle], rows)}`;
}

function describeCommands(missing: Fit["missing"]): string {
  const title = "Commands that must stay on Redis";
  if (typeof missing === "string") {
    return `${title}: not known, since the server does not show its command statistics (${printable(missing)})`;
  }
  if (missing.length === 0) return `${title}: none since its statistics began`;
  const rowOf = ({ name, calls, use }: MissingCommand) => [printable(name), String(calls), use];
  const columns = ["COMMAND", { title: "CALLS", align: "right" }, "USE"] as const;
  return (
    `${title}\n${formatTable(columns, missing.map(rowOf))}\n` +
    "Give the part of the app that sends them a connection of its own to Redis. Some libraries " +
    "report success when such a command is refused, and lose the job."
  );
}

function sumOf(groups: readonly KeyGroup[], field: "keys" | "bytes"): number {
  return groups.reduce((sum, group) => sum + group[field], 0);
}

function namesOf(groups: readonly KeyGroup[], field: "types" | "obstacles"): string {
  return printable([...new Set(groups.flatMap((group) => [...group[field]]))].sort().join(", "));
}

const patternsMax = 10;

/** Returns the section on the keys that a full node evicts first, if there are any. */
function describeUnprotected(patterns: readonly UnprotectedPattern[]): string[] {
  if (patterns.length === 0) return [];
  const rows = patterns
    .slice(0, patternsMax)
    .map(({ pattern, keys, hasRandomIds }) => [
      pattern || "(no prefix)",
      String(Math.round(keys)),
      hasRandomIds ? "random ids, as of sessions or tokens" : "",
    ]);
  const others = patterns.slice(patternsMax).reduce((sum, { keys }) => sum + keys, 0);
  if (others > 0) rows.push(["(others)", String(Math.round(others)), ""]);
  return [
    `Keys that are not known as sessions\n${formatTable(["KEYS", countColumn, "NOTE"], rows)}\n` +
      "A full node evicts these first. If some are sessions, tokens or lists of them, add their " +
      "pattern to sessions.evictLast.",
  ];
}

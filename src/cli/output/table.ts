/** A title alone is that of a column whose cells are aligned left. */
export type Column = string | { readonly title: string; readonly align: "right" };

const gap = "  ";
/** A truncated cell keeps at least this many characters, so that it stays recognizable. */
const cutCharactersMin = 8;

/**
 * Each column is as wide as its longest cell, but the first is truncated to keep lines within
 * `columnsMax`. Lines have no trailing spaces, so that they can be compared.
 */
export function formatTable(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  columnsMax: number = Number.POSITIVE_INFINITY,
): string {
  const whole = [
    columns.map((column) => (typeof column === "string" ? column : column.title)),
    ...rows,
  ];
  const widthOf = (at: number, lines: readonly (readonly string[])[]) =>
    lines.reduce((width, line) => Math.max(width, line[at]?.length ?? 0), 0);
  const others = columns
    .slice(1)
    .reduce((sum, _, at) => sum + gap.length + widthOf(at + 1, whole), 0);
  const lines = whole.map(([first = "", ...rest]) => [cut(first, columnsMax - others), ...rest]);
  const widths = columns.map((_, at) => widthOf(at, lines));
  const formatLine = (line: readonly string[]) =>
    columns.map((column, at) => pad(line[at] ?? "", widths[at] ?? 0, column)).join(gap);
  return lines.map((line) => formatLine(line).trimEnd()).join("\n");
}

export function formatPairs(pairs: readonly (readonly [string, string])[], indent = ""): string {
  const widest = Math.max(0, ...pairs.map(([key]) => key.length));
  return pairs
    .map(([key, value]) => `${indent}${key.padEnd(widest)}${gap}${value}`.trimEnd())
    .join("\n");
}

function cut(cell: string, columnsMax: number): string {
  if (cell.length <= columnsMax) return cell;
  return `${[...cell].slice(0, Math.max(cutCharactersMin, columnsMax - 1)).join("")}…`;
}

function pad(cell: string, columnWidth: number, column: Column): string {
  return typeof column === "string" ? cell.padEnd(columnWidth) : cell.padStart(columnWidth);
}

/** Wraps text at `columnsMax`. Continuation lines are indented two spaces more than the first. */
export function wrap(text: string, columnsMax: number, indent = ""): string[] {
  const lines: string[] = [];
  let line = indent;
  for (const word of text.split(" ")) {
    const longer = line.trim() === "" ? line + word : `${line} ${word}`;
    if (line.trim() !== "" && longer.length > columnsMax) {
      lines.push(line);
      line = `${indent}  ${word}`;
    } else {
      line = longer;
    }
  }
  return [...lines, line];
}

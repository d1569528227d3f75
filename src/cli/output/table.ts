export interface Column {
  readonly title: string;
  readonly align?: "left" | "right";
}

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
  const whole = [columns.map(({ title }) => title), ...rows];
  const widthOf = (at: number, lines: readonly (readonly string[])[]) =>
    Math.max(...lines.map((line) => width(line[at] ?? "")));
  const others = columns
    .slice(1)
    .reduce((sum, _, at) => sum + gap.length + widthOf(at + 1, whole), 0);
  const lines = whole.map(([first = "", ...rest]) => [cut(first, columnsMax - others), ...rest]);
  const widths = columns.map((_, at) => widthOf(at, lines));
  const formatLine = (line: readonly string[]) =>
    columns.map(({ align }, at) => pad(line[at] ?? "", widths[at] ?? 0, align)).join(gap);
  return lines.map((line) => formatLine(line).trimEnd()).join("\n");
}

export function formatPairs(pairs: readonly (readonly [string, string])[], indent = ""): string {
  const widest = Math.max(0, ...pairs.map(([key]) => width(key)));
  return pairs
    .map(([key, value]) => `${indent}${pad(key, widest)}${gap}${value}`.trimEnd())
    .join("\n");
}

function cut(cell: string, columnsMax: number): string {
  if (width(cell) <= columnsMax) return cell;
  return `${[...cell].slice(0, Math.max(cutCharactersMin, columnsMax - 1)).join("")}…`;
}

function pad(cell: string, columnWidth: number, align: Column["align"] = "left"): string {
  const spaces = " ".repeat(Math.max(0, columnWidth - width(cell)));
  return align === "left" ? cell + spaces : spaces + cell;
}

const asciiOnly = /^[ -~]*$/;
/** Emoji and East Asian scripts take two columns, except for the half-width forms. */
const wide = new RegExp(
  "\\p{Emoji_Presentation}|\\ufe0f|(?![\\uff61-\\uffdc])[\\u3000\\uff01-\\uff60\\uffe0-\\uffe6" +
    "\\p{scx=Han}\\p{scx=Hangul}\\p{scx=Hira}\\p{scx=Kana}\\p{scx=Bopo}\\p{scx=Yi}]",
  "u",
);

/** Returns the width in terminal columns. A grapheme of several code points, such as é, counts once. */
export function width(cell: string): number {
  if (asciiOnly.test(cell)) return cell.length;
  let columns = 0;
  for (const { segment } of new Intl.Segmenter().segment(cell)) {
    if (!/^[\p{M}\p{Cf}]*$/u.test(segment)) columns += wide.test(segment) ? 2 : 1;
  }
  return columns;
}

/** Wraps text at `columnsMax`. Continuation lines are indented two spaces more than the first. */
export function wrap(text: string, columnsMax: number, indent = ""): string[] {
  const lines: string[] = [];
  let line = indent;
  for (const word of text.split(" ")) {
    const longer = line.trim() === "" ? line + word : `${line} ${word}`;
    if (line.trim() !== "" && width(longer) > columnsMax) {
      lines.push(line);
      line = `${indent}  ${word}`;
    } else {
      line = longer;
    }
  }
  return [...lines, line];
}

import { width } from "./table.ts";

/** Lines of at most so many columns, the first `indent` to the left of the others. */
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

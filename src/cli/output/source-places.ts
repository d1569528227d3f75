import { readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

/** A place in a stack frame: a path or URL, a line and a column. */
const place = /(?<=\(|at (?:async )?)((?:file:\/\/)?\/.+):(\d+):(\d+)/g;

/**
 * Replaces the places of built files in a stack trace by those in the source. Node's own option
 * `--enable-source-maps` would read the maps at every start, and keep them in memory.
 */
export function withSourcePlaces(trace: string): string {
  const maps = new Map<string, SourceMap>();
  return trace.replace(place, (built, name: string, line: string, column: string) => {
    try {
      const file = name.startsWith("file:") ? fileURLToPath(name) : name;
      const map = maps.get(file) ?? new SourceMap(JSON.parse(readFileSync(`${file}.map`, "utf8")));
      maps.set(file, map);
      const origin = map.findOrigin(Number(line), Number(column));
      if (!("fileName" in origin)) return built;
      return `${join(dirname(file), origin.fileName)}:${origin.lineNumber}:${origin.columnNumber}`;
    } catch {
      // The file has no map, or the crash has left no descriptor to read it with.
      return built;
    }
  });
}

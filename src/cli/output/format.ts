import { basename, relative } from "node:path";
import { shellWord } from "../../base/shell-word.ts";

const secondMs = 1_000;
const minuteMs = 60 * secondMs;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;

/** Uses at most two units: `12 ms`, `3.4 s`, `5m 12s`, `3h 20m`, `2d 4h`. */
export function formatDuration(durationMs: number): string {
  if (durationMs < 0) return `-${formatDuration(-durationMs)}`;
  if (durationMs < secondMs) return `${trimmed(Math.floor(durationMs * 10) / 10)} ms`;
  if (durationMs < minuteMs) return `${trimmed(Math.floor(durationMs / 100) / 10)} s`;
  if (durationMs < hourMs) return inTwoUnits(durationMs, [minuteMs, "m"], [secondMs, "s"]);
  if (durationMs < dayMs) return inTwoUnits(durationMs, [hourMs, "h"], [minuteMs, "m"]);
  if (!Number.isFinite(durationMs)) return "for ever";
  return inTwoUnits(durationMs, [dayMs, "d"], [hourMs, "h"]);
}

type Unit = readonly [ms: number, name: string];

function inTwoUnits(durationMs: number, [largeMs, large]: Unit, [smallMs, small]: Unit): string {
  const whole = `${Math.floor(durationMs / largeMs)}${large}`;
  const rest = Math.floor((durationMs % largeMs) / smallMs);
  return rest === 0 ? whole : `${whole} ${rest}${small}`;
}

/** Rounds to one decimal place, and omits `.0`. */
function trimmed(value: number): string {
  return value.toFixed(1).replace(/\.0$/, "");
}

export function isoTime(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, "");
}

export function count(amount: number, noun: string): string {
  return `${amount} ${noun}${amount === 1 ? "" : "s"}`;
}

/**
 * Returns the command that runs this program: a global install, a dependency or a checkout. It never
 * suggests npx, which outside the project would download a package of this name from the registry.
 */
export function commandName(script = process.argv[1] ?? "", directory = process.cwd()): string {
  // Under Plug'n'Play, the program finds its dependencies only if Yarn starts it.
  if (process.versions.pnp !== undefined && script.includes("/node_modules/"))
    return "yarn sessioncast";
  if (basename(script) === "sessioncast.js")
    return `node ${shellWord(shortest(script, directory))}`;
  return script.includes("/node_modules/.bin/")
    ? shellWord(shortest(script, directory))
    : "sessioncast";
}

function shortest(path: string, directory: string): string {
  const relativePath = relative(directory, path);
  return relativePath.length < path.length ? relativePath : path;
}

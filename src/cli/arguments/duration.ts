import { parseDuration } from "../../base/duration.ts";
import { UsageError } from "./usage-error.ts";

/** `30m`, `12h`, `1h30m`; `0` needs no unit. Any other bare number would be a guess. */
export function readDuration(text: string): number {
  const durationMs = text === "0" ? 0 : parseDuration(text);
  if (durationMs !== undefined) return durationMs;
  throw new UsageError(`"${text}" is no duration: write 500ms, 30s, 30m, 12h, 7d or 0 for never`);
}

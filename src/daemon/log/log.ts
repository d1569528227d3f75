import { printable } from "../../base/shown-text.ts";
import { type LogLevel, logLevels } from "../../configuration/configuration-schema.ts";

export type LogFields = Readonly<Record<string, string | number | boolean>>;

/** Event names come from a fixed set, and variable data goes into fields. Never log session ids. */
export type Log = Record<LogLevel, (event: string, fields?: LogFields) => void>;

export interface LogOptions {
  /** Lines below this level are not written. */
  readonly level: LogLevel;
  /** Writes one line, which includes its line feed. */
  write(line: string): void;
  /** Returns the time in milliseconds since 1970. */
  now(): number;
}

/** Logs one line per event: `2026-01-02T03:04:05.678Z info peer_down node=app-2 silentMs=2600`. */
export function createLog(options: LogOptions): Log {
  const lowest = logLevels.indexOf(options.level);
  const logger =
    (level: LogLevel) =>
    (event: string, fields: LogFields = {}): void => {
      if (logLevels.indexOf(level) < lowest) return;
      options.write(formatLine(options.now(), level, event, fields));
    };
  return {
    debug: logger("debug"),
    info: logger("info"),
    warn: logger("warn"),
    error: logger("error"),
  };
}

/** Returns a log line, including its line feed. */
export function formatLine(
  nowMs: number,
  level: LogLevel,
  event: string,
  fields: LogFields,
): string {
  const words = [new Date(nowMs).toISOString(), level, quoted(event)];
  for (const [key, value] of Object.entries(fields)) {
    words.push(`${quoted(key)}=${quoted(String(value))}`);
  }
  return `${words.join(" ")}\n`;
}

/** Printable ASCII without space, quote, equals sign and backslash needs no quotes. */
const barePattern = /^[!#-<>-[\]-~]+$/;

/** Quotes a value if needed, and escapes control characters, since it may come from a peer. */
function quoted(text: string): string {
  if (barePattern.test(text)) return text;
  return printable(JSON.stringify(text));
}

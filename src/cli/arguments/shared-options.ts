import type { Options, PositionalOptions } from "yargs";
import { parseDuration } from "../../base/duration.ts";
import { UsageError } from "./command.ts";

/** Defines an option that needs a value. */
export function stringOption(describe: string) {
  return { type: "string", requiresArg: true, describe } as const satisfies Options;
}

export const socketOption = { socket: stringOption("Path of the sidecar's local socket") } as const;

export const jsonOption = {
  json: { type: "boolean", default: false, describe: "Print JSON" },
} as const satisfies Record<string, Options>;

export const idPositional = {
  type: "string",
  demandOption: true,
  describe: "The session id",
} as const satisfies PositionalOptions;

/** Ids are shortened by default, because they are bearer secrets and output ends up in logs. */
export const fullOption = {
  full: {
    type: "boolean",
    default: false,
    describe: "Show full session ids; anyone who has an id can use the session",
  },
} as const satisfies Record<string, Options>;

/** The options of the commands that show a session. */
export const sessionOptions = { ...socketOption, ...jsonOption, ...fullOption } as const;

/** The commands that look for a session take these; see session-ids/find-session.ts. */
export const soughtPositional = { ...idPositional, describe: "An id, a short id or a cookie" };
export const soughtOptions = {
  ...sessionOptions,
  prefix: stringOption("The prefix that the app's store uses"),
} as const;

/** Parses `30m` or `1h30m`. Only `0` may lack a unit, since any other would be a guess. */
export function readDuration(text: string): number {
  const durationMs = text === "0" ? 0 : parseDuration(text);
  if (durationMs !== undefined) return durationMs;
  throw new UsageError(
    `"${text}" is not a duration: write 500ms, 30s, 30m, 12h, 7d or 0 for never`,
  );
}

export function readPositiveInteger(option: string, text: string): number {
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new UsageError(`--${option} "${text}" is not a number from 1 to 999999999`);
}

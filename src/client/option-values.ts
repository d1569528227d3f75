import { bareText } from "../base/bare-text.ts";
import { parseDuration } from "../base/duration.ts";
import { nearName } from "../base/nearest-name.ts";
import { showValue } from "../base/shown-text.ts";
import { parseSize } from "../base/size.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { invalid, type SessioncastError } from "./errors.ts";
import { limits } from "./limits.ts";

/**
 * Validates the options of the client and the stores. A value that never worked throws an error
 * that names the option, the value and the expected form. Input that an earlier release ignored
 * causes one warning instead, so that existing apps keep running.
 */

/** Of `ClientOptions`, for those who have others besides. */
export const clientOptionNames: readonly string[] = [
  "socket",
  "timeoutMs",
  "nearCache",
  "tokenPrefix",
];

/** A number of milliseconds, or a string such as `"1000"`, `"30m"` or `"1.5 hours"`. */
export type Duration = number | string;

/** A number of bytes, or a string such as `"64MB"`. */
export type Size = number | string;

export interface Bounds {
  readonly min: number;
  readonly max: number;
}

const anyDuration: Bounds = { min: 0, max: protocolLimits.durationMsMax };

/** Option names of other libraries, mapped to ours for "did you mean" hints. */
const namesElsewhere: Readonly<Record<string, string>> = {
  ttl: "idleMs",
  maxAge: "idleMs",
  socketPath: "socket",
  path: "socket",
  keyPrefix: "prefix",
  base: "prefix",
};

/** Returns whole milliseconds. `bounds`: from 0 to ten years unless given. */
export function durationOption(name: string, value: unknown, bounds: Bounds = anyDuration): number {
  const givenMs = asNumber(value, parseDuration);
  if (typeof givenMs === "number" && givenMs >= 0) {
    const durationMs = Math.ceil(givenMs);
    if (isWithin(durationMs, bounds)) return durationMs;
  }
  const { min, max } = bounds;
  throw wrongOption(name, value, `${min} to ${max} milliseconds, or a string such as "30m"`);
}

export function countOption(name: string, value: unknown, bounds: Bounds): number {
  const count = asNumber(value);
  if (isWithin(count, bounds)) return count;
  throw wrongOption(name, value, `a whole number from ${bounds.min} to ${bounds.max}`);
}

/** Returns a number of bytes. */
export function sizeOption(name: string, value: unknown): number {
  const bytes = asNumber(value, parseSize);
  if (isWithin(bytes, { min: 1, max: Number.MAX_SAFE_INTEGER })) return bytes;
  throw wrongOption(name, value, 'a number of bytes above 0, or a string such as "64MB"');
}

export function textOption(name: string, value: unknown): string {
  if (typeof value === "string") return value;
  throw wrongOption(name, value, "a string");
}

/** The first choice is the default, and counts for what is none of them, of which this warns. */
export function choiceOption<C extends string>(
  name: string,
  value: unknown,
  choices: readonly [C, ...C[]],
): C {
  const choice = choices.find((each) => each === (value ?? choices[0]));
  if (choice !== undefined) return choice;
  const meant = choices.map((each) => `"${each}"`).join(" or ");
  warnOnce(`${name} is ${shown(value)}, which is invalid and ignored: use ${meant}`);
  return choices[0];
}

/**
 * Warns of names that `place`, such as `connect()`, does not know, and says what to write instead:
 * the name that is meant, or `otherwise`.
 */
export function checkNames(
  place: string,
  options: object,
  known: readonly string[],
  otherwise?: string,
): void {
  if (options === null || options === undefined) {
    throw invalid(`${place} takes an object of options`);
  }
  if (typeof options !== "object") {
    // Not shown: it may be the id of a session.
    warnOnce(`${place} takes its options in an object; a ${typeof options} is ignored`);
    return;
  }
  for (const name in options) {
    if (known.includes(name) || Reflect.get(options, name) === undefined) continue;
    const remedy = rightName(name, known) ?? otherwise ?? `valid options are ${known.join(", ")}`;
    warnOnce(`${place} has no option ${shown(name)}: ${remedy}`);
  }
}

/** `meant` completes "it has to be ...". */
export function wrongOption(name: string, value: unknown, meant: string): SessioncastError {
  return invalid(`${name} is ${shown(value)}, but has to be ${meant}`);
}

const warnings = new Set<string>();

export function warnOnce(text: string): void {
  if (warnings.has(text) || warnings.size >= limits.optionWarningsMax) return;
  warnings.add(text);
  process.emitWarning(text, { type: "SessioncastWarning", code: "SESSIONCAST_OPTION" });
}

function rightName(name: string, known: readonly string[]): string | undefined {
  const elsewhere = Object.hasOwn(namesElsewhere, name) ? namesElsewhere[name] : undefined;
  const right = elsewhere && known.includes(elsewhere) ? elsewhere : nearName(name, known);
  return right?.endsWith("Ms") ? `use ${right}, such as 60000 or "1m"` : right && `use ${right}`;
}

/** A number as it is or as text; `parse` reads texts that have a unit. */
function asNumber(value: unknown, parse?: (text: string) => number | undefined): unknown {
  if (typeof value !== "string") return value;
  const text = bareText(value);
  return /^\d{1,16}(?:\.\d{1,9})?$/.test(text) ? Number(text) : parse?.(text);
}

function isWithin(value: unknown, { min, max }: Bounds): value is number {
  return Number.isInteger(value) && Number(value) >= min && Number(value) <= max;
}

/** Texts are cut and quoted. Of what else there is only the kind is told: it may be a session. */
export function shown(value: unknown): string {
  if (typeof value === "string") return showValue(value);
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return String(value);
  return Array.isArray(value) ? "an array" : "an object";
}

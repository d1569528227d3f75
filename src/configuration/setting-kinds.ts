import { bareText } from "../base/bare-text.ts";
import { parseDuration } from "../base/duration.ts";
import { parseSize } from "../base/size.ts";
import { expandPath, pathFault } from "../files/typed-path.ts";
import { limits } from "../protocol/limits.ts";

export type SettingValue = string | number | boolean | readonly string[];

/** What the configuration reference says about a key. */
export interface Description {
  /** Without it, each node may have a value of its own. */
  readonly sameOnAllNodes?: "must" | "should" | "must differ";
  /** What an empty text or list stands for, if one is allowed. */
  readonly emptyMeans?: string;
  /** The allowed values in Markdown, where neither their bounds nor `allowed` say it well. */
  readonly forms?: string;
}

/**
 * The default and the parser of a key. The file, variables and flags are all parsed leniently,
 * so `"30m"` and `"FALSE"` work in the file, and `"1001"` with its quotes in a variable.
 */
export interface Setting<V> extends Description {
  readonly default: V;
  readonly min?: number;
  readonly max?: number;
  readonly bytesMax?: number;
  readonly choices?: readonly V[];
  /** Whether only a variable may give the value, and no output may show it. */
  readonly isSecret?: boolean;
  /** Completes the sentence "Set it to ...". */
  readonly allowed: string;
  /** Returns the parsed value, or undefined if it is not allowed. */
  read(given: unknown): V | undefined;
  /** Says why a value is invalid, if `allowed` does not. The text follows "which" in an error. */
  fault?(given: unknown): string | undefined;
}

interface TextOptions extends Description {
  readonly default: string;
  readonly allowed: string;
  accept(text: string): boolean;
}

export function text(options: TextOptions): Setting<string> {
  const { allowed, emptyMeans } = options;
  return {
    ...options,
    allowed: emptyMeans === undefined ? allowed : `${allowed} (empty: ${emptyMeans})`,
    read: (given) => {
      const meant = textOf(given);
      return meant !== undefined && options.accept(meant) ? meant : undefined;
    },
  };
}

/** Returns a value as text. A name or a mode that has only digits may be a number in the file. */
function textOf(given: unknown): string | undefined {
  if (typeof given === "string") return bareText(given);
  return Number.isSafeInteger(given) ? String(given) : undefined;
}

/** The default of `bytesMax` is `PATH_MAX` of Linux, without the closing zero. */
export function path(emptyMeans: string, bytesMax = 4_095): Setting<string> {
  const expand = (given: unknown) => expandPath(textOf(given) ?? "");
  return {
    default: "",
    emptyMeans,
    bytesMax,
    allowed: `a path of at most ${bytesMax} bytes (empty: ${emptyMeans})`,
    read: (given) => {
      const path = expand(given);
      const isPath = typeof given === "string" && pathFault(path) === undefined;
      return isPath && Buffer.byteLength(path) <= bytesMax ? path : undefined;
    },
    fault: (given) => pathFault(expand(given)),
  };
}

/** The content of a secret file, for platforms that pass secrets as variables. */
export function secret(options?: Description): Setting<string> {
  const read = (given: unknown) => (typeof given === "string" ? given : undefined);
  const allowed = "a text, in its environment variable only";
  return { ...options, default: "", emptyMeans: "none", allowed, isSecret: true, read };
}

/** A setting for a list. A single string is split at commas and spaces. */
export function list(
  options: Description & {
    readonly allowed: string;
    readonly emptyMeans: string;
    readonly itemsMax: number;
    accept(text: string): boolean;
  },
): Setting<readonly string[]> {
  const isAccepted = (item: unknown): item is string =>
    typeof item === "string" && options.accept(item);
  return {
    ...options,
    default: [],
    read: (given) => {
      const items = [given].flat().flatMap(itemsOf);
      return items.length <= options.itemsMax && items.every(isAccepted) ? items : undefined;
    },
  };
}

function itemsOf(given: unknown): unknown[] {
  if (typeof given !== "string") return [given];
  const [, inner = given] = /^\[\s*(".*")\s*\]$/s.exec(bareText(given)) ?? [];
  const items = bareText(inner).split(/[\s,;]+/);
  return items.map(bareText).filter((item) => item !== "");
}

interface NumberOptions extends Description {
  readonly default: number;
  readonly min: number;
  readonly max: number;
}

export function integer(options: NumberOptions): Setting<number> {
  const allowed = `an integer from ${options.min} to ${options.max}`;
  return number({ ...options, allowed, parse: parseInteger });
}

export function fraction(options: NumberOptions): Setting<number> {
  const parse = (given: string) =>
    /^\d{1,3}(\.\d{1,16})?$/.test(given) ? Number(given) : undefined;
  const allowed = `a number from ${options.min} to ${options.max}`;
  return number({ ...options, allowed, parse, isWhole: false });
}

/** A setting for a duration. A number without a unit is in milliseconds. */
export function duration(
  options: Description & {
    readonly default: number;
    readonly min?: number;
  },
): Setting<number> {
  const [min, max] = [options.min ?? 0, limits.durationMsMax];
  const allowed = `${min} to ${max} milliseconds, or a text such as "30m"`;
  const parse = (given: string) => parseInteger(given) ?? parseDuration(given);
  return number({ ...options, min, max, allowed, parse });
}

/** A setting for a size. A number without a unit is in bytes. */
export function size(options: NumberOptions): Setting<number> {
  const allowed = `${options.min} to ${options.max} bytes, or a text such as "256MB"`;
  const parse = (given: string) => parseInteger(given) ?? parseSize(given);
  return number({ ...options, allowed, parse });
}

function number(
  options: NumberOptions & {
    readonly allowed: string;
    readonly isWhole?: boolean;
    parse(given: string): number | undefined;
  },
): Setting<number> {
  const { min, max, isWhole = true } = options;
  return {
    ...options,
    read: (given) => {
      const value = typeof given === "string" ? options.parse(bareText(given)) : given;
      const isAllowed = typeof value === "number" && value >= min && value <= max;
      return isAllowed && (Number.isInteger(value) || !isWhole) ? value : undefined;
    },
  };
}

function parseInteger(given: string): number | undefined {
  return /^\d{1,16}$/.test(given) ? Number(given) : undefined;
}

const yes = /^(?:true|yes|on|1)$/i;
const no = /^(?:false|no|off|0)$/i;

export function flag(options: Description & { readonly default: boolean }): Setting<boolean> {
  return {
    ...options,
    choices: [true, false],
    allowed: "true or false",
    read: (given) => {
      const word = typeof given === "boolean" ? String(given) : (textOf(given) ?? "");
      return yes.test(word) ? true : no.test(word) ? false : undefined;
    },
  };
}

export function choice<C extends string>(
  options: Description & {
    readonly default: NoInfer<C>;
    readonly choices: readonly C[];
    /** Maps other accepted names to the choices that they stand for. */
    readonly synonyms?: Readonly<Record<string, NoInfer<C>>>;
  },
): Setting<C> {
  return {
    ...options,
    allowed: `one of ${options.choices.join(", ")}`,
    read: (given) => {
      const word = textOf(given)?.toLowerCase() ?? "";
      const synonyms = new Map(Object.entries(options.synonyms ?? {}));
      return options.choices.find((known) => known === word) ?? synonyms.get(word);
    },
  };
}

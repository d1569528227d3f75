import { invalid } from "../../client/errors.ts";
import { markName } from "./namespace.ts";

/**
 * What an attribute is: a primitive as it is, since nobody can change it, and anything else by its
 * JSON, since the app may change that under our hands.
 */
export type Part = string | number | boolean | null | Composite;

/** The attributes of a session by name. */
export type Parts = ReadonlyMap<string, Part>;

export abstract class Composite {
  /** Its JSON. */
  abstract readonly text: string;

  /** Whether it says the same, though the texts may differ. */
  isLike(other: Composite): boolean {
    return this.text === other.text;
  }
}

export class Json extends Composite {
  readonly text: string;

  constructor(text: string) {
    super();
    this.text = text;
  }
}

/** How one attribute becomes a part; undefined: JSON leaves it out. */
export type PartMaker = (name: string, value: unknown) => Part | undefined;

/**
 * The attributes of a session that is to be stored. Throws SESSIONCAST_INVALID for what JSON cannot
 * hold (a large integer, a cycle), and for names that `own`, a session object of the framework, has
 * itself: under these it could not be given the attribute back.
 */
export function partsOf(session: object, own: object, make: PartMaker = partOf): Map<string, Part> {
  const parts = new Map<string, Part>();
  for (const [name, value] of Object.entries(session)) {
    const part = madeBy(make, name, value);
    if (part === undefined) continue;
    if (name in own) throw invalid(`"${name}" is reserved by the session: use another key`);
    parts.set(name, part);
  }
  return parts;
}

function madeBy(make: PartMaker, name: string, value: unknown): Part | undefined {
  try {
    return make(name, value);
  } catch (cause) {
    const why = "JSON supports neither BigInt nor circular references";
    throw invalid(`"${name}" cannot be stored: ${why}`, cause);
  }
}

/**
 * What was stored, as a session object can hold it: without the names that it has itself, which
 * stay stored, and as JSON has it. Frameworks fail on large integers, so they become text.
 */
export function withParts(
  stored: Readonly<Record<string, unknown>>,
  own: object,
  make: PartMaker = partOf,
): { readonly session: Record<string, unknown>; readonly parts: Map<string, Part> } {
  const session: Record<string, unknown> = {};
  const parts = new Map<string, Part>();
  for (const name of Object.keys(stored)) {
    if (name in own || name === markName) continue;
    let value = stored[name];
    let part: Part | undefined;
    try {
      part = make(name, value);
    } catch {
      value = JSON.parse(JSON.stringify(value, integersAsText));
      part = make(name, value);
    }
    session[name] = value;
    if (part !== undefined) parts.set(name, part);
  }
  return { session, parts };
}

function integersAsText(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}

export function partOf(_name: string, value: unknown): Part | undefined {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number") return Number.isFinite(value) ? value : null;
  const text: string | undefined = JSON.stringify(value);
  return text === undefined ? undefined : new Json(text);
}

export function valuesOf(parts: Parts): Record<string, unknown> {
  return Object.fromEntries([...parts].map(([name, part]) => [name, storedOf(part)]));
}

/**
 * JSON may hold half a character, as of a text that was cut; what is stored, in UTF-8, may not, and
 * gets the sign for a missing one. In JSON such a half is written as an escape.
 */
function storedOf(part: Part): unknown {
  if (typeof part === "string") return part.toWellFormed();
  if (!(part instanceof Composite)) return part;
  const { text } = part;
  if (!text.includes("\\ud")) return JSON.parse(text);
  // Escape by escape: behind an escaped backslash "ud83d" is plain text.
  const halves = /\\(?:ud[89a-f]..|.)/g;
  return JSON.parse(text.replace(halves, (found) => (found.length > 2 ? "\ufffd" : found)));
}

import { assign } from "../../base/assign.ts";
import { adoptedName, ownerMarkPrefix, sinceName, storeMarkName } from "../../base/stored-names.ts";
import { invalid } from "../../client/errors.ts";
import { JsonForm } from "../../client/json-form.ts";
import { withoutOverflow } from "./overflow.ts";

/**
 * The value of an attribute at one moment. A primitive is immutable and kept as it is. Any other
 * value is kept in its JSON form, because the app may modify the object later.
 */
export type Attribute = string | number | boolean | null | Composite;

/** The attributes of a session by name. */
export type Attributes = ReadonlyMap<string, Attribute>;

export interface Composite {
  /** Whether the two values are equivalent. A cookie ignores some differences. */
  isLike(other: Composite): boolean;
  /** The value as the next request would load it. */
  toJSON(): unknown;
}

export function isComposite(attribute: Attribute | undefined): attribute is Composite {
  return typeof attribute === "object" && attribute !== null;
}

/** Captures the value of one attribute, or returns undefined if JSON would omit it. */
export type AttributeMaker = (name: string, value: unknown) => Attribute | undefined;

/** Returns an `own` for the functions below: it has these names, and those of the prototype. */
export function reserving(prototype: object | null, ...names: string[]): object {
  return Object.assign(
    Object.create(prototype),
    Object.fromEntries(names.map((name) => [name, 0])),
  );
}

/**
 * Captures the attributes of a session for saving. Throws SESSIONCAST_INVALID for a value that JSON
 * cannot represent (a BigInt, a cycle), and for a name that the framework's session object `own`
 * reserves, since such an attribute could not be loaded again.
 */
export function attributesOf(
  session: object,
  own: object,
  make: AttributeMaker = attributeOf,
): Map<string, Attribute> {
  const attributes = new Map<string, Attribute>();
  for (const name of Object.keys(session)) {
    const attribute = capture(make, name, (session as Record<string, unknown>)[name]);
    if (attribute === undefined) continue;
    if (name in own) throw invalid(`"${name}" is reserved by the session: use another key`);
    attributes.set(name, attribute);
  }
  return attributes;
}

function capture(make: AttributeMaker, name: string, value: unknown): Attribute | undefined {
  try {
    return make(name, value);
  } catch (cause) {
    const why = "JSON supports neither BigInt nor circular references";
    throw invalid(`"${name}" cannot be stored: ${why}`, cause);
  }
}

/**
 * Converts stored values to a session object, and captures its attributes. Names that `own`
 * reserves are left out, but stay stored. BigInts become strings, since frameworks fail on them.
 */
export function withAttributes(
  storedAttributes: Readonly<Record<string, unknown>>,
  own: object,
  make: AttributeMaker = attributeOf,
): { readonly session: Record<string, unknown>; readonly attributes: Map<string, Attribute> } {
  const stored = withoutOverflow(storedAttributes);
  const session: Record<string, unknown> = {};
  const attributes = new Map<string, Attribute>();
  for (const name of Object.keys(stored)) {
    const isMark = name === storeMarkName || name === adoptedName || name === sinceName;
    if (name in own || isMark || name.startsWith(ownerMarkPrefix)) continue;
    let value = stored[name];
    let attribute: Attribute | undefined;
    try {
      attribute = make(name, value);
    } catch {
      value = JSON.parse(JSON.stringify(value, integersAsText));
      attribute = make(name, value);
    }
    session[name] = value;
    if (attribute !== undefined) attributes.set(name, attribute);
  }
  return { session, attributes };
}

function integersAsText(_key: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}

export function attributeOf(_name: string, value: unknown): Attribute | undefined {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number") return Number.isFinite(value) ? value : null;
  return JsonForm.of(value);
}

/** Returns the values as the next request would load them. */
export function valuesOf(attributes: Attributes): Record<string, unknown> {
  const entries = Array.from(attributes, ([name, attribute]) => {
    const value = storedOf(attribute);
    return [name, value instanceof JsonForm ? value.toJSON() : value];
  });
  return Object.fromEntries(entries);
}

/** Returns the values for the client, which packs a `JsonForm` directly. */
export function storedValuesOf(attributes: Attributes): Record<string, unknown> {
  const values: Record<string, unknown> = {};
  for (const [name, attribute] of attributes) {
    const value = storedOf(attribute);
    if (name === "__proto__") assign(values, name, value);
    else values[name] = value;
  }
  return values;
}

/** A lone surrogate, as in a truncated string, is not valid in UTF-8 and is replaced by U+FFFD. */
function storedOf(attribute: Attribute): unknown {
  if (typeof attribute === "string") return attribute.toWellFormed();
  if (!isComposite(attribute) || attribute instanceof JsonForm) return attribute;
  const form = JsonForm.of(attribute.toJSON());
  if (form === undefined) throw invalid("an earlier save of this request has failed");
  return form;
}

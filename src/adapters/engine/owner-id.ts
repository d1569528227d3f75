import { SessioncastError } from "../../client/errors.ts";
import { wrongOption } from "../../client/option-values.ts";
import { isMissing } from "./namespace.ts";

/** The id of a user: a string, a number, or an object that JSON stores as one, such as an ObjectId. */
export type OwnerId = string | number | bigint | { toJSON(): string | number };

const idTypes = ["string", "number", "bigint"];

/** Calls the app's `owner` function, and returns the user's id as text, or null for a guest. */
export function ownerIn(session: object, owner: (session: object) => unknown): string | null {
  let id: unknown;
  try {
    id = storedFormOf(owner(session));
  } catch (cause) {
    const message =
      "the store's owner() has thrown an error. It must accept every session, also a guest's, " +
      "as (session) => session.user?.id does";
    throw new SessioncastError("SESSIONCAST_INVALID", message, { cause });
  }
  if (id === undefined || id === null || id === false || id === "") return null;
  if (idTypes.includes(typeof id)) return String(id);
  // Nobody awaits this promise, and its rejection would end the process.
  if (id instanceof Promise) id.catch(() => {});
  const remedy =
    id instanceof Promise
      ? "owner() cannot be async"
      : "return only the id, as (session) => session.passport?.user?.id does";
  throw wrongOption("the result of owner()", id, `the id of a user, or nothing: ${remedy}`);
}

/**
 * Looks for the user where apps usually keep it, for a store without `owner`. Returns the id as
 * text, or null. It never throws: a value that it cannot read names nobody.
 */
export function usualOwnerIn(session: object): string | null {
  try {
    const { passport, userId, user } = session as Record<string, unknown>;
    return idIn(Object(passport).user) ?? idIn(userId) ?? idIn(user);
  } catch {
    return null;
  }
}

/**
 * Whether a login puts another user into one of the usual places. A look at the session after the
 * login would miss that if the last user is still in a place that comes first.
 */
export function isOtherUsualOwner(loaded: object, login: object): boolean {
  const replaced = Object.entries(loaded).filter(([name]) => Object.hasOwn(login, name));
  const [before, after] = [usualOwnerIn(Object.fromEntries(replaced)), usualOwnerIn(login)];
  return before !== null && after !== null && after !== before && after !== usualOwnerIn(loaded);
}

/** Returns the id that a value is or has. Only what JSON keeps counts, as the next request gets that. */
export function idIn(value: unknown): string | null {
  const stored = storedFormOf(value);
  if (typeof stored !== "object" || stored === null) return textOf(stored);
  const fieldOf = (name: string) =>
    Object.hasOwn(stored, name) ? textOf(storedFormOf(Reflect.get(stored, name))) : null;
  return fieldOf("id") ?? fieldOf("_id");
}

function textOf(value: unknown): string | null {
  if (typeof value === "string") return value === "" ? null : value.toWellFormed();
  return Number.isFinite(value) ? String(value) : null;
}

/** Returns the texts under which an id may be stored: as JSON has it, or as the app's `String(id)`. */
export function ownerTexts(id: OwnerId): string[] {
  if (isMissing(id)) return [];
  const stored = storedFormOf(id);
  const texts = new Set(typeof stored === "object" ? [] : [String(stored)]);
  if ("toString" in Object(id)) texts.add(String(id));
  texts.delete("[object Object]");
  if (texts.size > 0) return [...texts];
  throw wrongOption("the user of destroyAll()", id, "an id as owner() returns it, such as user.id");
}

/** False for nothing, a list or a whole record. An id may be an object with only a `toString`. */
export function isOwnerId(id: unknown): boolean {
  const stored = storedFormOf(id);
  if (isMissing(stored)) return false;
  if (typeof stored !== "object") return idTypes.includes(typeof stored);
  return Buffer.isBuffer(id) || (stored === id && /^[^\s,]+$/.test(String(id)));
}

/** The next request gets the id back from JSON, and must find the same owner. */
function storedFormOf(id: unknown): unknown {
  const toJSON: unknown = typeof id === "object" && id !== null && Reflect.get(id, "toJSON");
  return typeof toJSON === "function" ? toJSON.call(id) : id;
}

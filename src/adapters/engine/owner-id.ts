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

/** Returns the texts under which an id may be stored: as JSON has it, or as the app's `String(id)`. */
export function ownerTexts(id: OwnerId, call: string): string[] {
  if (isMissing(id)) return [];
  const stored = storedFormOf(id);
  const texts = new Set(typeof stored === "object" ? [] : [String(stored)]);
  if ("toString" in Object(id)) texts.add(String(id));
  texts.delete("[object Object]");
  if (texts.size > 0) return [...texts];
  throw wrongOption(`the user of ${call}`, id, "an id as owner() returns it, such as user.id");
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

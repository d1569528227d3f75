import { type Attribute, attributeOf, type Composite } from "../engine/attributes.ts";
import { asDuration } from "../engine/durations.ts";

/** A session in the form that express-session and @fastify/session exchange with their stores. */
export interface StoredSession {
  cookie?: object;
  [attribute: string]: unknown;
}

interface CookieData {
  readonly expires?: unknown;
  readonly maxAge?: unknown;
  readonly originalMaxAge?: unknown;
}

/** A session that expires this much later than its stored cookie was touched after the save. */
const touchedMs = 1_000;
/** The minimum time left on a loaded cookie, so that frameworks accept a live session. */
const graceMs = 1_000;
/** Frameworks compute a cookie's lifetime from two clock readings, so it can be this much short. */
const driftMs = 50;
/** The cookie fields that can change with every request, only because time passes. */
const expiryFields: ReadonlySet<string> = new Set(["expires", "originalExpires", "originalMaxAge"]);
/** The valid type of each cookie field. "none" marks a name that would shadow a method. */
const kinds: ReadonlyMap<string, string> = new Map([
  ["originalExpires", "time"],
  ["originalMaxAge", "number"],
  ["maxAge", "number"],
  ["path", "string"],
  ["domain", "string"],
  ["priority", "string"],
  ["sameSite", "string or boolean"],
  ["secure", "string or boolean"],
  ["httpOnly", "boolean"],
  ["partitioned", "boolean"],
  ["serialize", "none"],
  ["toJSON", "none"],
  ["data", "none"],
]);

/**
 * Returns the idle timeout that the session's cookie implies: 0 or less if it has expired, and
 * undefined if it lasts until the browser closes. A value close to `lastMs` or to the cookie's
 * `originalMaxAge` is rounded to that, because any changed timeout must be replicated to all nodes.
 */
export function idleMsOf(
  session: object,
  nowMs: number,
  lastMs: number | undefined,
): number | undefined {
  const { expires, maxAge, originalMaxAge: length } = cookieOf(session);
  const endMs = timeOf(expires);
  const givenMs = typeof maxAge === "number" && Number.isFinite(maxAge) ? maxAge : undefined;
  const leftMs = endMs === undefined ? givenMs : endMs - nowMs;
  if (leftMs === undefined || leftMs <= 0) return leftMs;
  if (typeof length === "number" && length > 0) {
    if (lastMs !== undefined && isNear(length, lastMs, driftMs)) return lastMs;
    if (isNear(length, leftMs, touchedMs)) return asDuration(length);
  }
  return asDuration(leftMs);
}

/**
 * Returns a valid cookie object for a stored session. Frameworks rely on one, but a session stored
 * by another program may lack it or have unusable fields. A touch does not update the stored
 * cookie, so its expiry is moved up to the session's `expiresAt`.
 */
export function cookieFrom(stored: unknown, expiresAt: number | undefined, nowMs: number): object {
  if (!isObject(stored)) {
    return { originalMaxAge: null, expires: null, httpOnly: true, path: "/" };
  }
  const cookie: Record<string, unknown> = { ...stored };
  for (const name in cookie) if (!isUsable(name, cookie[name])) delete cookie[name];
  const storedMs = timeOf(cookie.expires);
  if (storedMs === undefined && cookie.expires) delete cookie.expires;
  if (storedMs !== undefined && typeof cookie.originalMaxAge === "number") {
    const isTouched = expiresAt !== undefined && expiresAt > storedMs + touchedMs;
    const endMs = Math.max(isTouched ? expiresAt : storedMs, nowMs + graceMs);
    if (endMs > storedMs) cookie.expires = new Date(endMs).toISOString();
  }
  return cookie;
}

function isUsable(name: string, value: unknown): boolean {
  const kind = kinds.get(name);
  if (kind === undefined || value === null || value === undefined) return true;
  return kind === "time" ? timeOf(value) !== undefined : kind.includes(typeof value);
}

/** Returns the lifetime in a stored session's cookie, or undefined if it has none. */
export function storedLengthOf(session: object): number | undefined {
  const { originalMaxAge } = cookieOf(session);
  return typeof originalMaxAge === "number" && originalMaxAge > 0
    ? asDuration(originalMaxAge)
    : undefined;
}

/**
 * A cookie that compares equal if only its expiry has moved, which needs a touch and not a save.
 * Every request makes this comparison, so the JSON is built only when the cookie is stored.
 */
class CookieFields implements Composite {
  readonly #fields: Fields;

  constructor(fields: Fields) {
    this.#fields = fields;
  }

  toJSON(): Fields {
    return this.#fields;
  }

  isLike(other: Composite): boolean {
    if (other instanceof CookieFields && this.#differsOnlyInExpiry(other.#fields)) return true;
    return JSON.stringify(this.#fields) === JSON.stringify(other.toJSON());
  }

  #differsOnlyInExpiry(before: Fields): boolean {
    const now = this.#fields;
    const [length, lengthBefore] = [now.originalMaxAge, before.originalMaxAge];
    if (typeof length !== "number" || typeof lengthBefore !== "number") return false;
    return isNear(length, lengthBefore, driftMs) && holds(now, before) && holds(before, now);
  }
}

type Fields = Readonly<Record<string, unknown>>;

/** Like `attributeOf`, but wraps the `cookie` attribute in `CookieFields`. */
export function attributeWithCookie(name: string, value: unknown): Attribute | undefined {
  if (name !== "cookie" || !isObject(value)) return attributeOf(name, value);
  const { toJSON } = value;
  const fields: unknown = typeof toJSON === "function" ? toJSON.call(value) : { ...value };
  return isObject(fields) && isFlat(fields) ? new CookieFields(fields) : attributeOf(name, value);
}

/** Whether a shallow copy is safe: apart from the expiry, no field holds a mutable object. */
function isFlat(fields: Fields): boolean {
  for (const name in fields) if (isObject(fields[name]) && !expiryFields.has(name)) return false;
  return true;
}

/** Whether `one` has the same value as `other` in each field of `other`, ignoring the expiry. */
function holds(one: Fields, other: Fields): boolean {
  for (const name in other) {
    if (one[name] !== other[name] && !expiryFields.has(name)) return false;
  }
  return true;
}

/** When a session's cookie expires, or undefined if it lasts until the browser closes. */
export function cookieEndOf(session: object): number | undefined {
  return timeOf(cookieOf(session).expires);
}

function cookieOf(session: object): CookieData {
  return "cookie" in session && isObject(session.cookie) ? session.cookie : {};
}

/** Returns a date or its text as milliseconds since 1970, and undefined for anything else. */
export function timeOf(expires: unknown): number | undefined {
  if (!(expires instanceof Date) && typeof expires !== "string") return undefined;
  const timeMs = typeof expires === "string" ? Date.parse(expires) : expires.getTime();
  return Number.isNaN(timeMs) ? undefined : timeMs;
}

/** Whether two durations differ by at most `slackMs` and by at most 5 %. */
function isNear(lengthMs: number, otherMs: number, slackMs: number): boolean {
  return Math.abs(lengthMs - otherMs) <= Math.min(slackMs, lengthMs / 20);
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null;
}

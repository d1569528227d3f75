/** Finds the id in a key's name, so that reports can describe keys without revealing it. */
import { limits } from "../limits.ts";

/** An import records each key that it has copied under this prefix; see migration/notes.ts. */
export const importNotePrefix = "sessioncast:moved:";

const longRuns = new RegExp(`[\\w+/=-]{${limits.redisRandomIdCharsMin},}`, "g");
/** This matches where letters meet digits, or where the case changes inside a word. */
const mixes = /[A-Za-z](?=\d)|\d(?=[A-Za-z])|[a-z](?=[A-Z](?![a-z]{2}))/g;
const leadingWords = /^(?:(?:[a-z]{2,}|[A-Z]{3,})[_-])*/;
const word = /(?:\{?[A-Za-z_.-]{1,40}\d?\}?)/.source;
const prefixes = new RegExp(`^(?::\\d+:|${word}:(?:[a-z_.{}-]{1,40}:)?|(?:[a-z]{2,20}[_-]){1,2})`);
const plainText = /^[\w:.{}-]{1,64}$/;

/** Returns the offset of the first part of the key that looks random or hashed, or -1. */
export function randomIdAt(key: string): number {
  for (const { 0: run, index } of key.matchAll(longRuns)) {
    if ((run.match(mixes)?.length ?? 0) < limits.redisRandomIdMixesMin) continue;
    return index + (leadingWords.exec(run)?.[0].length ?? 0);
  }
  return -1;
}

/** Returns up to two leading words, such as `bull:mail:` or `laravel_database_`, and never an id. */
export function prefixOf(key: string): string {
  return prefixes.exec(key)?.[0] ?? "";
}

/** Returns a `KEYS` pattern for this key and similar ones, or "" if only `*` would match them. */
export function patternOf(key: string): string {
  const at = randomIdAt(key);
  if (at === 0) return key.length <= limits.redisBareIdCharsMax ? "?".repeat(key.length) : "";
  const head = key.slice(0, Math.max(0, at));
  // A number before the id is usually a user's id.
  const prefix = plainText.test(head) ? head.replace(/\b\d+\b/g, "*") : prefixOf(key);
  return prefix === "" ? "" : `${prefix}*`;
}

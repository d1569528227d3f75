/** Finds the id in the name of a key, and names keys in reports without it. */
import { limits } from "../limits.ts";

/** An import records each key that it has copied under this prefix; see migration/notes.ts. */
export const importNotePrefix = "sessioncast:moved:";

const longRuns = new RegExp(`[\\w+/=-]{${limits.redisRandomIdCharsMin},}`, "g");
/** Letters meet digits, or the case changes, other than at the start of a word. */
const mixes = /[A-Za-z](?=\d)|\d(?=[A-Za-z])|[a-z](?=[A-Z](?![a-z]{2}))/g;
const leadingWords = /^(?:(?:[a-z]{2,}|[A-Z]{3,})[_-])*/;
const word = /(?:\{?[A-Za-z_.-]{1,40}\d?\}?)/.source;
const prefixes = new RegExp(`^(?::\\d+:|${word}:(?:[a-z_.{}-]{1,40}:)?|(?:[a-z]{2,20}[_-]){1,2})`);
const plainText = /^[\w:.{}-]{1,64}$/;

/** Where the first part of the key begins that looks drawn at random or hashed; -1: it has none. */
export function randomIdAt(key: string): number {
  for (const { 0: run, index } of key.matchAll(longRuns)) {
    if ((run.match(mixes)?.length ?? 0) < limits.redisRandomIdMixesMin) continue;
    return index + (leadingWords.exec(run)?.[0].length ?? 0);
  }
  return -1;
}

/** Up to two leading words, such as `bull:mail:` or `laravel_database_`. Ids are no words. */
export function prefixOf(key: string): string {
  return prefixes.exec(key)?.[0] ?? "";
}

/** A pattern of `KEYS` that matches this key and its like. Empty if only `*` would. */
export function patternOf(key: string): string {
  const at = randomIdAt(key);
  if (at === 0) return key.length <= limits.redisBareIdCharsMax ? "?".repeat(key.length) : "";
  const head = key.slice(0, Math.max(0, at));
  // A number before the id is mostly that of a user.
  const prefix = plainText.test(head) ? head.replace(/\b\d+\b/g, "*") : prefixOf(key);
  return prefix === "" ? "" : `${prefix}*`;
}

/** Finds the id in a key's name, so that reports can describe keys without revealing it. */
import { looksRandom } from "../../../base/random-text.ts";
import { limits } from "../limits.ts";

/** An import records each key that it has copied under this prefix; see migration/notes.ts. */
export const importNotePrefix = "sessioncast:moved:";

const longRuns = new RegExp(`[\\w+/=!#$%^*~-]{${limits.redisRandomIdCharsMin},}`, "g");
const plainEnd = new RegExp(`(?<![A-Za-z\\d])[A-Za-z\\d]{${limits.redisPlainIdCharsMin},}$`);
const leadingWords = /^(?:(?:[a-z]{2,}|[A-Z]{3,})[_-]|\w*[a-z]{4}[!#$~])*/;
/** The escapes in a URL mix letters and digits too. */
const escapes = /%[\dA-F]{2}/g;
const shortIds = new RegExp(`[A-Za-z\\d]{${limits.redisShortIdCharsMin},}`, "g");
const word = /(?:\{?[A-Za-z_.-]{1,40}\d?\}?)/.source;
const prefixes = new RegExp(`^(?::\\d+:|${word}:(?:[a-z_.{}-]{1,40}:)?|(?:[a-z]{2,20}[_-]){1,2})`);
const names =
  /^(?:[A-Za-z_-]+\d?[_-]?(?=[\dA-Fa-f]{8}(?:-[\dA-Fa-f]{4}){3}-[\dA-Fa-f]{12}$)|(?:(?:[A-Z][a-z]{2,})+\d?[_-])+)/;
const plainText = /^[\w:.{}-]{1,64}$/;

/** Returns the offset of the first part of the key that looks random or hashed, or -1. */
export function randomIdAt(key: string): number {
  const at = longIdAt(key);
  if (at >= 0) return at;
  const end = plainEnd.exec(key);
  return end !== null && isMixed(end[0]) ? end.index : -1;
}

/** Like `randomIdAt`, but a short id at the end of the key does not count. */
export function longIdAt(key: string): number {
  for (const { 0: run, index } of key.matchAll(longRuns)) {
    if (!isMixed(run.includes("%") ? run.replace(escapes, "%") : run)) continue;
    return index + (leadingWords.exec(run)?.[0].length ?? 0);
  }
  return -1;
}

/**
 * Moves the offset of a random id past a name that `randomIdAt` takes for a part of the id: any name
 * before a UUID, or capitalized words before a separator, as in `ShopSession-`.
 */
export function afterName(key: string, at: number): number {
  const name = names.exec(key.slice(at))?.[0] ?? "";
  const leavesId = key.length - at - name.length >= limits.redisRandomIdCharsMin;
  return leavesId && patternOfHead(name) === name ? at + name.length : at;
}

function isMixed(text: string): boolean {
  return looksRandom(text, limits.redisRandomIdMixesMin);
}

/** Returns up to two leading words, such as `bull:mail:` or `laravel_database_`, and never an id. */
export function prefixOf(key: string): string {
  return prefixes.exec(key)?.[0] ?? "";
}

/** Returns a `KEYS` pattern for this key and similar ones, or "" if only `*` would match them. */
export function patternOf(key: string): string {
  const at = randomIdAt(key);
  if (at === 0) return key.length <= limits.redisBareIdCharsMax ? "?".repeat(key.length) : "";
  const prefix = patternOfHead(key.slice(0, Math.max(0, at))) ?? prefixOf(key);
  return prefix === "" ? "" : `${prefix}*`;
}

/** Returns a pattern for what precedes a random id, or undefined if that is no plain text. */
export function patternOfHead(head: string): string | undefined {
  if (!plainText.test(head)) return undefined;
  const isId = (run: string) => run.length >= limits.redisRandomIdCharsMin || isMixed(run);
  // A number before the id is usually a user's id.
  return head.replace(/\b\d+\b/g, "*").replace(shortIds, (run) => (isId(run) ? "*" : run));
}

/** The one test for a random id in a key that no library's row describes. */
import { limits } from "../../limits.ts";
import { uuid } from "../libraries.ts";

const runs = new RegExp(`[\\w+/=!#$%^*~,-]{${limits.redisPlainIdCharsMin},}`, "g");
const finalId = /(?<![\w,-])[\w,-]*$/;
/** This matches where letters meet digits, a change of case inside a word, or a sign that no word follows. */
const mixes =
  /[A-Za-z](?=\d)|\d(?=[A-Za-z])|[a-z](?=[A-Z](?![a-z]{2}))|[!$^*](?![A-Za-z][a-z]{2})/g;
/** The escapes in a URL mix letters and digits too. */
const escapes = /%[\dA-F]{2}/g;
/** A capitalized word has a vowel, and one of two letters is a common one. */
const capitalized =
  /[A-Z]{0,4}(?:(?=[AEIOU]|.[a-z]{0,2}[aeiouy])[A-Z][a-z]{2,15}|Of|By|Id|To|In|On|Is|At)/;
/** A word or a number, also in camel case: `cart`, `1080p`, `activeProductsPage2`, `USER`. */
const word = new RegExp(
  `^(?:\\d{1,19}[a-z]{0,3}|[a-z]{1,15}\\d{0,19})?(?:${capitalized.source}\\d{0,19})*(?:[A-Z]{1,15}\\d{0,19})?$`,
);
const leadingWords = /^(?:(?:[a-z]{2,}|[A-Z]{3,})[_-]|\w*[a-z]{4}[!#$~])*/;
const joinedName = new RegExp(
  `^(?:[A-Za-z_-]{1,40}\\d?[_-]?(?=${uuid}$)|(?:(?:[A-Z][a-z]{2,})+\\d?[_-])+)`,
);

/** The part of a key from `at` to `end`, which holds a random id and may begin or end with words. */
export interface RandomRun {
  readonly at: number;
  readonly end: number;
}

/** Whether a text changes its class of characters as often as random ids do and words do not. */
export function isMixed(text: string): boolean {
  let left: number = limits.redisRandomIdMixesMin;
  mixes.lastIndex = 0;
  while (left > 0 && mixes.test(text)) left -= 1;
  return left === 0;
}

export function isWords(text: string): boolean {
  return text.split(/[^A-Za-z\d]/).every((part) => word.test(part));
}

/**
 * Finds the first random id or hash of a key, which is a long run of mixed characters. Ids mostly end
 * their key, so at the end a shorter run counts too, and one that merely is no words.
 */
export function randomRunOf(key: string): RandomRun | undefined {
  runs.lastIndex = 0;
  for (let run = runs.exec(key); run !== null; run = runs.exec(key)) {
    const [text, end] = [run[0], runs.lastIndex];
    const isLong = text.length >= limits.redisRandomIdCharsMin;
    if (isLong && isMixed(text.includes("%") ? text.replace(escapes, "%") : text))
      return { at: run.index, end };
    if (end < key.length) continue;
    const last = finalId.exec(text.slice(-limits.redisBareIdCharsMax))?.[0] ?? "";
    const isId = last.length - wordCharsBefore(last) >= limits.redisPlainIdCharsMin;
    if (isId && (isMixed(last) || !isWords(last))) return { at: end - last.length, end };
  }
  return undefined;
}

/** Returns the offset of the key's first random id, or -1. */
export function randomIdAt(key: string): number {
  const run = randomRunOf(key);
  return run === undefined ? -1 : run.at + wordCharsBefore(key.slice(run.at, run.end));
}

/**
 * Returns what precedes the key's random id, or undefined if it has none. A name that shares its
 * characters with the id counts if a UUID or a separator shows its end, as in `ShopSession-<id>`.
 */
export function nameBeforeId(key: string): string | undefined {
  const at = randomIdAt(key);
  if (at < 0) return undefined;
  const name = joinedName.exec(key.slice(at))?.[0] ?? "";
  const leavesId = key.length - at - name.length >= limits.redisRandomIdCharsMin;
  return key.slice(0, leavesId ? at + name.length : at);
}

function wordCharsBefore(id: string): number {
  return leadingWords.exec(id)?.[0].length ?? 0;
}

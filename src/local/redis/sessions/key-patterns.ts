/** Describes keys in reports without revealing their ids. */
import { limits } from "../limits.ts";
import { isMixed, nameBeforeId } from "./kinds/random-ids.ts";

const shortIds = new RegExp(`[A-Za-z\\d]{${limits.redisShortIdCharsMin},}`, "g");
const word = /(?:\{?[A-Za-z_.-]{1,40}\d?\}?)/.source;
const prefixes = new RegExp(`^(?::\\d+:|${word}:(?:[a-z_.{}-]{1,40}:)?|(?:[a-z]{2,20}[_-]){1,2})`);
const plainText = /^[\w:.{}-]{1,64}$/;

/** Returns up to two leading words, such as `bull:mail:` or `laravel_database_`, and never an id. */
export function prefixOf(key: string): string {
  return prefixes.exec(key)?.[0] ?? "";
}

/** Returns a `KEYS` pattern for this key and similar ones, or "" if only `*` would match them. */
export function patternOf(key: string): string {
  const name = nameBeforeId(key);
  if (name === "") return key.length <= limits.redisBareIdCharsMax ? "?".repeat(key.length) : "";
  const prefix = patternOfHead(name ?? "") ?? prefixOf(key);
  return prefix === "" ? "" : `${prefix}*`;
}

/** Returns a pattern for what precedes a random id, or undefined if that is no plain text. */
function patternOfHead(head: string): string | undefined {
  if (!plainText.test(head)) return undefined;
  const isId = (run: string) => run.length >= limits.redisRandomIdCharsMin || isMixed(run);
  // A number before the id is usually a user's id.
  return head.replace(/\b\d+\b/g, "*").replace(shortIds, (run) => (isId(run) ? "*" : run));
}

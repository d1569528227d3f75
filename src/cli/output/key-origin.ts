/** What a listing may show of an id. Database 0 has no name in an id, and is left out. */
import { libraries, parseId, patternOf } from "../../local/redis/key-facts.ts";

const libraryKeys = libraries.flatMap(({ key }) => {
  const { prefix = "", id = "" } = key ?? {};
  const start = typeof prefix === "string" ? RegExp.escape(prefix) : `.*?${prefix.source}`;
  return prefix ? new RegExp(`^(${start})(?:${id})$`) : [];
});
/** `patternOf` keeps a random id that happens to lack digits, but such an id mixes the cases. */
const words = /^(?:(?:[A-Z]?[a-z_.{}*-]*|[A-Z_]+)\d?:)+/;

/** Beyond a library's prefix, only words before a colon count, since an id may begin like a word. */
export function keyOriginOf(id: string): { prefix?: string; database?: number } {
  const { database, key = "" } = parseId(id) ?? { key: id };
  const ofLibrary = libraryKeys.map((form) => form.exec(key)?.[1]).find(Boolean);
  const prefix = ofLibrary ?? words.exec(patternOf(key))?.[0];
  return { ...(prefix && prefix !== key && { prefix }), ...(database && { database }) };
}

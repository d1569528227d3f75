/**
 * A session may have any keys, but the sidecar limits the number of attributes and their names. The
 * keys that do not fit share one attribute, which holds them as the JSON text of an object.
 */

import { parseJson } from "../../base/parse-json.ts";
import { overflowName, reservedPrefix } from "../../base/stored-names.ts";
import { limits } from "../limits.ts";
import { fitsName } from "./namespace.ts";

type Values = Readonly<Record<string, unknown>>;

/** Whether each of these keys can be an attribute of its own. */
export function fitsAttributes(names: readonly string[]): boolean {
  return names.length <= limits.attributesPerSessionMax && names.every(isAttributeName);
}

/** Returns the attributes to store for these values. */
export function withOverflow(values: Values): Values {
  const names = Object.keys(values);
  if (fitsAttributes(names)) return values;
  const candidates = names
    .filter(isAttributeName)
    .sort((one, other) => rankOf(one) - rankOf(other));
  const own = new Set(candidates.slice(0, limits.attributesPerSessionMax - limits.spareAttributes));
  const entries = Object.entries(values);
  const text = JSON.stringify(Object.fromEntries(entries.filter(([name]) => !own.has(name))));
  return Object.fromEntries([...entries.filter(([name]) => own.has(name)), [overflowName, text]]);
}

/** Returns the values of stored attributes. An attribute that another program has set since wins. */
export function withoutOverflow(stored: Values): Values {
  if (!(overflowName in stored)) return stored;
  const { [overflowName]: text, ...own } = stored;
  return { ...own, ...Object(parseJson(String(text))), ...own };
}

function isAttributeName(name: string): boolean {
  return name !== overflowName && fitsName(name);
}

/**
 * The sidecar reads the store's own attributes. Other programs read the app's oldest keys, such as its
 * user. An object lists its keys from old to new, but its numbers first.
 */
function rankOf(name: string): number {
  if (name === "cookie" || name.startsWith(reservedPrefix)) return 0;
  return /^\d+$/.test(name) ? 2 : 1;
}

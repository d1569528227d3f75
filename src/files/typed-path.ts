import { homedir } from "node:os";
import { resolve } from "node:path";
import { bareText } from "../base/bare-text.ts";
import { OperatorError } from "../base/operator-error.ts";
import { showValue } from "../base/shown-text.ts";

/**
 * Expands a path that no shell has read: from a file, a variable or an option of an app. Nothing
 * else handles `~` and quotes there, and nobody means a file with such a name.
 */
export function expandPath(typed: string): string {
  const path = bareText(typed).replace(/^(?:unix|file):(?:\/\/)?(?=\/)/i, "");
  return /^~(?:\/|$)/.test(path) ? home() + path.slice(1) : path;
}

/** Returns the reason why the path is invalid, or undefined if it is valid. */
export function pathFault(path: string): string | undefined {
  const unseen = unseenCharacter.exec(path)?.[0].codePointAt(0);
  if (unseen !== undefined) {
    const point = unseen.toString(16).toUpperCase().padStart(4, "0");
    return `has a character that nobody sees (U+${point})`;
  }
  return pathFaults.find(([pattern]) => pattern.test(path))?.[1];
}

/** Returns the full path, or throws an OperatorError (E_PATH) that refers to it as `name`. */
export function requirePath(typed: string, name: string): string {
  const path = expandPath(typed);
  const fault = path === "" ? "names nothing" : pathFault(path);
  if (fault === undefined) return resolve(path);
  const fact = `${name} is ${showValue(path)}, which ${fault}`;
  throw new OperatorError("E_PATH", fact, "Write the whole path as it is");
}

/** The exceptions are the two characters that join letters and emoji, which belong to names. */
const unseenCharacter = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/u;

const pathFaults: readonly (readonly [RegExp, string])[] = [
  [/[\ufffd\p{Cs}]/u, "has letters that were lost, as it was not written in UTF-8"],
  [/^~/, "begins with ~, and whose home directory that is cannot be told"],
  [/"|^['`‘’“”„]|['`‘’“”]$/, "has a quote that belongs to no pair"],
  [/\$[\w{(]/, "has a variable in it, and no shell has put in its value"],
  [/\\[ '"$&()]/, "has a backslash as a shell needs it, and no shell has taken it off"],
];

/** The home directory. Without an entry for this user the path keeps its `~`, which is refused. */
function home(): string {
  try {
    return homedir();
  } catch {
    return "~";
  }
}

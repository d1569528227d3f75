import { homedir } from "node:os";
import { resolve } from "node:path";
import { bareText } from "../base/bare-text.ts";
import { OperatorError } from "../base/operator-error.ts";
import { printable, showValue } from "../base/shown-text.ts";

/**
 * Expands a path that no shell has read: from a file, a variable or an option of an app. Nothing
 * else handles `~` and quotes there, and nobody means a file with such a name.
 */
export function expandPath(typed: string): string {
  const path = bareText(typed);
  return /^~(?:\/|$)/.test(path) ? home() + path.slice(1) : path;
}

/** Returns the reason why the path is invalid, or undefined if it is valid. */
export function pathFault(path: string): string | undefined {
  if (!unexpanded.test(path) && printable(path) === path) return undefined;
  return "is no plain path: it has a variable, a scheme, ~user, or a stray quote or other character";
}

/** Returns the full path, or throws an OperatorError (E_PATH) that refers to it as `name`. */
export function requirePath(typed: string, name: string): string {
  const path = expandPath(typed);
  const fault = path === "" ? "names nothing" : pathFault(path);
  if (fault === undefined) return resolve(path);
  const fact = `${name} is ${showValue(path)}, which ${fault}`;
  throw new OperatorError("E_PATH", fact, "Write the whole path as it is");
}

/** Taken literally, a path with one of these would silently name a file that nobody means. */
const unexpanded = /^(?:~|unix:|file:|['`‘’“”„])|['`‘’“”]$|["\ufffd\p{Cs}]|\$[\w{(]|\\[ '$&()]/iu;

/** The home directory. Without an entry for this user the path keeps its `~`, which is refused. */
function home(): string {
  try {
    return homedir();
  } catch {
    return "~";
  }
}

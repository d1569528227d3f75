import { isUrl } from "../../redis-connector/engine-url.ts";
import { shortId } from "../output/short-id.ts";
import { plainWord } from "./plain-words.ts";

/** What was typed cannot be understood; exit code 2, as shells have it. */
export class UsageError extends Error {
  override name = "UsageError";
}

/**
 * The parser's message, without what may be a session id: such a word in a wrong place. `usage`:
 * how the command is written.
 */
export function discreet(message: string, usage: string): string {
  if (message.startsWith("Not enough non-option")) return `more is needed: sessioncast ${usage}`;
  const [, list] = /^Unknown arguments?: (.+)$/s.exec(message) ?? [];
  if (list === undefined) return message.replaceAll(/\s+/g, " ");
  const words = list.split(", ").map(shownWord).join(", ");
  return `too much is given (${words}): sessioncast ${usage}`;
}

const nameCharactersMax = 20;

/** Whether this is spelled as names of commands and options are, and as session ids are not. */
export function isLikeName(word: string): boolean {
  return /^[a-z]+(?:[-_][a-z]+)*$/.test(word) && word.length <= nameCharactersMax;
}

export function shownWord(given: string): string {
  if (isUrl(given)) return "a URL";
  const word = plainWord(given);
  const name = word.replace(/=.*/s, "");
  return isLikeName(name.replace(/^[-–—]+/u, "")) || word.length <= 2 ? name : shortId(word);
}

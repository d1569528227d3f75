/**
 * What yargs cannot do for us. It takes every word that starts with a dash for an option, even after
 * `--`, but a session id or a word of the app that `run` starts may be such a word. And its errors
 * quote a misplaced word, which may be a session id.
 */
import { nearName } from "../../base/nearest-name.ts";
import { isUrl } from "../../redis-connector/engine-url.ts";
import { shortId } from "../output/short-id.ts";
import { type CommandWords, nameOfCommand, takesPositionals, UsageError } from "./command.ts";

/** The prefix that hides a word's dash from yargs. No real argument can contain it. */
const mark = "\0";
/** These include the en and em dashes that text editors make of `--`. */
const dashes = /^[-–—]+/u;
const globalOption = /^(?:-h|-v|--help|--version)$/;
const nameCharactersMax = 20;

/** Marks the words that are no options. Throws a UsageError for a mistyped option. */
export function markWords(argv: readonly string[], command: CommandWords | undefined): string[] {
  if (command === undefined) {
    return argv.slice(0, 1).filter((word) => globalOption.test(word) || !dashes.test(word));
  }
  const words: string[] = [];
  for (const [at, word] of argv.entries()) {
    const previous = argv[at - 1] ?? "";
    const isValue = optionOf(previous, command)?.type === "string" && !previous.includes("=");
    const isGlobal = globalOption.test(word);
    if (isValue && (word === "--" || isGlobal)) throw new UsageError(`${previous} needs a value`);
    if (word === "--" || (command.wrapsProgram && at > 0 && !isValue && !dashes.test(word))) {
      return [...words, ...argv.slice(word === "--" ? at + 1 : at).map((each) => mark + each)];
    }
    // yargs would take `--dry-run=yes` for false.
    if (optionOf(word, command)?.type === "boolean" && !/^[^=]*(?:=true|=false)?$/.test(word))
      throw new UsageError(`${shownWord(word)} takes no value`);
    const isForYargs = !dashes.test(word) || isGlobal || optionOf(word, command);
    if (!isForYargs && !isValue) requireId(word, command);
    words.push(isForYargs ? word : mark + word);
  }
  return words;
}

export function unmarkWords(parsed: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(parsed)) {
    if (typeof value === "string") parsed[name] = unmarked(value);
    if (Array.isArray(value)) parsed[name] = value.map((item) => unmarked(String(item)));
  }
}

function unmarked(word: string): string {
  return word.replace(mark, "");
}

/** Finds the option `key-file` for `--key-file=x` and for `--keyFile`. */
function optionOf(word: string, { options }: CommandWords) {
  const [, negation, typed = ""] = /^--(no-)?([a-zA-Z-]+)(?:=|$)/.exec(word) ?? [];
  const name = typed.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  const option = Object.hasOwn(options, name) ? options[name] : undefined;
  // For `--no-owner`, yargs would give the command `false` in place of a text.
  return negation && option?.type !== "boolean" ? undefined : option;
}

/** Throws unless this word, which starts with a dash, can be an id and is not spelled like an option. */
function requireId(word: string, command: CommandWords): void {
  const name = bareName(word);
  const names = [...Object.keys(command.options), "help", "version"];
  const isOption = looksLikeName(name) || names.includes(name.toLowerCase());
  if (takesPositionals(command) && !isOption) return;
  const near = nearName(name, names);
  const hint = near === undefined ? "" : `. Did you mean --${near}?`;
  const ofIds = takesPositionals(command) ? ". Put an id that starts with a dash after --" : "";
  throw new UsageError(
    `${nameOfCommand(command)} has no option ${shownWord(word)}${hint || ofIds}`,
  );
}

/** Returns an error message of yargs, in which each word that may be a session id is shortened. */
export function withoutIds(message: string): string {
  const [, fact, words] = /^(Unknown arguments?): (.+)$/s.exec(message) ?? [];
  if (words === undefined) return message.replaceAll(/\s+/g, " ");
  return `${fact}: ${words.split(", ").map(unmarked).map(shownWord).join(", ")}`;
}

function shownWord(word: string): string {
  if (isUrl(word)) return "a URL";
  const isName = looksLikeName(bareName(word)) || word.length <= 2;
  return isName ? word.replace(/=.*/s, "") : shortId(word);
}

function bareName(word: string): string {
  return word.replace(dashes, "").replace(/=.*/s, "");
}

/** Whether the word is spelled like a command or an option, which session ids are not. */
function looksLikeName(word: string): boolean {
  return /^[a-z]+(?:[-_][a-z]+)*$/.test(word) && word.length <= nameCharactersMax;
}

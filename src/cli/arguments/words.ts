import type { Options } from "yargs";
import { nameDistance, nearest } from "../../base/nearest-name.ts";
import { isUrl } from "../../redis-connector/engine-url.ts";
import { shortId } from "../output/short-id.ts";
import { type CommandWords, nameOfCommand, takesPositionals, UsageError } from "./command.ts";

/**
 * Prepares the arguments for yargs: replaces a synonym with the command's name, and escapes the words
 * that start with a dash but are not options. Throws a UsageError for an unknown command or option.
 * A request for the overview of all commands becomes `--help` alone.
 */
export function prepareArguments(
  argv: readonly string[],
  commands: readonly CommandWords[],
): string[] {
  const [first, ...others] = argv;
  if (first === "help") return prepareArguments([...others, "--help"], commands);
  if (first === "version") return ["--version"];
  const command = commandIn(argv, commands);
  if (command === undefined) {
    if (argv.includes("--help") || argv.includes("-h")) return ["--help"];
    if (argv.includes("--version") || argv.includes("-v")) return ["--version"];
    throw noCommand(
      argv.find((word, at) => !isDashed(word) && !isValue(argv, at, commands)),
      commands,
    );
  }
  const at = indexOfCommand(argv, commands);
  const before = argv.slice(0, at);
  const isOption = (word: string, index: number) =>
    optionName(word, command.options) !== undefined || isValue(argv, index, [command]);
  // yargs knows the options of a command only after its name, and would take that for a value.
  if (at > 0 && before.every(isOption)) {
    return prepareArguments([nameOfCommand(command), ...before, ...argv.slice(at + 1)], commands);
  }
  const divider = endOfOptions(argv, command, at);
  const words = argv.slice(0, divider);
  if (at < divider) words[at] = nameOfCommand(command);
  const afterDivider = argv.slice(argv[divider] === "--" ? divider + 1 : divider).map(escapeWord);
  return [...escapeDashedWords(words, command), ...afterDivider];
}

/** Returns the index of `--`, or that of the wrapped program's name. */
function endOfOptions(argv: readonly string[], command: CommandWords, nameAt: number): number {
  const divider = argv.includes("--") ? argv.indexOf("--") : argv.length;
  if (!command.wrapsProgram) return divider;
  let at = nameAt + 1;
  while (at < divider && isDashed(argv[at] ?? "")) {
    at += takesNext(argv[at] ?? "", command.options) ? 2 : 1;
  }
  return Math.min(at, divider);
}

/** Returns the first command that is named. Options may come before it. */
export function commandIn(
  argv: readonly string[],
  commands: readonly CommandWords[],
): CommandWords | undefined {
  const word = argv[indexOfCommand(argv, commands)] ?? "";
  return commands.find((command) => isCalled(command, word));
}

/** An option's value may be spelled like a command, as in `--cluster list config`. */
function indexOfCommand(argv: readonly string[], commands: readonly CommandWords[]): number {
  return argv.findIndex((word, at) => {
    const command = commands.find((each) => isCalled(each, word));
    if (command === undefined) return false;
    // An option may take a value in one command and none in another.
    const isOwn = optionName(argv[at - 1] ?? "", command.options) !== undefined;
    return !isValue(argv, at, isOwn ? [command] : commands);
  });
}

function isValue(argv: readonly string[], at: number, commands: readonly CommandWords[]): boolean {
  return commands.some(({ options }) => takesNext(argv[at - 1] ?? "", options));
}

function isCalled(command: CommandWords, word: string): boolean {
  return namesOf(command).includes(word);
}

function namesOf(command: CommandWords): readonly string[] {
  return [nameOfCommand(command), ...(command.synonyms ?? [])];
}

/** Users may expect these commands, whose work other programs do. */
const missingCommands: Readonly<Record<string, string>> = {
  stop: "Run systemctl stop sessioncast.socket sessioncast, or press Ctrl-C where the sidecar runs",
  restart: "Run systemctl restart sessioncast, on one host at a time",
  reload: "Run sessioncast keys reload; other changes need a restart",
  logs: "The log is on standard error: journalctl --unit sessioncast",
};

function noCommand(word: string | undefined, commands: readonly CommandWords[]): UsageError {
  const all = `the commands are ${commands.map(nameOfCommand).join(", ")}`;
  if (word === undefined) return new UsageError(`name a command: ${all}`);
  if (Object.hasOwn(missingCommands, word)) {
    return new UsageError(`there is no command ${word}. ${missingCommands[word]}`);
  }
  const near = nearMiss(word, commands.flatMap(namesOf));
  const meant = commandIn([near ?? ""], commands);
  const hint = meant === undefined ? `: ${all}` : `. Did you mean ${nameOfCommand(meant)}?`;
  return new UsageError(`there is no command ${shownWord(word)}${hint}`);
}

/** This includes the en and em dashes that text editors make of `--`. */
function isDashed(word: string): boolean {
  return /^[-–—]./u.test(word);
}

function escapeDashedWords(words: readonly string[], command: CommandWords): readonly string[] {
  const { options } = command;
  const escaped: string[] = [];
  /** The previous option, if it takes this word as its value. */
  let pending: string | undefined;
  for (const word of words) {
    const name = optionName(word, options);
    if (pending !== undefined && name !== undefined) break;
    const isWord =
      pending !== undefined || (takesPositionals(command) && !looksLikeOption(word, options));
    const isEscaped = name === undefined && (isDashed(word) || word === "-");
    if (isEscaped && !isWord) throw unknownOption(word, command);
    escaped.push(isEscaped ? escapeWord(word) : word);
    pending = takesNext(word, options) ? word : undefined;
  }
  if (pending !== undefined) throw new UsageError(`${pending} needs a value`);
  return escaped;
}

function takesNext(word: string, options: KnownOptions): boolean {
  const name = optionName(word, options);
  return name !== undefined && options[name]?.type === "string" && !word.includes("=");
}

type KnownOptions = Readonly<Record<string, Options>>;

const globalOptions = ["help", "version"];

/** Returns `key-file` for `--key-file=x` or `--keyFile`, and undefined for an unknown option. */
function optionName(word: string, options: KnownOptions): string | undefined {
  if (word === "-h" || word === "-v") return word;
  const [, typed = ""] = /^--(?:no-)?([a-zA-Z-]+)(?:=|$)/.exec(word) ?? [];
  const name = typed.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return globalOptions.includes(name) || Object.hasOwn(options, name) ? name : undefined;
}

/** Whether a word that starts with a dash is a misspelled option rather than a session id. */
function looksLikeOption(word: string, options: KnownOptions): boolean {
  const name = bareName(word);
  return looksLikeName(name) || Object.hasOwn(options, name.toLowerCase());
}

/** Maps the option names of other programs to ours, for suggestions. */
const optionSynonyms: Readonly<Record<string, string>> = {
  count: "limit",
  n: "limit",
  path: "socket",
  ttl: "idle",
  user: "owner",
};

function unknownOption(word: string, command: CommandWords): UsageError {
  const name = bareName(word);
  const names = [...Object.keys(command.options), ...globalOptions];
  const synonym = Object.hasOwn(optionSynonyms, name) ? optionSynonyms[name] : undefined;
  const near = names.find((known) => known === synonym) ?? nearMiss(name, names);
  const all = `Its options are --${names.join(", --")}`;
  const other = takesPositionals(command)
    ? `${all}; put an id that starts with a dash after --`
    : all;
  const hint = near === undefined ? other : `Did you mean --${near}?`;
  return new UsageError(`${nameOfCommand(command)} has no option ${shownWord(word)}. ${hint}`);
}

function bareName(word: string): string {
  return word.replace(/^[-–—]+/u, "").replace(/=.*/s, "");
}

/** Returns the name that the word probably abbreviates or misspells. */
function nearMiss(word: string, names: readonly string[]): string | undefined {
  const typed = word.toLowerCase();
  const whole = names.find((name) => name.startsWith(typed));
  if (whole !== undefined) return whole;
  const letters = (name: string) => [...name].sort().join("");
  const anagram = names.find((name) => letters(name) === letters(typed));
  const near = anagram ?? nearest(names, (name) => nameDistance(typed, name));
  const isNear = nameDistance(typed, near) <= Math.max(1, near.length / 3);
  return anagram !== undefined || isNear ? near : undefined;
}

/**
 * Shortens the words that a message of yargs quotes, because a misplaced word may be a session id.
 * `usage` is the command's synopsis.
 */
export function rewordParserError(message: string, usage: string): string {
  if (message.startsWith("Not enough non-option")) return `missing arguments: sessioncast ${usage}`;
  const [, list] = /^Unknown arguments?: (.+)$/s.exec(message) ?? [];
  if (list === undefined) return message.replaceAll(/\s+/g, " ");
  const words = list.split(", ").map(shownWord).join(", ");
  return `unexpected arguments (${words}): sessioncast ${usage}`;
}

const nameCharactersMax = 20;

/** Whether the word is spelled like a command or an option, which session ids are not. */
function looksLikeName(word: string): boolean {
  return /^[a-z]+(?:[-_][a-z]+)*$/.test(word) && word.length <= nameCharactersMax;
}

function shownWord(given: string): string {
  if (isUrl(given)) return "a URL";
  const word = unescapeWord(given);
  const name = word.replace(/=.*/s, "");
  return looksLikeName(name.replace(/^[-–—]+/u, "")) || word.length <= 2 ? name : shortId(word);
}

/**
 * yargs takes every word that starts with a dash for an option, even after `--`, but session ids may
 * start with one. Such words get this prefix during parsing, since no real argument can contain it.
 */
const mark = "\0";

function escapeWord(word: string): string {
  return mark + word;
}

function unescapeWord(word: string): string {
  return word.startsWith(mark) ? word.slice(mark.length) : word;
}

export function unescapeArguments(parsed: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(parsed)) {
    if (typeof value === "string") parsed[name] = unescapeWord(value);
    if (Array.isArray(value)) parsed[name] = value.map((item) => unescapeWord(String(item)));
  }
}

import { type CommandWords, nameOfCommand, takesWords } from "./command.ts";
import {
  isLikeOption,
  type KnownOptions,
  nearMiss,
  optionName,
  unknownOption,
} from "./option-names.ts";
import { markWord } from "./plain-words.ts";
import { shownWord, UsageError } from "./usage-error.ts";

/**
 * Makes what was typed ready for the argument parser: synonyms become names of commands, and of
 * words with a dash before them those are marked that are no options. Throws a UsageError where a
 * command or an option is misspelled.
 */
export function readWords(argv: readonly string[], commands: readonly CommandWords[]): string[] {
  const [first, ...others] = argv;
  if (first === "help") return readWords([...others, "--help"], commands);
  if (first === "version") return ["--version"];
  const command = commandIn(argv, commands);
  if (command === undefined) {
    if (argv.some((word) => optionName(word, {}) !== undefined)) return [...argv];
    throw noCommand(
      argv.find((word) => !isDashed(word)),
      commands,
    );
  }
  const divider = endOfWords(argv, command);
  const words = argv.slice(0, divider);
  words[words.findIndex((word) => isCalled(command, word))] = nameOfCommand(command);
  const behind = argv.slice(argv[divider] === "--" ? divider + 1 : divider).map(markWord);
  return [...markWords(words, command), ...behind];
}

/** At `--`, or where the command of another program begins. */
function endOfWords(argv: readonly string[], command: CommandWords): number {
  const divider = argv.includes("--") ? argv.indexOf("--") : argv.length;
  if (!command.runsAnother) return divider;
  let at = argv.findIndex((word) => isCalled(command, word)) + 1;
  while (at < divider && isDashed(argv[at] ?? "")) {
    at += takesNext(argv[at] ?? "", command.options) ? 2 : 1;
  }
  return Math.min(at, divider);
}

/** The first word that is one; options may stand before it. */
export function commandIn(
  argv: readonly string[],
  commands: readonly CommandWords[],
): CommandWords | undefined {
  const found = argv.map((word) => commands.find((command) => isCalled(command, word)));
  return found.find((command) => command !== undefined);
}

function isCalled(command: CommandWords, word: string): boolean {
  return namesOf(command).includes(word);
}

function namesOf(command: CommandWords): readonly string[] {
  return [nameOfCommand(command), ...(command.synonyms ?? [])];
}

/** What is looked for here and done by other programs. */
const elsewhere: Readonly<Record<string, string>> = {
  stop: "Write systemctl stop sessioncast, or press Ctrl-C where the sidecar runs",
  restart: "Write systemctl restart sessioncast, on one host after the other",
  reload: "Write sessioncast keys reload; other changes need a restart",
  logs: "The log is on standard error: journalctl --unit sessioncast",
};

function noCommand(word: string | undefined, commands: readonly CommandWords[]): UsageError {
  const all = `there are ${commands.map(nameOfCommand).join(", ")}`;
  if (word === undefined) return new UsageError(`name a command: ${all}`);
  if (Object.hasOwn(elsewhere, word)) {
    return new UsageError(`there is no command ${word}. ${elsewhere[word]}`);
  }
  const near = nearMiss(word, commands.flatMap(namesOf));
  const meant = commandIn([near ?? ""], commands);
  const hint = meant === undefined ? `: ${all}` : `. Did you mean ${nameOfCommand(meant)}?`;
  return new UsageError(`there is no command ${shownWord(word)}${hint}`);
}

/** Also behind one of the longer dashes that editors of text make of two. */
function isDashed(word: string): boolean {
  return /^[-–—]./u.test(word);
}

function markWords(words: readonly string[], command: CommandWords): readonly string[] {
  const { options } = command;
  const marked: string[] = [];
  /** The option before, if this word is to be its value. */
  let open: string | undefined;
  for (const word of words) {
    const name = optionName(word, options);
    if (open !== undefined && name !== undefined) break;
    const isWord = open !== undefined || (takesWords(command) && !isLikeOption(word, options));
    const isMarked = name === undefined && (isDashed(word) || word === "-");
    if (isMarked && !isWord) throw unknownOption(word, command);
    marked.push(isMarked ? markWord(word) : word);
    open = takesNext(word, options) ? word : undefined;
  }
  if (open !== undefined) throw new UsageError(`${open} needs a value`);
  return marked;
}

/** Whether this is an option whose value is the next word. */
function takesNext(word: string, options: KnownOptions): boolean {
  const name = optionName(word, options);
  return name !== undefined && options[name]?.type === "string" && !word.includes("=");
}

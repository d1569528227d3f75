import type { Options } from "yargs";
import { nameDistance, nearest } from "../../base/nearest-name.ts";
import { type CommandWords, nameOfCommand, takesWords } from "./command.ts";
import { isLikeName, shownWord, UsageError } from "./usage-error.ts";

export type KnownOptions = Readonly<Record<string, Options>>;

const general = ["help", "version"];

/** `key-file` of `--key-file=x` and `--keyFile`; undefined: the word is none of these options. */
export function optionName(word: string, options: KnownOptions): string | undefined {
  if (word === "-h" || word === "-v") return word;
  const [, typed = ""] = /^--(?:no-)?([a-zA-Z-]+)(?:=|$)/.exec(word) ?? [];
  const name = typed.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  return general.includes(name) || Object.hasOwn(options, name) ? name : undefined;
}

/** Whether a word with a dash before it is a misspelled option and no session id. */
export function isLikeOption(word: string, options: KnownOptions): boolean {
  const name = bareName(word);
  return isLikeName(name) || Object.hasOwn(options, name.toLowerCase());
}

/** What other programs call an option that is here under another name. */
const namesElsewhere: Readonly<Record<string, string>> = {
  count: "limit",
  n: "limit",
  path: "socket",
  ttl: "idle",
  user: "owner",
};

export function unknownOption(word: string, command: CommandWords): UsageError {
  const name = bareName(word);
  const names = [...Object.keys(command.options), ...general];
  const synonym = Object.hasOwn(namesElsewhere, name) ? namesElsewhere[name] : undefined;
  const near = names.find((known) => known === synonym) ?? nearMiss(name, names);
  const all = `It has --${names.join(", --")}`;
  const other = takesWords(command) ? `${all}; an id with a dash before it goes behind --` : all;
  const hint = near === undefined ? other : `Did you mean --${near}?`;
  return new UsageError(`${nameOfCommand(command)} has no option ${shownWord(word)}. ${hint}`);
}

function bareName(word: string): string {
  return word.replace(/^[-–—]+/u, "").replace(/=.*/s, "");
}

/** Of these names the one that the word may be a misspelling of, or the beginning. */
export function nearMiss(word: string, names: readonly string[]): string | undefined {
  const typed = word.toLowerCase();
  const whole = names.find((name) => name.startsWith(typed));
  if (whole !== undefined) return whole;
  const letters = (name: string) => [...name].sort().join("");
  const turned = names.find((name) => letters(name) === letters(typed));
  const near = turned ?? nearest(names, (name) => nameDistance(typed, name));
  const isNear = nameDistance(typed, near) <= Math.max(1, near.length / 3);
  return turned !== undefined || isNear ? near : undefined;
}

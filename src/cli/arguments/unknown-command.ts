import { nameDistance, nearestName } from "../../base/nearest-name.ts";
import { UsageError } from "./command.ts";

/** Users expect these commands, and the nearest name would do something else entirely. */
const missingCommands = new Map([
  [
    "stop",
    "Run systemctl stop sessioncast.socket sessioncast, or press Ctrl-C where the sidecar runs",
  ],
  ["restart", "Run systemctl restart sessioncast, on one host at a time"],
  ["reload", "Run sessioncast keys reload; other changes need a restart"],
  ["logs", "The log is on standard error: journalctl --unit sessioncast"],
]);

/**
 * Throws a UsageError with advice for a word that is no command, if there is advice. The suggestions
 * of yargs reach too far: they lead from `stop` to `setup`, and from `rm` to `run`.
 */
export function adviseOnCommand(word: string, names: readonly string[]): void {
  const remedy = missingCommands.get(word);
  if (remedy !== undefined) throw new UsageError(`there is no command ${word}. ${remedy}`);
  const letters = (name: string) => [...name].sort().join("");
  const anagram = names.find((name) => letters(name) === letters(word));
  const near = anagram ?? nearestName(word, names);
  if (anagram === undefined && nameDistance(word, near) > word.length / 3) return;
  throw new UsageError(`there is no such command. Did you mean ${near}?`);
}

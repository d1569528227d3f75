import { type Command, type CommandWords, nameOfCommand } from "../arguments/command.ts";

export function completionCommand(printScript: () => void): Command<Record<never, never>> {
  return {
    command: "completion",
    options: {},
    describe: "Print a script that completes commands and options in your shell",
    builder: (yargs) => yargs.example("$0 completion >> ~/.bashrc", "install it for bash"),
    handler: async () => printScript(),
  };
}

/** Answers the script. yargs would parse the words, and so run the checks of their command. */
export function completionsOf(words: readonly string[], commands: CommandWords[]): string[] {
  const named = (word: string) => commands.filter((each) => nameOfCommand(each) === word);
  const [command] = words.slice(0, -1).flatMap(named);
  if (command === undefined) return commands.map(nameOfCommand);
  // Without an answer, the shell completes the names of files.
  if (!words.at(-1)?.startsWith("-")) return [];
  return [...Object.keys(command.options), "help"].map((name) => `--${name}`);
}

import type { ArgumentsCamelCase, Argv, InferredOptionTypes, Options } from "yargs";

/** The parts of a command's definition that are needed before yargs parses the arguments. */
export interface CommandWords {
  /** The name and the positional arguments, such as `get <id>`. */
  readonly command: string;
  readonly describe: string;
  readonly options: Readonly<Record<string, Options>>;
  /** Whether the first positional argument starts another program's command line. */
  readonly wrapsProgram?: boolean;
}

/** The handler gets the values of `Flags`, which are its options, and those of `Positionals`. */
export interface Command<Flags extends CommandWords["options"], Positionals = object>
  extends CommandWords {
  readonly options: Flags;
  /** A command that does different jobs says which of its options the given job applies. */
  readonly modeOf?: (argv: InferredOptionTypes<Flags> & Positionals) => Mode<keyof Flags>;
  /** Adds the positional arguments and the examples. */
  readonly builder: (yargs: Argv) => Argv;
  readonly handler: (
    argv: ArgumentsCamelCase<InferredOptionTypes<Flags> & Positionals>,
  ) => Promise<void>;
}

/** The words for a job in an error message, and its options. All others are refused. */
export type Mode<Option = string> = readonly [name: string, options: readonly Option[]];

export function takesPositionals({ command }: CommandWords): boolean {
  return /[<[]/.test(command);
}

export function nameOfCommand({ command }: CommandWords): string {
  return command.split(" ", 1).join();
}

/** The command line is invalid. The process exits with code 2, as shell builtins do. */
export class UsageError extends Error {
  override name = "UsageError";
}

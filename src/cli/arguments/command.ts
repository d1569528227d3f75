import type { CommandModule, Options } from "yargs";

/** What is known of a command before the parser looks at the words that were typed. */
export interface CommandWords {
  /** Its name, and what follows it: `get <id>`. */
  readonly command: string;
  /** What people call it who know other programs. */
  readonly synonyms?: readonly string[];
  readonly options: Readonly<Record<string, Options>>;
  /** Whether its first word begins the command of another program, whose options follow. */
  readonly wrapsProgram?: boolean;
}

export type Command<Arguments> = CommandModule<object, Arguments> & CommandWords;

/** Whether something else than options follows it, such as the id of a session. */
export function takesPositionals({ command }: CommandWords): boolean {
  return /[<[]/.test(command);
}

export function nameOfCommand({ command }: CommandWords): string {
  return command.split(" ", 1).join();
}

/** What was typed cannot be understood; exit code 2, as shells have it. */
export class UsageError extends Error {
  override name = "UsageError";
}

/**
 * Tells `import --check` which commands the server has. The table loads the code of every command,
 * which the users of key-facts.ts should not have to wait for.
 */
import { commandNamed } from "./commands/command-table.ts";

export { onlyInspects } from "./server/command-names.ts";

/** Both names are in lower case. */
export function hasCommand(name: string, subcommand: string | undefined): boolean {
  const command = commandNamed(name);
  if (command === undefined) return false;
  return subcommand === undefined || command.subcommands?.includes(subcommand) === true;
}

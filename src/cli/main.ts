import yargs, { type Argv, type InferredOptionTypes } from "yargs";
import { readVersion } from "../daemon/version.ts";
import { type Command, type CommandWords, nameOfCommand, UsageError } from "./arguments/command.ts";
import { adviseOnCommand } from "./arguments/unknown-command.ts";
import { markWords, unmarkWords, withoutIds } from "./arguments/words.ts";
import { completionCommand, completionsOf } from "./commands/completion.ts";
import { configCommand } from "./commands/config/config.ts";
import { demoCommand } from "./commands/demo/demo.ts";
import { destroyCommand } from "./commands/destroy.ts";
import { doctorCommand } from "./commands/doctor/doctor.ts";
import { drainCommand } from "./commands/drain.ts";
import { exporterCommand } from "./commands/exporter.ts";
import { getCommand } from "./commands/get.ts";
import { healthCommand } from "./commands/health.ts";
import { exportCommand } from "./commands/import-export/export.ts";
import { importCommand } from "./commands/import-export/import.ts";
import { keygenCommand } from "./commands/keygen.ts";
import { keysCommand } from "./commands/keys/keys.ts";
import { listCommand } from "./commands/list.ts";
import { logoutCommand } from "./commands/logout.ts";
import { metricsCommand } from "./commands/metrics.ts";
import { peersCommand } from "./commands/peers.ts";
import { preloadCommand } from "./commands/preload/preload.ts";
import { rotateCommand } from "./commands/rotate.ts";
import { runCommand } from "./commands/run/run.ts";
import { setCommand } from "./commands/set.ts";
import { setupCommand } from "./commands/setup/setup.ts";
import { startCommand } from "./commands/start.ts";
import { statsCommand } from "./commands/stats.ts";
import { waitCommand } from "./commands/wait.ts";
import { watchCommand } from "./commands/watch.ts";
import { whyCommand } from "./commands/why/why.ts";
import { handleOutputErrors, print, printError } from "./output/output.ts";
import { reportCrashes, reportError } from "./output/report-error.ts";
import { terminalColumns } from "./output/terminal.ts";
import { describeChoice } from "./process/running-projects.ts";

/** Runs one command. The exit code is 0 on success, 1 on failure and 2 for a usage error. */
export async function main(argv: readonly string[]): Promise<void> {
  handleOutputErrors();
  reportCrashes();
  const commands: CommandWords[] = [];
  const parser = createParser(commands);
  if (argv[0] === "--get-yargs-completions")
    return completionsOf(argv.slice(1), commands).forEach((each) => void print(each));
  const command = commands.find((each) => nameOfCommand(each) === argv[0]);
  parser.fail((message, error) => {
    const isUsage = error === undefined || error.name === "YError";
    throw isUsage ? new UsageError(withoutIds(message)) : error;
  });
  try {
    if (command === undefined) adviseOnCommand(argv[0] ?? "", commands.map(nameOfCommand));
    await parser.parseAsync(markWords(argv, command));
  } catch (error) {
    process.exitCode = reportError(error, command && nameOfCommand(command));
  }
}

/** Returns the parser, and appends the definition of each command to `commands`. */
export function createParser(commands: CommandWords[]) {
  const parser = yargs()
    .scriptName("sessioncast")
    .version(readVersion())
    .alias({ help: "h", version: "v" })
    .locale("en")
    .wrap(terminalColumns())
    .usage("$0 <command>\n\nReplicates sessions between app servers, with no central store.")
    .epilogue("$0 <command> --help shows the options and examples of a command.")
    .demandCommand(1, "name a command first")
    .strict()
    .middleware(unmarkWords, true)
    .check(refuseRepeated)
    .exitProcess(false);
  const add = <Flags extends CommandWords["options"], Positionals>(
    command: Command<Flags, Positionals>,
  ) => {
    commands.push(command);
    const builder = (inner: Argv) =>
      command
        .builder(inner)
        .options(command.options)
        .check((given) => refuseUnused(command, given))
        .middleware((given) => tellSidecar(command, given)) as Argv<
        InferredOptionTypes<Flags> & Positionals
      >;
    parser.command({ ...command, builder });
  };
  add(startCommand);
  add(runCommand);
  add(setupCommand);
  add(waitCommand);
  add(drainCommand);
  add(configCommand);
  add(demoCommand);
  add(doctorCommand);
  add(healthCommand);
  add(statsCommand);
  add(peersCommand);
  add(metricsCommand);
  add(exporterCommand);
  add(whyCommand);
  add(getCommand);
  add(listCommand);
  add(watchCommand);
  add(setCommand);
  add(destroyCommand);
  add(logoutCommand);
  add(rotateCommand);
  add(exportCommand);
  add(importCommand);
  add(preloadCommand);
  add(keygenCommand);
  add(keysCommand);
  add(completionCommand(() => parser.showCompletionScript()));
  return parser;
}

/** The notice goes to stderr, so that scripts get the same output. */
function tellSidecar(command: CommandWords, given: Readonly<Record<string, unknown>>): void {
  const asksSidecar =
    "socket" in command.options && !/^(?:start|run|config)$/.test(nameOfCommand(command));
  const isNamed =
    given.socket ||
    given.config ||
    process.env.SESSIONCAST_SOCKET ||
    String(given.file).includes("://");
  const choice = asksSidecar && !isNamed && describeChoice();
  if (choice) printError(choice);
}

function refuseUnused<Flags extends CommandWords["options"], Positionals>(
  { options, modeOf }: Command<Flags, Positionals>,
  given: Readonly<Record<string, unknown>>,
): true {
  if (modeOf === undefined) return true;
  const [mode, applied] = modeOf(given as InferredOptionTypes<Flags> & Positionals);
  for (const [name, { default: unset = false }] of Object.entries(options)) {
    if ((given[name] ?? unset) !== unset && !applied.includes(name))
      throw new UsageError(`--${name} does not apply to ${mode}. Leave it out`);
  }
  return true;
}

/** yargs turns a repeated option into an array, but every command expects a single value. */
function refuseRepeated(parsed: Readonly<Record<string, unknown>>): true {
  const repeated = Object.keys(parsed).find(
    (name) => !["_", "attributes", "app"].includes(name) && Array.isArray(parsed[name]),
  );
  if (repeated === undefined) return true;
  throw new UsageError(`--${repeated} is given twice`);
}

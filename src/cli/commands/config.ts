import { printable } from "../../base/shown-text.ts";
import { formatSize } from "../../base/size.ts";
import type { LoadedConfiguration } from "../../configuration/configuration.ts";
import type { Command } from "../arguments/command.ts";
import {
  checkMeantService,
  configurationOptions,
  loadFromArguments,
} from "../arguments/configuration-options.ts";
import { jsonOption } from "../arguments/shared-options.ts";
import { formatDuration } from "../output/format.ts";
import { print, printError, printJson } from "../output/output.ts";
import { formatTable } from "../output/table.ts";

const options = { ...configurationOptions, ...jsonOption };

export const configCommand: Command<typeof options> = {
  command: "config",
  options,
  describe: "Show every setting with its value and source",
  builder: (yargs) =>
    yargs
      .example("$0 config", "check the service's settings, or show those of start")
      .example("$0 config --config sessioncast.json", "validate a file and show the result")
      .example("$0 config --json", "print JSON for scripts"),
  handler: async (argv) => {
    const service = await checkMeantService(argv);
    if (service === undefined) return show(await loadFromArguments(argv), argv.json);
    const { loaded, findings, remarks } = service;
    if (loaded !== undefined) show(loaded, argv.json);
    const lines = [...findings.map(({ code, text }) => `${text} (${code})`), ...remarks];
    for (const line of lines) printError(`sessioncast: ${printable(line)}`);
    if (findings.length > 0) process.exitCode = 1;
  },
};

function show({ entries }: LoadedConfiguration, isJson: boolean): void {
  if (isJson) {
    printJson(Object.fromEntries(entries.map(({ key, ...entry }) => [key, entry])));
    return;
  }
  const rows = entries.map(({ key, value, origin }) => [key, formatValue(key, value), origin]);
  print(formatTable([{ title: "key" }, { title: "value" }, { title: "from" }], rows));
}

/** Shows the value as a file would have it, and adds a readable form to large durations and sizes. */
function formatValue(key: string, value: unknown): string {
  const text = String(value);
  if (typeof value !== "number" || value < 1_000) return text === "" ? '""' : printable(text);
  if (/Ms$/.test(key)) return `${text} (${formatDuration(value)})`;
  return /bytes/i.test(key) ? `${text} (${formatSize(value)})` : text;
}

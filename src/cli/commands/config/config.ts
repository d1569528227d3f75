import { printable } from "../../../base/shown-text.ts";
import type { LoadedConfiguration } from "../../../configuration/configuration.ts";
import type { Command } from "../../arguments/command.ts";
import {
  checkMeantService,
  configurationOptions,
  loadFromArguments,
} from "../../arguments/configuration-options.ts";
import { jsonOption } from "../../arguments/shared-options.ts";
import { print, printError, printJson } from "../../output/output.ts";
import { formatSetting } from "../../output/setting-value.ts";
import { formatTable } from "../../output/table.ts";
import type { Comparison } from "./running-settings.ts";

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
    const { loaded, findings, remarks } = service ?? {
      loaded: await loadFromArguments(argv),
      findings: [],
      remarks: [],
    };
    const lines = [...findings.map(({ code, text }) => `${text} (${code})`), ...remarks];
    if (loaded !== undefined) {
      const { compareWithRunning } = await import("./running-settings.ts");
      const comparison = await compareWithRunning(loaded, service !== undefined);
      show(loaded, comparison, argv.json);
      if (argv.json) lines.push(...comparison.remarks);
    }
    for (const line of lines) printError(`sessioncast: ${printable(line)}`);
    if (findings.length > 0) process.exitCode = 1;
  },
};

function show(
  { entries }: LoadedConfiguration,
  { running, remarks }: Comparison,
  isJson: boolean,
): void {
  if (isJson) {
    const pairs = entries.map(({ key, ...entry }) => [
      key,
      { ...entry, running: running.get(key) },
    ]);
    printJson(Object.fromEntries(pairs));
    return;
  }
  const rows = entries.map(({ key, value, origin }) => [key, formatSetting(key, value), origin]);
  print(formatTable(["key", "value", "from"], rows));
  if (remarks.length > 0) print(["", ...remarks.map(printable)].join("\n"));
}

import type { Command } from "../arguments/command.ts";
import { configurationOptions, loadFromArguments } from "../arguments/configuration-options.ts";
import { jsonOption } from "../arguments/shared-options.ts";
import { formatDuration, formatSize, printable } from "../output/format.ts";
import { print, printJson } from "../output/output.ts";
import { formatTable } from "../output/table.ts";

const options = { ...configurationOptions, ...jsonOption };

export const configCommand: Command<typeof options> = {
  command: "config",
  options,
  describe: "Show every setting with its value and source",
  builder: (yargs) =>
    yargs
      .example("$0 config", "show the settings that start would use")
      .example("$0 config --config sessioncast.json", "validate a file and show the result")
      .example("$0 config --json", "print JSON for scripts"),
  handler: async (argv) => {
    const { entries } = await loadFromArguments(argv);
    if (argv.json) {
      printJson(Object.fromEntries(entries.map(({ key, ...entry }) => [key, entry])));
      return;
    }
    const rows = entries.map(({ key, value, origin }) => [key, formatValue(key, value), origin]);
    print(formatTable([{ title: "key" }, { title: "value" }, { title: "from" }], rows));
  },
};

/** Shows the value as a file would have it, and adds a readable form to large durations and sizes. */
function formatValue(key: string, value: unknown): string {
  const text = String(value);
  if (typeof value !== "number" || value < 1_000) return text === "" ? '""' : printable(text);
  if (/Ms$/.test(key)) return `${text} (${formatDuration(value)})`;
  return /bytes/i.test(key) ? `${text} (${formatSize(value)})` : text;
}
